//! Fuzzing of the lease file.

use super::LeaseFacts;
use crate::fuzz;

#[test]
#[ignore = "not quick: see tests/levels"]
fn records() {
    let sample = "dblock-lease 1\nkey a b\nslot 2\nslots 3\n\
                  owner 01234567-89ab-4def-8123-456789abcdef\ntoken 7\nttl_ms 30000\nstate held\n\
                  expires_ms 9\ntable `a`.b\nfence SELECT 1\n";
    fuzz::text(
        5000,
        &[sample],
        "\nstate lost\n|\nstate over\n|\nkey ",
        |text| {
            let Some((mut facts, standing)) = LeaseFacts::parse(text) else {
                return false;
            };
            let written = facts.text(standing);
            for sql in [&mut facts.table, &mut facts.fence] {
                sql.take_if(|sql| sql.contains(char::is_control));
            }
            assert_eq!(LeaseFacts::parse(&written), Some((facts, standing)));
            true
        },
    );
}
