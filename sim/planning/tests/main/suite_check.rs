//! Compares runs of the standard suite with failure tables.

use crate::random_manifest::{numbers, pick_random, random_manifest, random_manifest_with_data};
use crate::suite_runs::{failures, prepared, run_failure, shop};
use quorate_chaos::outcome::Verdict;
use quorate_chaos::suite::SuiteFailure;
use quorate_planning::suite_check::SuiteCheck;
use serde_json::json;

const MANIFESTS: u64 = 30;

#[test]
fn suite_agrees_with_the_failure_tables_of_random_manifests() {
    let (mut claims, mut missed, mut differences) = (0, 0, Vec::new());
    for number in numbers(MANIFESTS) {
        let with_data = (number % 4 == 0).then(|| random_manifest_with_data(number));
        let mut manifest = with_data
            .flatten()
            .unwrap_or_else(|| random_manifest(number));
        // Long enough for pods to be evicted, and too short for machines to be replaced.
        let resilience = json!({"survive": "provider", "rto": "7m"});
        manifest.spec.resilience = serde_json::from_value(resilience).expect("objectives");
        let etcd = &mut manifest.spec.kubernetes.as_mut().expect("it has one").etcd;
        etcd.heartbeat = Some("300ms".parse().expect("a time"));
        let all = failures(&manifest);
        let is_loss = |it: &&SuiteFailure| it.scenario.title.ends_with(" lost");
        let losses: Vec<&SuiteFailure> = all.iter().filter(is_loss).collect();
        let failure = pick_random(number, &losses).expect("it has a provider");
        let mut run = prepared(&manifest, failure).run(number);
        let table = SuiteCheck::of(&manifest).expect("the mesh has room");
        claims += table.compare(&mut run, failure.demand);
        let name = format!("manifest {number}, {}", failure.scenario.name);
        if !run.passes() && run.verdict != Verdict::Invalid {
            missed += 1;
            assert!(
                run.diagnosis.cause.is_some(),
                "{name}: {:#?}",
                run.expectations
            );
        }
        let found = run.diagnosis.differences.iter();
        differences.extend(found.map(|it| format!("{name}: {it}")));
    }
    println!("{claims} claims, {missed} runs that do not hold");
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(claims > 60 && missed > 5, "hardly anything was compared");
}

#[test]
fn run_that_passes_but_contradicts_the_table_is_invalid() {
    let mut run = run_failure(&shop(|_| ()), "provider-aws");
    assert!(run.passes());
    let other = shop(|spec| spec["loadBalancers"][0]["roles"][0]["targetPools"] = json!(["w-a"]));
    let table = SuiteCheck::of(&other).expect("the mesh has room");
    table.compare(&mut run, failures(&other)[0].demand);
    assert_eq!(
        run.diagnosis.differences,
        ["web/https is down according to the failure table, but works in the run"]
    );
    assert_eq!(run.verdict, Verdict::Invalid);
}
