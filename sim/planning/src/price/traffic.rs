//! Volumes of traffic by route and purpose. Knows neither where they come from nor their price.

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
    Answers,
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
    /// The words that reports use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Answers => "answers to clients",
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

/// Traffic with one price: where it begins and ends, and its purpose.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TrafficRoute {
    /// Where it begins.
    pub(super) from: ProviderZone,
    /// The destination as bills name it.
    pub(super) to: EgressDestination,
    /// The receiving zone; none: clients.
    pub(super) there: Option<ProviderZone>,
    pub(super) purpose: TrafficPurpose,
}

/// GB by route and by sending machine.
#[derive(Debug, Clone, Default)]
pub(super) struct TrafficVolumes {
    pub(super) gb: BTreeMap<TrafficRoute, BTreeMap<String, f64>>,
    pub(super) unknown: BTreeSet<UnknownPrice>,
}

impl TrafficVolumes {
    pub(super) fn add(
        &mut self,
        node: (&str, &ProviderZone),
        to: Option<&ProviderZone>,
        purpose: TrafficPurpose,
        gb: f64,
    ) {
        let way = match to {
            None => Some(EgressDestination::Internet),
            Some(there) => node.1.way_to(there),
        };
        let Some(way) = way else { return };
        if gb <= 0.0 {
            return;
        }
        // The zone of the receiver does not matter once the destination is named.
        let there = to.cloned().map(|mut place| {
            place.zone = String::new();
            place
        });
        let mut from = node.1.clone();
        from.zone = String::new();
        let way = TrafficRoute {
            from,
            to: way,
            there,
            purpose,
        };
        let senders = self.gb.entry(way).or_default();
        *senders.entry(node.0.to_owned()).or_default() += gb;
    }

    /// Adds traffic without a price, because the manifest lacks a figure about it.
    pub(super) fn unknown(&mut self, name: String, figure: &str, fix: &str) {
        self.unknown.insert(UnknownPrice {
            what: format!("{name}: {figure}"),
            ..UnknownPrice::new(name, fix.to_owned())
        });
    }

    pub(super) fn merge(&mut self, other: Self) {
        for (way, senders) in other.gb {
            let mine = self.gb.entry(way).or_default();
            for (node, gb) in senders {
                *mine.entry(node).or_default() += gb;
            }
        }
        self.unknown.extend(other.unknown);
    }
}
