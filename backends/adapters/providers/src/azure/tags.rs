//! Labels as Azure's tags, whose names may have no slash.

use crate::cloud::{ApiChange, CloudObject, DesiredObject, LabelMap};
use reqwest::Method;
use serde_json::{Value, json};

/// The beginning of our labels, and of the tags for them.
const LABEL: &str = "quorate.dev/";
const TAG: &str = "quorate.dev_";

/// Labels as an object's field `tags`.
pub(super) fn write(labels: &LabelMap) -> Value {
    let tag = |(name, value): (&String, &String)| {
        let ours = name.strip_prefix(LABEL);
        let name = ours.map_or_else(|| name.clone(), |rest| format!("{TAG}{rest}"));
        (name, Value::String(value.clone()))
    };
    Value::Object(labels.iter().map(tag).collect())
}

/// The labels of an object, with the tags of other programs.
pub(super) fn read(object: &Value) -> LabelMap {
    let tags = object["tags"].as_object().into_iter().flatten();
    let label = |(name, value): (&String, &Value)| {
        let ours = name.strip_prefix(TAG);
        let name = ours.map_or_else(|| name.clone(), |rest| format!("{LABEL}{rest}"));
        Some((name, value.as_str()?.to_owned()))
    };
    tags.filter_map(label).collect()
}

/// The request that gives an object its wanted tags; none if it has them.
pub(super) fn change(object: &CloudObject, wanted: DesiredObject<'_>) -> Option<ApiChange> {
    (object.all_labels != *wanted.labels).then(|| ApiChange {
        method: Method::PATCH,
        path: object.id.clone(),
        body: json!({"tags": write(wanted.labels)}),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_adapter_contract::labels;

    #[test]
    fn labels_survive_as_tags() {
        let pairs = [(labels::HOST_KEY, "k"), ("env/a", "b"), ("team", "")];
        let all: LabelMap = pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into();
        let tags = write(&all);
        assert_eq!(tags["quorate.dev_host-key"], "k");
        assert_eq!(read(&json!({ "tags": tags })), all);
        assert!(read(&json!({})).is_empty());
    }
}
