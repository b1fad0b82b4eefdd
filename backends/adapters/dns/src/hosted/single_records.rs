//! Record sets at providers that store individual records, each with its own ID.

use super::HostedRecordSet;
use std::collections::BTreeMap;

/// A record as such a provider lists it.
pub(super) struct SingleRecord {
    pub(super) id: String,
    /// The fully qualified name.
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) ttl_s: u32,
    /// A TXT value has no quotes.
    pub(super) value: String,
}

/// Groups records by name and type. If their TTLs differ, the set gets the longest, because resolvers may cache it that
/// long.
pub(super) fn record_sets(records: impl Iterator<Item = SingleRecord>) -> Vec<HostedRecordSet> {
    let mut sets: BTreeMap<(String, String), HostedRecordSet> = BTreeMap::new();
    for record in records {
        let name = record.name.trim_end_matches('.').to_ascii_lowercase();
        let key = (name.clone(), record.kind.clone());
        let set = sets.entry(key).or_insert_with(|| HostedRecordSet {
            name,
            kind: record.kind,
            ttl_s: 0,
            values: Vec::new(),
            ids: Vec::new(),
        });
        set.ttl_s = set.ttl_s.max(record.ttl_s);
        set.values.push(record.value);
        set.ids.push(record.id);
    }
    sets.into_values().collect()
}

/// The changes that turn one record set into another. If they are applied in field order, the name always resolves.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RecordChanges<'a> {
    /// The IDs of the records to update, each with its new value.
    pub(super) changed: Vec<(&'a str, &'a str)>,
    /// The values of the records to create.
    pub(super) added: Vec<&'a str>,
    /// The IDs of the records to delete.
    pub(super) removed: Vec<&'a str>,
}

impl<'a> RecordChanges<'a> {
    pub(super) fn between(old: &'a HostedRecordSet, new: &'a HostedRecordSet) -> Self {
        let mut added: Vec<&str> = new.values.iter().map(String::as_str).collect();
        let (mut changed, mut removed) = (Vec::new(), Vec::new());
        for (id, value) in old.ids.iter().zip(&old.values) {
            match added.iter().position(|desired| desired == value) {
                Some(position) => {
                    added.remove(position);
                    if old.ttl_s != new.ttl_s {
                        changed.push((id.as_str(), value.as_str()));
                    }
                }
                None => removed.push(id.as_str()),
            }
        }
        let reused = removed.len().min(added.len());
        changed.extend(removed.drain(..reused).zip(added.drain(..reused)));
        Self {
            changed,
            added,
            removed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(id: &str, ttl_s: u32, value: &str) -> SingleRecord {
        SingleRecord {
            id: id.to_owned(),
            name: "WWW.example.test.".to_owned(),
            kind: "A".to_owned(),
            ttl_s,
            value: value.to_owned(),
        }
    }

    #[test]
    fn record_sets_joins_the_records_of_a_name() {
        let records = [record("1", 60, "a"), record("2", 300, "b")];
        let sets = record_sets(records.into_iter());
        assert_eq!(sets.len(), 1);
        assert_eq!(
            (sets[0].name.as_str(), sets[0].ttl_s),
            ("www.example.test", 300)
        );
        assert_eq!(
            (&sets[0].values[..], &sets[0].ids[..]),
            (
                &["a".to_owned(), "b".to_owned()][..],
                &["1".to_owned(), "2".to_owned()][..],
            )
        );
    }

    #[test]
    fn changes_reuse_records_and_keep_those_that_stay() {
        let set = |ttl_s: u32, values: &[&str]| HostedRecordSet {
            name: "www.example.test".to_owned(),
            kind: "A".to_owned(),
            ttl_s,
            values: values.iter().map(|value| (*value).to_owned()).collect(),
            ids: (1..=values.len()).map(|id| id.to_string()).collect(),
        };
        let old = set(60, &["a", "b", "c"]);
        let table = [
            (set(60, &["c", "a", "b"]), vec![], vec![], vec![]),
            (set(60, &["a", "d"]), vec![("2", "d")], vec![], vec!["3"]),
            (set(60, &["a", "b", "c", "d"]), vec![], vec!["d"], vec![]),
            (set(30, &["b"]), vec![("2", "b")], vec![], vec!["1", "3"]),
        ];
        for (new, changed, added, removed) in table {
            let expected = RecordChanges {
                changed,
                added,
                removed,
            };
            assert_eq!(RecordChanges::between(&old, &new), expected, "{new:?}");
        }
    }
}
