//! The data that a workload's Kubernetes object adds to the fields of a manifest.

use super::{ServiceRouting, Spread, WorkloadBudget};
use crate::units::Duration;
use quorate_placement::PodTemplate;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The Deployment, StatefulSet, DaemonSet or Job that a workload was read from.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadObject {
    /// Its kind.
    pub kind: String,
    /// Its name in its namespace.
    pub name: String,
    /// Its file, relative to the manifest.
    pub file: String,
    /// The line at which the object starts.
    pub line: usize,
    /// The pod template for the scheduler.
    pub pod: Arc<PodTemplate>,
    /// The pod's scheduling rule that spreads across the largest kind of failure domain, as a manifest's `spread`.
    pub spread: Option<Spread>,
    /// Whether a HorizontalPodAutoscaler sets the number of replicas.
    pub is_autoscaled: bool,
    /// The number of pods that its disruption budget keeps, or 0 without one. Drains use `budgets` if there are any.
    pub budget: u32,
    /// How long its pods stay on an unreachable node, if they have a toleration of their own.
    pub toleration: Option<Duration>,
    /// Why its verdict is unknown, as in "it has resource claims".
    pub unknown_rule: Option<String>,
    /// The PodDisruptionBudgets that select its pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub budgets: Vec<WorkloadBudget>,
    /// The webhooks that intercept its pods and fail closed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub webhooks: Vec<WorkloadWebhook>,
    /// How many pods its software needs, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs: Option<PodsNeeded>,
    /// The time that probes add to each start of a pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_delay: Option<Duration>,
    /// The Helm template that it was rendered from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<String>,
    /// How its Service routes calls from other pods, if the Service has a setting of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_routing: Option<ServiceRouting>,
    /// How its Service routes requests from load balancers, if the Service has a setting of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_routing: Option<ServiceRouting>,
}

/// An admission webhook that refuses new pods while it is down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadWebhook {
    /// Its name.
    pub name: String,
    /// The workloads behind its Service. One ready pod of any of them is enough.
    pub backends: Vec<String>,
}

/// How many pods a workload needs to do its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PodsNeeded {
    /// More than half of its replicas.
    Majority,
    /// This number. It is 0 for pods that are meant to disappear.
    Count(u32),
}

/// Shown as `Deployment shop/web, k8s/web.yaml:12`.
impl fmt::Display for WorkloadObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, namespace, name) = (&self.kind, &self.pod.namespace, &self.name);
        write!(f, "{kind} {namespace}/{name}, {}:{}", self.file, self.line)
    }
}
