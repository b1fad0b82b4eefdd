//! Converts between labels and Azure's tags, whose names are case-insensitive and cannot contain a slash.

use crate::cloud::{ApiChange, CloudObject, DesiredObject, LabelMap, TagChange};
use reqwest::Method;
use serde_json::{Value, json};

/// The prefixes of our labels, and of the tags that store them.
const LABEL_PREFIX: &str = "quorate.dev/";
const TAG_PREFIX: &str = "quorate.dev_";

/// Converts labels to an object's `tags` field.
pub(super) fn write(labels: &LabelMap) -> Value {
    let tag = |(name, value): (&String, &String)| {
        let suffix = name.strip_prefix(LABEL_PREFIX);
        let name = suffix.map_or_else(|| name.clone(), |rest| format!("{TAG_PREFIX}{rest}"));
        (name, Value::String(value.clone()))
    };
    Value::Object(labels.iter().map(tag).collect())
}

/// Returns an object's labels, including the tags of other programs.
pub(super) fn read(object: &Value) -> LabelMap {
    let tags = object["tags"].as_object().into_iter().flatten();
    let label = |(name, value): (&String, &Value)| {
        let suffix = name.strip_prefix(TAG_PREFIX);
        let name = suffix.map_or_else(|| name.clone(), |rest| format!("{LABEL_PREFIX}{rest}"));
        Some((name, value.as_str()?.to_owned()))
    };
    tags.filter_map(label).collect()
}

/// Returns the request that gives an object its desired tags, or `None` if it already has them.
pub(super) fn change(object: &CloudObject, desired: DesiredObject<'_>) -> Option<ApiChange> {
    (object.all_labels != *desired.labels).then(|| replacement(&object.id, desired.labels))
}

/// Returns the request that replaces all tags of an object.
pub(super) fn replacement(id: &str, labels: &LabelMap) -> ApiChange {
    ApiChange {
        method: Method::PATCH,
        path: id.to_owned(),
        body: json!({"tags": write(labels)}),
    }
}

/// Returns the labels after a change. Names are matched case-insensitively.
pub(super) fn with_change(labels: &LabelMap, change: &TagChange) -> LabelMap {
    let mut labels = labels.clone();
    labels.retain(|name, _| {
        let mut changed = change.remove.iter().chain(change.set.keys());
        !changed.any(|it| it.to_lowercase() == name.to_lowercase())
    });
    labels.extend(change.set.clone());
    labels
}

/// Capitalizes an object's tag names as the manifest does, because Azure may keep an earlier capitalization.
pub(super) fn respell(object: &mut Value, manifest_tags: &LabelMap) {
    let Some(tags) = object.get_mut("tags").and_then(Value::as_object_mut) else {
        return;
    };
    for name in manifest_tags.keys() {
        let found = tags
            .keys()
            .find(|it| it.to_lowercase() == name.to_lowercase())
            .cloned();
        if let Some(value) = found.and_then(|it| tags.remove(&it)) {
            tags.insert(name.clone(), value);
        }
    }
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

    #[test]
    fn names_in_another_case_are_the_same_tag() {
        let set = LabelMap::from([("Team".to_owned(), "web".to_owned())]);
        let mut object = json!({"tags": {"team": "shop", "OLD": "1", "backup": "daily"}});
        let remove = vec!["old".to_owned()];
        let change = TagChange { remove, set };
        let labels = with_change(&read(&object), &change);
        assert_eq!(write(&labels), json!({"Team": "web", "backup": "daily"}));
        respell(&mut object, &change.set);
        assert_eq!(
            object["tags"],
            json!({"Team": "shop", "OLD": "1", "backup": "daily"})
        );
    }
}
