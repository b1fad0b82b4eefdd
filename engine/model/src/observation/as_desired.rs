//! Synthesizes the observation that an engine would make of a healthy cluster that is exactly as desired. This allows a
//! change to be planned before anything exists.

use super::assumed_data::assumed_data;
use super::{History, Observation};
use crate::call::{
    ClusterDns, ClusterNetwork, ClusterView, MachineReport, MachineState, MemberView, NodeView,
    ProviderResource,
};
use crate::graph::Desired;
use crate::host_settings::host_settings;
use crate::mesh::{MachineAddresses, MeshKey, MeshPeer, PeerTable, links_fingerprint};
use crate::resource::{Kind, Resource, ResourceId};
use crate::scheduling::evicting_taints;
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{ProviderKind, Role};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

impl Observation {
    /// The observation of a healthy cluster that is as desired.
    ///
    /// # Panics
    /// Never: every node is a peer of the mesh.
    #[must_use]
    pub fn as_desired(desired: &Desired) -> Self {
        let topology = &desired.topology;
        let providers = topology.manifest.spec.providers.iter();
        // Existing hosts appear in no provider's list.
        let providers_with_api = providers.filter(|provider| provider.kind != ProviderKind::Static);
        let cluster = cluster(topology);
        let first_member = cluster.as_ref().and_then(|view| view.members.first());
        let history = History {
            prepared: topology.nodes.iter().map(|node| node.id.clone()).collect(),
            peers: peers(desired),
            first_control_plane: first_member.map(|member| member.machine.clone()),
            initialised: cluster.is_some(),
            ..History::default()
        };
        let machines = topology.nodes.iter();
        let mut observed = Self {
            providers: providers_with_api
                .map(|provider| (provider.name.clone(), Ok(Vec::new())))
                .collect(),
            machines: machines
                .map(|node| (node.id.clone(), Ok(report(topology, node))))
                .collect(),
            cluster: cluster.map(Ok),
            life_signs: std::collections::BTreeMap::new(),
            history,
        };
        let table_hash = observed.history.peers.fingerprint();
        let nodes = topology.nodes.iter();
        let public_ips: BTreeMap<_, _> = nodes
            .filter_map(|node| Some((&node.id, addresses(node).public?)))
            .collect();
        for resource in desired.resources() {
            observed.add_resource(resource, table_hash, &public_ips);
        }
        observed
    }

    /// Adds a resource where it would be observed: at its provider, on its machine, or in the cluster. `table_hash` is
    /// the fingerprint of the peer table.
    fn add_resource(
        &mut self,
        resource: &Resource,
        table_hash: u64,
        public_ips: &BTreeMap<&ResourceId, Ipv4Addr>,
    ) {
        let (id, kind) = (&resource.id, resource.spec.kind());
        let referenced_machines = resource.spec.refers_to().iter();
        let addresses: Vec<_> = referenced_machines
            .filter_map(|id| Some((id.clone(), *public_ips.get(id)?)))
            .collect();
        let fingerprint = match kind {
            Kind::Links => {
                links_fingerprint(resource.spec.fingerprint(), table_hash, &id.machine())
            }
            _ => resource.spec.fingerprint_with(&addresses),
        };
        if kind.at_provider() {
            let Some(Ok(list)) = self.providers.get_mut(&resource.provider) else {
                return; // an existing host
            };
            list.push(ProviderResource {
                id: id.clone(),
                kind,
                provider_id: String::new(),
                fingerprint,
                state: MachineState::Running,
                address: public_ips.get(id).copied(),
                private: self.history.peers.get(id).and_then(|peer| peer.private),
                powered_off: false,
                partly_deleted: false,
                host_key: None,
                fields: resource.spec.reported_fields(),
            });
            self.history.created.insert(id.clone());
        } else if kind == Kind::Addon {
            if let Some(Ok(cluster)) = &mut self.cluster {
                cluster.addons.mark_ready(&resource.spec);
            }
        } else if kind == Kind::StoragePool {
            if let Some(Ok(cluster)) = &mut self.cluster {
                cluster.storage = Some(fingerprint);
            }
        } else if let Some(Ok(report)) = self.machines.get_mut(&id.machine()) {
            report.installed.push((kind, fingerprint));
            if let Some(settings) = resource.spec.settings().filter(|it| !it.is_empty()) {
                report.settings = settings.clone();
            }
        }
    }
}

/// Returns the cluster with all its nodes, or `None` without Kubernetes.
fn cluster(topology: &Topology) -> Option<ClusterView> {
    let kubernetes = topology.manifest.spec.kubernetes.as_ref()?;
    let mut cluster = ClusterView {
        network: Some(ClusterNetwork::of(kubernetes)),
        data: Box::new(assumed_data(topology)),
        ..ClusterView::default()
    };
    for node in &topology.nodes {
        let control_plane = node.has_role(Role::ControlPlane);
        if control_plane {
            cluster.members.push(MemberView {
                machine: node.id.clone(),
                learner: false,
                started: true,
                healthy: true,
                leader: cluster.members.is_empty(),
            });
        }
        if control_plane || node.has_role(Role::Worker) {
            cluster.nodes.push(NodeView {
                machine: node.id.clone(),
                ready: true,
                schedulable: true,
                drained: false,
                control_plane,
                version: format!("v{}", kubernetes.version.trim_start_matches('v')),
                pods: 10,
                load_permille: 500,
                budgets: Vec::new(),
                missing: Default::default(),
                evicting_taints: evicting_taints(
                    &topology.manifest.spec.node_pools[node.pool].taints,
                ),
            });
        }
    }
    let nodes = cluster.nodes.iter();
    cluster.dns = Some(ClusterDns {
        machines: nodes.map(|node| node.machine.clone()).collect(),
        on_each_node: true,
    });
    (!cluster.members.is_empty()).then_some(cluster)
}

fn peers(desired: &Desired) -> PeerTable {
    let peer = |node: &Node| {
        let resource = desired.get(&node.id.child("peer"));
        let spec = &resource.expect("every node is a peer").spec;
        let peer = MeshPeer::new(&node.id, spec, mesh_key(node), addresses(node));
        peer.expect("a peer's spec")
    };
    desired.topology.nodes.iter().map(peer).collect()
}

/// Returns a machine's report, with nothing installed yet.
fn report(topology: &Topology, node: &Node) -> MachineReport {
    let pool = &topology.manifest.spec.node_pools[node.pool];
    MachineReport {
        host_settings: Box::new(host_settings(&topology.manifest, pool)),
        marked: true,
        mesh_key: Some(mesh_key(node)),
        mesh_address: Some(node.mesh_address),
        ..MachineReport::default()
    }
}

fn mesh_key(node: &Node) -> MeshKey {
    MeshKey::simulated(&node.id, 1)
}

/// Returns the addresses of an existing host, or a made-up address for a machine that a provider creates.
fn addresses(node: &Node) -> MachineAddresses {
    if let Some(existing) = &node.existing {
        let address = existing.parse().ok();
        return MachineAddresses {
            public: address,
            private: address,
        };
    }
    let fake_ip = 0xCB00_0000 + u32::from(node.mesh_address) % 0xFF_FFFF;
    let fake_ip = Some(Ipv4Addr::from(fake_ip));
    MachineAddresses {
        public: fake_ip.filter(|_| !node.behind_nat),
        private: fake_ip.filter(|_| node.behind_nat),
    }
}
