//! Each witness's vote on degraded machines, and the decision of a majority of the witnesses.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The machines of each provider, by mesh address.
pub type ProviderMachines = BTreeMap<String, Vec<Ipv4Addr>>;

/// Why a machine or provider counts as degraded. An earlier variant can be the cause of a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Symptom {
    /// Packets are lost.
    Loss,
    /// Every round trip takes much longer than normal.
    Delay,
    /// Small packets arrive, but full-size packets do not.
    LargePackets,
    /// The node replies, but its pods are unreachable.
    Pods,
    /// The machine was lost again within ten minutes of its return.
    Flapping,
}

/// The vote of one witness. It fits into a small datagram, so that it also crosses a degraded path.
/// Agents of different releases exchange it: add fields only with a default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Ballot {
    /// The provider to avoid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) provider: Option<ProviderVote>,
    /// Single machines to avoid.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) machines: BTreeMap<Ipv4Addr, Symptom>,
    /// The relays that this witness has ordered.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) relays: Vec<RelayOrder>,
    /// The orders of other witnesses, repeated for machines that have a degraded path to those witnesses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) repeated_relays: Vec<RelayOrder>,
    /// The providers to which this witness has no healthy path.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) links: BTreeMap<String, LinkHealth>,
    /// Whether the ballot may change soon, so that agents should poll it more often.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_alert: bool,
    /// Whether a majority agrees with this vote.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_agreed: bool,
    /// The witness's tick when it last updated the ballot, by which agents recognize reordered datagrams.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tick: Option<u64>,
}

/// A vote to avoid all machines of a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ProviderVote {
    pub(crate) name: String,
    pub(crate) symptom: Symptom,
    /// Whether clients may still connect to the provider's load balancers.
    pub(crate) is_draining: bool,
}

/// The health of the paths from a witness to the machines of one provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum LinkHealth {
    Healthy,
    /// Not good enough to start a relay, and not bad enough to stop one.
    Uncertain,
    Unhealthy,
}

/// An order to relay all traffic between two providers through a third one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RelayOrder {
    /// The providers at the ends of the degraded path.
    pub between: [String; 2],
    /// The provider of the relay nodes.
    pub through: String,
    /// The machines that share the relayed traffic.
    pub relay_nodes: Vec<Ipv4Addr>,
}

impl RelayOrder {
    /// The provider at the other end, if `provider` is at one end.
    pub(crate) fn other_end(&self, provider: &str) -> Option<&str> {
        let end = self.between.iter().position(|it| it == provider)?;
        Some(&self.between[1 - end])
    }
}

/// What the witnesses have decided to avoid. Providers that the manifest avoids are not included.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Avoidance {
    /// The avoided provider.
    pub provider: Option<String>,
    /// All avoided machines, including those of the provider.
    pub machines: BTreeMap<Ipv4Addr, Symptom>,
    /// The machines of the avoided provider during the drain period, in which clients may still connect to its load
    /// balancers. Empty at other times, and if the provider's pods are unreachable.
    pub draining: BTreeSet<Ipv4Addr>,
}

impl Ballot {
    pub(crate) fn link_to(&self, provider: &str) -> LinkHealth {
        *self.links.get(provider).unwrap_or(&LinkHealth::Healthy)
    }

    /// Returns the machines that the ballot votes to avoid, including those of the provider that it names.
    pub(crate) fn all_machines(&self, providers: &ProviderMachines) -> BTreeMap<Ipv4Addr, Symptom> {
        let mut machines = self.machines.clone();
        if let Some(vote) = &self.provider {
            let members = providers.get(&vote.name).into_iter().flatten();
            machines.extend(members.map(|it| (*it, vote.symptom)));
        }
        machines
    }
}

/// Counts the votes. A ballot names at most one provider, so only one provider can have a majority.
pub(crate) fn tally(
    ballots: &[&Ballot],
    majority: usize,
    providers: &ProviderMachines,
) -> Avoidance {
    if ballots.len() < majority {
        return Avoidance::default();
    }
    let mut votes = BTreeMap::new();
    for (machine, symptom) in ballots.iter().flat_map(|it| it.all_machines(providers)) {
        let (count, cause) = votes.entry(machine).or_insert((0, symptom));
        (*count, *cause) = (*count + 1, symptom.min(*cause));
    }
    votes.retain(|_, (count, _)| *count >= majority);
    let mut avoidance = Avoidance {
        machines: votes.into_iter().map(|(at, it)| (at, it.1)).collect(),
        ..Avoidance::default()
    };
    for (name, machines) in providers {
        let votes = ballots.iter().filter_map(|it| it.provider.as_ref());
        let mut votes = votes.filter(|it| it.name == *name);
        if votes.clone().count() >= majority {
            avoidance.provider = Some(name.clone());
            if votes.all(|it| it.is_draining) {
                avoidance.draining.extend(machines);
            }
        }
    }
    avoidance
}
