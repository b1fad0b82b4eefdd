//! Validates ports: each must be in range, and used by only one program on a node.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Kubernetes, LbKind, LbRole, NodePool, Protocol, Role};
use quorate_model::graph::{FAILOVER_PORT, SERVICES_PORT, component_ports};
use std::collections::BTreeMap;

/// The port on which kubeadm's API servers listen.
const API_SERVER_PORT: u16 = 6_443;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let spec = view.spec;
    require_port(&view.spec_path("mesh").field("port"), spec.mesh.port, found);
    require_port(&view.spec_path("ssh").field("port"), spec.ssh.port, found);
    let firewall = spec.firewall.as_ref();
    let open_ports = firewall.map_or(&[][..], |firewall| &firewall.ports);
    for (path, ports) in with_paths(view.spec_path("firewall").field("ports"), open_ports) {
        require_port(&path, ports.first, found);
    }
    for (path, pool) in view.pools() {
        for (path, host) in with_paths(path.field("hosts"), &pool.hosts) {
            require_port(&path.field("sshPort"), host.ssh_port, found);
        }
    }
    for (path, listener) in view.listeners() {
        require_port(&path.field("port"), listener.port, found);
        if let Some(port) = listener.target_port {
            require_port(&path.field("targetPort"), port, found);
        }
        check_listener(&path, listener, found);
    }
    for (path, dns) in view.dns() {
        let balancers = spec
            .load_balancers
            .iter()
            .filter(|it| it.name == dns.load_balancer);
        // TCP sorts before UDP, so the minimum is UDP only if the load balancer has no TCP listener.
        let min_protocol = balancers
            .flat_map(|it| &it.listeners)
            .map(|it| it.protocol)
            .min();
        if dns.health_check.is_some() && min_protocol == Some(Protocol::Udp) {
            let message = format!("`{}` has no TCP port for a health check", dns.load_balancer);
            found.push(
                Finding::warning("dns-check-without-tcp", &path.field("healthCheck"), message)
                    .why("a failed address stays in the DNS record, although simulations remove it")
                    .fix("give the load balancer a TCP listener"),
            );
        }
    }
    for pool in &spec.node_pools {
        check_port_clashes(view, pool, found);
    }
}

pub(super) fn require_port(path: &Path, port: u16, found: &mut Vec<Finding>) {
    if port == 0 {
        found.push(
            Finding::error("port-zero", path, "port 0 cannot be used")
                .fix("choose a port from 1 to 65535"),
        );
    }
}

fn check_listener(path: &Path, listener: &LbRole, found: &mut Vec<Finding>) {
    let is_api = listener.kind == LbKind::Api;
    if listener.protocol == Protocol::Udp && (is_api || listener.proxy_protocol) {
        let (message, fix) = if is_api {
            ("API servers need TCP", "remove `protocol`")
        } else {
            ("the PROXY protocol needs TCP", "remove `proxyProtocol`")
        };
        found.push(
            Finding::error("load-balancer-over-udp", &path.field("protocol"), message).fix(fix),
        );
    }
    if listener.service && (is_api || listener.target_port.is_some()) {
        let message = "the Service that uses this port determines its backends";
        let finding = Finding::error("service-port-with-target", &path.field("service"), message);
        found.push(finding.fix("use `kind: ingress` without `targetPort`, or remove `service`"));
    }
    if let Some(reserved) = &listener.reserved_for {
        let is_name = |it: &str| {
            let is_allowed = |b: u8| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-');
            !it.is_empty() && it.bytes().all(is_allowed)
        };
        let parts = reserved.split_once('/');
        let error = |message: &str| {
            let path = path.field("reservedFor");
            Finding::error("port-reservation-invalid", &path, message)
        };
        if !parts.is_some_and(|(namespace, name)| is_name(namespace) && is_name(name)) {
            let message = format!("`{reserved}` does not name a Service with its namespace");
            found.push(error(&message).fix("write it like `gateway/traefik`"));
        } else if !listener.service {
            let fix = "add `service: true` and remove `targetPort`, or remove `reservedFor`";
            found.push(error("no Service can use the port of this listener").fix(fix));
        }
    }
    if listener.kind == LbKind::Ingress {
        return;
    }
    if listener.proxy_protocol {
        let path = path.field("proxyProtocol");
        let message = "API servers do not support the PROXY protocol";
        found.push(
            Finding::error("proxy-protocol-to-api", &path, message)
                .why("they would treat its first line as a broken TLS handshake")
                .fix("remove proxyProtocol from this listener"),
        );
    }
    let target = listener.target_port.unwrap_or(listener.port);
    if target != API_SERVER_PORT && target != 0 {
        let message = format!("API servers listen on {API_SERVER_PORT}, not on {target}");
        found.push(
            Finding::error("api-target-port", path, message)
                .why("API servers would refuse every connection")
                .fix(format!("set `targetPort: {API_SERVER_PORT}`")),
        );
    }
}

