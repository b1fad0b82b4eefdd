//! The work and data that pods can lose, and that the data guard does not protect.

use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The pods that can lose something when they move or fail over. All names are `namespace/name`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PodRisks {
    /// What the pods on each machine lose when they are evicted.
    pub losses: BTreeMap<ResourceId, BTreeSet<(PodLoss, String)>>,
    /// The controllers whose pods have the label [`super::FAST_FAILOVER`].
    pub fast_failover: BTreeSet<String>,
    /// The workloads that are no longer spread over providers, each with the providers that run none of its pods.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lost_redundancy: BTreeMap<String, BTreeSet<String>>,
}

impl PodRisks {
    /// Whether no pod has a risk.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// What a pod loses when it leaves its node, the most serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PodLoss {
    /// The files that it has written to a `hostPath` volume stay on the machine.
    HostPath,
    /// No controller recreates the pod.
    Pod,
    /// The files in an `emptyDir` volume are deleted.
    EmptyDir,
    /// The pod's Job is interrupted.
    Job,
}
