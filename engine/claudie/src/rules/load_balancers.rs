//! Validates load balancers: their roles (Claudie's term for listeners), machines and DNS records.

use super::super::API_PORT;
use super::super::collector::FindingCollector;
use super::super::input::{ClaudieLbRole, ClaudieProvider, LbCluster, LbDns};
use super::{ClaudieIndex, ClaudiePool, load_balancers_path, roles_path};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::yaml::quote;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a load balancer's name.
const NAME_MAX: usize = 28;
/// The maximum number of roles of one load balancer.
const ROLES_MAX: usize = 1_018;
/// Ports that Claudie reserves.
const RESERVED_PORTS: std::ops::RangeInclusive<i32> = 64_512..=65_535;

pub(super) fn check_roles(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    let base = roles_path();
    let roles = &index.input.spec.load_balancers.roles;
    for (position, role) in roles.iter().enumerate() {
        let path = base.index(position);
        report.require_text(&path.field("name"), &role.name);
        for (name, port) in [("port", role.port), ("targetPort", role.target_port)] {
            if !(0..=65_535).contains(&port) {
                let message = format!("{port} is not a port");
                let fix = "write 1 to 65535";
                report.error("claudie-port", &path.field(name), message, fix);
            }
        }
        if RESERVED_PORTS.contains(&role.port) {
            let message = format!(
                "Claudie reserves the ports from 64512, and {} is one of them",
                role.port
            );
            let fix = "choose a port below 64512";
            report.error("claudie-port", &path.field("port"), message, fix);
        }
        if role.is_api() && role.port != API_PORT {
            let message = format!("the API server is reached at {API_PORT}, not {}", role.port);
            report.error("claudie-port", &path.field("port"), message, "write 6443");
        }
        let targets = path.field("targetPools");
        if role.target_pools.is_empty() {
            let message = "the role has no target";
            let fix = "name the pools it forwards to";
            report.error("claudie-role", &targets, message, fix);
        }
        index.validate_references(report, &targets, &role.target_pools);
    }
    let names = roles.iter().enumerate();
    report.check_unique(
        "role",
        names.map(|(n, role)| (&*role.name, base.index(n).field("name"))),
    );
}

pub(super) fn check_clusters(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    let base = load_balancers_path();
    let balancers = &index.input.spec.load_balancers.clusters;
    let names = balancers.iter().enumerate();
    let names = names.map(|(n, b)| (&*b.name, base.index(n).field("name")));
    report.check_unique("load balancer", names);
    let mut api_balancers: BTreeMap<&str, Path> = BTreeMap::new();
    let mut hostnames = Vec::new();
    for (position, balancer) in balancers.iter().enumerate() {
        let path = base.index(position);
        let roles = validate_load_balancer(index, balancer, &path, report);
        if let Some(dns) = &balancer.dns {
            hostnames.extend(
                dns.hostname
                    .iter()
                    .map(|host| (host, &dns.dns_zone, path.field("dns").field("hostname"))),
            );
            let names = dns.alternative_names.iter().enumerate();
            let at = path.field("dns").field("alternativeNames");
            hostnames.extend(names.map(|(n, name)| (name, &dns.dns_zone, at.index(n))));
        }
        if roles.iter().any(|role| role.is_api()) {
            if let Some(first) = api_balancers.get(balancer.targeted_k8s.as_str()) {
                let line = report.line_of(first);
                let message =
                    format!("the API servers have a load balancer already, at line {line}");
                let fix = "keep one role with target port 6443 for each cluster";
                report.error("claudie-api", &path.field("roles"), message, fix);
            }
            api_balancers.entry(&balancer.targeted_k8s).or_insert(path);
        }
    }
    let names: Vec<_> = hostnames
        .into_iter()
        .map(|(h, zone, path)| (format!("{h}.{zone}"), path))
        .collect();
    report.check_unique(
        "DNS name",
        names.iter().map(|(name, path)| (&**name, path.clone())),
    );
}

/// Checks one load balancer, and returns those of its roles that are defined.
fn validate_load_balancer<'i>(
    index: &ClaudieIndex<'i>,
    balancer: &'i LbCluster,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Vec<&'i ClaudieLbRole> {
    report.validate_name(&path.field("name"), &balancer.name, NAME_MAX);
    let roles = defined_roles(index, balancer, &path.field("roles"), report);
    let clusters = &index.input.spec.kubernetes.clusters;
    let target = clusters
        .iter()
        .find(|cluster| cluster.name == balancer.targeted_k8s);
    let at = path.field("targetedK8s");
    match target {
        None => {
            let known = clusters.iter().map(|cluster| cluster.name.as_str());
            report.undefined("cluster", &at, &balancer.targeted_k8s, known);
        }
        Some(target) => {
            if target.name.to_lowercase() != target.name {
                let (lower, name) = (target.name.to_lowercase(), quote(&target.name));
                let message = format!(
                    "Claudie builds the cluster as `{lower}` and drops this load balancer, which \
                     names {name}"
                );
                let fix = "write the cluster name in lower case, both here and in the cluster's \
                     definition";
                report.warning("claudie-name-case", &at, message, fix);
            }
            for role in &roles {
                let control = &target.pools.control;
                for pool in &role.target_pools {
                    let is_worker = target.pools.compute.contains(pool);
                    let is_valid_target = control.contains(pool) || (is_worker && !role.is_api());
                    if !is_valid_target && index.pools.contains_key(pool.as_str()) {
                        let what = if role.is_api() { "a control" } else { "a" };
                        let message = format!(
                            "the role {} forwards to {}, which is not {what} pool of {}",
                            quote(&role.name),
                            quote(pool),
                            quote(&target.name)
                        );
                        let fix = "name pools of that cluster, or give it a role of its own";
                        report.error("claudie-role", &path.field("roles"), message, fix);
                    }
                }
            }
        }
    }
    index.validate_references(report, &path.field("pools"), &balancer.pools);
    check_machines(index, balancer, path, report);
    let serves_api = roles.iter().any(|role| role.is_api());
    check_dns(index, balancer.dns.as_ref(), serves_api, path, report);
    roles
}

