//! The latency of an etcd commit and of API requests.
//!
//! A leader commits when a majority has the entry on disk. That takes one round trip to the follower that completes the
//! majority, plus its synced write (etcd.io, performance). For a consistent read, the leader first confirms its
//! leadership with a majority. A read from an API server's cache needs no etcd member.

use super::Latency;
use super::regions::{ProviderRegion, round_trip};
use crate::data::PlanningData;
use crate::design::{Design, LostParts};
use quorate_manifest::manifest::{LbKind, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::domains::DomainKind;
use quorate_model::topology::Node;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;

/// The latency of etcd.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Etcd")]
pub struct EtcdLatency {
    /// Members.
    pub members: usize,
    /// For each possible leader.
    pub commits: Vec<CommitLatency>,
    /// For each provider with a member: the longest commit without it.
    pub without: Vec<CommitWithoutProvider>,
    /// The longest round trip between two members.
    pub farthest: Latency,
}

/// The latency of a commit with one leader.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Commit")]
pub struct CommitLatency {
    /// The leader's machine.
    pub leader: String,
    /// Its region.
    #[serde(rename = "place")]
    pub region: String,
    /// The member whose response completes the quorum; null if the leader alone is a quorum.
    pub completes: Option<String>,
    /// How long it takes.
    pub latency: Latency,
}

/// The latency of a commit without a provider.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "WithoutProvider")]
pub struct CommitWithoutProvider {
    /// The provider's name.
    pub provider: String,
    /// The longest commit with any leader; none: no quorum is left.
    pub worst: Option<Latency>,
}

/// The latency of API requests, from an entry point on.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct ApiLatency {
    /// The region of the entry point.
    #[serde(rename = "place")]
    pub region: String,
    /// A read from the API server's cache, mean over API servers.
    pub read: Latency,
    /// A consistent read, mean over API servers and leaders.
    pub consistent_read: Latency,
    /// A write, mean over API servers and leaders.
    pub write: Latency,
    /// The slowest write.
    pub worst_write: Latency,
}

fn members(design: &Design, lost: &LostParts) -> Vec<usize> {
    let all = design.nodes_with_role(Role::ControlPlane);
    all.filter(|at| lost.spares(*at)).collect()
}

/// Returns the round trip to the member that completes a quorum of `member_count` members, and that member. `None` if
/// too few members are left.
fn quorum_round_trip<'a>(
    design: &'a Design,
    leader: usize,
    remaining_members: &[usize],
    member_count: usize,
) -> Option<(Latency, Option<&'a Node>)> {
    let nodes = design.nodes();
    let mut followers: Vec<(Latency, &Node)> = remaining_members
        .iter()
        .filter(|at| **at != leader)
        .map(|at| (round_trip(design, &nodes[leader], &nodes[*at]), &nodes[*at]))
        .collect();
    followers.sort_by(|a, b| a.0.order(&b.0).then_with(|| a.1.id.cmp(&b.1.id)));
    match quorum(member_count) - 1 {
        0 => Some((Latency::NONE, None)),
        needed => followers
            .get(needed - 1)
            .map(|(latency, node)| (*latency, Some(*node))),
    }
}

pub(super) fn etcd_latency(design: &Design, data: &PlanningData) -> Option<EtcdLatency> {
    let voters = members(design, &LostParts::default());
    if voters.is_empty() || design.manifest.spec.kubernetes.is_none() {
        return None;
    }
    let fsync = data.assumption("etcd.fsync").value;
    let nodes = design.nodes();
    let commit = |leader: &usize| {
        let (latency, completes) = quorum_round_trip(design, *leader, &voters, voters.len())?;
        Some(CommitLatency {
            leader: nodes[*leader].id.to_string(),
            region: ProviderRegion::of(&nodes[*leader]).name(),
            completes: completes.map(|node| node.id.to_string()),
            latency: latency.plus(fsync),
        })
    };
    let providers: BTreeSet<&str> = voters
        .iter()
        .map(|at| nodes[*at].provider.as_str())
        .collect();
    let without = providers.into_iter().map(|provider| {
        let domain = design.domain(DomainKind::Provider, provider);
        let lost = design.lost(&[domain.expect("a provider with machines is a domain")]);
        let remaining_members = members(design, &lost);
        let commits = remaining_members.iter();
        let commits = commits.filter_map(|leader| {
            quorum_round_trip(design, *leader, &remaining_members, voters.len())
        });
        let has_quorum = remaining_members.len() >= quorum(voters.len());
        let worst = commits.map(|(latency, _)| latency).max_by(Latency::order);
        CommitWithoutProvider {
            provider: provider.to_owned(),
            worst: worst
                .filter(|_| has_quorum)
                .map(|latency| latency.plus(fsync)),
        }
    });
    let pairs = voters
        .iter()
        .flat_map(|a| voters.iter().map(move |b| (*a, *b)));
    let trips = pairs.map(|(a, b)| round_trip(design, &nodes[a], &nodes[b]));
    Some(EtcdLatency {
        members: voters.len(),
        commits: voters.iter().filter_map(commit).collect(),
        without: without.collect(),
        farthest: trips.max_by(Latency::order).unwrap_or(Latency::NONE),
    })
}

