//! The locking rules: pure functions from a key's rows, a request and the store's time to a
//! response and the updated rows.
//!
//! All stores follow the same rules.

// Most stores call these functions. MySQL decides inside the server, and a property test compares
// its SQL with them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::row::add_duration;
use crate::lock::{
    Acquired, BLOCK_SLOT, Claimant, End, Grant, Holder, Key, Now, Owner, Phase, Released, Renewed,
    Request, Revive, Revocation, Row, State, Token, Ttl,
};

/// The rows of one key, by slot.
pub type Rows = BTreeMap<u16, Row>;

/// Returns the public view of the rows, omitting obsolete ones.
#[must_use]
pub fn holders(rows: &Rows, now: Now) -> Vec<Holder> {
    rows.values()
        .cloned()
        .filter_map(|row| row.holder(now))
        .collect()
}

/// Tries to take a slot. A grant gets `token`. Also returns the slot's previous
/// holder, if it never released its lease.
pub fn acquire(
    rows: &mut Rows,
    request: &Request,
    token: Token,
    now: Now,
) -> (Acquired, Option<Holder>) {
    forget(rows, &request.former);
    let all = holders(rows, now);
    if request.is_refused_by(&all) {
        return (Acquired::Busy(all), None);
    }

    let previous = all
        .iter()
        .find(|row| row.grant.slot == request.slot)
        .cloned();
    // Only the request's own lease can be held here: a proxy has delivered the request twice.
    if let Some(own) = &previous
        && own.state == State::Held
    {
        return (Acquired::from_grant(own.grant.clone(), request, all), None);
    }

    let row = Row::granted(request, token, now);
    let grant = row.grant.clone();
    rows.insert(request.slot, row);

    let answer = Acquired::from_grant(grant, request, holders(rows, now));
    let never_released = previous.filter(|row| row.state == State::Expired);
    (answer, never_released)
}

/// Returns the row of a grant.
fn find_row_mut<'a>(rows: &'a mut Rows, grant: &Grant) -> Option<&'a mut Row> {
    rows.get_mut(&grant.slot).filter(|row| row.grant == *grant)
}

/// Extends a lease.
pub fn renew(rows: &mut Rows, grant: &Grant, ttl: Ttl, revive: Revive, now: Now) -> Renewed {
    let Some(row) = find_row_mut(rows, grant) else {
        return Renewed::Lost(holders(rows, now));
    };
    if let Some(revocation) = &row.revocation {
        return Renewed::Revoked(revocation.clone());
    }
    let in_time = revive == Revive::Allowed || row.expires_at > now.clock;
    if row.phase != Phase::Held || !in_time {
        return Renewed::Lost(holders(rows, now));
    }

    row.expires_at = add_duration(now.clock, ttl.get());
    row.ttl = ttl.get();
    row.renewals = row.renewals.saturating_add(1);
    Renewed::Extended
}

/// Revokes a lease, if it is held.
pub fn revoke(rows: &mut Rows, grant: &Grant, revocation: &Revocation, now: Now) -> bool {
    let Some(row) = find_row_mut(rows, grant) else {
        return false;
    };
    if row.phase != Phase::Held || row.expires_at <= now.clock {
        return false;
    }

    row.phase = Phase::Revoked;
    row.revocation = Some(revocation.clone());
    true
}

/// Releases a lease. The row stays if its terms keep the slot closed and the lease
/// was not revoked.
pub fn release(rows: &mut Rows, grant: &Grant, end: End, now: Now) -> Released {
    let Some(row) = find_row_mut(rows, grant) else {
        return Released::NotHeld;
    };

    let finished = matches!(end, End::Finished { .. });
    let succeeded = end == End::Finished { succeeded: true };
    let success_counts = succeeded && row.done_until > now.day;
    let stays_closed = finished && (row.keep_until > now.clock || success_counts);
    if !stays_closed || row.phase == Phase::Revoked {
        rows.remove(&grant.slot);
        return Released::Released;
    }
    if row.phase != Phase::Held {
        return Released::NotHeld;
    }

    row.phase = if succeeded {
        Phase::Done
    } else {
        Phase::Released
    };
    row.expires_at = row.expires_at.min(now.clock);
    row.delay = 0;
    Released::Released
}

/// Removes any rows left by attempts with an unknown outcome.
pub fn forget(rows: &mut Rows, owners: &[Owner]) {
    rows.retain(|_, row| !owners.contains(&row.grant.owner));
}

