//! Validates listeners that also forward to the old cluster of a migration. Their fields go into HAProxy's config.

use super::names::is_host;
use super::ports::require_port;
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, OldCluster};
use std::net::IpAddr;

const INVALID: &str = "old-cluster-invalid";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut listeners = view.listeners();
    let has_migration = listeners.any(|(_, it)| it.old_cluster.is_some() && can_forward(it));
    for (path, balancer) in view.load_balancers() {
        for (path, listener) in with_paths(path.field("roles"), &balancer.listeners) {
            let Some(old) = &listener.old_cluster else {
                if has_migration && listener.kind == LbKind::Ingress {
                    found.push(missing_warning(&path, balancer, listener));
                }
                continue;
            };
            let (path, count_before) = (path.field("oldCluster"), found.len());
            found.extend(unsupported(&path, listener));
            require_port(&path.field("port"), old.port.unwrap_or(1), found);
            let same_port = old.port.is_none_or(|port| port == listener.port);
            let own_addrs = own_addresses(view, balancer, same_port);
            check_addresses(&path.field("addresses"), old, &own_addrs, found);
            validate_health_check(&path, old, found);
            if found.len() == count_before {
                found.push(in_use_warning(&path, balancer, listener));
            }
        }
    }
}

fn in_use_warning(path: &Path, balancer: &LoadBalancer, listener: &LbRole) -> Finding {
    let message = format!(
        "`{}/{}` forwards to the old cluster; `quorate traffic status` shows the share",
        balancer.name, listener.name
    );
    Finding::warning("old-cluster-in-use", path, message)
        .why("simulated failures and reports assume that this cluster already gets all traffic")
        .fix("remove `oldCluster` after `quorate traffic shift` has reached 100%")
}

fn missing_warning(path: &Path, balancer: &LoadBalancer, listener: &LbRole) -> Finding {
    let message = format!(
        "`{}/{}` has no `oldCluster`, so it sends all connections to this cluster",
        balancer.name, listener.name
    );
    let fix = if can_forward(listener) {
        "add `oldCluster` to this listener if the old cluster serves its clients"
    } else {
        "this listener cannot forward to an old cluster, so move its clients only after the shift"
    };
    Finding::warning("old-cluster-missing", path, message)
        .why("its clients arrive here as soon as DNS moves, even if the application does not run here yet")
        .fix(fix)
}

fn can_forward(listener: &LbRole) -> bool {
    obstacle(listener).is_none()
}

fn unsupported(path: &Path, listener: &LbRole) -> Option<Finding> {
    let (message, fix) = obstacle(listener)?;
    Some(Finding::error("old-cluster-unsupported", path, message).fix(fix))
}

/// Why a listener cannot have `oldCluster`, and the fix.
fn obstacle(listener: &LbRole) -> Option<(&'static str, &'static str)> {
    if listener.kind == LbKind::Api || !listener.protocol.is_tcp() {
        Some((
            "only a TCP listener of the kind `ingress` can forward to an old cluster",
            "remove `oldCluster` from this listener",
        ))
    } else if listener.service {
        Some((
            "a listener for Services cannot forward to an old cluster, because it closes without its Service",
            "during the migration, remove `service` and set `targetPort` to the Service's node port",
        ))
    } else {
        None
    }
}

/// The addresses that lead back to this cluster. An existing host may serve the old cluster on another port.
fn own_addresses(view: ManifestView<'_>, balancer: &LoadBalancer, same_port: bool) -> Vec<String> {
    let records = view.spec.dns.iter();
    let mut addresses: Vec<String> = records.flat_map(|dns| dns.full_names()).collect();
    if same_port {
        let pools = view.spec.node_pools.iter();
        let pools = pools.filter(|pool| balancer.pools.contains(&pool.name));
        addresses.extend(pools.flat_map(|it| &it.hosts).map(|it| it.address.clone()));
        addresses.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
    }
    addresses
}

