//! Whether the NetworkPolicies of a cluster are enforced.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};

/// The cluster has NetworkPolicies, or may have some, and nodes that do not enforce them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnenforcedPolicies {
    /// The machines of ready nodes without a ready pod that enforces policies.
    pub machines: Vec<ResourceId>,
    /// Why Quorate could not determine whether the cluster has NetworkPolicies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
}