/// Blocks new grants of the key, or changes the length and reason of its block.
pub fn block(
    rows: &mut Rows,
    key: &Key,
    duration: Option<Duration>,
    claimant: &Claimant,
    token: Token,
    now: Now,
) {
    let row = Row::block(key, duration, claimant, token, now);
    rows.insert(BLOCK_SLOT, row);
}

/// Removes the block of a key. Returns whether there was one.
pub fn unblock(rows: &mut Rows, now: Now) -> bool {
    rows.remove(&BLOCK_SLOT)
        .is_some_and(|row| row.state(now).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Kind, Terms};

    #[test]
    fn a_lease_excludes_until_it_expires() {
        check(
            "0      A acquires --ttl 10     granted      held 10
             9.999  B acquires              busy         held 0.001
             10     time passes             .            expired
             10     B acquires              granted      held 10
             11     A renews                lost         held 9
             11     A succeeds              not held     held 9
             11     B succeeds              released     free",
        );
    }

    #[test]
    fn a_renewal_counts_from_its_own_moment() {
        check(
            "0      A acquires --ttl 10     granted      held 10
             4      A renews                extended     held 10
             13     A renews by hand        extended     held 10
             13     A fails                 released     free
             13     A renews                lost         free",
        );
    }

    /// `dblock run` stops its job by its own deadline, so its row is still its own.
    #[test]
    fn an_expired_lease_is_revived_by_a_run_and_not_by_hand() {
        check(
            "0      A acquires --ttl 10     granted      held 10
             10     A renews by hand        lost         expired
             15     A renews                extended     held 10
             25     A succeeds              released     free",
        );
    }

    #[test]
    fn an_attempt_removes_what_earlier_ones_have_left() {
        check(
            "0      A acquires              granted      held 10
             1      B acquires              busy         held 9
             1      B acquires --after A    granted      held 10
             1      A renews                lost         held 10",
        );
    }

    #[test]
    fn a_repeated_attempt_gets_the_same_lease() {
        check(
            "0      A acquires              granted      held 10
             1      A acquires              granted      held 9
             2      operator revokes A      yes          revoked 8
             3      A acquires              busy         revoked 7",
        );
    }

    #[test]
    fn slots_are_held_side_by_side() {
        check(
            "0      A acquires --slots 2 --slot 0      granted      0: held 10
             1      B acquires --slots 2 --slot 0      busy         0: held 9
             1      B acquires --slots 2 --slot 1      granted      0: held 9, 1: held 10
             2      A succeeds                         released     1: held 9",
        );
    }

    /// A contested grant must be released unused.
    #[test]
    fn all_who_share_a_key_agree_on_the_number_of_slots() {
        check(
            "0      A acquires --slots 2 --slot 1      granted      1: held 10
             1      B acquires                         contested    held 10, 1: held 9
             1      B gives back                       released     1: held 9
             10     B acquires                         granted      held 10, 1: expired",
        );
    }

    #[test]
    fn at_least_keeps_a_slot_shut_although_the_job_has_ended() {
        check(
            "0      A acquires --at-least 60      granted      held 10
             1      A succeeds                    released     closing 59
             1      A succeeds                    not held     closing 59
             1      A renews                      lost         closing 59
             59     B acquires                    busy         closing 1
             60     B acquires                    granted      held 10",
        );
        check(
            "0      A acquires --at-least 60      granted      held 10
             10     time passes                   .            closing 50
             60     time passes                   .            expired",
        );
        check(
            "0      A acquires --at-least 5       granted      held 10
             5      A fails                       released     free",
        );
    }

    #[test]
    fn once_per_counts_successes_and_for_those_who_ask() {
        check(
            "0      A acquires --once-per 60      granted      held 10
             1      A fails                       released     free
             2      B acquires --once-per 60      granted      held 10
             3      B succeeds                    released     done 59
             4      C acquires --once-per 1       busy         done 58
             62     C acquires --once-per 60      granted      held 10",
        );
        check(
            "0      A acquires --once-per 60      granted      held 10
             3      A succeeds                    released     done 57
             4      B acquires                    granted      held 10",
        );
        check(
            "0      A acquires --once-per 60 --at-least 20      granted      held 10
             3      A succeeds                                  released     closing 17
             20     time passes                                 .            done 40
             60     time passes                                 .            free",
        );
        check(
            "0      A acquires --slots 2 --slot 0 --once-per 60      granted      0: held 10
             1      A succeeds                                       released     0: done 59
             1      B acquires --slots 2 --slot 1 --once-per 60      contested    0: done 59, 1: held 10",
        );
    }

    #[test]
    fn lock_delay_follows_an_unclean_end() {
        check(
            "0      A acquires --lock-delay 5     granted      held 10
             10     B acquires                    busy         closing 5
             15     B acquires                    granted      held 10",
        );
        check(
            "0      A acquires --lock-delay 5     granted      held 10
             12     A renews                      extended     held 10
             13     A fails                       released     free",
        );
        check(
            "0      A acquires --lock-delay 50 --at-least 20      granted      held 10
             1      A succeeds                                    released     closing 19",
        );
    }

    #[test]
    fn a_block_refuses_grants_and_leaves_holders() {
        check(
            "0      A acquires              granted      held 10
             1      operator blocks 20      .            held 9, blocked 20
             2      A renews                extended     held 10, blocked 19
             3      A succeeds              released     blocked 18
             4      B acquires              contested    held 10, blocked 17
             4      B gives back            released     blocked 17
             5      operator blocks         .            blocked for ever
             9      operator unblocks       yes          free
             9      operator unblocks       no           free
             10     operator blocks 1       .            blocked 1
             11     B acquires              granted      held 10",
        );
    }

    #[test]
    fn an_attempt_that_is_turned_away_leaves_a_success_alone() {
        check(
            "0      A acquires --once-per 60      granted      held 10
             1      A succeeds                    released     done 59
             2      operator blocks 5             .            done 58, blocked 5
             3      B acquires                    busy         done 57, blocked 4
             8      C acquires --once-per 60      busy         done 52
             9      B acquires                    granted      held 10",
        );
    }

    #[test]
    fn revoked_lease_excludes_until_it_is_released() {
        check(
            "0      A acquires --at-least 60      granted      held 10
             1      operator revokes A            yes          revoked 9
             2      operator revokes A            no           revoked 8
             3      A renews                      revoked      revoked 7
             4      B acquires                    busy         revoked 6
             5      A succeeds                    released     free",
        );
        check(
            "0      A acquires              granted      held 10
             1      operator revokes A      yes          revoked 9
             10     A renews                revoked      expired
             10     B acquires              granted      held 10
             20     operator revokes B      no           expired",
        );
    }

    #[test]
    fn a_reboot_ends_what_needs_a_living_holder() {
        check(
            "0      A acquires --lock-delay 5 --at-least 60      granted      held 10
             1      the host reboots                             .            expired",
        );
        check(
            "0      A acquires --once-per 60 --at-least 60      granted      held 10
             1      A succeeds                                  released     closing 59
             2      operator blocks                             .            closing 58, blocked for ever
             2      the host reboots                            .            done 58, blocked for ever",
        );
    }

    /// The previous holder is returned, so that the history can record its end.
    #[test]
    fn takeover_reports_the_expired_holder() {
        let (mut rows, key) = (Rows::new(), Key::from_store("k".into()));
        let ask = |owner: &str| request(&key, owner, &[]);
        let mut at = |owner, second| {
            let (_, before) = acquire(&mut rows, &ask(owner), Token(second), moment(second));
            before.map(|row| row.grant.owner)
        };
        assert_eq!(at("A", 0), None);
        assert_eq!(at("B", 9), None, "it is busy");
        assert_eq!(at("B", 10), Some(Owner::from_store("A".into())));
    }

    #[test]
    fn rows_of_other_programs_do_no_harm() {
        let key = Key::from_store("k".into());
        let sound = Row::granted(&request(&key, "A", &[]), Token(1), moment(5));
        let state = |expires_at, delay, keep_until| {
            let odd = Row {
                expires_at,
                delay,
                keep_until,
                ..sound.clone()
            };
            odd.state(moment(5)).map(|(state, _)| state)
        };
        assert_eq!(state(i64::MIN, i64::MAX, i64::MIN), Some(State::Expired));
        assert_eq!(state(i64::MAX, i64::MAX, 0), Some(State::Held));
    }

    // Columns of the tables above: time in seconds, action, response, and the resulting rows.

    fn moment(seconds: u64) -> Now {
        at(seconds as f64)
    }

    /// The time of day is another clock.
    fn at(seconds: f64) -> Now {
        let clock = (seconds * 1000.0).round() as i64 + 1;
        Now {
            clock,
            day: clock + 1_000_000_000,
        }
    }

    #[track_caller]
    fn check(table: &str) {
        let key = Key::from_store("k".into());
        let (mut rows, mut grants) = (Rows::new(), BTreeMap::new());
        for (number, line) in table.lines().enumerate() {
            let columns = line.split("  ").map(str::trim);
            let columns: Vec<&str> = columns.filter(|column| !column.is_empty()).collect();
            let [time, action, answer, left] = columns[..] else {
                panic!("four columns: {line}");
            };
            let now = at(time.parse().expect("seconds"));
            let words: Vec<&str> = action.split(' ').collect();
            let given = if words[1] == "acquires" {
                let token = Token(number as u64);
                let asked = request(&key, words[0], &words);
                let given = acquire(&mut rows, &asked, token, now).0;
                if let Acquired::Granted(grant) | Acquired::Contested(grant, _) = &given {
                    grants.insert(words[0].to_owned(), grant.clone());
                }
                format!("{given:?}")
            } else {
                execute(&mut rows, &words, &grants, now)
            };
            let name = given.split('(').next().unwrap_or_default();
            let name = name.replace("NotHeld", "not held").to_lowercase();
            assert_eq!(
                (name.as_str(), &*show(&rows, now)),
                (answer, left),
                "{line}"
            );
        }
    }

    fn request(key: &Key, owner: &str, options: &[&str]) -> Request {
        let option = |name: &str| {
            let place = options.iter().position(|word| *word == name)?;
            Some(options[place + 1])
        };
        let number = |name| option(name).map(|word| word.parse::<u16>().expect("a number"));
        let length = |name| number(name).map(|seconds| Duration::from_secs(seconds.into()));
        let earlier = option("--after").map(|owner| Owner::from_store(owner.into()));
        Request {
            key: key.clone(),
            slot: number("--slot").unwrap_or(0),
            ttl: Ttl::new(length("--ttl").unwrap_or(10 * Ttl::MIN)).expect("a TTL"),
            terms: Terms {
                slots: number("--slots").unwrap_or(1),
                at_least: length("--at-least").unwrap_or_default(),
                once_per: length("--once-per"),
                lock_delay: length("--lock-delay").unwrap_or_default(),
            },
            owner: Owner::from_store(owner.into()),
            former: earlier.into_iter().collect(),
            yields: false,
            kind: Kind::Run,
            claimant: Claimant::default(),
        }
    }

    /// Performs any action other than an acquire, and returns the response.
    fn execute(
        rows: &mut Rows,
        words: &[&str],
        grants: &BTreeMap<String, Grant>,
        now: Now,
    ) -> String {
        let ttl = Ttl::new(10 * Ttl::MIN).expect("a TTL");
        let yes = |yes| if yes { "yes" } else { "no" }.to_owned();
        let end =
            |rows: &mut Rows, end| format!("{:?}", release(rows, &grants[words[0]], end, now));
        match words[1..] {
            ["renews"] => {
                let answer = renew(rows, &grants[words[0]], ttl, Revive::Allowed, now);
                format!("{answer:?}")
            }
            ["renews", "by", "hand"] => {
                let answer = renew(rows, &grants[words[0]], ttl, Revive::Refused, now);
                format!("{answer:?}")
            }
            ["succeeds"] => end(rows, End::Finished { succeeded: true }),
            ["fails"] => end(rows, End::Finished { succeeded: false }),
            ["gives", "back"] => end(rows, End::Dropped),
            ["revokes", owner] => {
                let by = Revocation {
                    by: "operator".into(),
                    reason: None,
                };
                yes(revoke(rows, &grants[owner], &by, now))
            }
            ["blocks", ref length @ ..] => {
                let key = Key::from_store("k".into());
                let length = length.first().map(|word| word.parse().expect("seconds"));
                let length = length.map(Duration::from_secs);
                block(rows, &key, length, &Claimant::default(), Token(0), now);
                ".".into()
            }
            ["unblocks"] => yes(unblock(rows, now)),
            ["host", "reboots"] => {
                let after = |(slot, row): (u16, Row)| (slot, row.after_reboot(now));
                *rows = std::mem::take(rows).into_iter().map(after).collect();
                ".".into()
            }
            ["passes"] => ".".into(),
            _ => panic!("nobody can do this: {words:?}"),
        }
    }

    fn show(rows: &Rows, now: Now) -> String {
        let shown = holders(rows, now).into_iter().map(|row| {
            let slot = match row.slots {
                0 | 1 => String::new(),
                _ => format!("{}: ", row.grant.slot),
            };
            let state = format!("{:?}", row.state).to_lowercase();
            let left = match row.remaining {
                Duration::ZERO => String::new(),
                left if left > 1000 * Ttl::MAX => " for ever".into(),
                left => format!(" {}", left.as_secs_f64()),
            };
            format!("{slot}{state}{left}")
        });
        let shown: Vec<String> = shown.collect();
        match &shown[..] {
            [] => "free".into(),
            rows => rows.join(", "),
        }
    }
}
