//! What to do first: from the findings of validation, and from the parts of the manifest that causes of runs name.

use super::{RecordedFailure, capitalised, sentence, some_of};
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::Manifest;
use quorate_pages::FirstStep;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// So many steps are shown.
const STEPS: usize = 3;

/// The most important first: `advised`, errors, causes of failures that have to be survived, warnings, `missed`
/// objectives if only warnings are before them, and causes of other failures. One for each part of the manifest.
pub(crate) fn first_steps(
    manifest: &Manifest,
    failures: &[RecordedFailure<'_>],
    advised: Option<FirstStep>,
    missed: Option<FirstStep>,
) -> Vec<FirstStep> {
    let mut findings = quorate_validate::validate(manifest);
    let mut codes = BTreeSet::new();
    // That a type is not in the catalogue says nothing about the design.
    findings.retain(|it| it.code != "unknown-machine-type" && codes.insert(it.code));
    let found = |severity: Severity| {
        let such = findings.iter().filter(move |it| it.severity == severity);
        such.map(finding_step)
    };
    let urgent = (advised.into_iter().chain(found(Severity::Error)))
        .chain(cause_steps(manifest, failures, true));
    let urgent: Vec<FirstStep> = urgent.collect();
    let missed = missed.filter(|_| urgent.is_empty());
    let all = urgent
        .into_iter()
        .chain(found(Severity::Warning).chain(missed))
        .chain(cause_steps(manifest, failures, false));
    let mut steps: Vec<FirstStep> = Vec::new();
    for step in all {
        if steps.len() < STEPS && !steps.iter().any(|known| is_same_part(known, &step)) {
            steps.push(step);
        }
    }
    steps
}

/// A step without a place.
pub(crate) fn step(what: &str, why: String) -> FirstStep {
    FirstStep {
        what: capitalised(what),
        why,
        place: String::new(),
        commands: Vec::new(),
    }
}

/// Whether both name one place, or one names a field of the other's field.
fn is_same_part(one: &FirstStep, other: &FirstStep) -> bool {
    let is_in = |inner: &str, outer: &str| {
        let rest = inner.strip_prefix(outer).filter(|_| !outer.is_empty());
        rest.is_some_and(|rest| rest.is_empty() || (rest.starts_with('.') && outer.contains("].")))
    };
    is_in(&one.place, &other.place) || is_in(&other.place, &one.place)
}

fn finding_step(finding: &Finding) -> FirstStep {
    let why = match finding.why.as_str() {
        "" => sentence(&finding.message),
        why => format!("{} {}", sentence(&finding.message), sentence(why)),
    };
    FirstStep {
        place: finding.path.as_str().to_owned(),
        ..step(&finding.fix, why)
    }
}

/// A step for each place that causes name, the one with the most failures first.
fn cause_steps(
    manifest: &Manifest,
    failures: &[RecordedFailure<'_>],
    is_required: bool,
) -> Vec<FirstStep> {
    let mut places: Vec<(&str, &str, Vec<&str>)> = Vec::new();
    let meant = failures
        .iter()
        .filter(|it| it.impact.verdict.is_acceptable() != is_required);
    for failure in meant {
        let Some(cause) = &failure.impact.cause else {
            continue;
        };
        let (place, title) = (
            cause.place.as_deref().unwrap_or_default(),
            failure.runs.heading(),
        );
        match places.iter_mut().find(|known| known.0 == place) {
            Some(known) => known.2.push(title),
            None => places.push((place, cause.text.as_str(), vec![title])),
        }
    }
    places.sort_by_key(|(place, _, titles)| (place.is_empty(), Reverse(titles.len())));
    let steps = places.into_iter().map(|(place, cause, titles)| {
        let mut why = format!("{}: {cause}.", titles[0]);
        if titles.len() > 1 && !place.is_empty() {
            why.push_str(&format!(" Also: {}.", some_of(&titles[1..])));
        }
        FirstStep {
            place: place.to_owned(),
            ..step(&remedy(manifest, place), why)
        }
    });
    steps.collect()
}

/// What helps against a cause in this part of the manifest, such as `spec.workloads[3].replicas`.
fn remedy(manifest: &Manifest, place: &str) -> String {
    let mut parts = place
        .split(['.', '[', ']'])
        .filter(|it| !it.is_empty())
        .skip(1);
    let list = parts.next().unwrap_or_default();
    let (index, fields): (Vec<&str>, Vec<&str>) = parts.partition(|it| it.parse::<usize>().is_ok());
    let at = index.first().and_then(|it| it.parse::<usize>().ok());
    let spec = &manifest.spec;
    let name = at.and_then(|at| match list {
        "workloads" => Some(spec.workloads.get(at)?.name.clone()),
        "loadBalancers" => Some(spec.load_balancers.get(at)?.name.clone()),
        "nodePools" => Some(spec.node_pools.get(at)?.name.clone()),
        "dns" => Some(spec.dns.get(at)?.full_name()),
        _ => None,
    });
    let name = name.unwrap_or_default();
    match (list, fields.as_slice()) {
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
