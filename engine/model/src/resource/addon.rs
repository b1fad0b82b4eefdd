//! The desired state of an add-on. Its content is not part of it, because that may contain secrets.

use quorate_manifest::manifest::Builtin;
use serde::{Deserialize, Serialize};

/// The desired state of an add-on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddonSpec {
    /// Its name, which is unique in the cluster.
    pub name: String,
    /// None for an entry of `spec.addons`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub builtin: Option<Builtin>,
    /// What a plan says about its content, such as `metrics-server 0.9.0`.
    pub summary: String,
    /// Changes whenever the content changes.
    pub digest: String,
    /// Its objects, such as `Deployment shop/web`. Empty if they are not known before it is applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
}
