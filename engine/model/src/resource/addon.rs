//! The desired state of an add-on. It excludes the add-on's content, which may contain secrets.

use crate::random::hash_name;
use quorate_manifest::manifest::{Addon, Builtin};
use quorate_manifest::time::Span;
use serde::{Deserialize, Serialize};

/// The desired state of an add-on.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AddonSpec {
    /// Its name, which is unique in the cluster.
    pub name: String,
    /// Which built-in add-on it is; `None` for an entry of `spec.addons`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub builtin: Option<Builtin>,
    /// The description of its content in a plan, such as `metrics-server 0.9.0`.
    pub summary: String,
    /// A hash of the add-on's content.
    pub digest: String,
    /// Its objects, such as `Deployment shop/web`. Empty if they are not known before it is applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
    /// How long it may take to become ready, if that is not the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Span>,
    /// The only objects that a step may prune. The planner sets them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deletes: Vec<String>,
}

impl AddonSpec {
    /// The spec of an entry of `spec.addons`.
    #[must_use]
    pub fn of(addon: &Addon) -> Self {
        Self {
            name: addon.name.clone(),
            summary: addon.source(),
            digest: Self::digest_of(&addon.identity()),
            objects: addon.objects.clone(),
            timeout: addon.timeout.map(|it| it.0),
            ..Self::default()
        }
    }

    pub(crate) fn digest_of(content: &str) -> String {
        format!("{:016x}", hash_name(content))
    }
}
