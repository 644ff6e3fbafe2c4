//! The fields of JSON output. A new version may add fields, but not remove one or change its type.

use serde_json::Value;

/// Returns the paths of the fields that `before` has, and that `after` lacks or has with another type.
///
/// Output that is not JSON has no fields. Neither has the output of a call that printed nothing,
/// which is a difference of its own.
pub(super) fn lost_fields(before: &str, after: &str) -> Vec<String> {
    let mut lost = Vec::new();
    if let Ok(before @ (Value::Object(_) | Value::Array(_))) = serde_json::from_str(before)
        && !after.is_empty()
    {
        let after = serde_json::from_str(after).unwrap_or_else(|_| Value::from(after));
        compare("", &before, &after, &mut lost);
    }
    lost
}

fn compare(path: &str, before: &Value, after: &Value, lost: &mut Vec<String>) {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => {
            for (name, value) in before {
                let path = format!("{path}.{name}");
                match after.get(name) {
                    Some(now) => compare(&path, value, now, lost),
                    None => lost.push(path),
                }
            }
        }
        // Lists may differ in length and order, but their items are alike.
        (Value::Array(before), Value::Array(after)) => {
            if let (Some(before), Some(after)) = (before.first(), after.first()) {
                compare(&format!("{path}[]"), before, after, lost);
            }
        }
        (Value::Null, _)
        | (_, Value::Null)
        | (Value::Bool(_), Value::Bool(_))
        | (Value::Number(_), Value::Number(_))
        | (Value::String(_), Value::String(_)) => {}
        _ => lost.push(path.to_owned()),
    }
}

#[test]
fn a_field_may_be_added_but_not_renamed_or_given_another_type() {
    let before = r#"[{"key": "k", "slot": 0, "note": null}]"#;
    let added = r#"[{"key": "j", "slot": 1, "note": "text", "kind": "run"}]"#;
    assert_eq!(lost_fields(before, added), [""; 0]);

    let changed = r#"[{"name": "k", "slot": "0", "note": null}]"#;
    assert_eq!(lost_fields(before, changed), ["[].key", "[].slot"]);
    assert_eq!(lost_fields(before, "a table"), [""]);
}
