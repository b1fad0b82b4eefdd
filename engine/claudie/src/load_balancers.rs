//! Translates load balancers and their DNS records.

use super::collector::FindingCollector;
use super::context::{ClusterTranslation, Origins};
use super::input::{ClaudieLbRole, LbCluster, ProviderType};
use super::names::{as_label, free_name};
use super::rules::roles_path;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{
    BackendCheck, Dns, DnsCheck, LbKind, LbRole, LoadBalancer, Protocol, Role,
};
use quorate_manifest::time;
use quorate_manifest::units::Duration;
use quorate_manifest::yaml::quote;
use std::collections::BTreeSet;

/// The TTL of the DNS records that Claudie's templates create, in seconds.
const TTL_S: u64 = 300;

pub(super) fn load_balancers(
    target: &ClusterTranslation<'_>,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<LoadBalancer> {
    let base = Path::root().field("spec").field("loadBalancers");
    let mut out = Vec::new();
    for (number, (balancer, theirs)) in target.load_balancers.iter().enumerate() {
        let ours = base.index(number);
        origins.record(ours.clone(), theirs);
        for field in ["name", "pools", "roles"] {
            origins.record(ours.field(field), &theirs.field(field));
        }
        let mut listeners: Vec<LbRole> = Vec::new();
        for (role, from) in forwarded_roles(target, balancer) {
            let our_role = ours.field("roles").index(listeners.len());
            for field in ["name", "port", "targetPort", "protocol", "targetPools"] {
                origins.record(our_role.field(field), &from.field(field));
            }
            let settings = from.field("settings");
            for field in ["proxyProtocol", "stickySessions"] {
                origins.record(our_role.field(field), &settings.field(field));
            }
            origins.record(our_role, &from);
            listeners.push(translate_role(target, role, &from, report));
        }
        let pools = target
            .pool_uses
            .iter()
            .filter(|i| i.load_balancers.contains(&number));
        out.push(LoadBalancer {
            name: load_balancer_name(target, number),
            pools: pools.map(|instance| instance.name.clone()).collect(),
            listeners,
            health_check: BackendCheck::default(),
        });
    }
    out
}

/// The roles that a load balancer forwards, in its order and with their paths. Omits repeated roles, and all but the
/// first role on each port.
fn forwarded_roles<'i>(
    target: &ClusterTranslation<'i>,
    balancer: &LbCluster,
) -> Vec<(&'i ClaudieLbRole, Path)> {
    let all = &target.index.input.spec.load_balancers.roles;
    let mut out: Vec<(&ClaudieLbRole, Path)> = Vec::new();
    for name in &balancer.roles {
        let number = all.iter().position(|role| role.name == *name);
        let number = number.expect("the rules have checked the role");
        let role = &all[number];
        let taken = |(other, _): &(&ClaudieLbRole, Path)| {
            (other.port, other.protocol) == (role.port, role.protocol)
        };
        if role.is_forwarded() && !out.iter().any(taken) {
            out.push((role, roles_path().index(number)));
        }
    }
    out
}

/// Quorate's name for the load balancer with this index.
fn load_balancer_name(target: &ClusterTranslation<'_>, number: usize) -> String {
    let mut taken = BTreeSet::new();
    let names = target.load_balancers.iter().take(number + 1);
    let names = names.map(|(balancer, _)| free_name(&as_label(&balancer.name), &mut taken));
    names.last().expect("the load balancer is among them")
}

fn translate_role(
    target: &ClusterTranslation<'_>,
    role: &ClaudieLbRole,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> LbRole {
    let port = |port: i32| u16::try_from(port).expect("the rules have checked the port");
    let kind = if role.is_api() {
        LbKind::Api
    } else {
        LbKind::Ingress
    };
    let backends = match kind {
        LbKind::Api => Role::ControlPlane,
        LbKind::Ingress => Role::Worker,
    };
    let mut target_pools = Vec::new();
    for (number, name) in role.target_pools.iter().enumerate() {
        let fitting = target
            .pool_uses
            .iter()
            .find(|i| i.role == backends && i.claudie_name == name);
        match fitting {
            Some(instance) => target_pools.push(instance.name.clone()),
            None => {
                let message = format!("{} runs no workloads, so it is not a target", quote(name));
                let fix = "list worker pools; if no target remains, all worker pools are targets";
                let entry = path.field("targetPools").index(number);
                report.warning("claudie-ignored-target", &entry, message, fix);
            }
        }
    }
    // API servers do not understand the PROXY protocol, and it needs TCP.
    let proxied = kind == LbKind::Ingress && role.protocol == Protocol::Tcp;
    LbRole {
        name: role.name.clone(),
        kind,
        port: port(role.port),
        target_port: (role.target_port != role.port).then(|| port(role.target_port)),
        protocol: role.protocol,
        target_pools,
        service: false,
        reserved_for: None,
        old_cluster: None,
        proxy_protocol: proxied && role.settings.is_none_or(|settings| settings.proxy_protocol),
        sticky_sessions: role
            .settings
            .is_some_and(|settings| settings.sticky_sessions),
    }
}

pub(super) fn dns(
    target: &ClusterTranslation<'_>,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<Dns> {
    let base = Path::root().field("spec").field("dns");
    let mut out: Vec<Dns> = Vec::new();
    for (number, (balancer, theirs)) in target.load_balancers.iter().enumerate() {
        let from = balancer
            .dns
            .as_ref()
            .expect("the rules have checked that there is DNS");
        let theirs = theirs.field("dns");
        let ours = base.index(out.len());
        for (mine, field) in [
            ("provider", "provider"),
            ("zone", "dnsZone"),
            ("hostname", "hostname"),
            ("alternativeNames", "alternativeNames"),
        ] {
            origins.record(ours.field(mine), &theirs.field(field));
        }
        origins.record(ours, &theirs);
        let name = load_balancer_name(target, number);
        let hostname = from.hostname.clone().filter(|host| !host.is_empty());
        if hostname.is_none() {
            let message = format!("`hostname` is missing, so Quorate uses {}", quote(&name));
            let fix = "add `hostname:`; Claudie would use 17 random characters";
            report.note("claudie-hostname", &theirs, message, fix);
        }
        let kind = target.index.input.spec.provider_type(&from.provider);
        let by_provider = kind == Some(ProviderType::Aws);
        if !by_provider && kind.is_some_and(ProviderType::has_dns_checks) {
            let message = "failed load balancers leave DNS only while `quorate run` is running";
            let fix = "keep `quorate run` running, or host the zone at `aws`, whose own health checks Quorate uses";
            report.note(
                "claudie-dns-checks",
                &theirs.field("provider"),
                message,
                fix,
            );
        }
        out.push(Dns {
            provider: target.provider_name(&from.provider),
            zone: from.dns_zone.trim_end_matches('.').to_owned(),
            create_zone: false,
            hostname: hostname.unwrap_or_else(|| name.clone()),
            load_balancer: name,
            alternative_names: from.alternative_names.clone(),
            ttl: Duration(time::Span::from_secs(TTL_S)),
            health_check: Some(DnsCheck {
                by_provider,
                ..DnsCheck::default()
            }),
        });
    }
    out
}
