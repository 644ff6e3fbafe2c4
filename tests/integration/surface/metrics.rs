//! The names, types and labels of the metrics.

use super::call;
use super::snapshot::assert_unchanged;
use crate::support::store::TestStore;

#[test]
fn names_and_labels() {
    let store = TestStore::embedded();
    call(&store, "run -k k -t 1h --every 1h true").run().code(0);
    call(&store, "acquire -k k -t 1h").run().code(0);
    let metrics = call(&store, "metrics k").run().code(0);
    let mut facts = Vec::new();
    for line in metrics.text().lines() {
        if let Some(family) = line.strip_prefix("# TYPE ") {
            facts.push(family.replace(' ', ": "));
        } else if let Some((name, rest)) = line.split_once('{') {
            let (labels, _) = rest.rsplit_once('}').expect("the labels end");
            for label in labels.split(',') {
                // Queries name the states, whereas other values are the user's own.
                let shown = match label.split_once('=').expect("a value") {
                    ("state", _) => label,
                    (label, _) => label,
                };
                facts.push(format!("{name}: label {shown}"));
            }
        }
    }
    assert_unchanged("metrics", &facts);
}
