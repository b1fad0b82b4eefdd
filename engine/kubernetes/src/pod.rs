//! Pods: where they run, and how long they took to start.

use crate::classification::{UnknownField, filter};
use crate::error::ReadError;
use crate::metadata::{Conditions, Name, Object, OwnerReference, seconds};
use crate::pod_spec::{ContainerStatus, PodSpec, RawPodSpec, Violations};
use crate::stream::RawObject;
use quorate_manifest::time::Span;
use quorate_placement::Labels;
use serde::Deserialize;
use std::sync::Arc;

/// A pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pod {
    /// The line at which it starts in the input.
    pub line: usize,
    /// Whether its name ends with a random suffix.
    pub has_generated_name: bool,
    /// Its controller.
    pub owner: Option<OwnerReference>,
    /// The node that it is bound to.
    pub node: Option<String>,
    /// Its spec, which equal pods share.
    pub spec: Arc<PodSpec>,
    /// Whether it has succeeded or failed, and so uses no capacity.
    pub is_finished: bool,
    /// Whether it is being deleted.
    pub is_terminating: bool,
    /// Whether its `Ready` condition is true.
    pub is_ready: bool,
    /// The time from its binding until it last became ready, or `None` if a container has restarted since.
    pub startup_time: Option<Span>,
    /// When its kubelet accepted it, or else when it was bound, in seconds since March of the year 0.
    pub started_at: Option<u64>,
    /// The modeled flags, without dashes, if the pod is the controller manager, the scheduler, the API server or the
    /// Cluster Autoscaler. The values of `nodes` are joined by commas.
    pub flags: Labels,
    /// Why no node can run the pod. Set only if the pod belongs to a change that is applied on top of a dump.
    pub unplaced: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct PodStatus {
    phase: String,
    start_time: String,
    conditions: Conditions,
    container_statuses: Vec<ContainerStatus>,
    init_container_statuses: Vec<ContainerStatus>,
}

/// Parses one Pod. Its `spec.template` has only the scheduling rules that need no other objects;
/// [`Objects::resolve`](crate::Objects::resolve) adds its volumes and namespaces.
///
/// # Errors
/// If the JSON is not a Pod.
pub fn pod_from_json(json: &[u8]) -> Result<Pod, ReadError> {
    let raw = RawObject::standalone("Pod", json);
    let filtered = filter(&raw, raw.kind)?;
    let (_, mut pod) = Pod::read(&raw.with_json(&filtered.json), &filtered.unknown)?;
    // The pod already exists, so Pod Security admission has accepted it. Its violations do not matter.
    Arc::make_mut(&mut pod.spec).violations = Violations::default();
    Ok(pod)
}

impl Pod {
    pub(crate) fn read(
        raw: &RawObject<'_>,
        unknown: &[UnknownField],
    ) -> Result<(Name, Self), ReadError> {
        let pod: Object<RawPodSpec, PodStatus> = raw.parse()?;
        let (metadata, mut spec, status) = (pod.metadata, pod.spec, pod.status);
        let (name, owner) = (metadata.name(), metadata.owner());
        spec.take_resizes(&status.container_statuses);
        spec.take_resizes(&status.init_container_statuses);
        let node = spec.node_name.take().filter(|node| !node.is_empty());
        let (flags, is_terminating) = (
            spec.flags(&name.name),
            metadata.deletion_timestamp.is_some(),
        );
        let has_generated_name = metadata.has_generated_name();
        let mut spec = spec.into_spec(&name.namespace, metadata);
        spec.unknown_rules
            .extend(unknown.iter().map(|it| it.rule(raw.kind)));
        let pod = Self {
            line: raw.line,
            has_generated_name,
            owner,
            node,
            spec: Arc::new(spec),
            flags,
            unplaced: None,
            is_finished: matches!(status.phase.as_str(), "Succeeded" | "Failed"),
            is_terminating,
            is_ready: status.conditions.is_true("Ready"),
            startup_time: status.startup_time(),
            started_at: status.started_at(),
        };
        Ok((name, pod))
    }
}

impl PodStatus {
    fn started_at(&self) -> Option<u64> {
        seconds(&self.start_time).or_else(|| self.conditions.since("PodScheduled"))
    }

    fn startup_time(&self) -> Option<Span> {
        let mut containers = self.container_statuses.iter();
        if containers.any(|container| container.restart_count > 0) {
            return None;
        }
        let bound_at = self.conditions.since("PodScheduled")?;
        let seconds = self.conditions.since("Ready")?.checked_sub(bound_at)?;
        Some(Span::from_secs(seconds.min(u32::MAX.into())))
    }
}
