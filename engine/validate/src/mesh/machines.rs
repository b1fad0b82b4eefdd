//! The machines of a manifest by network and failure domain, for the rules about NAT.

use crate::view::ManifestView;
use quorate_manifest::manifest::{Domain, NodePool};
use quorate_model::domains::{DomainKind, FailureDomain, NodeLocation, domains_of, pool_network};

/// The machines of one pool in one zone that are either all public or all behind NAT. They are counted instead of
/// listed, because an invalid manifest may declare billions.
pub(super) struct MachineGroup<'a> {
    pub(super) pool: &'a NodePool,
    pub(super) network: String,
    pub(super) is_public: bool,
    count: u64,
}

/// The public machines at each pool's minimum size, and the machines behind NAT at its maximum size.
pub(super) struct MeshMachines<'a> {
    pub(super) groups: Vec<MachineGroup<'a>>,
    /// The domains whose loss the cluster must survive, smallest first. Their nodes are indices into `groups`.
    domains: Vec<FailureDomain>,
}

impl<'a> MeshMachines<'a> {
    pub(super) fn of(view: ManifestView<'a>) -> Self {
        let (mut groups, mut locations) = (Vec::new(), Vec::new());
        for (at, pool) in view.spec.node_pools.iter().enumerate() {
            let (min, max) = pool.node_range();
            let nat_hosts = pool.hosts.iter().filter(|it| it.behind_nat).count() as u64;
            let sizes = if pool.is_private() {
                [(true, 0), (false, max)]
            } else {
                [(true, min.saturating_sub(nat_hosts)), (false, nat_hosts)]
            };
            for (is_public, size) in sizes {
                let zones = view.nodes_by_zone(pool, size).into_iter();
                for (zone, count) in zones.filter(|(_, count)| *count > 0) {
                    locations.push(NodeLocation {
                        name: groups.len().to_string(),
                        pool: at,
                        region: pool.region.as_deref().unwrap_or_default(),
                        zone,
                    });
                    groups.push(MachineGroup {
                        pool,
                        network: pool_network(pool),
                        is_public,
                        count,
                    });
                }
            }
        }
        let largest_kind =
            DomainKind::from(view.spec.resilience.survive.unwrap_or(Domain::Provider));
        let mut domains = domains_of(view.spec, &locations);
        domains.retain(|domain| {
            let is_one_machine = || domain.nodes.iter().all(|at| groups[*at].count == 1);
            domain.kind >= largest_kind && (domain.kind != DomainKind::Node || is_one_machine())
        });
        domains.reverse();
        Self { groups, domains }
    }

    pub(super) fn behind_nat(&self) -> impl Iterator<Item = &MachineGroup<'a>> {
        self.groups.iter().filter(|it| !it.is_public)
    }

    /// Finds the smallest failure domain whose loss removes every group for which `is_needed` is true, while other
    /// machines still depend on those groups. `has_dependents` decides the latter, given the surviving groups behind
    /// NAT. Returns a phrase such as `one machine` or `the provider aws`.
    pub(super) fn single_point_of_failure(
        &self,
        is_needed: impl Fn(&MachineGroup<'a>) -> bool,
        has_dependents: impl Fn(&[&MachineGroup<'a>]) -> bool,
    ) -> Option<String> {
        self.groups.iter().find(|it| is_needed(it))?;
        let domain = self.domains.iter().find(|domain| {
            let groups = self.groups.iter().enumerate();
            let survivors = groups.filter(|(at, _)| !domain.nodes.contains(at));
            let mut survivors: Vec<_> = survivors.map(|(_, group)| group).collect();
            let loses_all = !survivors.iter().any(|it| is_needed(it));
            survivors.retain(|it| !it.is_public);
            loses_all && has_dependents(&survivors)
        })?;
        Some(match domain.kind {
            DomainKind::Node => "one machine".to_owned(),
            kind => format!("the {} {}", kind.word(), domain.name.trim_end_matches('/')),
        })
    }
}