fn defined_roles<'i>(
    index: &ClaudieIndex<'i>,
    balancer: &'i LbCluster,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Vec<&'i ClaudieLbRole> {
    let roles = &index.input.spec.load_balancers.roles;
    if balancer.roles.len() > ROLES_MAX {
        let message = format!(
            "there are {} roles, and {ROLES_MAX} are allowed",
            balancer.roles.len()
        );
        let fix = "spread them over several load balancers";
        report.error("claudie-role", path, message, fix);
    }
    if balancer.roles.is_empty() {
        let message = "the load balancer has no role, so it is left out";
        report.warning("claudie-role", path, message, "name its roles");
    }
    let mut seen_names = BTreeSet::new();
    let mut roles_by_port: BTreeMap<(i32, bool), &str> = BTreeMap::new();
    let mut defined: Vec<&ClaudieLbRole> = Vec::new();
    for (position, name) in balancer.roles.iter().enumerate() {
        let path = path.index(position);
        let Some(role) = roles.iter().find(|role| role.name == *name) else {
            let known = roles.iter().map(|role| role.name.as_str());
            report.undefined("role", &path, name, known);
            continue;
        };
        if !seen_names.insert(name) {
            let message = format!("the role {} is given twice", quote(name));
            report.warning("claudie-role", &path, message, "name it once");
            continue;
        }
        let is_tcp = role.protocol == quorate_manifest::manifest::Protocol::Tcp;
        if let Some(other) = roles_by_port.get(&(role.port, is_tcp)) {
            let (name, other) = (quote(name), quote(other));
            let message = format!(
                "{other} already uses the port {}, so {name} is left out",
                role.port
            );
            let fix = "give each role a port of its own: only one can listen";
            report.warning("claudie-port-twice", &path, message, fix);
        }
        roles_by_port.entry((role.port, is_tcp)).or_insert(name);
        if role.is_api() && defined.iter().any(|role| role.is_api()) {
            let message = "a second role forwards to the API servers";
            let fix = "keep one role with target port 6443";
            report.warning("claudie-api", &path, message, fix);
        }
        defined.push(role);
    }
    defined
}

/// Warns of a load balancer without pools, or with an autoscaled pool, which would stay at its minimum size.
fn check_machines(
    index: &ClaudieIndex<'_>,
    balancer: &LbCluster,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let path = path.field("pools");
    if balancer.pools.is_empty() {
        let message = "the load balancer has no machines, so it is left out";
        report.warning("claudie-lb-machines", &path, message, "name its pools");
    }
    for (position, name) in balancer.pools.iter().enumerate() {
        if let Some(ClaudiePool::Dynamic(pool, _)) = index.pools.get(name.as_str())
            && let Some(scale) = pool.autoscaler
        {
            let message = format!(
                "the pool {} scales with the demand for pods, so as a load balancer it stays at \
                 {} machines",
                quote(name),
                scale.min
            );

            let fix = "use a pool with `count`: no pod runs on a load balancer";
            report.warning("claudie-lb-machines", &path.index(position), message, fix);
        }
    }
}

fn check_dns(
    index: &ClaudieIndex<'_>,
    dns: Option<&LbDns>,
    serves_api: bool,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let Some(dns) = dns else {
        let message = "`dns` is missing, so clients could not find the load balancer";
        let fix = "add `dns:` with `dnsZone` and `provider`";
        return report.error("claudie-dns", path, message, fix);
    };
    let path = path.field("dns");
    report.require_text(&path.field("dnsZone"), &dns.dns_zone);
    let providers = &index.input.spec.providers;
    match providers
        .iter()
        .find(|provider| provider.name == dns.provider)
    {
        None => {
            let known = providers.iter().filter(|p| p.provider_type.has_dns());
            let known = known.map(|p: &ClaudieProvider| p.name.as_str());
            report.undefined("provider", &path.field("provider"), &dns.provider, known);
        }
        Some(provider) if !provider.provider_type.has_dns() => {
            let kind = provider.provider_type.kind();
            let message = format!("Claudie cannot host DNS zones at `{kind}`");
            let fix = "name a provider of gcp, aws, azure, oci, cloudflare, hetzner, exoscale or \
                       ovh";
            report.error("claudie-dns", &path.field("provider"), message, fix);
        }
        Some(_) => {}
    }
    let at = path.field("alternativeNames");
    for (position, name) in dns.alternative_names.iter().enumerate() {
        report.require_text(&at.index(position), name);
    }
    if serves_api && !dns.alternative_names.is_empty() {
        let message = "Claudie would refuse alternative names for a load balancer of API servers";
        let fix = "remove them, or give ingress a load balancer of its own";
        report.warning("claudie-dns", &at, message, fix);
    }
}
