//! Notices that the credentials of a provider were replaced in their file. Temporary keys end, often after an hour,
//! and the service runs for months.

use quorate_adapter_contract::Secret;
use quorate_manifest::manifest::Manifest;
use quorate_operations::world::provider_secrets;
use std::collections::BTreeMap;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(5);

/// The credentials with which the world is opened.
pub(crate) struct KeysInUse(BTreeMap<String, Secret>);

impl KeysInUse {
    /// Call it before the world is opened, so that no change is missed.
    pub(crate) fn of(manifest: &Manifest) -> Self {
        Self(provider_secrets(manifest))
    }

    /// Ends with the name of a provider that has other credentials by now. They have to be the same twice: their
    /// file may be half written.
    pub(crate) async fn replaced(self, manifest: &Manifest) -> String {
        let mut before = self.0.clone();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = provider_secrets(manifest);
            let is_new = |name: &&String| {
                now.get(*name) != self.0.get(*name) && now.get(*name) == before.get(*name)
            };
            if let Some(name) = now.keys().find(is_new) {
                return name.clone();
            }
            before = now;
        }
    }
}
