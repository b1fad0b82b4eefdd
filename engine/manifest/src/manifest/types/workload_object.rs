//! What Kubernetes' own objects say of a workload, beyond the fields of a manifest.

use super::Spread;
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
    /// Where it begins there.
    pub line: usize,
    /// What the scheduler knows of its pods.
    pub pod: Arc<PodTemplate>,
    /// The widest spread among these rules, in the terms of a manifest.
    pub spread: Option<Spread>,
    /// A HorizontalPodAutoscaler decides on its replicas.
    pub is_autoscaled: bool,
    /// The pods that its disruption budget keeps; 0 without one.
    pub budget: u32,
    /// How long its pods stay on an unreachable node, if they say so themselves.
    pub toleration: Option<Duration>,
    /// Why it is not judged, as in "it has resource claims".
    pub unknown_rule: Option<String>,
}

/// Shown as `Deployment shop/web, k8s/web.yaml:12`.
impl fmt::Display for WorkloadObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, namespace, name) = (&self.kind, &self.pod.namespace, &self.name);
        write!(f, "{kind} {namespace}/{name}, {}:{}", self.file, self.line)
    }
}
