//! Merges a file into the result of the earlier files, by the rules of Kubernetes' strategic merge patch.
//!
//! Only `null`, `$patch: delete` and `$patch: replace` remove anything. Any other input that might be meant as a
//! removal is an error.

use super::Findings;
use crate::diagnostic::{TextSpan, nearest};
use crate::yaml::{YamlEntry, YamlNode, YamlScalar, YamlValue, quote};
use std::collections::{BTreeMap, BTreeSet};

const PATCH: &str = "$patch";

/// Merges a file's own `node` over `base`, which is the value of the earlier files if they have one.
pub(super) fn merge_node(
    base: Option<YamlNode>,
    mut node: YamlNode,
    findings: &mut Findings,
) -> YamlNode {
    let mut base = base.map(|base| base.value);
    if let Some(patch) = node.take(PATCH) {
        match patch.value.text() {
            Some("replace") => base = None,
            Some("delete") => findings.error(
                "merge-nothing-to-delete",
                patch.head(),
                "`$patch: delete` only applies to a list entry with a `name` that a base file \
                 defines",
                "to remove a field, write `null` as its value",
            ),
            _ => findings.error(
                "merge-patch",
                patch.head(),
                "`$patch` is neither `delete` nor `replace`",
                "write one of the two",
            ),
        }
    }
    let value = match (base, node.value) {
        (Some(YamlValue::Mapping(base)), YamlValue::Mapping(own)) => {
            merge_fields(base, own, findings)
        }
        (_, YamlValue::Mapping(own)) => merge_fields(Vec::new(), own, findings),
        (Some(YamlValue::Sequence(base)), YamlValue::Sequence(own)) => {
            merge_list(base, own, node.span, findings)
        }
        (_, YamlValue::Sequence(own)) => merge_list(Vec::new(), own, node.span, findings),
        (_, scalar) => scalar,
    };
    YamlNode {
        span: node.span,
        value,
    }
}

fn merge_fields(base: Vec<YamlEntry>, own: Vec<YamlEntry>, findings: &mut Findings) -> YamlValue {
    let keys = base.iter().map(|entry| entry.key.clone());
    let indexes: BTreeMap<String, usize> = keys.zip(0..).collect();
    let mut slots: Vec<Option<YamlEntry>> = base.into_iter().map(Some).collect();
    for mut entry in own {
        let Some(&at) = indexes.get(&entry.key) else {
            entry.value = merge_node(None, entry.value, findings);
            slots.push(Some(entry));
            continue;
        };
        let previous = slots[at].take().map(|previous| previous.value);
        if entry.value.scalar() != Some(YamlScalar::Null) {
            entry.value = merge_node(previous, entry.value, findings);
            slots[at] = Some(entry);
        } else if entry.value.text() == Some("") || entry.value.span.start == entry.value.span.end {
            let message = format!("{} is empty, but a base file sets it", quote(&entry.key));
            let fix = "remove this line to keep that value, or write `null` to remove it";
            findings.error("merge-empty", entry.key_span, &message, fix);
        }
    }
    YamlValue::Mapping(slots.into_iter().flatten().collect())
}

fn merge_list(
    base: Vec<YamlNode>,
    mut own: Vec<YamlNode>,
    span: TextSpan,
    findings: &mut Findings,
) -> YamlValue {
    let old_len = own.len();
    own.retain(|item| !is_patch(item, 1, "replace"));
    let has_names = base.iter().any(|item| name_of(item).is_some());
    if own.len() < old_len || !has_names {
        let own = own.into_iter().map(|item| merge_node(None, item, findings));
        return YamlValue::Sequence(own.collect());
    }
    if own.is_empty() {
        let message = "this list is merged by name, so an empty one would change nothing";
        let fix = "remove it to keep all entries, or write `null` to remove them";
        findings.error("merge-empty", span, message, fix);
    }
    YamlValue::Sequence(merge_by_name(base, own, findings))
}

fn merge_by_name(
    base: Vec<YamlNode>,
    own: Vec<YamlNode>,
    findings: &mut Findings,
) -> Vec<YamlNode> {
    let mut indexes: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (at, item) in base.iter().enumerate() {
        if let Some(name) = name_of(item) {
            indexes.entry(name.to_owned()).or_default().push(at);
        }
    }
    let mut slots: Vec<Option<YamlNode>> = base.into_iter().map(Some).collect();
    let mut seen = BTreeSet::new();
    for item in own {
        let Some(name) = name_of(&item).map(str::to_owned) else {
            let message = "this list is merged by name, and this entry has none";
            let fix = "add `name`; to replace the whole list, add the entry `- $patch: replace`";
            findings.error("merge-without-name", item.head(), message, fix);
            continue;
        };
        let existing = indexes.get(&name).map_or(&[][..], Vec::as_slice);
        if existing.len() > 1 || !seen.insert(name.clone()) {
            let message = format!("several entries have the name {}", quote(&name));
            let fix = "keep one; to replace the whole list, add the entry `- $patch: replace`";
            findings.error("merge-ambiguous", item.head(), &message, fix);
            continue;
        }
        let deletes = item.get(PATCH).and_then(YamlNode::text) == Some("delete");
        match (existing.first(), deletes) {
            (None, false) => slots.push(Some(merge_node(None, item, findings))),
            (Some(&at), false) => slots[at] = Some(merge_node(slots[at].take(), item, findings)),
            (Some(&at), true) if is_patch(&item, 2, "delete") => slots[at] = None,
            (Some(_), true) => {
                let message = format!(
                    "{} has both `$patch: delete` and other fields",
                    quote(&name)
                );
                let fix =
                    "keep only `name` and `$patch`, or remove `$patch` and check the indentation";
                findings.error("merge-ambiguous", item.head(), &message, fix);
            }
            (None, true) => {
                let message = format!("the base files have no entry {} to delete", quote(&name));
                let near = nearest(&name, indexes.keys().map(String::as_str));
                let fix = near.map_or("remove this entry".to_owned(), |near| {
                    format!("write {} if you mean that one", quote(near))
                });
                findings.error("merge-nothing-to-delete", item.head(), &message, &fix);
            }
        }
    }
    slots.into_iter().flatten().collect()
}

fn name_of(item: &YamlNode) -> Option<&str> {
    item.get("name")?.text()
}

/// Whether an entry has this `$patch`, and exactly `count` fields including `$patch`.
fn is_patch(item: &YamlNode, count: usize, patch: &str) -> bool {
    matches!(&item.value, YamlValue::Mapping(entries) if entries.len() == count)
        && item.get(PATCH).and_then(YamlNode::text) == Some(patch)
}