/// The programs other than load balancers that listen on a pool's nodes, by port. `ssh_port` applies to machines that
/// providers create; existing hosts have their own.
fn ports_in_use(
    kubernetes: Option<&Kubernetes>,
    pool: &NodePool,
    ssh_port: u16,
) -> BTreeMap<(u16, Protocol), String> {
    let mut owners = BTreeMap::new();
    let mut reserve = |port: u16, owner: &str| {
        owners.insert((port, Protocol::Tcp), owner.to_owned());
    };
    if pool.roles.contains(&Role::ControlPlane) {
        reserve(API_SERVER_PORT, "the API server");
    }
    reserve(22, "sshd");
    if pool.hosts.is_empty() {
        reserve(ssh_port, "sshd");
    }
    for host in &pool.hosts {
        reserve(host.ssh_port, "sshd");
    }
    let components = kubernetes.map(|kubernetes| component_ports(kubernetes, pool));
    for part in components.into_iter().flatten() {
        let ports = part.ports.first..=part.ports.last;
        owners.extend(ports.map(|port| ((port, part.protocol), format!("`{}`", part.component))));
    }
    owners
}

fn check_port_clashes(view: ManifestView<'_>, pool: &NodePool, found: &mut Vec<Finding>) {
    let kubernetes = view.spec.kubernetes.as_ref();
    let mut owners = ports_in_use(kubernetes, pool, view.spec.ssh.port);
    owners.insert((view.spec.mesh.port, Protocol::Udp), "the mesh".to_owned());
    for (port, is_used) in [
        (FAILOVER_PORT, view.spec.has_agents()),
        (SERVICES_PORT, view.listeners().any(|(_, it)| it.service)),
    ] {
        owners.extend(is_used.then(|| ((port, Protocol::Tcp), "the failover agent".to_owned())));
    }
    for (path, balancer) in view.load_balancers() {
        if !balancer.pools.contains(&pool.name) {
            continue;
        }
        for (path, listener) in with_paths(path.field("roles"), &balancer.listeners) {
            let owner = format!("`{}/{}`", balancer.name, listener.name);
            if let Some(other) = owners.insert((listener.port, listener.protocol), owner.clone())
                && other != owner
                && !found
                    .iter()
                    .any(|f| f.code == "port-clash" && f.path == path.field("port"))
            {
                let message = format!(
                    "port {} is already used by {other} on the nodes of `{}`",
                    listener.port, pool.name
                );
                found.push(
                    Finding::error("port-clash", &path.field("port"), message)
                        .why("two processes cannot listen on the same port of a machine")
                        .fix("change one of the ports, or put the load balancer on other pools"),
                );
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let role = |index: u32, field: &str| format!("loadBalancers/{index}/roles/0/{field}");
        let other = |port: u16| json!({"name": "other", "kind": "ingress", "port": port});
        vec![
            case("port-zero", "mesh/port", 0),
            case("port-zero", &role(1, "port"), 0),
            case("port-zero", &role(1, "targetPort"), 0),
            case("port-zero", "nodePools/3/hosts/0/sshPort", 0),
            case("port-zero", "ssh/port", 0),
            case("port-zero", "firewall", json!({"ports": [8080, 0]})),
            case("load-balancer-over-udp", &role(0, "protocol"), "udp")
                .with("dns-check-without-tcp")
                .with_error(),
            case("dns-check-without-tcp", &role(1, "protocol"), "udp"),
            case(
                "port-reservation-invalid",
                &role(1, "reservedFor"),
                "traefik",
            )
            .with_error(),
            case(
                "port-reservation-invalid",
                &role(1, "reservedFor"),
                "gateway/traefik",
            )
            .with_error(),
            case("service-port-with-target", &role(0, "service"), true).with_error(),
            case("proxy-protocol-to-api", &role(0, "proxyProtocol"), true),
            case("api-target-port", &role(0, "port"), 8443),
            case("port-clash", "loadBalancers/1/roles/-", other(6443)),
            case("port-clash", "loadBalancers/1/roles/-", other(443)),
            case("port-clash", "loadBalancers/1/roles/-", other(22)),
            case("port-clash", "ssh/port", 443),
            case("port-clash", "nodePools/6/roles/-", "control-plane")
                .with("even-voters")
                .with("majority-in-one-location"),
        ]
    }

    #[test]
    fn port_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn ports_of_nodes_clash_only_on_workers() {
        let path = "loadBalancers/1/roles/-";
        // The ports of the kubelet and of kube-proxy.
        for port in [10_250, 10_256] {
            let role = json!({"name": "odd", "kind": "ingress", "port": port});
            assert_codes(vec![
                RuleCase::clean(path, role.clone()),
                case("port-clash", path, role).and_set("nodePools/6/roles/-", "worker"),
            ]);
        }
    }

    #[test]
    fn udp_ports_clash_only_with_each_other() {
        let path = "loadBalancers/1/roles/-";
        let role =
            |port| json!({"name": "quic", "kind": "ingress", "port": port, "protocol": "udp"});
        assert_codes(vec![
            RuleCase::clean(path, role(443)),
            case("port-clash", path, role(51_820)),
        ]);
    }
}
