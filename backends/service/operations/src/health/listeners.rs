//! Determines whether each listener is serving, from the health checks of its load balancers.

use super::incident::{Cause, Incident};
use super::network::NetworkView;
use quorate_manifest::manifest::{LbKind, LbRole, Manifest};
use quorate_model::resource::ResourceId;
use serde::Serialize;
use std::collections::BTreeMap;

/// The state of a listener on one load balancer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ListenerState {
    /// At least one backend passes its health check.
    Serving,
    /// No backend passes its health check.
    NoBackend,
    /// Neither Quorate nor other machines can reach the load balancer.
    Unreachable,
    /// The listener is for Services, and no Service uses its port.
    Unused,
    /// The health checks are inconclusive: the protocol is UDP, or only one side of a migration is healthy.
    Unchecked,
    /// The health checks could not be read.
    Unknown,
}

/// One listener of a load balancer in the manifest.
#[derive(Debug, Clone, Serialize)]
pub struct ListenerStatus {
    /// The listener's name, such as `web/https`.
    pub name: String,
    /// The listener's state on each machine.
    pub machines: BTreeMap<ResourceId, ListenerState>,
}

pub(super) fn listeners(
    manifest: &Manifest,
    network: &NetworkView,
    incidents: &[Incident],
) -> Vec<ListenerStatus> {
    let is_unreachable = |id: &ResourceId| {
        incidents
            .iter()
            .any(|it| it.cause == Cause::Unreachable && it.machines.contains(id))
    };
    let mut statuses = Vec::new();
    for balancer in &manifest.spec.load_balancers {
        for listener in &balancer.listeners {
            let backend = format!("{}-{}", balancer.name, listener.name);
            let state_on = |id: &ResourceId| match network.report(id) {
                Some(report) => listener_state(listener, &backend, &report.backends),
                None if is_unreachable(id) => ListenerState::Unreachable,
                None => ListenerState::Unknown,
            };
            let machines = network
                .machines
                .keys()
                .filter(|id| balancer.pools.iter().any(|it| it == id.pool()));
            statuses.push(ListenerStatus {
                name: format!("{}/{}", balancer.name, listener.name),
                machines: machines.map(|id| (id.clone(), state_on(id))).collect(),
            });
        }
    }
    statuses.retain(|it| !it.machines.is_empty());
    statuses
}

fn listener_state(
    listener: &LbRole,
    backend: &str,
    healthy_counts: &BTreeMap<String, u32>,
) -> ListenerState {
    let serves = |suffix: &str| {
        healthy_counts
            .get(&format!("{backend}{suffix}"))
            .map(|it| *it > 0)
    };
    // An API server accepts connections even when it is not ready, so the load balancer checks its readiness in a
    // separate backend, whose name ends in `-whole`.
    let is_serving = serves(if listener.kind == LbKind::Api {
        "-whole"
    } else {
        ""
    });
    match is_serving {
        _ if !listener.protocol.is_tcp() => ListenerState::Unchecked,
        Some(_) if listener.old_cluster.is_some() && serves("_old") != is_serving => {
            ListenerState::Unchecked
        }
        Some(true) => ListenerState::Serving,
        Some(false) => ListenerState::NoBackend,
        None if listener.service => ListenerState::Unused,
        None => ListenerState::Unknown,
    }
}
