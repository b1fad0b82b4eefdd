//! A provider loses some or all of its packets to the other providers. Its machines keep running, and clients still
//! reach its load balancers.

use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::Resilience;
use quorate_model::domains::{DomainKind, FailureDomain};
use serde_json::{Value, json};

/// The packet loss of a degraded provider, in each direction.
const LOSS: &str = "30%";

pub(super) fn failures(domains: &[FailureDomain], resilience: &Resilience) -> Vec<Failure> {
    let providers = domains
        .iter()
        .filter(|it| it.kind == DomainKind::Provider && !it.nodes.is_empty());
    let providers: Vec<&str> = providers.map(|it| it.name.as_str()).collect();
    if providers.len() < 2 {
        return Vec::new();
    }
    let course = if resilience.survive_partial_failures {
        FailureCourse::Survived
    } else {
        FailureCourse::Advisory
    };
    let mut failures = Vec::new();
    for provider in &providers {
        let failure = |kind: &str, state: &str, fault: Value| {
            let others = providers.iter().filter(|it| *it != provider);
            let faults = others.map(|other| {
                let mut fault = fault.clone();
                fault["between"] = json!([{"provider": provider}, {"provider": other}]);
                fault
            });
            Failure {
                name: format!("{kind}-{provider}"),
                title: format!("provider {provider} {state}"),
                course,
                faults: faults.collect(),
                changes: Vec::new(),
            }
        };
        let loss = json!({"do": "net.loss", "share": LOSS});
        failures.push(failure(
            "degraded",
            &format!("with {LOSS} packet loss"),
            loss,
        ));
        failures.push(failure(
            "isolated",
            "isolated",
            json!({"do": "net.partition"}),
        ));
    }
    failures
}
