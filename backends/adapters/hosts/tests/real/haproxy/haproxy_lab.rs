//! Machines in network namespaces: a load balancer, and servers behind it.

use crate::lab::{self, program};
use crate::net::{TestMachine, TestNetwork, machine_call, probe};
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::BackendCheck;
use quorate_manifest::time::Span;
use quorate_manifest::units;
use quorate_model::call::{CallResult, Reply, Verb};
use quorate_model::resource::{ForwardedPort, Kind, ProxyBackend, ResourceSpec};

pub(super) const API: u16 = 6443;
pub(super) const PLAIN: u16 = 8080;
pub(super) const PROXIED: u16 = 8081;
pub(super) const STICKY: u16 = 8082;

/// Returns a script that starts a server: another HAProxy, which responds with its name or the client's address.
fn server(name: &str) -> String {
    format!(
        "cd /run
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=x -keyout key -out cert 2>/dev/null
        cat key cert >pem
        cat >server.cfg <<'END'
defaults
    mode http
    timeout connect 1s
    timeout client 60s
    timeout server 60s
frontend tls
    bind :{API} ssl crt /run/pem
    http-request return status 404 if !{{ path /readyz }} !{{ path / }}
    http-request return status 200 content-type text/plain string {name}
frontend etcd
    bind 127.0.0.1:2381
    http-request return status 200 if {{ path /health }}
frontend plain
    bind :{PLAIN}
    bind :{STICKY}
    http-request return status 200 content-type text/plain string {name}
frontend told
    bind :{PROXIED} accept-proxy
    http-request return status 200 content-type text/plain lf-string %[src]
END
        haproxy -D -f server.cfg -p server.pid 2>/dev/null"
    )
}

pub(super) struct HaproxyLab {
    /// Dropped before the network, so that its connections close cleanly.
    hosts: MachineAdapter,
    pub(super) net: TestNetwork,
}

impl HaproxyLab {
    /// The first machine is a load balancer, the others are servers.
    pub(super) async fn start(count: u8) -> Option<Self> {
        program("haproxy", "haproxy")?;
        program("openssl", "openssl")?;
        program("curl", "curl")?;
        let net = TestNetwork::start(count)?;
        let (settings, _) = lab::settings(net.destinations());
        let hosts = MachineAdapter::new(settings);
        let world = Self { hosts, net };
        for node in &world.net.nodes[1..] {
            node.shell(&server(&format!("n{}", node.number)));
        }
        for node in &world.net.nodes {
            world.create(node, &lab::host()).await;
        }
        Some(world)
    }

    pub(super) async fn call(
        &self,
        verb: Verb,
        node: &TestMachine,
        kind: Kind,
        spec: Option<&ResourceSpec>,
    ) -> CallResult {
        let call = machine_call(verb, node, kind, spec.cloned(), &[]);
        self.hosts.call(&call).await
    }

    pub(super) async fn create(&self, node: &TestMachine, spec: &ResourceSpec) {
        let outcome = self.call(Verb::Create, node, spec.kind(), Some(spec)).await;
        assert_eq!(outcome, Ok(Reply::Done));
    }

    pub(super) async fn delete(&self, node: &TestMachine, kind: Kind) {
        let outcome = self.call(Verb::Delete, node, kind, None).await;
        assert_eq!(outcome, Ok(Reply::Done));
    }

    /// The fingerprint of an installed resource.
    pub(super) async fn probe(&self, node: &TestMachine, kind: Kind) -> Option<u64> {
        let view = probe(&self.hosts, node).await;
        let mut found = view.installed.into_iter().filter(|(k, _)| *k == kind);
        found.next().map(|(_, fingerprint)| fingerprint)
    }
}

fn backends(nodes: &[TestMachine]) -> Vec<ProxyBackend> {
    let backend = |node: &TestMachine| ProxyBackend {
        machine: node.machine(),
        address: node.public,
    };
    nodes.iter().map(backend).collect()
}

/// Health checks with timeouts that a server meets even on a busy machine.
fn lenient_check() -> BackendCheck {
    let limit = units::Duration(Span::from_secs(30));
    BackendCheck {
        timeout: limit,
        connect_timeout: limit,
        ..BackendCheck::default()
    }
}

pub(super) fn balancer(nodes: &[TestMachine]) -> ResourceSpec {
    balancer_with(nodes, lenient_check())
}

pub(super) fn balancer_with(nodes: &[TestMachine], check: BackendCheck) -> ResourceSpec {
    let forward = |listener: &str, port: u16| ForwardedPort {
        listener: format!("web/{listener}"),
        api: port == API,
        port,
        target_port: port,
        backends: backends(nodes),
        check,
        proxy_protocol: port == PROXIED,
        sticky: port == STICKY,
        protocol: Default::default(),
        service: false,
        old_cluster: None,
        avoided: Vec::new(),
        steering: Default::default(),
    };
    ResourceSpec::LoadBalancer {
        forwards: vec![
            forward("api", API),
            forward("plain", PLAIN),
            forward("told", PROXIED),
            forward("sticky", STICKY),
        ],
    }
}

pub(super) fn api_proxy(nodes: &[TestMachine]) -> ResourceSpec {
    ResourceSpec::ApiProxy {
        name: "api.example.com".to_owned(),
        port: 7443,
        servers: backends(nodes),
    }
}
