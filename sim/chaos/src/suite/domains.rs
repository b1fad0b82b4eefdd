//! The loss and return of each failure domain: providers, regions, zones, failure groups that span providers, DNS
//! providers and machines.

use super::objectives::Objectives;
use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{NodePool, Role};
use quorate_model::domains::{DomainKind, FailureDomain, OutageArea};
use quorate_model::topology::Topology;
use serde_json::{Value, json};

/// Converts `text` to a name for the command line and for files: lower-case letters, digits and hyphens.
pub(super) fn short_name(text: &str) -> String {
    let short = |c: char| {
        if c.is_ascii_alphanumeric() {
            c.to_ascii_lowercase()
        } else {
            '-'
        }
    };
    text.chars().map(short).collect()
}

/// Returns the faults that take down a domain other than a node or spot machines. The list is empty if no part of the
/// cluster is in the domain.
#[must_use]
pub fn outage_faults(topology: &Topology, domain: &FailureDomain) -> Vec<Value> {
    if domain.kind == DomainKind::Dns {
        return vec![json!({"do": "dns.outage", "where": {"provider": domain.name}})];
    }
    let is_used = |area: &&OutageArea| {
        let mut nodes = domain.nodes.iter().map(|at| &topology.nodes[*at]);
        domain.dns.contains(&area.provider) || nodes.any(|node| node.provider == area.provider)
    };
    let fault = |area: &OutageArea| {
        let mut target = json!({"provider": area.provider});
        for (field, value) in [("region", &area.region), ("zone", &area.zone)] {
            if let Some(value) = value {
                target[field] = json!(value);
            }
        }
        json!({"do": "provider.outage", "where": target})
    };
    domain.areas.iter().filter(is_used).map(fault).collect()
}

pub(super) fn failures(
    topology: &Topology,
    domains: &[FailureDomain],
    objectives: &Objectives,
) -> Vec<Failure> {
    let mut failures = lost_locations(topology, domains, objectives);
    // The loss of a failure group or a DNS provider is optional, because no objective covers it.
    failures.extend(domains.iter().filter_map(|domain| {
        let (name, title) = match (domain.kind, &domain.name) {
            (DomainKind::Group, name) => (
                format!("group-{}", short_name(name)),
                format!("failure group {name} lost"),
            ),
            (DomainKind::Dns, name) => {
                (format!("names-{name}"), format!("DNS provider {name} down"))
            }
            _ => return None,
        };
        let faults = outage_faults(topology, domain);
        (!faults.is_empty()).then(|| Failure {
            name,
            title,
            course: FailureCourse::Optional,
            faults,
            changes: Vec::new(),
        })
    }));
    failures.extend(lost_machines(topology));
    failures
}

/// Returns a failure for each provider, region and zone, largest first. Domains with the same contents become one
/// failure, which must be survived if the objectives cover the smallest of these domains.
fn lost_locations(
    topology: &Topology,
    domains: &[FailureDomain],
    objectives: &Objectives,
) -> Vec<Failure> {
    let mut distinct_domains: Vec<(&FailureDomain, DomainKind)> = Vec::new();
    let is_area = |it: &&FailureDomain| it.kind.is_location() && it.kind != DomainKind::Node;
    for domain in domains.iter().filter(is_area) {
        match distinct_domains
            .iter_mut()
            .find(|(one, _)| one.has_same_losses(domain))
        {
            Some((_, smallest_kind)) => *smallest_kind = domain.kind,
            None => distinct_domains.push((domain, domain.kind)),
        }
    }
    let failure = |(domain, smallest_kind): (&FailureDomain, DomainKind)| {
        let word = domain.kind.word();
        Failure {
            name: format!("{word}-{}", short_name(&domain.name)),
            title: format!("{word} {} lost", domain.name),
            course: if smallest_kind >= objectives.survive.into() {
                FailureCourse::Survived
            } else {
                FailureCourse::Optional
            },
            faults: outage_faults(topology, domain),
            changes: Vec::new(),
        }
    };
    distinct_domains.into_iter().map(failure).collect()
}

/// Returns a failure for each pool, in which one of its machines is lost. The run chooses the machine.
fn lost_machines(topology: &Topology) -> Vec<Failure> {
    let pools = topology.manifest.spec.node_pools.iter().enumerate();
    let failure = |(at, pool): (usize, &NodePool)| {
        let node_count = topology.nodes.iter().filter(|node| node.pool == at).count();
        let noun = match pool.roles.as_slice() {
            [Role::LoadBalancer] => "load balancer",
            _ => "node",
        };
        let title = match node_count {
            0 => return None,
            1 => format!("{noun} {} lost", pool.name),
            _ => format!("one {noun} of {} lost", pool.name),
        };
        Some(Failure {
            name: format!("node-{}", short_name(&pool.name)),
            title,
            course: FailureCourse::Survived,
            faults: vec![json!({"do": "node.kill", "where": {"pool": pool.name, "pick": "one"}})],
            changes: Vec::new(),
        })
    };
    pools.filter_map(failure).collect()
}
