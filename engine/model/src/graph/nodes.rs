//! The resources of each node, and those of the whole cluster.

use super::access::machine_access;
use super::builder::GraphBuilder;
use super::load_balancing::{backends, forwards};
use super::machine::machine;
use super::metadata::node_metadata;
use super::networks::{mesh_mtu, needs_network, network_ids, pod_subnet, uses_existing_subnets};
use super::{API_PROXY_PORT, api_name, certificate_names, has_longhorn};
use crate::resource::{NodeSettings, PodBridge, ProxyBackend, ResourceId, ResourceSpec};
use crate::storage;
use crate::timing::EtcdTiming;
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{CniName, Kubernetes, Mtu, Role};
use std::net::Ipv4Addr;

/// Values that are the same on every node. They are computed once, because a cluster can have thousands of nodes.
struct SharedSettings {
    timing: EtcdTiming,
    mesh_mtu: u16,
    api_name: String,
    api_servers: Vec<ProxyBackend>,
    certificate_names: Vec<String>,
    control_plane: NodeSettings,
    worker: NodeSettings,
}

impl GraphBuilder<'_> {
    pub(super) fn nodes(&mut self) {
        let shared = SharedSettings::of(self.topology);
        for node in &self.topology.nodes {
            self.node(node, &shared);
        }
    }

    fn node(&mut self, node: &Node, shared: &SharedSettings) {
        let (network, firewall) = network_ids(self.topology, &node.provider, &node.region);
        let needs: &[&ResourceId] = if !needs_network(node) {
            &[]
        } else if uses_existing_subnets(&self.topology.manifest, &node.provider, &node.region) {
            &[&firewall]
        } else {
            &[&network, &firewall]
        };
        self.add(
            &node.id,
            &node.provider,
            machine(self.topology, node),
            needs,
        );
        let settings = self.topology.manifest.spec.kubernetes.as_ref();
        let version = settings.map(|k| k.version.clone()).unwrap_or_default();
        let joins_cluster = node.has_role(Role::ControlPlane) || node.has_role(Role::Worker);
        let host = node.id.child("host");
        let spec = ResourceSpec::Host {
            kubernetes: if joins_cluster {
                version.clone()
            } else {
                String::new()
            },
            is_control_plane: !version.is_empty() && node.has_role(Role::ControlPlane),
            pods: self.pod_bridge(node, shared),
            iscsi: node.has_role(Role::Worker) && has_longhorn(self.topology),
            egress: self.topology.manifest.spec.egress.clone(),
        };
        self.add(&host, &node.provider, spec, &[&node.id]);
        let peer = node.id.child("peer");
        let mesh = &self.topology.manifest.spec.mesh;
        let spec = ResourceSpec::Peer {
            address: node.mesh_address,
            port: mesh.port,
            mtu: shared.mesh_mtu,
            underlay: node.underlay(),
            dial_out: node.behind_nat,
            pods: self.pod_bridge(node, shared).map(|bridge| bridge.subnet),
            access: machine_access(self.topology, node),
        };
        self.add(&peer, &node.provider, spec, &[&host]);
        let links = node.id.child("links");
        let spec = ResourceSpec::Links {
            keepalive_s: mesh.keepalive.0.as_secs() as u16,
        };
        self.add(&links, &node.provider, spec, &[&peer]);
        if let Some(settings) = settings.filter(|_| joins_cluster) {
            self.kubernetes(node, settings, &links, shared);
        }
        if node.has_role(Role::LoadBalancer) {
            let spec = ResourceSpec::LoadBalancer {
                forwards: forwards(self.topology, node),
            };
            self.add(&node.id.child("balancer"), &node.provider, spec, &[&links]);
        }
    }

    /// Adds the resources that make a machine a Kubernetes node.
    fn kubernetes(
        &mut self,
        node: &Node,
        settings: &Kubernetes,
        links: &ResourceId,
        shared: &SharedSettings,
    ) {
        let (provider, version) = (&node.provider, settings.version.clone());
        let proxy = node.id.child("api-proxy");
        let spec = ResourceSpec::ApiProxy {
            name: shared.api_name.clone(),
            port: API_PROXY_PORT,
            servers: shared.api_servers.clone(),
        };
        self.add(&proxy, provider, spec, &[links]);
        let metadata = node_metadata(self.topology, node);
        let control_plane = node.id.child("control-plane");
        if node.has_role(Role::ControlPlane) {
            let member = node.id.child("etcd");
            let spec = member_spec(&shared.timing, node.mesh_address);
            self.add(&member, provider, spec, &[links, &proxy]);
            let spec = ResourceSpec::ControlPlane {
                version: version.clone(),
                address: node.mesh_address,
                names: shared.certificate_names.clone(),
                metadata: metadata.clone(),
                settings: shared.control_plane.clone(),
            };
            self.add(&control_plane, provider, spec, &[&member]);
        }
        if node.has_role(Role::Worker) {
            // On a control plane node, the control plane resource carries the kubelet's settings too.
            let (dependency, settings) = if node.has_role(Role::ControlPlane) {
                (&control_plane, NodeSettings::default())
            } else {
                (&proxy, shared.worker.clone())
            };
            let spec = ResourceSpec::Worker {
                version,
                address: node.mesh_address,
                metadata,
                settings,
            };
            self.add(
                &node.id.child("worker"),
                provider,
                spec,
                &[links, dependency],
            );
        }
    }

    /// Returns a node's pod network if the `bridge` CNI is used. Like the node's mesh address, from which it is
    /// derived, the /24 never changes.
    fn pod_bridge(&self, node: &Node, shared: &SharedSettings) -> Option<PodBridge> {
        let settings = self.topology.manifest.spec.kubernetes.as_ref()?;
        let joins_cluster = node.has_role(Role::ControlPlane) || node.has_role(Role::Worker);
        if settings.cni.name != CniName::Bridge || !joins_cluster {
            return None;
        }
        let mesh = &self.topology.manifest.spec.mesh;
        let mtu = match settings.cni.mtu {
            Mtu::Auto => shared.mesh_mtu,
            Mtu::Fixed(bytes) => bytes,
        };
        Some(PodBridge {
            subnet: pod_subnet(mesh.cidr, settings.pod_cidr, node.mesh_address),
            all: settings.pod_cidr,
            mtu,
        })
    }

    pub(super) fn storage(&mut self) {
        if let Some(storage) = &self.topology.manifest.spec.storage {
            let spec = ResourceSpec::StoragePool {
                engine: storage.engine,
                replicas: storage.replicas,
                spread: storage.spread,
                manifest: storage.manifest.clone(),
                local_volumes: storage::local_volumes(&self.topology.manifest),
                keeps_pods: has_longhorn(self.topology)
                    && !self.topology.manifest.spec.moves_volumes_by_force(),
            };
            self.add(&self.topology.id("storage"), "", spec, &[]);
        }
    }
}

impl SharedSettings {
    fn of(topology: &Topology) -> Self {
        let manifest = &topology.manifest;
        let kubernetes = manifest.spec.kubernetes.as_ref();
        let names = kubernetes.map(|settings| certificate_names(manifest, settings));
        Self {
            timing: EtcdTiming::of(manifest),
            mesh_mtu: mesh_mtu(manifest),
            api_name: api_name(manifest),
            api_servers: backends(topology.with_role(Role::ControlPlane)),
            certificate_names: names.unwrap_or_default(),
            control_plane: kubernetes
                .map(NodeSettings::of_control_plane)
                .unwrap_or_default(),
            worker: kubernetes.map(NodeSettings::of_worker).unwrap_or_default(),
        }
    }
}

fn member_spec(timing: &EtcdTiming, address: Ipv4Addr) -> ResourceSpec {
    ResourceSpec::EtcdMember {
        address,
        heartbeat_ms: timing.heartbeat.as_ms() as u32,
        election_ms: timing.election.as_ms() as u32,
    }
}
