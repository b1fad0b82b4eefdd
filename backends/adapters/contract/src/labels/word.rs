//! Encodes ownership labels as a single word, for vendors whose objects have no key-value labels. The word has only
//! letters, digits, `-`, `_` and `:`, which almost all tags and names allow.
//!
//! With the longest names that a manifest allows, a word has fewer than 255 characters.

use super::{CLUSTER, FINGERPRINT, HOST_KEY, ID, KEY, KIND, PROVIDER, REGION, UID};
use std::collections::BTreeMap;

const PREFIX: &str = "quorate";

/// The labels that a word encodes, in order. The cluster's name is derived from the first part of the ID.
const FIELDS: [&str; 8] = [UID, PROVIDER, ID, KIND, FINGERPRINT, KEY, HOST_KEY, REGION];

/// Encodes labels as a word. Ignores labels that are not in `FIELDS`.
#[must_use]
pub fn encode_word(label_map: &BTreeMap<String, String>) -> String {
    let mut word = PREFIX.to_owned();
    for name in FIELDS {
        let value = label_map.get(name).map_or("", String::as_str);
        word.push(':');
        match name {
            // Names contain no underscores, so `__` can encode a dot.
            ID => word.push_str(&value.replace('.', "__")),
            _ => word.push_str(value),
        }
    }
    word.trim_end_matches(':').to_owned()
}

/// Decodes the labels in a word. Returns `None` if Quorate did not write the word.
#[must_use]
pub fn decode_word(word: &str) -> Option<BTreeMap<String, String>> {
    let values = word.strip_prefix(PREFIX)?.strip_prefix(':')?.split(':');
    let named = FIELDS.iter().zip(values);
    let named = named.filter(|(_, value)| !value.is_empty());
    let pairs = named.map(|(name, value)| ((*name).to_owned(), value.to_owned()));
    let mut label_map: BTreeMap<_, _> = pairs.collect();
    let id = label_map.get_mut(ID)?;
    *id = id.replace("__", ".");
    let cluster = id.split('_').next()?.to_owned();
    label_map.insert(CLUSTER.to_owned(), cluster);
    Some(label_map)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Owner;
    use crate::labels::OwnershipLabels;
    use quorate_model::call::IdempotencyKey;
    use quorate_model::resource::{Kind, ResourceId};

    fn label_map(id: &str, kind: Kind, provider: &str) -> BTreeMap<String, String> {
        let labels = OwnershipLabels {
            owner: Owner {
                cluster: id.split('/').next().unwrap().to_owned(),
                uid: 7,
                provider: provider.to_owned(),
            },
            id: ResourceId::new(id),
            kind,
            fingerprint: u64::MAX,
            key: IdempotencyKey(0x1234),
        };
        labels.to_map()
    }

    #[test]
    fn encoded_labels_survive_a_round_trip() {
        let network = label_map("shop/network.do/fra1", Kind::Network, "do");
        assert_eq!(decode_word(&encode_word(&network)), Some(network));
        let mut machine = label_map("shop/cp/1", Kind::Machine, "do");
        // A host key has each kind of character in URL-safe Base64.
        let key = "knSzkyWpt1RMFGSo91CrTGtEZPNnqep3g-fukxyx_he4k".to_owned();
        machine.insert(HOST_KEY.to_owned(), key);
        assert_eq!(decode_word(&encode_word(&machine)), Some(machine.clone()));
        machine.insert(REGION.to_owned(), "fra1".to_owned());
        assert_eq!(decode_word(&encode_word(&machine)), Some(machine));
        for strange in [
            "",
            "web",
            "quorate",
            "quorate:",
            "quorated:1:a:b",
            "env:prod",
        ] {
            assert_eq!(decode_word(strange), None, "{strange}");
        }
    }

    #[test]
    fn the_longest_word_fits_into_a_tag() {
        let (cluster, pool, provider) = ("c".repeat(28), "p".repeat(20), "v".repeat(15));
        let id = format!("{cluster}/{pool}/4294967295");
        let mut label_map = label_map(&id, Kind::Machine, &provider);
        label_map.insert(HOST_KEY.to_owned(), "k".repeat(45));
        label_map.insert(REGION.to_owned(), "r".repeat(20));
        let word = encode_word(&label_map);
        assert!(word.len() <= 255, "{}: {word}", word.len());
        let allowed = |c: char| c.is_ascii_alphanumeric() || "-_:".contains(c);
        assert!(word.chars().all(allowed), "{word}");
    }
}
