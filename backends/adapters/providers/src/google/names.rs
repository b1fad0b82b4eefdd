//! Converts between Google Cloud's names, labels and links and Quorate's.
//!
//! Machines have labels, whose names consist of lowercase letters, digits and `_`. Networks and firewalls have only a
//! description, which starts with the labels encoded as one word.

use crate::cloud::LabelMap;
use quorate_adapter_contract::labels::{self, HOST_KEY, TAG_KEYS};
use quorate_manifest::manifest::Role;
use quorate_model::random::hash_name;
use quorate_model::resource::ResourceId;
use serde_json::Value;

const NAME_MAX: usize = 63;

/// The labels stored on machines. Roles are network tags, and the host key, which has capital letters, is metadata.
const MACHINE_LABELS: [&str; 7] = [
    labels::CLUSTER,
    labels::UID,
    labels::PROVIDER,
    labels::ID,
    labels::KIND,
    labels::FINGERPRINT,
    labels::KEY,
];

/// The prefix of Quorate's own labels, and its spelling at the vendor.
const PREFIX: &str = "quorate.dev/";
const VENDOR_PREFIX: &str = "quorate_";

/// The metadata entry that holds a machine's host key.
pub(super) const HOST_KEY_ENTRY: &str = "quorate-host-key";

/// Returns an object's name at the vendor, which must start with a letter. A long name is truncated and ends with its
/// hash.
pub(super) fn vendor_name(name: &str) -> String {
    let starts_with_letter = name.starts_with(|first: char| first.is_ascii_lowercase());
    let mut name = if starts_with_letter {
        name.to_owned()
    } else {
        format!("q-{name}")
    };
    if name.len() > NAME_MAX {
        let hash = format!("-{:016x}", hash_name(&name));
        name.truncate(NAME_MAX - hash.len());
        name.push_str(&hash);
    }
    name
}

/// Returns the name by which the rest of Quorate knows one of our objects.
pub(super) fn full_name(label_map: &LabelMap) -> Option<String> {
    let id = label_map.get(labels::ID)?;
    Some(id.replace(['_', '.'], "-"))
}

/// Returns the [`full_name`] of one of our objects, or `name` if that does not match the labels.
pub(super) fn restore_name(name: &str, label_map: &LabelMap) -> String {
    let full = full_name(label_map).filter(|full| vendor_name(full) == name);
    full.unwrap_or_else(|| name.to_owned())
}

/// The vendor's name of one of Quorate's own labels: `quorate_uid`.
pub(super) fn vendor_label(name: &str) -> String {
    name.replace(PREFIX, VENDOR_PREFIX)
}

/// Returns whether this is one of Quorate's own labels that instances and disks have at the vendor.
fn is_stored(name: &str) -> bool {
    MACHINE_LABELS.contains(&name) || name.starts_with(TAG_KEYS)
}

/// Converts the labels of an instance or a disk to the vendor's spelling. Other programs' keys do not change.
pub(super) fn vendor_labels(label_map: &LabelMap) -> LabelMap {
    let mut converted = label_map.clone();
    converted.retain(|name, _| !name.starts_with(PREFIX));
    let own = label_map.iter().filter(|(name, _)| is_stored(name));
    converted.extend(own.map(|(name, value)| (vendor_label(name), value.clone())));
    converted
}

/// The inverse of [`vendor_labels`], for the labels of an instance or a disk.
pub(super) fn stored_labels(body: &Value) -> LabelMap {
    let pairs = body["labels"].as_object().into_iter().flatten();
    let pairs = pairs.filter_map(|(name, value)| {
        let own = name.strip_prefix(VENDOR_PREFIX);
        let own = own.map(|rest| format!("{PREFIX}{rest}"));
        let name = own
            .filter(|it| is_stored(it))
            .unwrap_or_else(|| name.clone());
        Some((name, value.as_str()?.to_owned()))
    });
    pairs.collect()
}

/// The labels of any object. The vendor leaves out each of these fields if it is empty.
pub(super) fn labels_of(body: &Value) -> LabelMap {
    if let Some(described) = body["description"].as_str().and_then(described_labels) {
        return described;
    }
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let mut label_map = stored_labels(body);
    let entries = body["metadata"]["items"].as_array();
    let mut entries = entries.into_iter().flatten();
    let host_key = entries.find(|entry| entry["key"] == HOST_KEY_ENTRY);
    if let Some(key) = host_key.and_then(|entry| text(&entry["value"])) {
        label_map.insert(HOST_KEY.to_owned(), key);
    }
    label_map
}

