//! Translates load balancers and their DNS records. A *role* in Claudie becomes a listener.

use super::collector::FindingCollector;
use super::context::{ClusterTranslation, Origins};
use super::input::{ClaudieLbRole, LbCluster, ProviderType};
use super::names::{as_label, reserve_name};
use super::rules::{roles_path, spec_path};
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
    context: &ClusterTranslation<'_>,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<LoadBalancer> {
    let base = spec_path("loadBalancers");
    let mut out = Vec::new();
    for (position, (balancer, source)) in context.load_balancers.iter().enumerate() {
        let path = base.index(position);
        origins.record(path.clone(), source);
        for field in ["name", "pools", "roles"] {
            origins.record(path.field(field), &source.field(field));
        }
        let mut listeners: Vec<LbRole> = Vec::new();
        for (role, role_path) in forwarded_roles(context, balancer) {
            let listener = path.field("roles").index(listeners.len());
            for field in ["name", "port", "targetPort", "protocol", "targetPools"] {
                origins.record(listener.field(field), &role_path.field(field));
            }
            let settings = role_path.field("settings");
            for field in ["proxyProtocol", "stickySessions"] {
                origins.record(listener.field(field), &settings.field(field));
            }
            origins.record(listener, &role_path);
            listeners.push(translate_role(context, role, &role_path, report));
        }
        let pools = context
            .pool_uses
            .iter()
            .filter(|i| i.load_balancers.contains(&position));
        out.push(LoadBalancer {
            name: load_balancer_name(context, position),
            pools: pools.map(|pool_use| pool_use.name.clone()).collect(),
            listeners,
            health_check: BackendCheck::default(),
        });
    }
    out
}

/// The roles that a load balancer forwards, in its order and with their paths. Omits repeated roles, and all but the
/// first role on each port.
fn forwarded_roles<'i>(
    context: &ClusterTranslation<'i>,
    balancer: &LbCluster,
) -> Vec<(&'i ClaudieLbRole, Path)> {
    let roles = &context.index.input.spec.load_balancers.roles;
    let mut out: Vec<(&ClaudieLbRole, Path)> = Vec::new();
    for name in &balancer.roles {
        let index = roles.iter().position(|role| role.name == *name);
        let index = index.expect("the rules have checked the role");
        let role = &roles[index];
        let has_port = |(other, _): &(&ClaudieLbRole, Path)| {
            (other.port, other.protocol) == (role.port, role.protocol)
        };
        if role.is_forwarded() && !out.iter().any(has_port) {
            out.push((role, roles_path().index(index)));
        }
    }
    out
}

/// Quorate's name for the load balancer with this index.
fn load_balancer_name(context: &ClusterTranslation<'_>, index: usize) -> String {
    let mut taken = BTreeSet::new();
    let names = context.load_balancers.iter().take(index + 1);
    let names = names.map(|(balancer, _)| reserve_name(&as_label(&balancer.name), &mut taken));
    names.last().expect("the load balancer is among them")
}

fn translate_role(
    context: &ClusterTranslation<'_>,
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
    let node_role = match kind {
        LbKind::Api => Role::ControlPlane,
        LbKind::Ingress => Role::Worker,
    };
    let mut target_pools = Vec::new();
    for (position, name) in role.target_pools.iter().enumerate() {
        let pool_use = context
            .pool_uses
            .iter()
            .find(|i| i.role == node_role && i.claudie_name == name);
        match pool_use {
            Some(pool_use) => target_pools.push(pool_use.name.clone()),
            None => {
                let message = format!("{} runs no workloads, so it is not a target", quote(name));
                let fix = "list worker pools; if no target remains, all worker pools are targets";
                let entry = path.field("targetPools").index(position);
                report.warning("claudie-ignored-target", &entry, message, fix);
            }
        }
    }
    // API servers do not support the PROXY protocol, and the PROXY protocol requires TCP.
    let can_proxy = kind == LbKind::Ingress && role.protocol == Protocol::Tcp;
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
        proxy_protocol: can_proxy && role.settings.is_none_or(|settings| settings.proxy_protocol),
        sticky_sessions: role
            .settings
            .is_some_and(|settings| settings.sticky_sessions),
    }
}

pub(super) fn dns(
    context: &ClusterTranslation<'_>,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<Dns> {
    let base = spec_path("dns");
    let mut out: Vec<Dns> = Vec::new();
    for (position, (balancer, source)) in context.load_balancers.iter().enumerate() {
        let record = balancer
            .dns
            .as_ref()
            .expect("the rules have checked that there is DNS");
        let source = source.field("dns");
        let path = base.index(out.len());
        for (target_field, source_field) in [
            ("provider", "provider"),
            ("zone", "dnsZone"),
            ("hostname", "hostname"),
            ("alternativeNames", "alternativeNames"),
        ] {
            origins.record(path.field(target_field), &source.field(source_field));
        }
        origins.record(path, &source);
        let name = load_balancer_name(context, position);
        let hostname = record.hostname.clone().filter(|host| !host.is_empty());
        if hostname.is_none() {
            let message = format!("`hostname` is missing, so Quorate uses {}", quote(&name));
            let fix = "add `hostname:`; Claudie would use 17 random characters";
            report.note("claudie-hostname", &source, message, fix);
        }
        let kind = context.index.input.spec.provider_type(&record.provider);
        let by_provider = kind == Some(ProviderType::Aws);
        if !by_provider && kind.is_some_and(ProviderType::has_dns_checks) {
            let message = "failed load balancers leave DNS only while `quorate run` is running";
            let fix = "keep `quorate run` running, or host the zone at `aws`, whose own health checks Quorate uses";
            let path = source.field("provider");
            report.note("claudie-dns-checks", &path, message, fix);
        }
        out.push(Dns {
            provider: context.provider_name(&record.provider),
            zone: record.dns_zone.trim_end_matches('.').to_owned(),
            create_zone: false,
            hostname: hostname.unwrap_or_else(|| name.clone()),
            load_balancer: name,
            alternative_names: record.alternative_names.clone(),
            ttl: Duration(time::Span::from_secs(TTL_S)),
            health_check: Some(DnsCheck {
                by_provider,
                ..DnsCheck::default()
            }),
        });
    }
    out
}
