//! Converts Ceph's state to the engine's types.

use super::groups::{Osds, bytes_to_copy};
use super::pools::UnusedPool;
use super::responses::{CephState, Pool};
use super::{Ceph, pools};
use crate::addons::CEPH_POOL;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::unreadable_view;
use crate::storage::volumes::claim;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt as _;
use quorate_manifest::manifest::StorageEngine;
use quorate_manifest::quorum::quorum;
use quorate_model::call::{
    DataView, StorageDetails, StorageNodeView, VolumeReplicaState, VolumeSystem, VolumeView,
};
use std::collections::{BTreeMap, BTreeSet};

impl Ceph {
    pub(in crate::storage) fn view(
        &self,
        lookup: &NodeLookup,
        volumes: &[PersistentVolume],
    ) -> DataView {
        let mut view = match &self.state {
            Ok(state) => self.view_of(state, lookup, volumes),
            Err(why) if self.has_had_osd(volumes) => {
                let monitors = self.rook.monitors.values();
                let nodes = self
                    .rook
                    .osds
                    .values()
                    .map(|(_, node)| node)
                    .chain(monitors);
                let machines = nodes.filter_map(|node| lookup.machine(node));
                unreadable_view(why.detail.clone(), machines.chain(lookup.workers()))
            }
            Err(why) => DataView {
                unusable: Some(format!("Ceph has not started yet: {why}")),
                ..DataView::default()
            },
        };
        view.engine = Some(StorageEngine::RookCeph);
        for node in self.rook.evacuations.keys() {
            let state = self.state.as_ref().ok();
            view.nodes
                .extend(lookup.machine(node).map(|machine| StorageNodeView {
                    machine,
                    evacuating: true,
                    in_use: state.and_then(|state| self.why_in_use(state, node)),
                }));
        }
        view
    }

    fn view_of(
        &self,
        state: &CephState,
        lookup: &NodeLookup,
        volumes: &[PersistentVolume],
    ) -> DataView {
        let osds = Osds::from_state(state);
        let mut views = Vec::new();
        for pool in &state.map.pools {
            let unused = UnusedPool::detect(pool, &self.rook, state, volumes);
            if unused.as_ref().is_none_or(|it| !it.is_empty) {
                let claims = claims(pools::volumes_in(pool, &self.rook, volumes));
                views.extend(pool_volumes(
                    pool,
                    unused.as_ref(),
                    &claims,
                    state,
                    &osds,
                    lookup,
                ));
            }
        }
        views.push(self.monitors_view(state, lookup, volumes));
        let monitors = state.quorum.members();
        let monitors = monitors.filter_map(|name| self.rook.monitors.get(name));
        let deployed = self.rook.osds.values().map(|(_, node)| node);
        let hosts = state.tree.hosts().map(|host| &host.name);
        let names = monitors.chain(deployed).chain(hosts);
        let node = |machine| StorageNodeView {
            machine,
            evacuating: false,
            in_use: None,
        };
        DataView {
            volumes: views,
            nodes: names
                .filter_map(|it| lookup.machine(it))
                .map(node)
                .collect(),
            bytes_to_copy: state.groups.iter().map(bytes_to_copy).sum(),
            unusable: self.why_unusable(state),
            details: self.details(state, lookup),
            ..DataView::default()
        }
    }

    fn details(&self, state: &CephState, lookup: &NodeLookup) -> StorageDetails {
        let crowded = self.crowded_monitor(state, lookup);
        let unscanned = self.unscanned_workers(lookup).map(|node| node.name_any());
        let unreplicated = state.map.pools.iter().filter(|pool| pool.size == 1);
        StorageDetails {
            monitor_to_move: crowded.and_then(|(_, node)| lookup.machine(node)),
            without_osd: unscanned.filter_map(|it| lookup.machine(&it)).collect(),
            single_replica_pools: unreplicated.map(|pool| pool.name.clone()).collect(),
            ..StorageDetails::default()
        }
    }

    fn monitors_view(
        &self,
        state: &CephState,
        lookup: &NodeLookup,
        volumes: &[PersistentVolume],
    ) -> VolumeView {
        let members: BTreeSet<_> = state.quorum.members().collect();
        let replicas = self.rook.monitors.iter().filter_map(|(name, node)| {
            let may_join = lookup.is_ready(node) && !self.rook.evacuations.contains_key(node);
            let state = match () {
                () if state.quorum.quorum_names.contains(name) => VolumeReplicaState::Good,
                () if members.contains(name.as_str()) => VolumeReplicaState::Unknown,
                () if may_join => VolumeReplicaState::Rebuilding,
                () => return None,
            };
            Some((node.as_str(), state))
        });
        let is_own = |volume: &&PersistentVolume| pools::attributes(volume, &self.rook).is_some();
        VolumeView {
            system: VolumeSystem::CephMonitors,
            name: "monitors".to_owned(),
            claims: claims(volumes.iter().filter(is_own)),
            bytes: 0,
            desired: self.rook.desired_monitors,
            needed: quorum(members.len() as u32),
            unused: false,
            replicas: lookup.replicas(replicas),
        }
    }

