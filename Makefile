# Builds and installs dblock: make && sudo make install
#
# Cargo alone builds and tests. packaging/build fills the packages with `make install`, so the lists
# below are the only ones.

# Cron's PATH has /usr/bin, and dblock's hints name pages in /usr/share/doc/dblock.
PREFIX ?= /usr
# GNU's name for it works too.
prefix = $(PREFIX)
PROGRAM = target/dist/dblock

# Each entry is SOURCE:DESTINATION, below the prefix. The pages keep their places, so that their links work.
doc = share/doc/dblock
pages = README.md SECURITY.md CHANGELOG.md CONTRIBUTING.md ARCHITECTURE.md LICENSE schema.sql \
	benches/README.md $(wildcard docs/*.* docs/*/*)
files = $(foreach file,$(pages),$(file):$(doc)/$(file)) \
	$(foreach file,$(wildcard packaging/examples/*),$(file):$(doc)/examples/$(notdir $(file))) \
	$(foreach file,$(wildcard man/*.1),$(file):share/man/man1/$(notdir $(file))) \
	completions/dblock.bash:share/bash-completion/completions/dblock \
	completions/dblock.fish:share/fish/vendor_completions.d/dblock.fish \
	completions/_dblock:share/zsh/$(zsh)/_dblock

# Debian's zsh doesn't search /usr/share/zsh/site-functions.
is_debian = $(shell test "$(prefix)" = /usr && test -e "$(DESTDIR)/etc/debian_version" && echo yes)
zsh = $(if $(is_debian),vendor-completions,site-functions)
root = $(DESTDIR)$(prefix)

.PHONY: all install uninstall

all:
	cargo build --locked --profile dist --bin dblock --target-dir target

# This doesn't depend on `all`, so root never compiles. The rename replaces a running program in one
# step, and the old manual goes so that no page outlives its version.
install:
	@test -x "$(PROGRAM)" || { echo "$(PROGRAM) is missing: run make first, without sudo" >&2; exit 1; }
	install -D -m 755 "$(PROGRAM)" "$(root)/bin/.dblock.new"
	mv -f "$(root)/bin/.dblock.new" "$(root)/bin/dblock"
	rm -rf "$(root)/$(doc)"
	@for file in $(files); do install -D -m 644 "$${file%:*}" "$(root)/$${file#*:}" || exit; done

# Leaves the settings in /etc/dblock, and the locks in /var/lib/dblock.
uninstall:
	rm -rf "$(root)/bin/dblock" "$(root)/$(doc)"
	@for file in $(files); do rm -f "$(root)/$${file#*:}" || exit; done
