//! A port is closed only after its clients have another route to the cluster.

use super::*;
use quorate_model::drift::RULES;
use quorate_model::resource::FirewallRules;
use serde_json::{from_value, json};

const FIREWALL: &str = "shop/firewall.a/fsn1";
const PEER: &str = "shop/cp/1/peer";
const CONTROL: (&str, &str, u32, &[&str]) = ("cp", "a", 1, &["control-plane"]);

fn with_balancer(pool: &str, provider: &str) -> Manifest {
    let pools = [CONTROL, (pool, provider, 1, &["load-balancer"])];
    let mut manifest = Manifest::clone(&small_manifest(&pools));
    let api = json!({"name": "api", "kind": "api", "port": 6443});
    let balancers = json!([{"name": "edge", "pools": [pool], "roles": [api]}]);
    manifest.spec.load_balancers = from_value(balancers).unwrap();
    manifest
}

/// Sets the observed firewall's rules and fingerprint to those of `spec`.
fn set_observed_firewall(observed: &mut Observation, spec: &ResourceSpec) {
    let mut listed = observed.providers.values_mut().flatten().flatten();
    let firewall = listed.find(|it| it.id.as_str() == FIREWALL).unwrap();
    let rules = FirewallRules::of(spec).unwrap().to_text();
    firewall.fields.insert(RULES.to_owned(), rules);
    firewall.fingerprint = spec.fingerprint();
}

fn built_with_rules(manifest: &Manifest) -> Observation {
    let desired = desired(manifest);
    let firewall = desired.resources().find(|it| it.id.as_str() == FIREWALL);
    let mut observed = built(manifest);
    set_observed_firewall(&mut observed, &firewall.unwrap().spec);
    observed
}

/// Returns each spec that the plan applies to a resource, with the titles of that step's dependencies.
fn updates(plan: &Plan, id: &str) -> Vec<(ResourceSpec, Vec<String>)> {
    let steps = plan.steps.iter().filter(|it| it.resource.as_str() == id);
    let update = |step: &Step| {
        let before = step.after.iter().map(|it| plan.steps[*it as usize].title());
        let spec = step.desired.as_ref().unwrap().spec.clone();
        (spec, before.collect())
    };
    steps.map(update).collect()
}

#[test]
fn api_port_closes_after_the_first_load_balancer_works() {
    let mut observed = built(&small_manifest(&[CONTROL]));
    let new = with_balancer("lb", "b");
    let plan = planned(&new, &observed);
    for id in [FIREWALL, PEER] {
        assert_requires(&plan, &format!("update {id}"), "create shop/lb/1/balancer");
    }

    break_provider(&mut observed, "b");
    let plan = planned(&new, &observed);
    for id in [FIREWALL, PEER] {
        assert_eq!(updates(&plan, id), []);
        assert!(block_reason(&plan, id).contains("keeps port 6443 open"));
    }
}

#[test]
fn other_firewall_changes_do_not_wait_for_the_first_load_balancer() {
    let mut new = with_balancer("lb", "a");
    new.spec.firewall = from_value(json!({"ports": [30080]})).unwrap();
    let plan = planned(&new, &built_with_rules(&small_manifest(&[CONTROL])));
    let is_open = |spec: &ResourceSpec| match spec {
        ResourceSpec::Peer { access, .. } => !access.ports.is_empty(),
        other => !FirewallRules::of(other)
            .unwrap()
            .ports_of(Role::ControlPlane)
            .is_empty(),
    };
    for id in [FIREWALL, PEER] {
        let [first, last] = updates(&plan, id).try_into().unwrap();
        assert!(is_open(&first.0) && !is_open(&last.0), "{id}");
        assert_eq!(first.1, [""; 0]);
        assert!(last.1.contains(&"create shop/lb/1/balancer".to_owned()));
    }
}

#[test]
fn removed_load_balancers_keep_their_ports_until_they_are_deleted() {
    let mut observed = built_with_rules(&with_balancer("lb", "a"));
    let close = format!("update {FIREWALL}");
    let moved = planned(&with_balancer("lb", "b"), &observed);
    assert_requires(&moved, &close, "delete shop/lb/1");

    let renamed = with_balancer("entry", "a");
    let (first, _) = updates(&planned(&renamed, &observed), FIREWALL).remove(0);
    assert!(
        matches!(&first, ResourceSpec::Firewall { roles, .. } if roles[0].pools == ["entry", "lb"])
    );
    // A plan that follows an interrupted one has only the last update.
    set_observed_firewall(&mut observed, &first);
    assert_requires(&planned(&renamed, &observed), &close, "delete shop/lb/1");
}
