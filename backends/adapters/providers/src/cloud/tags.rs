//! Sets the manifest's `tags` on objects, and leaves the tags of other programs alone.
//!
//! Special labels on each object record which keys Quorate has set, so a removed tag can be distinguished from another
//! program's tag without the state. They hold hashes, because label values are short and allow few characters.

use super::{
    ApiCollection, CloudAdapter, CloudObject, LabelMap, ObjectFilter, TagChange, VendorApi,
    collection_of,
};
use quorate_adapter_contract::labels::{self, TAG_KEYS};
use quorate_model::call::ApiError;
use quorate_model::random::hash_name;
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::http::unless_missing;

/// The number of hex digits in a key's hash, and the number of hashes that fit in a label's 63 characters.
const HASH_DIGITS: usize = 7;
const HASHES_PER_LABEL: usize = 9;

impl TagChange {
    /// Returns the change that gives an object with these `labels` the manifest's `tags`.
    fn between(labels: &LabelMap, tags: &LabelMap) -> Self {
        let desired = with_record(tags);
        let records = labels.iter().filter(|(key, _)| is_record(key));
        let recorded: Vec<&[u8]> = records
            .flat_map(|(_, hashes)| hashes.as_bytes().chunks(HASH_DIGITS))
            .collect();
        let is_ours = |key: &str| is_record(key) || recorded.contains(&key_hash(key).as_bytes());
        let obsolete = labels.keys().filter(|key| !desired.contains_key(*key));
        let remove: Vec<_> = obsolete.filter(|key| is_ours(key)).cloned().collect();
        let is_current =
            remove.is_empty() && desired.iter().all(|(key, it)| labels.get(key) == Some(it));
        if is_current {
            return Self::default();
        }
        // Set all tags, because a machine's disks may be missing a tag that the machine has.
        Self {
            remove,
            set: desired,
        }
    }

    fn is_empty(&self) -> bool {
        self.remove.is_empty() && self.set.is_empty()
    }

    /// Returns all labels after the change, for vendors whose updates replace them all.
    #[must_use]
    pub fn applied_to(&self, labels: &LabelMap) -> LabelMap {
        let mut labels = labels.clone();
        labels.retain(|key, _| !self.remove.contains(key));
        labels.extend(self.set.clone());
        labels
    }
}

fn is_record(key: &str) -> bool {
    key.starts_with(TAG_KEYS)
}

fn key_hash(key: &str) -> String {
    format!("{:016x}", hash_name(key))[..HASH_DIGITS].to_owned()
}

/// Returns the tags together with the labels that record their keys.
fn with_record(tags: &LabelMap) -> LabelMap {
    let hashes: Vec<_> = tags.keys().map(|key| key_hash(key)).collect();
    let records = (1..).zip(hashes.chunks(HASHES_PER_LABEL));
    let records = records.map(|(number, hashes)| (format!("{TAG_KEYS}{number}"), hashes.concat()));
    tags.clone().into_iter().chain(records).collect()
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Adds the manifest's tags to the labels of a new object of this collection.
    pub(crate) fn with_tags(&self, collection: &ApiCollection, mut labels: LabelMap) -> LabelMap {
        if V::has_tags(collection) {
            labels.extend(with_record(&self.provider().tags));
        }
        labels
    }

    fn tag_change(&self, collection: &ApiCollection, object: &CloudObject) -> Option<TagChange> {
        let change = TagChange::between(&object.all_labels, &self.provider().tags);
        (V::has_tags(collection) && !change.is_empty()).then_some(change)
    }

    /// Returns the keys of the tags that an update of the object would change.
    pub(super) fn outdated_tags(&self, kind: Kind, object: &CloudObject) -> Option<String> {
        let TagChange { remove, set } = self.tag_change(&collection_of::<V>(kind), object)?;
        let differs = |key: &&String| object.all_labels.get(*key) != set.get(*key);
        let keys = set.keys().chain(&remove).filter(differs);
        let keys: Vec<_> = keys.filter(|key| !is_record(key)).cloned().collect();
        if keys.is_empty() {
            return Some("the record of the tag keys".to_owned());
        }
        Some(keys.join(", "))
    }

    /// Updates the tags of a resource's object and of all objects that belong to it. Lists show only the main object's
    /// tags, so it is updated last, and an interrupted update is repeated.
    pub(super) async fn update_tags(
        &self,
        kind: Kind,
        id: &ResourceId,
        object: &CloudObject,
    ) -> Result<(), ApiError> {
        let collection = collection_of::<V>(kind);
        if self.tag_change(&collection, object).is_none() {
            return Ok(());
        }
        let mut parts = Vec::new();
        if kind != Kind::Machine {
            parts = self.extras(ObjectFilter::Id(id)).await?;
        }
        if kind == Kind::Firewall {
            let is_role_firewall = |it: &CloudObject| {
                let role = it
                    .ownership
                    .as_ref()
                    .and_then(|it| labels::role_of_firewall(&it.id));
                role.is_some_and(|(region, _)| region == *id)
            };
            let firewalls = self
                .search(&collection, ObjectFilter::Ours)
                .await?
                .into_iter();
            parts.extend(
                firewalls
                    .filter(is_role_firewall)
                    .map(|it| (collection, it)),
            );
        }
        for (collection, part) in &parts {
            // A volume may be deleted with its machine in the meantime.
            unless_missing(self.retag(collection, part).await)?;
        }
        self.retag(&collection, object).await
    }

    /// Gives one object the manifest's tags.
    async fn retag(
        &self,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<(), ApiError> {
        match self.tag_change(collection, object) {
            Some(change) => V::change_tags(self, collection, object, &change).await,
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> LabelMap {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn only_tags_that_quorate_has_set_are_removed() {
        let foreign = map(&[("backup", "daily")]);
        let first = map(&[("team", "shop"), ("cost-center", "17")]);
        let labels = TagChange::between(&foreign, &first).applied_to(&foreign);
        assert!(TagChange::between(&labels, &first).is_empty());

        let change = TagChange::between(&labels, &map(&[("team", "web")]));
        assert_eq!(change.remove, ["cost-center"]);
        let labels = change.applied_to(&labels);
        assert_eq!((&*labels["team"], &*labels["backup"]), ("web", "daily"));

        let change = TagChange::between(&labels, &LabelMap::new());
        assert_eq!(change.applied_to(&labels), foreign);
    }

    #[test]
    fn record_of_many_tags_fits_into_labels() {
        let tags: LabelMap = (0..27)
            .map(|n| (format!("key-{n}"), "x".to_owned()))
            .collect();
        let labels = with_record(&tags);
        assert_eq!(labels.len(), 30);
        assert!(labels.values().all(|value| value.len() <= 63));
        assert_eq!(
            TagChange::between(&labels, &LabelMap::new()).remove.len(),
            30
        );
    }
}
