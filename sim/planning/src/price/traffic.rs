//! Traffic volumes by route and purpose. This module depends neither on how the volumes are calculated nor on prices.

use super::UnknownPrice;
use super::zone::ProviderZone;
use crate::data::EgressDestination;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The purpose of traffic.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Purpose")]
pub enum TrafficPurpose {
    /// From an entry point to clients.
    #[serde(rename = "answers")]
    Responses,
    /// From pods to an entry point.
    Pods,
    /// Copies of writes to volumes.
    Replication,
    /// Copies that replace lost ones.
    Rebuild,
    /// Between members of etcd: an estimate.
    Etcd,
    /// From the primary of a database to its replicas.
    Database,
    /// Requests and responses between workloads.
    Calls,
    /// Pings and polls of the failover agents.
    Agents,
}

impl TrafficPurpose {
    /// Returns the label that reports use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Responses => "answers to clients",
            Self::Pods => "pods to entry points",
            Self::Replication => "storage replication",
            Self::Rebuild => "replica rebuild",
            Self::Etcd => "etcd (estimate)",
            Self::Database => "database replication",
            Self::Calls => "calls between workloads",
            Self::Agents => "failover agents",
        }
    }
}

/// A class of traffic with a single price: its source, destination and purpose.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TrafficRoute {
    pub(super) from: ProviderZone,
    /// The destination category on the bill.
    pub(super) to: EgressDestination,
    /// The receiving zone, or `None` for clients.
    pub(super) receiver: Option<ProviderZone>,
    pub(super) purpose: TrafficPurpose,
}

/// GB by route and by sending machine.
#[derive(Debug, Clone, Default)]
pub(super) struct TrafficVolumes {
    pub(super) gb: BTreeMap<TrafficRoute, BTreeMap<String, f64>>,
    /// The traffic whose volume is unknown.
    pub(super) unknown: BTreeSet<UnknownPrice>,
}

impl TrafficVolumes {
    /// Records traffic from a machine to a zone, or to clients if `to` is `None`. Traffic within a zone is ignored.
    pub(super) fn add(
        &mut self,
        sender: (&str, &ProviderZone),
        to: Option<&ProviderZone>,
        purpose: TrafficPurpose,
        gb: f64,
    ) {
        let route = match to {
            None => Some(EgressDestination::Internet),
            Some(receiver) => sender.1.egress_destination(receiver),
        };
        let Some(route) = route else { return };
        if gb <= 0.0 {
            return;
        }
        // The receiver's zone does not matter once the destination category is known.
        let receiver = to.cloned().map(|mut location| {
            location.zone = String::new();
            location
        });
        let mut from = sender.1.clone();
        from.zone = String::new();
        let route = TrafficRoute {
            from,
            to: route,
            receiver,
            purpose,
        };
        let senders = self.gb.entry(route).or_default();
        *senders.entry(sender.0.to_owned()).or_default() += gb;
    }

    /// Records traffic that cannot be priced because a figure is missing from the manifest.
    pub(super) fn add_unknown(&mut self, name: String, figure: &str, fix: &str) {
        self.unknown.insert(UnknownPrice {
            what: format!("{name}: {figure}"),
            ..UnknownPrice::new(name, fix.to_owned())
        });
    }

    pub(super) fn merge(&mut self, other: Self) {
        for (route, senders) in other.gb {
            let totals = self.gb.entry(route).or_default();
            for (node, gb) in senders {
                *totals.entry(node).or_default() += gb;
            }
        }
        self.unknown.extend(other.unknown);
    }
}
