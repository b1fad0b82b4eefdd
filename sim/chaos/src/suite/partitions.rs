//! Partitions between two providers, while a third reaches both. `resilience` cannot require surviving them.

use super::scenario::{Failure, FailureCourse};
use quorate_model::domains::{DomainKind, FailureDomain};
use serde_json::json;

pub(super) fn failures(domains: &[FailureDomain]) -> Vec<Failure> {
    let providers = domains.iter().filter(|it| it.kind == DomainKind::Provider);
    let providers: Vec<&str> = providers.map(|it| it.name.as_str()).collect();
    if providers.len() < 3 {
        return Vec::new();
    }
    let mut failures = Vec::new();
    for (at, one) in providers.iter().enumerate() {
        failures.extend(providers[at + 1..].iter().map(|other| Failure {
            name: format!("partition-{one}-and-{other}"),
            title: format!("network partition between {one} and {other}"),
            course: FailureCourse::Optional,
            faults: vec![
                json!({"do": "net.partition", "between": [{"provider": one}, {"provider": other}]}),
            ],
            changes: Vec::new(),
        }));
    }
    failures
}
