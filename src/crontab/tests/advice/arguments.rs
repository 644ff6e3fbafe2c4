//! What `--check` says about the arguments of dblock itself.

use super::*;

const CALL: &str = "0 2 * * * dblock run -k k";

#[test]
fn a_slip_in_the_arguments_is_pointed_out_and_is_no_mistake() {
    let table = "
        run -k k --every 1d --grace 10M -- x         => --grace 10M is read as months
        run -k k -w5M -- x                           => --wait 5M is read as months
        run -k k -- dblock run -k j --timeout=2M x   => --timeout 2M is read as months
        block k --for 10M                            => --for 10M is read as months
        run -k k --every $E --grace 10M -- x         => --grace 10M is read as months
        run -k k --ttl $T --on-success sh ping -- x  => --on-success takes only one argument
        run -k k --ttl $T --timeout $M -- x          =>
        run -k 10M --timeout 10mo -- x --wait 10M    =>
        run -k k --keep-output yes -- x              => 'yes' runs in place of the job
        run -k k --on-success sh /opt/ping -- x      => --on-success takes only one argument
        run -k k --on-failure=sh /opt/page -q -- x   => --on-failure takes only one argument
        run -k k --note nightly sync -- x            => --note takes only one argument
        run -k k --timeout 30 min -- x               => a stray word before the -- would be run as the job
        run -k k --keep-output no -- x               => a stray word before the -- would be run as the job
        run -k k $OPTIONS -- x                       =>
        run -k k ./x -- y                            =>
        run -k k -- x -- y                           =>
        run -k k --on-success 'sh /opt/ping' rm -- x =>
        run -k k --on-success /opt/ping -- rm -- x   =>
        run -k k --on-success /opt/ping rm x         =>
        run --key k rm -- x                          =>";
    for (arguments, words) in cases(table) {
        assert_only_advice(&format!("0 2 * * * dblock {arguments}"), words);
    }
}

#[test]
fn a_usage_error_that_a_variable_causes_or_hides_is_pointed_out_and_is_no_mistake() {
    let table = r#"
        CALL --ttl $T --timeout 5x -- x                 => probably exit with status 64: invalid value '5x'
        CALL --ttl $T --keep-output=true -- x           => unexpected value 'true'
        CALL --ttl $T --on-success curl -fsS u -- x     => unexpected argument '-f'
        CALL --ttl $T --once --shared -- x              => cannot be used with
        CALL -q true $MORE                              => probably exit with status 64: -q takes no value
        CALL --ttl $(cat rest) -q true x                => probably exit with status 64: -q takes no value
        0 2 * * * . /env; dblock run -k k npm x -- y    =>
        CALL --ttl $T --timeout $(cat f) $MORE -- x     =>
        0 2 * * * dblock run --ttl $T $KEY -- x         =>
        T=5x\nCALL --ttl $T -- x                        => '--ttl <D>' has an invalid value
        T=5m\nCALL --ttl ${T}m -- x                     => '--ttl <D>' has an invalid value
        T=5M\nCALL --timeout $T -- x                    => --timeout 5M is read as months
        T=5m # five\nCALL --ttl $T -- x                 => a stray word before the -- would be run as the job
        P=sh ping\nCALL --on-success $P -- x            => --on-success takes only one argument
        P=sh ping\nCALL --on-success "$P" -- x          =>
        O=--ttl 5m -q\nCALL $O -- x                     =>
        T=30s /opt/job\nCALL --ttl $T -q true x         =>
        T=5x\nCALL --ttl ${T:+5m} -- x                  =>
        T=5x\nBASH_ENV=/env\nCALL --ttl $T -- x         =>
        P=a b\nSHELL=/bin/zsh\nCALL --note $P -- x      =>
        T=5x\n0 2 * * * . /env; dblock run -k k -t $T x =>
        T=5x\nCALL -- sh -c 'dblock run -k j -t $T x'   =>"#;
    for (text, words) in cases(table) {
        let text = text.replace("CALL", CALL);
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
    }
}

#[test]
fn true_behind_a_switch_is_a_mistake_where_that_is_certain() {
    let table = r"
        CALL --at-most-once true -- x                => takes no value
        CALL -qn false x                             => takes no value
        CALL --note $N -q true -- x                  => takes no value
        CALL --ttl $T -q true -- x                   => takes no value
        CALL --order $(cat n) -q true -- x           => takes no value
        CALL -q true $HOME/x                         => takes no value
        CALL -q true --ttl=$T x                      => takes no value
        CALL -q true $MORE -- x                      => takes no value
        0 2 * * * dblock run -q true --key $K -- x   => takes no value
        YES=true\nCALL -q $YES -- x                  => takes no value
        CALL --ttl $T $JOB -q true x                 =>
        CALL -q true $MORE $(cat /more)              =>
        CALL -q true                                 =>
        CALL -q -- true x                            =>";
    for (text, words) in cases(table) {
        let text = text.replace("CALL", CALL);
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_one_note(&find_mistakes(&table, &FakeHost), words, &text);
        if !words.is_empty() {
            assert_eq!(advice_for(&text), [], "{text}");
        }
    }
}

#[test]
fn the_value_of_a_variable_is_not_quoted_in_a_usage_error() {
    for arguments in [
        "alert --command page $TOKEN",
        "run -k k --on-failure page -t $TOKEN -- x",
    ] {
        let advice = advice_for(&format!("TOKEN=1sesame\n0 2 * * * dblock {arguments}\n"));
        let notes = Vec::from_iter(advice.into_iter().map(|it| it.note));
        assert_one_note(&notes, "probably exit with status 64", arguments);
        assert!(!notes[0].text.contains("sesame"), "{notes:?}");
    }
}