fn check_addresses(path: &Path, old: &OldCluster, own_addrs: &[String], found: &mut Vec<Finding>) {
    let fix = "write the old cluster's own address, like `203.0.113.7` or `lb.example.net`, and its port in `port`";
    if old.addresses.is_empty() {
        found.push(Finding::error(INVALID, path, "the old cluster has no address").fix(fix));
    }
    for (path, address) in with_paths(path.clone(), &old.addresses) {
        let name = address.strip_suffix('.').unwrap_or(address);
        let ip = address.parse::<IpAddr>().ok();
        let is_name = is_host(name) && name.parse::<IpAddr>().is_err();
        let is_own = own_addrs.iter().any(|it| it.eq_ignore_ascii_case(name));
        let message = if ip.is_none() && !is_name {
            format!("`{address}` is neither an IP address nor a DNS name")
        } else if is_own || ip.is_some_and(|it| it.is_unspecified()) {
            format!("`{address}` leads back to the load balancers of this cluster")
        } else {
            continue;
        };
        found.push(Finding::error(INVALID, &path, message).fix(fix));
    }
}

fn validate_health_check(path: &Path, old: &OldCluster, found: &mut Vec<Finding>) {
    let is_allowed = |c: char| c.is_ascii_graphic() && !"'\"\\#".contains(c);
    let fix = "write `healthPath` like `/healthz`, with special characters percent-encoded";
    match &old.health_path {
        Some(text) if !text.starts_with('/') || !text.chars().all(is_allowed) => {
            let message = format!("`{text}` is not the path of a URL");
            found.push(Finding::error(INVALID, &path.field("healthPath"), message).fix(fix));
        }
        None if old.health_host.is_some() || old.health_tls.is_some() => {
            let message = "`healthHost` and `healthTls` require `healthPath`";
            found.push(Finding::error(INVALID, path, message).fix(fix));
        }
        _ => {}
    }
    if let Some(host) = old.health_host.as_ref().filter(|it| !is_host(it)) {
        let message = format!("`{host}` is not a hostname");
        let finding = Finding::error(INVALID, &path.field("healthHost"), message);
        found.push(finding.fix("write it like `shop.example.com`"));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::INVALID;
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const OLD: &str = "loadBalancers/1/roles/0/oldCluster";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let valid = || json!({"addresses": ["203.0.113.7", "2001:db8::7", "LB.example.net."]});
        let with = |code: &'static str, field: &str, value: Value| {
            case(code, OLD, valid()).and_set(&format!("{OLD}/{field}"), value)
        };
        let service = json!({"name": "http", "kind": "ingress", "port": 8080, "service": true, "oldCluster": valid()});
        let udp = json!({"name": "quic", "kind": "ingress", "port": 443, "protocol": "udp", "oldCluster": valid()});
        let unsupported = "old-cluster-unsupported";
        let beside = |protocol: &str| {
            let listener = json!({"name": "other", "kind": "ingress", "port": 8443, "targetPort": 30843, "protocol": protocol});
            case("old-cluster-missing", "loadBalancers/1/roles/-", listener)
                .and_set(OLD, valid())
                .with("old-cluster-in-use")
                .with_warning()
        };
        vec![
            beside("tcp"),
            beside("udp"),
            with("old-cluster-in-use", "healthPath", json!("/up?a=%20")).with_warning(),
            case(unsupported, "loadBalancers/0/roles/0/oldCluster", valid()),
            case(unsupported, "loadBalancers/1/roles/-", service),
            case(unsupported, "loadBalancers/1/roles/-", udp),
            with("port-zero", "port", json!(0)),
            with(INVALID, "addresses", json!([])),
            with(INVALID, "addresses", json!(["lb.example.net:443"])),
            with(INVALID, "addresses", json!(["WWW.example.com."])),
            with(INVALID, "addresses", json!(["0.0.0.0"])),
            with(INVALID, "healthPath", json!("healthz")),
            with(INVALID, "healthPath", json!("/it's")),
            with(INVALID, "healthPath", json!("/healthz\n")),
            with(INVALID, "healthTls", json!(true)),
            with(INVALID, "healthHost", json!("my shop"))
                .and_set(&format!("{OLD}/healthPath"), "/"),
        ]
    }

    #[test]
    fn old_cluster_rules_report_their_codes() {
        assert_codes(cases());
    }
}
