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
    /// The object's kind, such as `Deployment`.
    pub kind: String,
    /// The object's name, without its namespace.
    pub name: String,
    /// The file that contains the object, relative to the manifest.
    pub file: String,
    /// The line at which the object starts.
    pub line: usize,
    /// The pod template for the scheduler.
    pub pod: Arc<PodTemplate>,
    /// The pod's scheduling rule that spreads across the largest kind of failure domain, as a manifest's `spread`.
    pub spread: Option<Spread>,
    /// Whether a HorizontalPodAutoscaler sets the number of replicas.
    pub is_autoscaled: bool,
    /// The number of pods that the workload's PodDisruptionBudget keeps available, or 0 without a budget. Drains use
    /// `budgets` if there are any.
    pub budget: u32,
    /// How long the pods stay on an unreachable node, if they have a toleration of their own.
    pub toleration: Option<Duration>,
    /// Why the workload's verdict is unknown, as in "it has resource claims".
    pub unknown_rule: Option<String>,
    /// The PodDisruptionBudgets that select the workload's pods.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub budgets: Vec<WorkloadBudget>,
    /// The webhooks that intercept the workload's pods and fail closed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub webhooks: Vec<WorkloadWebhook>,
    /// How many pods the workload's software needs, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs: Option<PodsNeeded>,
    /// The time that probes add to each start of a pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_delay: Option<Duration>,
    /// The Helm template that the object was rendered from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<String>,
    /// How the workload's Service routes calls from other pods, if the Service has a setting of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_routing: Option<ServiceRouting>,
    /// How the workload's Service routes requests from load balancers, if the Service has a setting of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_routing: Option<ServiceRouting>,
}

/// An admission webhook that refuses new pods while it is down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WorkloadWebhook {
    /// The webhook's name.
    pub name: String,
    /// The workloads behind the webhook's Service. One ready pod of any of them is enough.
    pub backends: Vec<String>,
}

/// How many pods a workload needs to do its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PodsNeeded {
    /// More than half of the replicas.
    Majority,
    /// This many pods. The number is 0 for an ephemeral workload, whose loss is not an outage.
    Count(u32),
}

/// Shown as `Deployment shop/web, k8s/web.yaml:12`.
impl fmt::Display for WorkloadObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, namespace, name) = (&self.kind, &self.pod.namespace, &self.name);
        write!(f, "{kind} {namespace}/{name}, {}:{}", self.file, self.line)
    }
}
