//! Tests that work takes time in proportion to the size of its input.

use std::time::Duration;

use super::cpu_time;

/// The short commands have about this many bytes, and the long ones [`GROWTH`] times as many.
const SHORT: usize = 2000;
const GROWTH: u32 = 16;

/// One shape a line. What stands between `«` and `»` is repeated, with its number in place of `№`.
const SHAPES: &str = r#"
«k=v,»
«=»
«:»
«token=»
«token_auth=»
«--auth=»://
«a_key=/»
«a=»«\»
«"key":\»
«{"token_a": "№", "b": [1]},»
«://»
«http://»
«a:b@»
mysql://«a:b@»
«redis://a:b@c »
«hc-ping.com/»
«'»
«"»
«"'»
«\"»
«='»
«`»
«\»
«$(»
«$(»«)»
«"$(»«)"»
«"${»
«$( $'\'' »
«sh -c "»
«-p»
«-p »job
«-c »
mysql «-p№ »
«mysql »
«--password № »
«a »
«a;»
«a_»=1
«secret_»a=x
«tokenA1»=x
«sudo »job
«flock a »-c b
find «-exec a {} + »
cd «a»; «b;»
«a »; «[ "$(date )" ] || »b
./c «$(./b) »| d
«a=$(./b); s=$?; »./c; d
«( a; »./j | b«; c )»
«{ a; »./j | b«; c;}»
cron.php?«k=v,»
a «'echo x№ | mysql -p' »
echo «a »| mysql -p
"#;

/// Asserts for each shape that a longer command takes no more than its share of time.
pub(crate) fn assert_for_all_shapes(work: impl Fn(&str)) {
    for shape in SHAPES.trim().lines() {
        let short = command(shape, SHORT);
        let long = command(shape, SHORT * GROWTH as usize);
        assert_in_proportion(shape, || work(&short), || work(&long));
    }
}

/// Asserts that the work on many items takes no more than its share of time, compared with `few`.
pub(crate) fn assert_linear(what: &str, few: u32, work: impl Fn(u32)) {
    // What is set up on first use would raise the limit.
    work(1);
    assert_in_proportion(what, || work(few), || work(few * GROWTH));
}

fn assert_in_proportion(what: &str, small: impl Fn(), large: impl Fn()) {
    // Time that grows with the square would be four times the limit.
    let is_in_proportion = |_| {
        let limit = cpu_time(&small) * GROWTH * 4 + Duration::from_millis(20);
        cpu_time(&large) <= limit
    };
    assert!((0..3).any(is_in_proportion), "{what} takes too long");
}

fn command(shape: &str, length: usize) -> String {
    let mut command = String::new();
    for (index, part) in shape.split(['«', '»']).enumerate() {
        if index % 2 == 0 {
            command += part;
        } else {
            let numbers = 0..length / part.len();
            command.extend(numbers.map(|number| part.replace('№', &number.to_string())));
        }
    }
    command
}