    /// Why Ceph still needs an evacuated node.
    fn why_in_use(&self, state: &CephState, node: &str) -> Option<String> {
        let mut reasons = Vec::from_iter(state.in_use.get(node).cloned());
        let node_osds: Vec<_> = state.osds_on(node).map(|osd| osd.osd).collect();
        let is_stuck = |pool: &&Pool| {
            let mut groups = state.groups_of(pool);
            groups.any(|group| {
                let placed = group
                    .up
                    .iter()
                    .filter(|it| state.osd_nodes.contains_key(it));
                placed.count() < pool.size as usize
                    && group.acting.iter().any(|osd| node_osds.contains(osd))
            })
        };
        if let Some(pool) = state.map.pools.iter().find(is_stuck) {
            let (name, size) = (&pool.name, pool.size);
            reasons.push(format!(
                "the other OSDs are in too few failure domains for the {size} replicas of the \
                 pool {name}"
            ));
        }
        let (running, desired) = (state.quorum.quorum_names.len(), self.rook.desired_monitors);
        if self.rook.evacuations[node].had_monitor && running < desired as usize {
            reasons.push(format!(
                "Rook has not replaced its monitor yet: {running} of {desired} are in the quorum"
            ));
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    fn why_unusable(&self, state: &CephState) -> Option<String> {
        let serving = state.map.osds.iter().filter(|it| it.is_up() && it.is_in());
        let serving = serving.count();
        if serving == 0 {
            let why =
                "Ceph has no running OSD: Rook creates one for each empty disk of a worker node";
            return Some(why.to_owned());
        }
        if self.rook.own_pools.contains(CEPH_POOL) {
            let Some(pool) = state.map.pools.iter().find(|pool| pool.name == CEPH_POOL) else {
                return Some(format!("Rook has not created the pool {CEPH_POOL} yet"));
            };
            // Peering takes seconds, and follows each change.
            let working_states = ["active", "peering", "activating"];
            let groups: Vec<_> = state.groups_of(pool).collect();
            let inactive = groups.iter();
            let inactive = inactive.filter(|group| {
                !group.has_any_state(&working_states) || group.has_any_state(&["stale"])
            });
            let (inactive, total, needed) = (inactive.count(), groups.len(), pool.min_size);
            if inactive > 0 || total == 0 {
                return Some(format!(
                    "{inactive} of {total} placement groups of the pool {CEPH_POOL} are not active: \
                     each needs OSDs in {needed} failure domains, and {serving} OSDs are running"
                ));
            }
        }
        let provisioner = self.rook.unready_provisioner.as_ref();
        provisioner.map(|name| format!("no pod of {name} is ready"))
    }
}

/// Returns one entry for each set of a pool's placement groups that have the same replicas.
fn pool_volumes(
    pool: &Pool,
    unused: Option<&UnusedPool<'_>>,
    claims: &[String],
    state: &CephState,
    osds: &Osds,
    lookup: &NodeLookup,
) -> Vec<VolumeView> {
    let mut by_replicas = BTreeMap::new();
    for group in state.groups_of(pool) {
        let on_node =
            |(osd, replica_state)| Some((state.osd_nodes.get(&osd)?.as_str(), replica_state));
        let mut replicas = osds.replicas(pool, group);
        replicas.retain(|(osd, _)| unused.is_none_or(|it| it.osds.contains(osd)));
        let replicas = lookup.replicas(replicas.into_iter().filter_map(on_node));
        let key: Vec<_> = replicas
            .iter()
            .map(|it| (it.machine.clone(), it.state))
            .collect();
        let volume = by_replicas.entry(key).or_insert_with(|| VolumeView {
            system: VolumeSystem::Ceph,
            name: pool.name.clone(),
            claims: claims.to_vec(),
            bytes: 0,
            desired: pool.size,
            needed: pool.min_size,
            unused: unused.is_some(),
            replicas,
        });
        volume.bytes += u64::try_from(group.stat_sum.num_bytes).unwrap_or(0);
    }
    by_replicas.into_values().collect()
}

fn claims<'a>(volumes: impl Iterator<Item = &'a PersistentVolume>) -> Vec<String> {
    let claims: BTreeSet<_> = volumes.filter_map(claim).collect();
    claims.into_iter().collect()
}