/// Returns the labels in a description, or `None` if Quorate did not write it.
pub(super) fn described_labels(description: &str) -> Option<LabelMap> {
    labels::decode_word(description.split(' ').next()?)
}

/// The tag by which firewalls select the machines with this role in Quorate's own network.
pub(super) fn role_tag(role: Role) -> String {
    labels::role_label(role).replace(['.', '/'], "-")
}

/// Returns a firewall's name in an existing network, which other clusters with the same name may also use.
pub(super) fn unique_name(uid: u64, firewall: &ResourceId) -> String {
    format!("{}-{uid:016x}", labels::object_name(firewall))
}

/// The tag by which a firewall selects its machines in an existing network. No other firewall has this tag.
pub(super) fn unique_tag(uid: u64, firewall: &ResourceId) -> String {
    vendor_name(&unique_name(uid, firewall))
}

/// A full or partial link without the API's address: `projects/p/global/networks/main`.
pub(super) fn relative_link(link: &str) -> &str {
    link.split_once("/compute/v1/")
        .map_or(link, |(_, rest)| rest)
}

/// The project of a link, if the link has one.
pub(super) fn project_of(link: &str) -> Option<&str> {
    let rest = relative_link(link).strip_prefix("projects/")?;
    rest.split('/').next()
}

/// Returns the last segment of a link, which is the name of its object.
pub(super) fn last_part(link: &str) -> &str {
    link.rsplit('/').next().unwrap_or_default()
}

/// Returns a link's path relative to its project: `/zones/europe-west3-a/instances/shop-cp-1`.
pub(super) fn path_of(link: &str) -> &str {
    let in_project = link.split_once("/projects/").map(|(_, rest)| rest);
    let path = in_project.and_then(|rest| rest.find('/').map(|at| &rest[at..]));
    path.unwrap_or_default()
}

/// Returns the region of a zone: `europe-west3` for `europe-west3-a`.
pub(super) fn region_of(zone: &str) -> &str {
    zone.rsplit_once('-').map_or(zone, |(region, _)| region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vendor_names_have_a_letter_first_and_at_most_63_characters() {
        assert_eq!(vendor_name("shop-cp-1"), "shop-cp-1");
        assert_eq!(vendor_name("3shop-cp-1"), "q-3shop-cp-1");
        let long = format!("{}-firewall-gcp-northamerica-northeast1", "c".repeat(28));
        let short = vendor_name(&long);
        assert_eq!(short.len(), NAME_MAX);
        assert_ne!(short, vendor_name(&format!("{long}0")));
        let id = (labels::ID.to_owned(), long.replace("-gcp-", ".gcp_"));
        let ours = LabelMap::from([id]);
        assert_eq!(restore_name(&short, &ours), long);
        assert_eq!(restore_name("web", &ours), "web");
    }

    #[test]
    fn labels_of_other_programs_keep_their_keys() {
        let pairs = [
            (labels::UID, "quorate_uid"),
            ("quorate.dev/tags-1", "quorate_tags-1"),
            ("cost_center", "cost_center"),
            ("quorate_team", "quorate_team"),
        ];
        let label = |name: &str| (name.to_owned(), "value".to_owned());
        let mut ours = LabelMap::from(pairs.map(|(ours, _)| label(ours)));
        let theirs = LabelMap::from(pairs.map(|(_, theirs)| label(theirs)));
        assert_eq!(labels_of(&serde_json::json!({ "labels": theirs })), ours);
        // A tag of the manifest cannot overwrite an ownership label.
        ours.insert("quorate_uid".to_owned(), "other".to_owned());
        ours.insert(HOST_KEY.to_owned(), "Key".to_owned());
        assert_eq!(vendor_labels(&ours), theirs);
    }

    #[test]
    fn links_are_read() {
        let link =
            "https://www.googleapis.com/compute/v1/projects/p/zones/europe-west3-a/instances/a";
        assert_eq!(last_part(link), "a");
        assert_eq!(project_of(link), Some("p"));
        assert_eq!(project_of("global/networks/a"), None);
        assert_eq!(path_of(link), "/zones/europe-west3-a/instances/a");
        assert_eq!(region_of("europe-west3-a"), "europe-west3");
    }
}
