//! Detects that a provider's credentials were replaced in their file. Temporary keys expire, often after an hour, and
//! the service runs for months.

use quorate_adapter_contract::Secret;
use quorate_manifest::manifest::Manifest;
use quorate_operations::world::provider_secrets;
use std::collections::BTreeMap;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(5);

/// The credentials with which the world is opened.
pub(crate) struct KeysInUse(BTreeMap<String, Secret>);

impl KeysInUse {
    /// Reads the credentials. Call this before opening the world, so that no change is missed.
    pub(crate) fn read(manifest: &Manifest) -> Self {
        Self(provider_secrets(manifest))
    }

    /// Waits until a provider's credentials change, and returns its name. Two consecutive reads must agree, because the
    /// file may be half written.
    pub(crate) async fn wait_for_change(self, manifest: &Manifest) -> String {
        let mut previous = self.0.clone();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let current = provider_secrets(manifest);
            let is_new = |name: &&String| {
                current.get(*name) != self.0.get(*name) && current.get(*name) == previous.get(*name)
            };
            if let Some(name) = current.keys().find(is_new) {
                return name.clone();
            }
            previous = current;
        }
    }
}