/// Each member, with the network latency of a consistent read there, as a mean over all leaders.
pub(super) fn consistent_reads(design: &Design) -> Vec<(usize, Latency)> {
    let (voters, nodes) = (members(design, &LostParts::default()), design.nodes());
    let reads = voters.iter().filter_map(|member| {
        let by_leader = voters.iter().filter_map(|leader| {
            let (confirmation, _) = quorum_round_trip(design, *leader, &voters, voters.len())?;
            Some(round_trip(design, &nodes[*member], &nodes[*leader]).then(confirmation))
        });
        Some((*member, Latency::mean(&by_leader.collect::<Vec<_>>())?))
    });
    reads.collect()
}

/// The API's entry points: its load balancer nodes, or else the API servers.
fn entry_points(design: &Design) -> Vec<&Node> {
    let balancers = design.manifest.spec.load_balancers.iter();
    let api = balancers.filter(|one| one.listeners.iter().any(|role| role.kind == LbKind::Api));
    let mut nodes: Vec<&Node> = api
        .flat_map(|balancer| design.topology.load_balancer_nodes(balancer))
        .collect();
    if nodes.is_empty() {
        nodes = design.topology.with_role(Role::ControlPlane).collect();
    }
    nodes
}

/// The latency of API requests, by region of the entry point.
pub(super) fn api_latencies(design: &Design, data: &PlanningData) -> Vec<ApiLatency> {
    let all = members(design, &LostParts::default());
    if all.is_empty() || design.manifest.spec.kubernetes.is_none() {
        return Vec::new();
    }
    let service_ms = data.assumption("api.service").value;
    let fsync = data.assumption("etcd.fsync").value;
    let nodes = design.nodes();
    let mut rows: Vec<ApiLatency> = Vec::new();
    let mut seen = BTreeSet::new();
    for entry in entry_points(design) {
        // Entry points in the same zone have the same latencies, so only the first is evaluated.
        if !seen.insert((ProviderRegion::of(entry), entry.zone.clone())) {
            continue;
        }
        let [mut reads, mut consistent, mut writes] = [(); 3].map(|()| Vec::new());
        for server in &all {
            let to_server = round_trip(design, entry, &nodes[*server]).plus(service_ms);
            reads.push(to_server);
            for leader in &all {
                let to_leader =
                    to_server.then(round_trip(design, &nodes[*server], &nodes[*leader]));
                let (confirmation, _) =
                    quorum_round_trip(design, *leader, &all, all.len()).expect("all are there");
                consistent.push(to_leader.then(confirmation));
                writes.push(to_leader.then(confirmation).plus(fsync));
            }
        }
        let mean = |all: &[Latency]| Latency::mean(all).expect("there is an API server");
        let worst = writes.iter().copied().max_by(Latency::order);
        rows.push(ApiLatency {
            region: ProviderRegion::of(entry).name(),
            read: mean(&reads),
            consistent_read: mean(&consistent),
            write: mean(&writes),
            worst_write: worst.expect("there is an API server"),
        });
    }
    rows.sort_by(|a, b| a.region.cmp(&b.region).then(b.write.order(&a.write)));
    rows.dedup_by(|next, kept| next.region == kept.region);
    rows
}
