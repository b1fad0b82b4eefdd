//! What clients see of a failure with the failover agents, compared with the same cluster without them.

use crate::inputs::{THREE_CLOUDS, load_manifest, read_scenario};
use crate::passing::time_of;
use crate::processes::{impact, secs};
use crate::started;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::time::Span;
use std::collections::{BTreeMap, BTreeSet};

const PARTITION: &str = "do: net.partition, between: [{provider: htz}, {provider: rack}]";
const RACK_LOST: &str = "do: net.partition, where: {provider: rack}";

fn with_failover(manifest: &str, settings: &str) -> String {
    format!("{manifest}  failover: {settings}\n")
}

/// Builds the cluster from the first manifest, applies the second one, and then injects the fault for 90 s. The
/// clients' timeout is short so that they notice every lost packet, and leaves no time for a TLS handshake.
fn simulate([first, second]: [&str; 2], fault: &str) -> RunOutcome {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: first,
          clients: [{{name: shop, through: web/https, rate: 20/s, rtt: 10ms, connectTimeout: 100ms, timeout: 300ms, tls: false}}],
          phases: [{{name: change, for: 1m, changes: [{{apply: second}}]}},
                   {{name: loss, for: 150s, faults: [{{{fault}, at: 5s, for: 90s}}]}}],
          expect: [{{measure: replaced, atMost: 0}}, {{measure: pods-missing, of: web, atMost: 2m}}]}}"
    );
    let manifests = [("first", first), ("second", second)];
    let manifests = manifests.map(|(name, text)| (name.to_owned(), load_manifest(text)));
    let prepared = PreparedScenario::new(read_scenario(&text), &BTreeMap::from(manifests));
    let run = started::run(&prepared, 1);
    let (verdict, expectations) = (run.verdict, &run.expectations);
    assert!(verdict.is_acceptable(), "{verdict:?}: {expectations:?}");
    run
}

fn recovery(run: &RunOutcome) -> Span {
    impact(run.series.costs.last().expect("there was a fault"), "shop").recovery
}

fn has_note(run: &RunOutcome, words: &str) -> bool {
    run.notes.iter().any(|note| note.text.contains(words))
}

#[test]
fn clients_are_served_within_five_seconds_of_any_lost_provider() {
    let manifest = with_failover(THREE_CLOUDS, "{}");
    for provider in ["htz", "aws", "gcp", "rack"] {
        let fault = format!("do: net.partition, where: {{provider: {provider}}}");
        let run = simulate([&manifest; 2], &fault);
        assert!(recovery(&run) <= secs(5), "{provider}: {}", recovery(&run));
    }
}

#[test]
fn failover_field_installs_and_removes_agents_on_a_running_cluster() {
    let manifest = with_failover(THREE_CLOUDS, "{}");
    assert!(recovery(&simulate([THREE_CLOUDS, &manifest], RACK_LOST)) <= secs(5));
    assert!(recovery(&simulate([&manifest, THREE_CLOUDS], RACK_LOST)) >= secs(40));
    let only_relays = with_failover(THREE_CLOUDS, "{endpoints: false}");
    assert!(recovery(&simulate([&manifest, &only_relays], RACK_LOST)) >= secs(40));
}

#[test]
fn partitioned_providers_use_a_relay_and_return_to_the_direct_path() {
    let manifest = with_failover(THREE_CLOUDS, "{}");
    let run = simulate([&manifest; 2], PARTITION);
    assert!(recovery(&run) <= secs(10), "{}", recovery(&run));
    assert!(has_note(&run, "no longer relays traffic") && !has_note(&run, "stops traffic to"));
    let without = with_failover(THREE_CLOUDS, "{detours: false}");
    assert!(recovery(&simulate([&manifest, &without], PARTITION)) >= secs(85));
}

#[test]
fn no_endpoint_is_removed_when_all_workers_are_lost() {
    let manifest = with_failover(THREE_CLOUDS, "{}");
    let run = simulate([&manifest; 2], "do: net.partition, where: {role: worker}");
    assert!(!has_note(&run, "stops traffic to"));
    let run = simulate([&manifest; 2], RACK_LOST);
    assert!(has_note(&run, "stops traffic to"));
}

#[test]
fn machines_behind_two_nats_survive_the_loss_of_their_relay_node() {
    let pool = "    - { name: office, provider: office, roles: [worker], capacity: { cpu: 16, memory: 64Gi },
        hosts: [{ address: 198.51.100.2, behindNat: true }] }";
    let plain = THREE_CLOUDS
        .replace("sshUser: ops", "behindNat: true")
        .replace(
            "  nodePools:",
            &format!("    - {{ name: office, type: static }}\n  nodePools:\n{pool}"),
        );
    let manifest = with_failover(&plain, "{}");
    let worst = |second: &str| {
        let faults =
            ["htz", "aws", "gcp"].map(|it| format!("do: net.partition, where: {{provider: {it}}}"));
        faults
            .iter()
            .map(|fault| recovery(&simulate([&plain, second], fault)))
            .max()
    };
    assert!(worst(&plain) >= Some(secs(85)));
    let with_agents = worst(&manifest);
    assert!(with_agents <= Some(secs(11)), "{with_agents:?}");
}

#[test]
fn stateless_pods_of_a_lost_provider_run_elsewhere_within_90_seconds() {
    let replaced = |settings| {
        let manifest = with_failover(THREE_CLOUDS, settings);
        let run = simulate([&manifest; 2], RACK_LOST);
        let pods = run.series.costs.last().unwrap().replacement_pods.iter();
        let early = pods.filter(|(_, after)| *after < secs(90));
        early.map(|(of, _)| of.clone()).collect::<BTreeSet<_>>()
    };
    // `orders` has volumes.
    assert_eq!(replaced("{pods: true}"), ["web".to_owned()].into());
    assert_eq!(replaced("{}"), [].into());
}

#[test]
fn clients_do_not_notice_the_broken_pods_of_an_avoided_provider() {
    // Otherwise the agents avoid the provider themselves, whatever the manifest says.
    let manifest = with_failover(THREE_CLOUDS, "{degraded: false}");
    let avoiding = manifest.replace("type: static", "type: static\n      avoid: true");
    let fault = "do: pods.partition, where: {provider: rack, pick: all}";
    let run = simulate([&manifest, &avoiding], fault);
    assert_eq!(recovery(&run), Span::ZERO);
    assert!(recovery(&simulate([&avoiding, &manifest], fault)) >= secs(60));
}

/// A ping is sent within 200 ms and times out after 800 ms. Then the witnesses only need to query each other.
#[test]
fn witnesses_remove_endpoints_without_waiting_for_another_tick() {
    let manifest = with_failover(THREE_CLOUDS, "{}");
    let run = simulate([&manifest; 2], RACK_LOST);
    let at = |words| time_of(&run, words).unwrap();
    let took = at("stops traffic to").since(at("partition"));
    assert!((800..1_050).contains(&took.as_ms()), "{took}");
}
