//! The impact of a loss on each part of a cluster, after all automatic failovers have finished.
//!
//! This module only counts what remains; `recovery` calculates the times. DNS names without a name server count as
//! lost, although resolvers cache them for one TTL.

use crate::design::{Design, LostParts};
use quorate_manifest::manifest::{LbKind, LoadBalancer, Role};
use quorate_manifest::quorum::quorum;
use schemars::JsonSchema;
use serde::Serialize;

/// How a failure affects a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Fate")]
pub enum ImpactLevel {
    /// It works as before.
    #[serde(rename = "stays")]
    Unaffected,
    /// It works, but with reduced redundancy or fewer pods than desired.
    #[serde(rename = "degrades")]
    Degraded,
    /// It does not work.
    #[serde(rename = "goes")]
    Down,
}

/// etcd's members, and how many a quorum needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Quorum")]
pub struct RemainingQuorum {
    /// Voters.
    pub members: usize,
    /// Voters that are left.
    pub left: usize,
    /// A majority.
    pub needed: usize,
}

impl RemainingQuorum {
    /// Creates the value from the total and the remaining number of voters.
    #[must_use]
    pub fn new(members: usize, left: usize) -> Self {
        assert!(left <= members, "no member is left over");
        Self {
            members,
            left,
            needed: quorum(members),
        }
    }

    /// etcd's failure tolerance: how many more members may fail. If negative, how many are missing for a quorum.
    #[must_use]
    pub fn failure_tolerance(self) -> i64 {
        self.left as i64 - self.needed as i64
    }

    /// The impact on etcd: down without a quorum, and degraded if any member is lost.
    #[must_use]
    pub fn level(self) -> ImpactLevel {
        match self.failure_tolerance() {
            ..0 => ImpactLevel::Down,
            _ if self.left < self.members => ImpactLevel::Degraded,
            _ => ImpactLevel::Unaffected,
        }
    }
}

/// An entry point: its load balancers, DNS names and backends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Entry")]
pub struct EntryPointImpact {
    /// `api/api`, `web/https`; for API servers without a load balancer, `API servers`.
    pub name: String,
    /// The remaining and total number of load balancers whose address clients know. Without a DNS record,
    /// clients know only one. Null if clients reach the backends directly.
    #[serde(rename = "balancers")]
    pub load_balancers: Option<(usize, usize)>,
    /// The remaining and total number of backends (API servers or worker nodes).
    pub backends: (usize, usize),
    /// The number of DNS records that are still served, and the total number.
    #[serde(rename = "names")]
    pub dns_records: (usize, usize),
    /// Whether clients get responses.
    #[serde(rename = "fate")]
    pub level: ImpactLevel,
}

impl EntryPointImpact {
    /// Whether a DNS name resolves to both lost and remaining load balancers. Clients that try only one address are
    /// affected until DNS stops returning the lost ones.
    #[must_use]
    pub fn is_partly_lost(&self) -> bool {
        let balancers = self.load_balancers;
        self.dns_records.0 > 0 && balancers.is_some_and(|(left, all)| 0 < left && left < all)
    }
}

/// The remaining etcd members; `None` without Kubernetes. If the loss of a relay node breaks the quorum, only the
/// members that can reach each other count.
#[must_use]
pub fn remaining_quorum(design: &Design, lost: &LostParts) -> Option<RemainingQuorum> {
    design.manifest.spec.kubernetes.as_ref()?;
    let members = design.nodes_with_role(Role::ControlPlane);
    let (left, gone): (Vec<_>, Vec<_>) = members.partition(|node| lost.spares(*node));
    let total = left.len() + gone.len();
    if !design.relay_nodes.is_empty() {
        let connected = RemainingQuorum::new(total, design.connected_members(lost));
        if connected.level() == ImpactLevel::Down {
            return Some(connected);
        }
    }
    Some(RemainingQuorum::new(total, left.len()))
}

/// Whether pods can still be replaced, which requires writes to etcd.
pub(super) fn can_replace_pods(design: &Design, lost: &LostParts) -> bool {
    remaining_quorum(design, lost).is_none_or(|etcd| etcd.level() != ImpactLevel::Down)
}

/// The entry points of the API: load balancers, or else the API servers themselves.
#[must_use]
pub fn api_impact(design: &Design, lost: &LostParts) -> Vec<EntryPointImpact> {
    let Some(quorum) = remaining_quorum(design, lost) else {
        return Vec::new();
    };
    let etcd_level = quorum.level();
    let mut entries = entry_points_impact(design, lost, LbKind::Api);
    if entries.is_empty() {
        let backends = (quorum.left, quorum.members);
        entries.push(EntryPointImpact {
            name: "API servers".to_owned(),
            load_balancers: None,
            backends,
            dns_records: (0, 0),
            level: level_of(backends),
        });
    }
    for entry in &mut entries {
        // An API server without a quorum refuses every write.
        entry.level = entry.level.max(if etcd_level == ImpactLevel::Down {
            etcd_level
        } else {
            ImpactLevel::Unaffected
        });
    }
    entries
}

/// The entry points of the workloads.
#[must_use]
pub fn ingress_impact(design: &Design, lost: &LostParts) -> Vec<EntryPointImpact> {
    entry_points_impact(design, lost, LbKind::Ingress)
}

fn entry_points_impact(design: &Design, lost: &LostParts, kind: LbKind) -> Vec<EntryPointImpact> {
    let balancers = design.manifest.spec.load_balancers.iter();
    let impact_of = |balancer| listeners_impact(design, lost, balancer, kind);
    balancers.flat_map(impact_of).collect()
}

fn listeners_impact(
    design: &Design,
    lost: &LostParts,
    balancer: &LoadBalancer,
    kind: LbKind,
) -> Vec<EntryPointImpact> {
    let load_balancers = count_remaining(design.known_load_balancers(balancer), lost);
    let spec = &design.manifest.spec;
    let records = spec
        .dns
        .iter()
        .filter(|dns| dns.load_balancer == balancer.name);
    let (served, total) = records.fold((0, 0), |(served, all), dns| {
        (
            served + usize::from(!lost.dns.contains(&dns.provider)),
            all + 1,
        )
    });
    let listeners = balancer
        .listeners
        .iter()
        .filter(|listener| listener.kind == kind);
    listeners
        .map(|listener| {
            let backends = count_remaining(design.backends(listener), lost);
            let reachability =
                if (total > 0 && served == 0) || design.has_lost_relay(listener, lost) {
                    ImpactLevel::Down
                } else {
                    ImpactLevel::Unaffected
                };
            EntryPointImpact {
                name: format!("{}/{}", balancer.name, listener.name),
                load_balancers: Some(load_balancers),
                backends,
                dns_records: (served, total),
                level: level_of(load_balancers)
                    .max(level_of(backends))
                    .max(reachability),
            }
        })
        .collect()
}

/// Returns the remaining and the total number of nodes.
fn count_remaining(nodes: impl IntoIterator<Item = usize>, lost: &LostParts) -> (usize, usize) {
    nodes.into_iter().fold((0, 0), |(left, all), node| {
        (left + usize::from(lost.spares(node)), all + 1)
    })
}

fn level_of((left, all): (usize, usize)) -> ImpactLevel {
    match left {
        0 => ImpactLevel::Down,
        _ if left < all => ImpactLevel::Degraded,
        _ => ImpactLevel::Unaffected,
    }
}
