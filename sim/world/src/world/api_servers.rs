//! Which machines have an API server, and which callers it currently serves.
//!
//! Reads the world's state, and changes only the time at which an API server starts and which kubelets are stuck on it.

use super::shared::{ORCHESTRATOR, ProcessState, SharedState, SimMachine};
use crate::etcd::SimEtcd;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kube::ApiCaller;
use quorate_manifest::time::Time;
use quorate_model::resource::ResourceSpec;

impl SharedState {
    /// The machines that have an API server pod.
    pub(crate) fn api_servers(&self) -> impl Iterator<Item = EndpointId> + '_ {
        self.api_servers.iter().copied()
    }

    /// Sets when the machine's API server starts to serve. `None` means that it no longer has one.
    pub(crate) fn set_api_serves_at(&mut self, endpoint: EndpointId, at: Option<Time>) {
        self.machine_mut(endpoint).api_serves_at = at;
        match at {
            Some(_) => self.api_servers.insert(endpoint),
            None => self.api_servers.remove(&endpoint),
        };
    }

    /// Handles the loss of an API server's local etcd member. The kubelets connected to this server (its own, and its
    /// share of the others) keep their connections, and their requests hang.
    pub(super) fn strand_kubelets(&mut self, server: EndpointId) {
        let servers = self.api_servers.len() as u64;
        for node in self.endpoints() {
            let connected = if self.api_servers.contains(&node) {
                node == server
            } else {
                let pair = u64::from(node) << 16 | u64::from(server);
                self.seed.stream_of(pair, "API connection").below(servers) == 0
            };
            if connected && self.machine(node).is_some() {
                self.machine_mut(node).stuck_api_server = Some(server);
            }
        }
    }

    fn kubelet_hangs(&self, node: EndpointId) -> bool {
        let server = self.machine(node).and_then(|it| it.stuck_api_server);
        server.is_some_and(|at| self.api_listens(at) && self.member_at(at).is_none())
    }

    /// Whether the machine's API server responds to clients that are already connected.
    pub(crate) fn api_up(&self, endpoint: EndpointId) -> bool {
        self.api_listens(endpoint)
            && self.process_state(endpoint, FaultProcess::KubeApiserver) == ProcessState::Running
            && self.keeps_client_connections(endpoint)
    }

    /// Whether the machine's API server accepts connections.
    pub(crate) fn api_listens(&self, endpoint: EndpointId) -> bool {
        let has_started = |machine: &SimMachine| {
            self.runs(endpoint) && machine.api_serves_at.is_some_and(|at| at <= self.now())
        };
        self.machine(endpoint).is_some_and(has_started)
            && self.process_state(endpoint, FaultProcess::KubeApiserver) != ProcessState::Dead
    }
}

/// Whether the member on a machine is running and knows a leader, and the local API server is connected to it. A
/// learner serves no API server.
fn has_leader(etcd: Option<&SimEtcd>, shared: &SharedState, endpoint: EndpointId) -> bool {
    let serves = |(member, etcd): (_, &SimEtcd)| {
        etcd.status(member).healthy && !etcd.config().learners.contains(member)
    };
    shared.member_at(endpoint).zip(etcd).is_some_and(serves)
        && shared.is_connected_to_etcd(endpoint)
}

/// Whether a write of this caller to the API would succeed now.
pub(super) fn api_writable(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    caller: ApiCaller,
) -> bool {
    match caller {
        // A node writes through its kubelet, which must be running, have a valid certificate, and not be stuck.
        ApiCaller::Node(node)
            if shared.process_state(node, FaultProcess::Kubelet) != ProcessState::Running
                || !shared.has_valid_certificate(node, FaultProcess::Kubelet)
                || shared.kubelet_hangs(node) =>
        {
            false
        }
        ApiCaller::Node(node) => proxy_reaches_api(etcd, shared, node),
        ApiCaller::ControlPlane(endpoint) => {
            shared.api_up(endpoint)
                && has_leader(etcd, shared, endpoint)
                && shared.accepts_controllers(endpoint)
        }
        ApiCaller::Operator => {
            let mut servers = shared.api_servers();
            servers.any(|endpoint| api_responds(etcd, shared, ORCHESTRATOR, endpoint))
        }
    }
}

