//! Regional extras: objects that machines need but the engine does not know, such as SSH keys. They are created on
//! demand, and deleted with their region's network.

use super::create::created_object;
use super::{ApiCollection, CloudAdapter, CloudObject, LabelMap, ObjectFilter, VendorApi};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_adapter_contract::observed::leftover;
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey, ProviderResource};
use quorate_model::random::hash_name;
use quorate_model::resource::{Kind, ResourceId};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;

/// Key types that all APIs accept; cloud-init installs the others at the first boot.
const KEY_TYPES: [&str; 5] = [
    "ssh-ed25519",
    "ssh-rsa",
    "ecdsa-sha2-nistp256",
    "ecdsa-sha2-nistp384",
    "ecdsa-sha2-nistp521",
];

#[derive(Deserialize)]
struct SshKey {
    public_key: String,
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Returns the ownership labels of a new extra, without the manifest's tags.
    pub(crate) fn extra_ownership(&self, region: &str, key: IdempotencyKey) -> OwnershipLabels {
        let mut ownership = labels::network_part_labels(self.owner(), region, key);
        if self.provider().uses_existing_subnets(region) {
            ownership.id = labels::firewall_id(self.owner(), region);
            ownership.kind = Kind::Firewall;
        }
        ownership
    }

    /// All extras that match, each with its collection.
    pub(super) async fn extras(
        &self,
        filter: ObjectFilter<'_>,
    ) -> Result<Vec<(ApiCollection, CloudObject)>, ApiError> {
        let mut extras = Vec::new();
        for collection in V::REGION_EXTRAS {
            let found = self.search(collection, filter).await?;
            extras.extend(found.into_iter().map(|extra| (*collection, extra)));
        }
        Ok(extras)
    }

    /// Returns a placeholder for each deleted network or firewall whose extras remain.
    pub(super) fn leftover_placeholders(
        &self,
        extras: &[(ApiCollection, CloudObject)],
        mut existing_ids: BTreeSet<ResourceId>,
    ) -> Vec<ProviderResource> {
        let mut placeholders = Vec::new();
        for (collection, extra) in extras {
            if let Some(labels) = self.our_labels(extra)
                && existing_ids.insert(labels.id.clone())
            {
                let provider_id = format!("{}/{}", collection.plural, extra.id);
                placeholders.push(leftover(&labels.id, labels.kind, provider_id));
            }
        }
        placeholders
    }

    /// Finds the SSH keys that may log in, and creates any that are missing.
    pub(super) async fn ensure_ssh_keys(
        &self,
        label_map: &LabelMap,
    ) -> Result<Vec<CloudObject>, ApiError> {
        if V::KEYS == ApiCollection::NONE {
            return Ok(Vec::new());
        }
        let desired = self.instance.ssh_keys.iter();
        let mut missing: Vec<String> = desired.filter_map(|line| plain_key(line)).collect();
        let (mut keys, mut conflict) = (Vec::new(), None);
        // Try twice, because another process may create the same key at the same time.
        for _ in 0..2 {
            if missing.is_empty() {
                break;
            }
            let existing = self.search(&V::KEYS, ObjectFilter::All).await?;
            let lines = existing
                .iter()
                .map(|extra| Ok((extra, plain_key(&extra.read::<SshKey>()?.public_key))));
            let existing: Vec<_> = lines.collect::<Result<_, ApiError>>()?;
            let mut still_missing = Vec::new();
            for key in missing {
                if let Some((extra, _)) = existing
                    .iter()
                    .find(|(_, known)| known.as_ref() == Some(&key))
                {
                    keys.push(CloudObject::clone(extra));
                    continue;
                }
                let name = format!("{}-{:016x}", self.instance.owner.cluster, hash_name(&key));
                let body = V::key_body(&name, &key, label_map);
                match self.create_extra(&V::KEYS, &body).await {
                    Ok(extra) => keys.push(extra),
                    Err(error) if error.class == ErrorClass::Exists => {
                        conflict = Some(error);
                        still_missing.push(key);
                    }
                    Err(error) => return Err(error),
                }
            }
            missing = still_missing;
        }
        match conflict.filter(|_| !missing.is_empty()) {
            Some(error) => Err(error),
            None => Ok(keys),
        }
    }

    /// Returns the extra with this name, and creates it from `body` if it is missing.
    pub(crate) async fn ensure_extra(
        &self,
        collection: &ApiCollection,
        name: &str,
        body: &Value,
    ) -> Result<CloudObject, ApiError> {
        let mut conflict = None;
        for _ in 0..2 {
            let found = self.search(collection, ObjectFilter::Name(name)).await?;
            if let Some(extra) = found.into_iter().next() {
                return match self.our_labels(&extra) {
                    Some(_) => Ok(extra),
                    None => Err(ApiError::new(
                        ErrorClass::Exists,
                        format!(
                            "the {} {name} was not created by this cluster: rename or delete it",
                            collection.singular
                        ),
                    )),
                };
            }
            match self.create_extra(collection, body).await {
                Err(error) if error.class == ErrorClass::Exists => conflict = Some(error),
                outcome => return outcome,
            }
        }
        Err(conflict.expect("both rounds were refused"))
    }

    async fn create_extra(
        &self,
        collection: &ApiCollection,
        body: &Value,
    ) -> Result<CloudObject, ApiError> {
        let response = V::create_object(self, collection, body).await?;
        created_object::<V>(collection, &response)
    }
}

/// Returns the type and key of an `authorized_keys` line, without options and comment. Returns `None` if the APIs do
/// not accept the type.
pub(crate) fn plain_key(line: &str) -> Option<String> {
    let mut words = line.split_whitespace();
    let kind = words.find(|word| KEY_TYPES.contains(word))?;
    Some(format!("{kind} {}", words.next()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_key_drops_options_and_comment() {
        let cases = [
            ("ssh-ed25519 AAAA me@home", Some("ssh-ed25519 AAAA")),
            (
                "from=\"10.0.0.1\",no-pty ssh-rsa BBBB",
                Some("ssh-rsa BBBB"),
            ),
            ("sk-ssh-ed25519@openssh.com CCCC", None),
            ("ssh-ed25519", None),
            ("", None),
        ];
        for (line, expected) in cases {
            assert_eq!(plain_key(line).as_deref(), expected, "{line}");
        }
    }
}
