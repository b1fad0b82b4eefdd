//! Validates the dependencies of workloads (`needs`): each name must exist, and there must be no cycle.

use super::view::{ManifestView, suggest_name, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Workload, WorkloadNeed};
use std::collections::BTreeSet;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let workloads = &view.spec.workloads;
    for (at, (path, workload)) in view.workloads().enumerate() {
        let path = path.field("needs");
        for (path, name) in with_paths(path.clone(), &workload.needs) {
            check_name(&path, name, workloads, found);
        }
        if !workload.needs.is_empty() {
            check_cycle(&path, at, workloads, found);
        }
    }
}

fn check_name(path: &Path, name: &str, workloads: &[Workload], found: &mut Vec<Finding>) {
    let exists = workloads.iter().any(|workload| workload.name == name);
    match (WorkloadNeed::of(name), exists) {
        (WorkloadNeed::Workload(_), true) => {}
        (WorkloadNeed::Workload(_), false) => {
            let names = workloads.iter().map(|workload| workload.name.as_str());
            let known = names.chain(["api", "etcd"]);
            let fix = suggest_name(name, known, "declare it in spec.workloads");
            let message = format!("there is no workload `{name}`");
            found.push(Finding::error("unknown-need", path, message).fix(fix));
        }
        (WorkloadNeed::Api | WorkloadNeed::Etcd, false) => {}
        (WorkloadNeed::Api | WorkloadNeed::Etcd, true) => {
            let message =
                format!("`{name}` is the name of both a workload and a cluster component");
            found.push(
                Finding::error("need-ambiguous", path, message)
                    .why("`api` means the Kubernetes API, and `etcd` the cluster's etcd")
                    .fix("give the workload another name"),
            );
        }
    }
}

/// Reports a cycle through the workload at `index`, but only if no earlier workload is in it, to avoid duplicates.
fn check_cycle(path: &Path, index: usize, workloads: &[Workload], found: &mut Vec<Finding>) {
    let Some(cycle) = find_cycle(workloads, index) else {
        return;
    };
    if cycle.iter().any(|other| *other < index) {
        return;
    }
    let indices = cycle.iter().chain([&index]);
    let names: Vec<&str> = indices
        .map(|index| workloads[*index].name.as_str())
        .collect();
    let message = format!(
        "`{}` has a circular dependency: {}",
        names[0],
        names.join(" → ")
    );
    found.push(
        Finding::error("needs-in-a-circle", path, message)
            .why("a request would never complete")
            .fix("remove one of these entries from `needs`"),
    );
}

/// Returns the workloads on a dependency path from `start` back to itself.
fn find_cycle(workloads: &[Workload], start: usize) -> Option<Vec<usize>> {
    let mut seen = BTreeSet::new();
    let mut stack = vec![vec![start]];
    while let Some(path) = stack.pop() {
        for name in &workloads[path[path.len() - 1]].needs {
            let next = workloads.iter().position(|workload| workload.name == *name);
            match next {
                Some(next) if next == start => return Some(path),
                Some(next) if seen.insert(next) => {
                    let extended = path.iter().copied().chain([next]);
                    stack.push(extended.collect());
                }
                Some(_) | None => {}
            }
        }
    }
    None
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::json;

    const WEB: &str = "workloads/0/needs";
    const ORDERS: &str = "workloads/1/needs";

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("unknown-need", WEB, json!(["orders", "order"])),
            case("needs-in-a-circle", WEB, json!(["web"])),
            case("needs-in-a-circle", WEB, json!(["orders"]))
                .and_set(ORDERS, json!(["api", "web"])),
            case("need-ambiguous", WEB, json!(["etcd"])).and_set("workloads/1/name", "etcd"),
            RuleCase::clean(WEB, json!(["orders", "api"])).and_set(ORDERS, json!(["etcd"])),
        ]
    }

    #[test]
    fn need_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn cycle_is_reported_once_with_its_path() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        let workloads = &mut manifest.spec.workloads;
        workloads[0].needs = vec!["orders".to_owned()];
        workloads[1].needs = vec!["web".to_owned()];
        let found = crate::validate(&manifest);
        let messages: Vec<&str> = found.iter().map(|finding| &*finding.message).collect();
        assert_eq!(
            messages,
            ["`web` has a circular dependency: web → orders → web"]
        );
    }
}
