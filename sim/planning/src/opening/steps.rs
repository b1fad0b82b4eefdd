//! The recommended first steps, derived from validation findings and from the causes of failed runs.

use super::{RecordedFailure, capitalised, sentence, short_list};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::Manifest;
use quorate_pages::FirstStep;
use std::cmp::Reverse;
use std::collections::BTreeSet;

const MAX_STEPS: usize = 3;

/// Returns at most one step per part of the manifest, in this order: `advice_step`, errors, causes of required
/// failures, warnings, `objective_step` (only if nothing but warnings precedes it), and causes of other failures.
pub(crate) fn first_steps(
    manifest: &Manifest,
    failures: &[RecordedFailure<'_>],
    advice_step: Option<FirstStep>,
    objective_step: Option<FirstStep>,
) -> Vec<FirstStep> {
    let mut findings = quorate_validate::validate(manifest);
    let mut codes = BTreeSet::new();
    // A machine type that is missing from the catalogue says nothing about the design.
    findings.retain(|it| it.code != "unknown-machine-type" && codes.insert(it.code));
    let finding_steps = |severity: Severity| {
        let matching = findings.iter().filter(move |it| it.severity == severity);
        matching.map(finding_step)
    };
    let urgent = (advice_step
        .into_iter()
        .chain(finding_steps(Severity::Error)))
    .chain(cause_steps(manifest, failures, true));
    let urgent: Vec<FirstStep> = urgent.collect();
    let objective_step = objective_step.filter(|_| urgent.is_empty());
    let candidates = urgent
        .into_iter()
        .chain(finding_steps(Severity::Warning).chain(objective_step))
        .chain(cause_steps(manifest, failures, false));
    let mut steps: Vec<FirstStep> = Vec::new();
    for step in candidates {
        if steps.len() < MAX_STEPS && !steps.iter().any(|chosen| is_same_part(chosen, &step)) {
            steps.push(step);
        }
    }
    steps
}

/// Creates a recommended step that refers to no position in the manifest.
pub(crate) fn step(what: &str, why: String) -> FirstStep {
    FirstStep {
        what: capitalised(what),
        why,
        position: String::new(),
        commands: Vec::new(),
    }
}

/// Whether both steps name the same position, or one names a subfield of the other's field.
fn is_same_part(one: &FirstStep, other: &FirstStep) -> bool {
    let is_within = |inner: &str, outer: &str| {
        let rest = inner.strip_prefix(outer).filter(|_| !outer.is_empty());
        rest.is_some_and(|rest| rest.is_empty() || (rest.starts_with('.') && outer.contains("].")))
    };
    is_within(&one.position, &other.position) || is_within(&other.position, &one.position)
}

fn finding_step(finding: &Finding) -> FirstStep {
    let why = match finding.why.as_str() {
        "" => sentence(&finding.message),
        why => format!("{} {}", sentence(&finding.message), sentence(why)),
    };
    FirstStep {
        position: finding.path.as_str().to_owned(),
        ..step(&finding.fix, why)
    }
}

/// Returns a step for each manifest position that a cause names, ordered by descending number of failures.
fn cause_steps(
    manifest: &Manifest,
    failures: &[RecordedFailure<'_>],
    is_required: bool,
) -> Vec<FirstStep> {
    let mut positions: Vec<(&str, &str, Vec<&str>)> = Vec::new();
    let relevant = failures
        .iter()
        .filter(|it| it.impact.verdict.is_acceptable() != is_required);
    for failure in relevant {
        let Some(cause) = &failure.impact.cause else {
            continue;
        };
        let (position, title) = (
            cause.path.as_deref().unwrap_or_default(),
            failure.runs.heading(),
        );
        match positions.iter_mut().find(|entry| entry.0 == position) {
            Some(entry) => entry.2.push(title),
            None => positions.push((position, cause.text.as_str(), vec![title])),
        }
    }
    positions.sort_by_key(|(position, _, titles)| (position.is_empty(), Reverse(titles.len())));
    let steps = positions.into_iter().map(|(position, cause, titles)| {
        let mut why = format!("{}: {cause}.", titles[0]);
        if titles.len() > 1 && !position.is_empty() {
            why.push_str(&format!(" Also: {}.", short_list(&titles[1..])));
        }
        FirstStep {
            position: position.to_owned(),
            ..step(&remedy(manifest, position), why)
        }
    });
    steps.collect()
}

/// The remedy for a cause at this position in the manifest, such as `spec.workloads[3].replicas`.
fn remedy(manifest: &Manifest, position: &str) -> String {
    let mut parts = position
        .split(['.', '[', ']'])
        .filter(|it| !it.is_empty())
        .skip(1);
    let section = parts.next().unwrap_or_default();
    let (index, fields): (Vec<&str>, Vec<&str>) = parts.partition(|it| it.parse::<usize>().is_ok());
    let at = index.first().and_then(|it| it.parse::<usize>().ok());
    let spec = &manifest.spec;
    let name = at.and_then(|at| match section {
        "workloads" => Some(spec.workloads.get(at)?.name.clone()),
        "loadBalancers" => Some(spec.load_balancers.get(at)?.name.clone()),
        "nodePools" => Some(spec.node_pools.get(at)?.name.clone()),
        "dns" => Some(spec.dns.get(at)?.full_name()),
        _ => None,
    });
    let name = name.unwrap_or_default();
    match (section, fields.as_slice()) {
        ("workloads", ["replicas"]) => {
            format!("run more pods of `{name}`, in different failure domains")
        }
        ("workloads", ["requests"]) => {
            format!("make room for the pods of `{name}` on the nodes that are left")
        }
        ("workloads", ["data"]) => {
            format!("replicate the data of `{name}` to a second failure domain")
        }
        ("workloads", ["minAvailable"]) => {
            format!("let the PodDisruptionBudget of `{name}` allow a drain")
        }
        ("dns", ["provider"]) => format!("serve `{name}` from a second DNS provider"),
        ("dns", ["ttl"]) => format!("shorten the TTL of `{name}`"),
        ("dns", _) => {
            format!("run the health checks of `{name}` from a location that survives the failure")
        }
        ("loadBalancers", ["name"]) => format!("give the load balancer `{name}` a DNS name"),
        ("loadBalancers", ["pools"]) => {
            format!("give the load balancer `{name}` machines in a second failure domain")
        }
        ("loadBalancers", _) => {
            format!("give the load balancer `{name}` backends in each failure domain")
        }
        ("nodePools", _) if at.is_some() => {
            format!("spread the work of the pool `{name}` over more failure domains")
        }
        ("storage", _) => "keep volume replicas in more failure domains".to_owned(),
        ("kubernetes", []) => {
            "let the agents of `spec.failover` take lost pods out of their Services".to_owned()
        }
        ("providers", _) => {
            "let the agents of `spec.failover` relay traffic between providers".to_owned()
        }
        _ => "inspect the run with `quorate replay`".to_owned(),
    }
}
