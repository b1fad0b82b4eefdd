//! Lists the uses of each node pool. Claudie's dynamic pool is a template: every use of it creates its own machines.

use super::input::{ClaudieCluster, LbCluster};
use super::names::{as_label, reserve_name};
use super::rules::{ClaudieIndex, ClaudiePool};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::Role;
use std::collections::{BTreeMap, BTreeSet};

/// One use of a pool: for the control plane, for workers, or for a load balancer.
pub(super) struct PoolUse<'i> {
    pub(super) pool: ClaudiePool<'i>,
    /// The pool's name in Claudie.
    pub(super) claudie_name: &'i str,
    pub(super) role: Role,
    /// The indices of the cluster's load balancers that run on this pool.
    pub(super) load_balancers: Vec<usize>,
    /// The pool's name in Quorate.
    pub(super) name: String,
    /// The path of the entry in the input's `pools` list that names this pool.
    pub(super) reference: Path,
}

impl PoolUse<'_> {
    /// The initial number of nodes.
    pub(super) fn nodes(&self) -> u32 {
        let nodes = match &self.pool {
            ClaudiePool::Dynamic(pool, _) => {
                pool.autoscaler.map_or(pool.count.unwrap_or(0), |s| s.min)
            }
            ClaudiePool::Static(pool, _) => i32::try_from(pool.nodes.len()).unwrap_or(i32::MAX),
        };
        u32::try_from(nodes).expect("the rules have checked the size")
    }
}

/// All uses of pools by one cluster and its load balancers. If a dynamic pool is used several times, the name of each
/// use gets a suffix for its role. Other pools keep their names.
pub(super) fn pool_uses<'i>(
    index: &'i ClaudieIndex<'i>,
    cluster: &'i ClaudieCluster,
    path: &Path,
    balancers: &[(&'i LbCluster, Path)],
) -> Vec<PoolUse<'i>> {
    let mut uses: Vec<(&'i str, Role, Option<usize>, Path)> = Vec::new();
    let pools = path.field("pools");
    for (name, list, role) in [
        ("control", &cluster.pools.control, Role::ControlPlane),
        ("compute", &cluster.pools.compute, Role::Worker),
    ] {
        let entries = list.iter().enumerate();
        uses.extend(entries.map(|(n, pool)| (&**pool, role, None, pools.field(name).index(n))));
    }
    for (position, (balancer, path)) in balancers.iter().enumerate() {
        let pools = path.field("pools");
        let entries = balancer.pools.iter().enumerate();
        let to_use = |(n, pool): (usize, &'i String)| {
            (&**pool, Role::LoadBalancer, Some(position), pools.index(n))
        };
        uses.extend(entries.map(to_use));
    }
    let mut use_counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (name, ..) in &uses {
        *use_counts.entry(name).or_default() += 1;
    }
    let mut taken_names = BTreeSet::new();
    let mut out: Vec<PoolUse<'i>> = Vec::new();
    for (pool_name, role, balancer, reference) in uses {
        let pool = index
            .pools
            .get(pool_name)
            .expect("the rules have checked the reference")
            .clone();
        // A static pool has the same machines for every load balancer that uses it.
        let is_static = matches!(pool, ClaudiePool::Static(..));
        if let Some(existing) = out
            .iter_mut()
            .find(|existing| is_static && existing.claudie_name == pool_name)
        {
            existing.load_balancers.extend(balancer);
            continue;
        }
        let base = as_label(pool_name);
        let name = match role {
            _ if use_counts[pool_name] == 1 || is_static => base,
            Role::ControlPlane => format!("{base}-cp"),
            Role::Worker => format!("{base}-wk"),
            Role::LoadBalancer => format!("{base}-lb"),
        };
        out.push(PoolUse {
            pool,
            claudie_name: pool_name,
            role,
            load_balancers: balancer.into_iter().collect(),
            name: reserve_name(&name, &mut taken_names),
            reference,
        });
    }
    out
}
