//! Machines in network namespaces, and the calls that join them to a mesh.

use crate::lab::{self, host};
use crate::net::{TestMachine, TestNetwork, machine_call, probe};
use quorate_hosts::MachineAdapter;
use quorate_model::call::{CallResult, MachineReport, Reply, Verb};
use quorate_model::mesh::{MachineAddresses, MeshPeer, PeerTable, links_fingerprint};
use quorate_model::resource::{Kind, MachineAccess, ResourceSpec};

pub(super) fn peer(node: &TestMachine) -> ResourceSpec {
    ResourceSpec::Peer {
        address: node.mesh(),
        port: 51820,
        mtu: 1380,
        underlay: "lab".to_owned(),
        dial_out: false,
        pods: None,
        access: MachineAccess::default(),
    }
}

pub(super) const LINKS: ResourceSpec = ResourceSpec::Links { keepalive_s: 25 };

pub(super) struct MeshLab {
    /// Dropped before the network, so that its connections close cleanly.
    pub(super) hosts: MachineAdapter,
    pub(super) net: TestNetwork,
}

impl MeshLab {
    pub(super) fn start(count: u8) -> Option<Self> {
        let net = TestNetwork::start(count)?;
        let (mut settings, _) = lab::settings(net.destinations());
        settings.agent_binary = Some(net.agent());
        Some(Self {
            net,
            hosts: MachineAdapter::new(settings),
        })
    }

    pub(super) async fn create(
        &self,
        node: &TestMachine,
        spec: ResourceSpec,
        peers: &[MeshPeer],
    ) -> CallResult {
        let call = machine_call(Verb::Create, node, spec.kind(), Some(spec), peers);
        self.hosts.call(&call).await
    }

    pub(super) async fn delete(&self, node: &TestMachine, kind: Kind) -> CallResult {
        self.hosts
            .call(&machine_call(Verb::Delete, node, kind, None, &[]))
            .await
    }

    pub(super) async fn probe(&self, node: &TestMachine) -> MachineReport {
        probe(&self.hosts, node).await
    }

    /// Prepares a machine and sets up its mesh peer.
    pub(super) async fn join(&self, node: &TestMachine) -> MeshPeer {
        assert_eq!(self.create(node, host(), &[]).await, Ok(Reply::Done));
        let outcome = self.create(node, peer(node), &[]).await;
        let Ok(Reply::Machine(view)) = outcome else {
            panic!("{outcome:?}")
        };
        let key = view.mesh_key.expect("a key was made");
        let addresses = MachineAddresses {
            public: Some(node.public),
            private: None,
        };
        MeshPeer::new(&node.machine(), &peer(node), key, addresses).expect("a peer's spec")
    }

    pub(super) async fn link(&self, node: &TestMachine, peers: &[MeshPeer]) {
        assert_eq!(self.create(node, LINKS, peers).await, Ok(Reply::Done));
    }
}

pub(super) fn fingerprints(node: &TestMachine, peers: &[MeshPeer]) -> Vec<(Kind, u64)> {
    let table = peers.iter().cloned().collect::<PeerTable>().fingerprint();
    let links = links_fingerprint(LINKS.fingerprint(), table, &node.machine());
    vec![
        (Kind::Host, host().fingerprint()),
        (Kind::Peer, peer(node).fingerprint()),
        (Kind::Links, links),
    ]
}
