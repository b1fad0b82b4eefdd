//! The simultaneous loss of two failure domains, if `resilience.surviveTwo` requires surviving it.

use super::domains::{outage_faults, short_name};
use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::{Domain, Role};
use quorate_model::domains::{DomainKind, FailureDomain};
use quorate_model::topology::Topology;
use serde_json::{Value, json};

pub(super) fn failures(topology: &Topology, domains: &[FailureDomain]) -> Vec<Failure> {
    match topology.manifest.spec.resilience.survive_two {
        None => Vec::new(),
        Some(Domain::Node) => two_machines(topology),
        Some(domain) => two_locations(topology, domains, domain.into()),
    }
}

fn failure(name: String, title: String, faults: Vec<Value>) -> Failure {
    Failure {
        name,
        title,
        course: FailureCourse::Survived,
        faults,
        changes: Vec::new(),
    }
}

/// Returns a failure for each pair of disjoint providers, regions or zones.
fn two_locations(topology: &Topology, domains: &[FailureDomain], kind: DomainKind) -> Vec<Failure> {
    let locations: Vec<&FailureDomain> = domains.iter().filter(|it| it.kind == kind).collect();
    let word = kind.word();
    let mut pairs = Vec::new();
    for (at, one) in locations.iter().enumerate() {
        for other in locations[at + 1..]
            .iter()
            .filter(|it| it.nodes.is_disjoint(&one.nodes))
        {
            let names = [one, other].map(|domain| short_name(&domain.name));
            pairs.push(failure(
                format!("{word}s-{}", names.join("-and-")),
                format!("{word}s {} and {} lost", one.name, other.name),
                [one, other].map(|it| outage_faults(topology, it)).concat(),
            ));
        }
    }
    pairs
}

/// Returns a failure for each pair of roles, in which each seed picks different machines. There would be hundreds of
/// pairs of individual machines, and pairs with the same roles differ little.
fn two_machines(topology: &Topology) -> Vec<Failure> {
    let roles = [
        (Role::ControlPlane, "control-plane", "control plane node"),
        (Role::Worker, "worker", "worker node"),
        (Role::LoadBalancer, "load-balancer", "load balancer"),
    ];
    let kill = |role: &str| json!({"do": "node.kill", "where": {"role": role, "pick": "one"}});
    let mut pairs = Vec::new();
    for (at, (role, id, title)) in roles.into_iter().enumerate() {
        for (other_role, other_id, other_title) in &roles[at..] {
            let count = |role: Role| topology.with_role(role).count();
            let needed = if role == *other_role { 2 } else { 1 };
            if count(role) < needed || count(*other_role) < needed {
                continue;
            }
            let title = match needed {
                2 => format!("two {title}s lost"),
                _ => format!("a {title} and a {other_title} lost"),
            };
            let name = format!("nodes-{id}-and-{other_id}");
            // The second fault does not pick the machine that the first one has killed.
            pairs.push(failure(name, title, vec![kill(id), kill(other_id)]));
        }
    }
    pairs
}
