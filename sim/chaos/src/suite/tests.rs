//! Tests that the suites of the example manifests are valid, complete, and unchanged by a round trip through YAML.

use super::*;
use crate::run::validate;
use quorate_manifest::document;
use quorate_manifest::manifest::{self, Domain, Resilience};
use std::collections::BTreeSet;

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");
const FIVE_MEMBERS: &str = include_str!("../../../../scenarios/manifests/five-members.yaml");
const THREE_SWITCHES: &str = include_str!("../../../../scenarios/manifests/three-switches.yaml");
const TWO_PROVIDERS: &str = include_str!("../../../../scenarios/manifests/two-providers.yaml");

fn cluster(text: &str) -> Manifest {
    let loaded = manifest::load(text.as_bytes(), None);
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{:#?}", loaded.diagnostics))
}

fn suite_of(manifest: Manifest) -> Vec<SuiteFailure> {
    suite(&Arc::new(manifest), "m.yaml").expect("the mesh has room")
}

fn titles(failures: &[SuiteFailure], must_survive: bool) -> Vec<&str> {
    let those = failures
        .iter()
        .filter(|one| one.demand.must_survive == must_survive);
    those.map(|one| one.scenario.title.as_str()).collect()
}

#[test]
fn every_scenario_is_valid_and_round_trips_through_yaml() {
    for text in [THREE_CLOUDS, FIVE_MEMBERS, THREE_SWITCHES, TWO_PROVIDERS] {
        for survive_two in [None, Some(Domain::Node), Some(Domain::Provider)] {
            let mut manifest = cluster(text);
            manifest.spec.resilience.survive_two = survive_two;
            let failures = suite_of(manifest.clone());
            let names: BTreeSet<&str> = failures.iter().map(|f| &*f.scenario.name).collect();
            assert_eq!(names.len(), failures.len(), "{names:?}");
            for failure in &failures {
                let found = validate(&failure.scenario, &manifest);
                assert!(found.is_empty(), "{}: {found:#?}", failure.scenario.name);
                let text = failure.text();
                let read = document::read::<Scenario>(text.as_bytes(), &[]);
                let read = read.unwrap_or_else(|found| panic!("{text}\n{found:#?}"));
                assert_eq!(read.value, failure.scenario, "{text}");
            }
        }
    }
}

#[test]
fn suite_has_each_failure_of_a_cluster_on_three_clouds() {
    let failures = suite_of(cluster(THREE_CLOUDS));
    let shown = titles(&failures, false);
    assert_eq!(
        shown[..2],
        [
            "DNS provider cf down",
            "network partition between aws and gcp"
        ]
    );
    assert_eq!(
        shown.len(),
        1 + 6 + 8,
        "each pair of four providers, and two partial failures of each: {shown:#?}"
    );
    let asked = titles(&failures, true);
    for title in [
        "provider htz lost",
        "provider rack lost",
        "one node of workers-htz lost",
        "load balancer lb-gcp lost",
        "etcd leader killed",
        "etcd leader frozen",
        "etcd leader can send but not receive",
        "API of gcp throttled during a scale-up",
        "aws out of capacity during a scale-up",
        "Kubernetes upgrade",
        "Quorate killed during an upgrade",
        "control plane node lost with its disk, and replaced",
        "a node of workers-aws lost with its disks, and replaced",
        "all on-demand worker VMs stopped",
        "all worker nodes replaced, and their data moved",
    ] {
        assert!(asked.contains(&title), "{title}: {asked:#?}");
    }
    assert!(!asked.iter().any(|title| title.starts_with("region")));
    let users = &failures[0].scenario.clients;
    let names: Vec<&str> = users.iter().map(|clients| &*clients.name).collect();
    assert_eq!(names, ["web users", "kubectl"]);
}

#[test]
fn only_failures_covered_by_objectives_must_be_survived() {
    let mut manifest = cluster(THREE_CLOUDS);
    manifest.spec.resilience = Resilience::default();
    let failures = suite_of(manifest.clone());
    let shown = titles(&failures, false);
    assert!(shown.contains(&"provider htz lost"), "{shown:#?}");
    let asked = titles(&failures, true);
    assert!(asked.contains(&"one node of rack lost"), "{asked:#?}");

    manifest.spec.resilience.survive_two = Some(Domain::Provider);
    let failures = suite_of(manifest.clone());
    let pairs = titles(&failures, true);
    let pairs = pairs.iter().filter(|title| title.starts_with("providers "));
    assert_eq!(pairs.count(), 6, "of four providers with machines");

    manifest.spec.kubernetes = None;
    assert!(suite_of(manifest).is_empty());
}

#[test]
fn partial_failures_are_required_only_on_request() {
    for is_required in [false, true] {
        let mut manifest = cluster(THREE_CLOUDS);
        manifest.spec.resilience.survive_partial_failures = is_required;
        let failures = suite_of(manifest);
        for name in ["degraded-aws", "isolated-rack"] {
            let failure = failures.iter().find(|it| it.scenario.name == name).unwrap();
            let Scenario { phases, expect, .. } = &failure.scenario;
            assert_eq!(phases[0].faults.len(), 3, "one for each other provider");
            assert_eq!(failure.demand.must_survive, is_required);
            assert_eq!(expect[0].required, is_required);
            // A phase that times out would be a new finding for an existing baseline.
            assert_eq!(phases.iter().any(|it| it.until.is_some()), is_required);
        }
    }
}

#[test]
fn text_is_written_as_people_write_scenarios() {
    let failures = suite_of(cluster(THREE_CLOUDS));
    let named = |name: &str| failures.iter().find(|one| one.scenario.name == name);
    let failure = named("api-down-htz").expect("htz has an API");
    insta::assert_snapshot!(failure.text(), @r#"
    apiVersion: quorate.dev/v1
    kind: Scenario
    name: api-down-htz
    title: API of htz down during a scale-up
    manifest: m.yaml
    seeds: 30
    orchestrator: { patience: 10m }

    clients:
      - { name: web users, through: web/https, rate: 20/s, connectTimeout: 3s }
      - { name: kubectl, through: api/api, rate: 5/s, asks: write, connectTimeout: 3s }

    phases:
      - name: failure
        for: 30m
        until: converged
        changes:
          - { at: 5s, resize: { pool: workers-htz, nodes: 3 } }
        faults:
          - { do: provider.outage, where: { provider: htz }, planes: [control], for: 2m }
      - { name: after, for: 16m, until: working }

    expect:
      - { measure: availability, of: web users, atLeast: 99% }
      - { measure: availability, of: kubectl, atLeast: 99% }
      - { measure: leaderless, atMost: 15m }
      - { measure: workload-down, atMost: 15m }
      - { measure: lost-writes, atMost: 0 }
      - { measure: lost-volumes, atMost: 0 }
    "#);
}

#[test]
fn upgrade_may_interrupt_users_of_a_database_and_loses_none_of_its_writes() {
    let failures = suite_of(cluster(include_str!(
        "../../../../scenarios/manifests/two-coasts.yaml"
    )));
    let expected = |name: &str| -> Vec<String> {
        let failure = failures.iter().find(|one| one.scenario.name == name);
        let expectations = failure.unwrap().scenario.expect.iter();
        expectations.map(crate::run::expectation_name).collect()
    };
    assert_eq!(
        expected("upgrade"),
        [
            "availability of web users >= 95%",
            "availability of kubectl >= 99%",
            "longest time without a leader <= 10m",
            "longest time without the needed pods <= 10m",
            "acknowledged writes lost <= 0",
            "volumes lost <= 0",
            "acknowledged writes lost by mysql <= 0",
        ]
    );
    assert_eq!(
        expected("api-down-east")[0],
        "availability of web users >= 99%"
    );
}

#[test]
fn provider_is_left_only_if_clients_find_its_new_load_balancers() {
    let is_left = |manifest| {
        titles(&suite_of(manifest), true).contains(&"all machines at htz moved to a second account")
    };
    let mut manifest = cluster(THREE_CLOUDS);
    assert!(is_left(manifest.clone()));
    manifest.spec.dns.clear();
    assert!(!is_left(manifest));
}
