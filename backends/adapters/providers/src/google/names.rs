//! Names, labels and links of Google Cloud, and what they stand for here.
//!
//! Machines have labels, with names of lower-case letters, digits and `_`. Networks and firewalls have
//! only a description, which begins with the labels as one word.

use crate::cloud::LabelMap;
use quorate_adapter_contract::labels::{self, HOST_KEY};
use quorate_manifest::manifest::Role;
use quorate_model::random::hash_name;
use serde_json::Value;

/// The longest name of an object.
const NAME_MAX: usize = 63;

/// The labels that machines have at the vendor. Roles are tags, and the host key has capitals.
const ON_MACHINES: [&str; 7] = [
    labels::CLUSTER,
    labels::UID,
    labels::PROVIDER,
    labels::ID,
    labels::KIND,
    labels::FINGERPRINT,
    labels::KEY,
];

/// The entry of a machine's metadata with its host key.
pub(super) const HOST_KEY_ENTRY: &str = "quorate-host-key";

/// An object's name at the vendor: it begins with a letter, and a long one ends with its hash.
pub(super) fn vendor_name(name: &str) -> String {
    let begins_well = name.starts_with(|first: char| first.is_ascii_lowercase());
    let mut name = match begins_well {
        true => name.to_owned(),
        false => format!("q-{name}"),
    };
    if name.len() > NAME_MAX {
        let hash = format!("-{:016x}", hash_name(&name));
        name.truncate(NAME_MAX - hash.len());
        name.push_str(&hash);
    }
    name
}

/// The name of one of our objects as the rest of the program knows it.
pub(super) fn full_name(label_map: &LabelMap) -> Option<String> {
    let id = label_map.get(labels::ID)?;
    Some(id.replace(['_', '.'], "-"))
}

/// The same, if it still has that name; otherwise the name that it has.
pub(super) fn known_name(name: &str, label_map: &LabelMap) -> String {
    let full = full_name(label_map).filter(|full| vendor_name(full) == name);
    full.unwrap_or_else(|| name.to_owned())
}

/// The vendor's name of a label: `quorate_uid`.
pub(super) fn vendor_label(name: &str) -> String {
    name.replace(".dev/", "_")
}

/// The labels of a new machine.
pub(super) fn machine_labels(label_map: &LabelMap) -> LabelMap {
    let known = ON_MACHINES.iter();
    let pairs = known.filter_map(|name| Some((vendor_label(name), label_map.get(*name)?.clone())));
    pairs.collect()
}

/// The labels of any object. The vendor leaves out each of these fields if it is empty.
pub(super) fn labels_of(body: &Value) -> LabelMap {
    if let Some(described) = body["description"].as_str().and_then(described_labels) {
        return described;
    }
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let own = ON_MACHINES.iter().filter_map(|name| {
        let value = text(&body["labels"][vendor_label(name)])?;
        Some(((*name).to_owned(), value))
    });
    let mut label_map: LabelMap = own.collect();
    let entries = body["metadata"]["items"].as_array();
    let mut entries = entries.into_iter().flatten();
    let host_key = entries.find(|entry| entry["key"] == HOST_KEY_ENTRY);
    if let Some(key) = host_key.and_then(|entry| text(&entry["value"])) {
        label_map.insert(HOST_KEY.to_owned(), key);
    }
    label_map
}

/// The labels in a description; none if quorate did not write it.
pub(super) fn described_labels(description: &str) -> Option<LabelMap> {
    labels::decode_word(description.split(' ').next()?)
}

/// The tag of machines with this role, by which firewalls select them.
pub(super) fn role_tag(role: Role) -> String {
    labels::role_label(role).replace(['.', '/'], "-")
}

/// The last part of a link: the name of what it leads to.
pub(super) fn last_part(link: &str) -> &str {
    link.rsplit('/').next().unwrap_or_default()
}

/// The path of a link below its project: `/zones/europe-west3-a/instances/shop-cp-1`.
pub(super) fn path_of(link: &str) -> &str {
    let in_project = link.split_once("/projects/").map(|(_, rest)| rest);
    let path = in_project.and_then(|rest| rest.find('/').map(|at| &rest[at..]));
    path.unwrap_or_default()
}

/// The region of a zone: `europe-west3` of `europe-west3-a`.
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
        assert_eq!(known_name(&short, &ours), long);
        assert_eq!(known_name("web", &ours), "web");
    }

    #[test]
    fn links_are_read() {
        let link =
            "https://www.googleapis.com/compute/v1/projects/p/zones/europe-west3-a/instances/a";
        assert_eq!(last_part(link), "a");
        assert_eq!(path_of(link), "/zones/europe-west3-a/instances/a");
        assert_eq!(region_of("europe-west3-a"), "europe-west3");
    }
}
