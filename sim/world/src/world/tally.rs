//! The number of events by kind, which shows what a run costs.
//!
//! This module depends only on the kinds of events.

use super::WorldEvent;
use crate::etcd::EtcdEvent;
use crate::kube::KubeEvent;
use crate::traffic::TrafficEvent;

/// The names of the kinds, in the order of [`kind`].
const NAMES: [&str; 18] = [
    "etcd tick",
    "etcd message",
    "etcd disk write",
    "etcd probe and dial",
    "request arrival",
    "request step",
    "request deadline",
    "backend check",
    "DNS check",
    "DNS publication",
    "node lease",
    "node monitor",
    "controller election",
    "controller sync",
    "pod and endpoint",
    "provider API",
    "orchestrator",
    "machine",
];

/// The number of events so far by kind.
#[derive(Debug, Clone, Default)]
pub(super) struct EventTally([u64; NAMES.len()]);

impl EventTally {
    #[inline(always)]
    pub(super) fn add(&mut self, event: &WorldEvent) {
        self.0[kind(event)] += 1;
    }

    pub(super) fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    pub(super) fn by_kind(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.into_iter().zip(self.0)
    }
}

#[inline(always)]
fn kind(event: &WorldEvent) -> usize {
    match event {
        WorldEvent::Etcd(_, event) => match event {
            EtcdEvent::Tick(_) => 0,
            EtcdEvent::Deliver { .. } => 1,
            EtcdEvent::Written(_) => 2,
            EtcdEvent::Probe(_) | EtcdEvent::Dial { .. } => 3,
        },
        WorldEvent::Traffic(event) => match event {
            TrafficEvent::Arrival { .. } => 4,
            TrafficEvent::Wake { .. } | TrafficEvent::Retry { .. } => 5,
            TrafficEvent::Deadline { .. } => 6,
            TrafficEvent::Check(_) | TrafficEvent::Checked { .. } => 7,
            TrafficEvent::DnsCheck(_) | TrafficEvent::DnsChecked { .. } => 8,
            TrafficEvent::DnsPublish { .. } => 9,
        },
        WorldEvent::Kube(event) => match event {
            KubeEvent::Lease { .. } => 10,
            KubeEvent::Monitor => 11,
            KubeEvent::Election => 12,
            KubeEvent::Sync | KubeEvent::Recreate => 13,
            KubeEvent::Publish
            | KubeEvent::EndpointsRemoved
            | KubeEvent::Taint { .. }
            | KubeEvent::Evict { .. }
            | KubeEvent::Untolerated { .. }
            | KubeEvent::Started { .. }
            | KubeEvent::Stopped { .. }
            | KubeEvent::ForceDetach { .. }
            | KubeEvent::Drain { .. }
            | KubeEvent::Collect { .. } => 14,
        },
        WorldEvent::WriteForwarded(..) | WorldEvent::WriteApplied(_) => 5,
        WorldEvent::ReadExpires(_) => 6,
        WorldEvent::Serving(_) => 5,
        WorldEvent::ObserveDatabases | WorldEvent::ObserveStorage => 14,
        WorldEvent::Cloud(_) => 15,
        WorldEvent::Control(_) => 16,
        WorldEvent::Boot(..)
        | WorldEvent::Node(_)
        | WorldEvent::ApiUp(..)
        | WorldEvent::ApiDown(_)
        | WorldEvent::Respawn(..)
        | WorldEvent::NameServersUp(_)
        | WorldEvent::FailoverTick
        | WorldEvent::FailoverReport
        | WorldEvent::PathsChanged
        | WorldEvent::MembersConnected => 17,
    }
}
