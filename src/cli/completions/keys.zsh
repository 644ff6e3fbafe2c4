# Completes keys from the store.
_dblock_keys() {
    local -a keys
    keys=("${(@f)$(timeout 1 dblock status --keys --all 2>/dev/null)}")
    compadd -- ${keys:#}
}
