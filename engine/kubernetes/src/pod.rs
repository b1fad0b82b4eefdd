//! Pods: where they run, and how long they took to start.

use crate::error::ReadError;
use crate::metadata::{Conditions, Name, Object, Owner};
use crate::pod_spec::{ContainerStatus, PodSpec, RawPodSpec};
use crate::stream::RawObject;
use quorate_manifest::time::Span;
use serde::Deserialize;
use std::sync::Arc;

/// A pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pod {
    /// Where it begins in the input.
    pub line: usize,
    /// Its controller.
    pub owner: Option<Owner>,
    /// The node that it is bound to.
    pub node: Option<String>,
    /// Its rules, shared with equal pods.
    pub spec: Arc<PodSpec>,
    /// It has succeeded or failed, and takes no room.
    pub has_ended: bool,
    /// It is being deleted.
    pub is_terminating: bool,
    /// Its condition `Ready` holds.
    pub is_ready: bool,
    /// From its binding until it last became ready; none if a container has restarted since.
    pub start: Option<Span>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct PodStatus {
    phase: String,
    conditions: Conditions,
    container_statuses: Vec<ContainerStatus>,
    init_container_statuses: Vec<ContainerStatus>,
}

/// One Pod. Its `spec.template` is what the scheduler knows of it without other objects;
/// [`Objects::resolve`](crate::Objects::resolve) adds its volumes and namespaces.
///
/// # Errors
/// The JSON is no Pod.
pub fn pod_from_json(json: &[u8]) -> Result<Pod, ReadError> {
    Pod::read(&RawObject::alone("Pod", json)).map(|(_, pod)| pod)
}

impl Pod {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let pod: Object<RawPodSpec, PodStatus> = raw.parse()?;
        let (metadata, mut spec, status) = (pod.metadata, pod.spec, pod.status);
        let (name, owner) = (metadata.name(), metadata.owner());
        spec.take_resizes(&status.container_statuses);
        spec.take_resizes(&status.init_container_statuses);
        let node = spec.node_name.take().filter(|node| !node.is_empty());
        let pod = Self {
            line: raw.line,
            owner,
            node,
            spec: Arc::new(spec.into_spec(&name.namespace, metadata.labels)),
            has_ended: matches!(status.phase.as_str(), "Succeeded" | "Failed"),
            is_terminating: metadata.deletion_timestamp.is_some(),
            is_ready: status.conditions.holds("Ready"),
            start: status.start(),
        };
        Ok((name, pod))
    }
}

impl PodStatus {
    fn start(&self) -> Option<Span> {
        let mut containers = self.container_statuses.iter();
        if containers.any(|container| container.restart_count > 0) {
            return None;
        }
        let bound = self.conditions.since("PodScheduled")?;
        let seconds = self.conditions.since("Ready")?.checked_sub(bound)?;
        Some(Span::from_secs(seconds.min(u32::MAX.into())))
    }
}
