//! A cluster in which only the load balancers are public: what depends on its relay nodes and jump nodes.

use crate::common::{assert_contains, design_of};
use crate::suite_runs::run_failure;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::{PreparedScenario, assumptions};
use quorate_manifest::manifest::{Manifest, load};
use quorate_pages::PageBlock;
use quorate_planning::data::PlanningData;
use quorate_planning::failures::impact::{ImpactLevel, remaining_quorum};
use quorate_planning::price::{PriceGroup, PriceOptions, price};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const PROVIDERS: [&str; 3] = ["aws", "gcp", "azure"];

/// Returns the example with a changed `spec`. It has three control plane pools, three worker pools and three load
/// balancer pools, each in the order of [`PROVIDERS`].
fn example(change: impl FnOnce(&mut Value)) -> Manifest {
    let text = include_bytes!("../../../../scenarios/manifests/private-nodes.yaml");
    let manifest = load(text, None).manifest.expect("the example is valid");
    let mut manifest = serde_json::to_value(manifest).expect("plain data");
    change(&mut manifest["spec"]);
    serde_json::from_value(manifest).expect("a manifest")
}

fn without_failover(spec: &mut Value) {
    spec["failover"] = Value::Null;
}

/// Leaves `lb-aws` as the only public machine.
fn with_one_load_balancer(spec: &mut Value) {
    let pools = spec["nodePools"].as_array_mut().expect("a list");
    pools.truncate(7);
    for balancer in spec["loadBalancers"].as_array_mut().expect("a list") {
        balancer["pools"] = json!(["lb-aws"]);
    }
}

/// Runs one phase in the example. The phase can apply `grown`, which has a second worker at aws.
fn run(phase: &Value, expect: &Value) -> RunOutcome {
    let scenario = json!({"apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s",
        "manifest": "example", "phases": [phase], "expect": expect});
    let grown = example(|spec| spec["nodePools"][3]["count"] = json!(2));
    let manifests = [("example", example(|_| ())), ("grown", grown)];
    let manifests = BTreeMap::from(manifests.map(|(name, it)| (name.to_owned(), it)));
    let scenario = serde_json::from_value(scenario).expect("a scenario");
    PreparedScenario::new(scenario, &manifests).run(1)
}

fn has_note(run: &RunOutcome, words: &str) -> bool {
    run.notes.iter().any(|note| note.text.contains(words))
}

#[track_caller]
fn assert_note(run: &RunOutcome, words: &str) {
    assert!(has_note(run, words), "{words}: {:#?}", run.notes);
}

#[track_caller]
fn assert_cause_contains(run: &RunOutcome, words: &str) {
    assert!(!run.passes(), "{:#?}", run.expectations);
    let cause = run.diagnosis.cause.as_ref().expect("it has a cause");
    assert_contains(&cause.text, words);
}

#[test]
fn loss_of_a_provider_separates_no_other_nodes_even_without_failover() {
    for manifest in [example(|_| ()), example(without_failover)] {
        for provider in PROVIDERS {
            let run = run_failure(&manifest, &format!("provider-{provider}"));
            assert!(run.passes(), "{provider}: {:#?}", run.expectations);
        }
    }
}

#[test]
fn loss_of_a_relay_node_is_survived_only_with_failover() {
    let design = design_of(example(|_| ()));
    let mut pairs = design.relay_nodes.iter();
    let is_worker = |at: &usize| design.nodes()[*at].id.pool().starts_with("workers");
    let pair = pairs.find(|it| it.between.iter().all(is_worker));
    let pool = design.nodes()[pair.expect("workers need one").relay_node]
        .id
        .pool();
    let failure = format!("node-{pool}");
    let run = run_failure(&design.manifest, &failure);
    assert!(run.passes(), "{:#?}", run.expectations);
    let run = run_failure(&example(without_failover), &failure);
    let words = format!("without their relay node {pool}/1");
    assert_cause_contains(&run, &words);
}

