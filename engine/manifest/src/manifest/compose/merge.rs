//! Merges a file into what the files before it say, by the rules of Kubernetes' strategic merge patch.
//!
//! Only `null`, `$patch: delete` and `$patch: replace` take something away. Whatever may have been meant so, and
//! says it in another way, is an error.

use super::Findings;
use crate::diagnostic::{TextSpan, nearest};
use crate::yaml::{YamlEntry, YamlNode, YamlScalar, YamlValue, quote};
use std::collections::{BTreeMap, BTreeSet};

const PATCH: &str = "$patch";

/// A value over that of the earlier files, if they have one.
pub(super) fn merged(base: Option<YamlNode>, mut node: YamlNode, found: &mut Findings) -> YamlNode {
    let mut base = base.map(|base| base.value);
    if let Some(patch) = node.take(PATCH) {
        match patch.value.text() {
            Some("replace") => base = None,
            Some("delete") => found.error(
                "merge-nothing-to-delete",
                patch.head(),
                "`$patch: delete` only applies to a list entry with a `name` that a base file \
                 defines",
                "to remove a field, write `null` as its value",
            ),
            _ => found.error(
                "merge-patch",
                patch.head(),
                "`$patch` is neither `delete` nor `replace`",
                "write one of the two",
            ),
        }
    }
    let value = match (base, node.value) {
        (Some(YamlValue::Mapping(base)), YamlValue::Mapping(own)) => fields(base, own, found),
        (_, YamlValue::Mapping(own)) => fields(Vec::new(), own, found),
        (Some(YamlValue::Sequence(base)), YamlValue::Sequence(own)) => {
            list(base, own, node.span, found)
        }
        (_, YamlValue::Sequence(own)) => list(Vec::new(), own, node.span, found),
        (_, scalar) => scalar,
    };
    YamlNode {
        span: node.span,
        value,
    }
}

fn fields(base: Vec<YamlEntry>, own: Vec<YamlEntry>, found: &mut Findings) -> YamlValue {
    let keys = base.iter().map(|entry| entry.key.clone());
    let places: BTreeMap<String, usize> = keys.zip(0..).collect();
    let mut all: Vec<Option<YamlEntry>> = base.into_iter().map(Some).collect();
    for mut entry in own {
        let Some(&at) = places.get(&entry.key) else {
            entry.value = merged(None, entry.value, found);
            all.push(Some(entry));
            continue;
        };
        let before = all[at].take().map(|before| before.value);
        if entry.value.scalar() != Some(YamlScalar::Null) {
            entry.value = merged(before, entry.value, found);
            all[at] = Some(entry);
        } else if entry.value.text() == Some("") || entry.value.span.start == entry.value.span.end {
            let message = format!("{} is empty, but a base file sets it", quote(&entry.key));
            let fix = "remove this line to keep that value, or write `null` to remove it";
            found.error("merge-empty", entry.key_span, &message, fix);
        }
    }
    YamlValue::Mapping(all.into_iter().flatten().collect())
}

fn list(
    base: Vec<YamlNode>,
    mut own: Vec<YamlNode>,
    span: TextSpan,
    found: &mut Findings,
) -> YamlValue {
    let written = own.len();
    own.retain(|item| !has_only(item, 1, "replace"));
    let has_names = base.iter().any(|item| name_of(item).is_some());
    if own.len() < written || !has_names {
        let own = own.into_iter().map(|item| merged(None, item, found));
        return YamlValue::Sequence(own.collect());
    }
    if own.is_empty() {
        let message = "this list is merged by name, so an empty one would change nothing";
        let fix = "remove it to keep all entries, or write `null` to remove them";
        found.error("merge-empty", span, message, fix);
    }
    YamlValue::Sequence(by_name(base, own, found))
}

fn by_name(base: Vec<YamlNode>, own: Vec<YamlNode>, found: &mut Findings) -> Vec<YamlNode> {
    let mut places: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (at, item) in base.iter().enumerate() {
        if let Some(name) = name_of(item) {
            places.entry(name.to_owned()).or_default().push(at);
        }
    }
    let mut all: Vec<Option<YamlNode>> = base.into_iter().map(Some).collect();
    let mut seen = BTreeSet::new();
    for item in own {
        let Some(name) = name_of(&item).map(str::to_owned) else {
            let message = "this list is merged by name, and this entry has none";
            let fix = "add `name`; to replace the whole list, add the entry `- $patch: replace`";
            found.error("merge-without-name", item.head(), message, fix);
            continue;
        };
        let before = places.get(&name).map_or(&[][..], Vec::as_slice);
        if before.len() > 1 || !seen.insert(name.clone()) {
            let message = format!("several entries have the name {}", quote(&name));
            let fix = "keep one; to replace the whole list, add the entry `- $patch: replace`";
            found.error("merge-ambiguous", item.head(), &message, fix);
            continue;
        }
        let deletes = item.get(PATCH).and_then(YamlNode::text) == Some("delete");
        match (before.first(), deletes) {
            (None, false) => all.push(Some(merged(None, item, found))),
            (Some(&at), false) => all[at] = Some(merged(all[at].take(), item, found)),
            (Some(&at), true) if has_only(&item, 2, "delete") => all[at] = None,
            (Some(_), true) => {
                let message = format!(
                    "{} has both `$patch: delete` and other fields",
                    quote(&name)
                );
                let fix =
                    "keep only `name` and `$patch`, or remove `$patch` and check the indentation";
                found.error("merge-ambiguous", item.head(), &message, fix);
            }
            (None, true) => {
                let message = format!("the base files have no entry {} to delete", quote(&name));
                let near = nearest(&name, places.keys().map(String::as_str));
                let fix = near.map_or("remove this entry".to_owned(), |near| {
                    format!("write {} if you mean that one", quote(near))
                });
                found.error("merge-nothing-to-delete", item.head(), &message, &fix);
            }
        }
    }
    all.into_iter().flatten().collect()
}

fn name_of(item: &YamlNode) -> Option<&str> {
    item.get("name")?.text()
}

/// Whether an entry has this `$patch`, and so many fields with it.
fn has_only(item: &YamlNode, count: usize, patch: &str) -> bool {
    matches!(&item.value, YamlValue::Mapping(entries) if entries.len() == count)
        && item.get(PATCH).and_then(YamlNode::text) == Some(patch)
}