/// Whether an API server accepts writes from a client that connects now, over the network and not the mesh.
pub(super) fn api_responds(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    from: EndpointId,
    endpoint: EndpointId,
) -> bool {
    shared.api_up(endpoint)
        && shared.has_valid_certificate(endpoint, FaultProcess::KubeApiserver)
        && has_leader(etcd, shared, endpoint)
        && shared.reaches(from, endpoint)
}

/// Like `api_responds`, for an administrator on the API server's own machine.
pub(super) fn api_responds_locally(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    endpoint: EndpointId,
) -> bool {
    api_writable(etcd, shared, ApiCaller::ControlPlane(endpoint))
        && shared.has_valid_certificate(endpoint, FaultProcess::KubeApiserver)
}

/// Whether a pod on this machine could write to the API now. The `kubernetes` Service routes to all API servers.
pub(super) fn pod_reaches_api(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    node: EndpointId,
) -> bool {
    let mut servers = shared.api_servers();
    servers.any(|server| accepts_writes(etcd, shared, node, server))
}

/// Like `pod_reaches_api`, for the kubelet and kubeadm, which only know the servers listed in their node's proxy.
pub(super) fn proxy_reaches_api(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    node: EndpointId,
) -> bool {
    let proxy = shared.machine(node).and_then(|it| it.proxy.as_ref());
    let Some(ResourceSpec::ApiProxy { servers, .. }) = proxy.map(|proxy| &proxy.spec) else {
        return false;
    };
    let is_listed = |server: EndpointId| {
        let machine = shared.machine(server);
        machine.is_some_and(|at| {
            !at.is_out_of_rotation && servers.iter().any(|it| it.machine == at.id)
        })
    };
    let mut servers = shared.api_servers();
    servers.any(|server| accepts_writes(etcd, shared, node, server) && is_listed(server))
}

fn accepts_writes(
    etcd: Option<&SimEtcd>,
    shared: &SharedState,
    node: EndpointId,
    server: EndpointId,
) -> bool {
    shared.api_up(server) && has_leader(etcd, shared, server) && pods_reach(shared, node, server)
}

/// Whether pod traffic passes between two machines in both directions.
pub(super) fn pods_reach(shared: &SharedState, from: EndpointId, to: EndpointId) -> bool {
    from == to || (shared.reaches(from, to) && shared.linked(from, to))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::shared::mesh::tests::built;
    use quorate_manifest::time::Span;
    use quorate_model::resource::ResourceId;
    use std::sync::Arc;

    #[test]
    fn kubelets_hang_on_an_api_server_without_a_member_until_it_is_stopped() {
        let mut world = built();
        let old = ResourceId::new("shop/control-htz/1");
        let old = world.shared.find(&old).unwrap();
        let mut manifest = quorate_manifest::manifest::Manifest::clone(&world.manifest);
        let mut pools = manifest.spec.node_pools.iter_mut();
        let pool = pools.find(|pool| pool.name == "control-htz").unwrap();
        pool.machine_type = Some("cx53".to_owned());
        world.set_manifest(&Arc::new(manifest));
        let until = world.now() + Span::from_secs(1_800);
        world.run_until(until, |world| world.shared.member_at(old).is_none());
        let renews = |world: &crate::world::SimWorld| {
            api_writable(world.etcd.as_ref(), &world.shared, ApiCaller::Node(old))
        };
        assert!(!renews(&world));
        let mut alone = world.clone();
        world.run(world.now() + Span::from_secs(1));
        assert!(
            !world.shared.api_listens(old),
            "the orchestrator has ended it"
        );
        // Without the orchestrator, only the API server's liveness probe stops it.
        alone.stop_orchestrator();
        alone.run(alone.now() + Span::from_secs(70));
        assert!(!renews(&alone));
        alone.run(alone.now() + Span::from_secs(15));
        assert!(renews(&alone));
    }
}