#[test]
fn only_relay_node_takes_the_quorum_with_it() {
    let design = design_of(example(with_one_load_balancer));
    let domains = design.domains.iter().enumerate();
    for (at, domain) in domains.filter(|(_, domain)| domain.kind.is_location()) {
        let lost = design.lost(&[at]);
        let has_relay_node = lost.spares(design.relay_nodes[0].relay_node);
        let quorum = remaining_quorum(&design, &lost).expect("it has etcd");
        let has_quorum = quorum.level() != ImpactLevel::Down;
        assert_eq!(has_quorum, has_relay_node, "{}", domain.name);
    }
    let run = run_failure(&design.manifest, "provider-aws");
    assert_cause_contains(&run, "without their relay node lb-aws/1");
}

#[test]
fn agents_replace_a_lost_relay_node_without_quorate_and_return_to_it() {
    for provider in PROVIDERS {
        let pool = format!("lb-{provider}");
        let faults = json!([
            {"do": "orchestrator.crash", "for": "4m"},
            {"do": "node.stop", "where": {"pool": pool}, "at": "5s", "for": "1m"},
        ]);
        let run = run(
            &json!({"name": "loss", "for": "5m", "faults": faults}),
            &json!([{"measure": "leaderless", "atMost": "6s"}, {"measure": "workers-apart", "atMost": "5s"}]),
        );
        assert!(run.passes(), "{pool}: {:#?}", run.expectations);
        assert_note(&run, "the mesh no longer relays traffic");
    }
}

#[test]
fn agents_do_not_return_early_to_a_relay_node_that_never_reported_a_failure() {
    let between = json!([{"pool": "control-aws"}, {"pool": "control-azure"}]);
    let phase = json!({"name": "partition", "for": "3m",
        "faults": [{"do": "net.partition", "between": between, "at": "5s"}]});
    let run = run(&phase, &json!([{"measure": "replaced", "atMost": 0}]));
    assert_note(&run, "the mesh relays traffic");
    assert!(!has_note(&run, "no longer relays"), "{:#?}", run.notes);
}

#[test]
fn apply_adds_a_private_node_while_another_provider_is_lost() {
    let phase = json!({"name": "loss", "for": "12m",
        "faults": [{"do": "provider.outage", "where": {"provider": "gcp"}}],
        "changes": [{"at": "1m", "apply": "grown"}]});
    let run = run(&phase, &json!([{"measure": "replaced", "atMost": 0}]));
    assert!(run.passes(), "{:#?}", run.expectations);
    assert_note(&run, "node workers-aws/2 Ready");
}

#[test]
fn private_machines_need_one_working_jump_node_and_are_kept_without_one() {
    let without_ssh = |target: Value| {
        let phase = json!({"name": "no SSH", "for": "20m",
            "faults": [{"do": "node.ssh-down", "where": target}]});
        let run = run(&phase, &json!([{"measure": "replaced", "atMost": 0}]));
        assert!(run.passes(), "{:#?}", run.expectations);
        has_note(&run, "BLOCKED control-aws/1")
    };
    assert!(!without_ssh(json!({"pool": "lb-aws"})));
    assert!(without_ssh(json!({"role": "load-balancer", "pick": "all"})));
}

#[test]
fn direct_route_is_assumed_only_for_networks_without_a_public_machine() {
    assert_eq!(assumptions(&example(|_| ())), [""; 0]);
    let assumed = assumptions(&example(with_one_load_balancer)).join("\n");
    assert!(
        assumed.contains("gcp/europe-west3") && !assumed.contains("aws"),
        "{assumed}"
    );
}

#[test]
fn price_has_no_addresses_for_private_machines_and_names_the_nat() {
    let data = PlanningData::built_in();
    let price = price(&design_of(example(|_| ())), &data, &PriceOptions::default());
    let lines = price.normal.lines.iter();
    let addresses = lines.filter(|it| it.group == PriceGroup::Addresses);
    assert_eq!(
        Vec::from_iter(addresses.map(|it| it.quantity as u32)),
        [1; 3]
    );
    let names_nat =
        |block: &PageBlock| matches!(block, PageBlock::Caution(it) if it.contains("NAT"));
    assert!(price.section(&data).blocks.iter().any(names_nat));
}
