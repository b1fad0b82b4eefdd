//! What the cluster records about its add-ons.

use crate::resource::ResourceSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The add-ons that Quorate has applied to a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AddonsView {
    /// The add-ons by name.
    #[serde(default)]
    pub installed: BTreeMap<String, AddonView>,
    /// Why they could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
}

/// One add-on in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AddonView {
    /// The fingerprint of the spec with which it became ready. None while a change is unfinished.
    pub fingerprint: Option<u64>,
    /// The objects that were applied for it, including those that it no longer has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
}

impl AddonsView {
    /// Whether the cluster is known to have no add-ons.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.installed.is_empty() && self.unknown.is_none()
    }

    /// Records that the add-on of a spec is applied and ready. Ignores specs of other kinds.
    pub fn mark_ready(&mut self, spec: &ResourceSpec) {
        if let ResourceSpec::Addon(addon) = spec {
            let view = self.installed.entry(addon.name.clone()).or_default();
            view.fingerprint = Some(spec.fingerprint());
            view.objects.extend_from_slice(&addon.objects);
            view.objects.sort_unstable();
            view.objects.dedup();
        }
    }
}
