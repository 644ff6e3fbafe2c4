//! Fuzzing of Redis's answers.

use super::server::parse_cell;
use crate::fuzz;

#[test]
#[ignore = "not quick: see tests/levels"]
fn answers() {
    let samples = [
        "*2\r\n$6\r\nslot:0\r\n$10\r\n1 2 3 4 {}\r\n",
        "*2\r\n+waiter:a\r\n+1 2 3 4 {}\r\n",
    ];
    fuzz::bytes(
        2000,
        &samples,
        "*1\r\n|%1\r\n|:1\r\n|$-1\r\n|-ERR a\r\n",
        |input| {
            let value = super::answer::read(&mut &*input).ok();
            let pair = value.and_then(|value| redis::from_redis_value(value).ok());
            pair.is_some_and(|(name, text): (String, String)| {
                parse_cell(&name, text.as_bytes()).is_some()
            })
        },
    );
}
