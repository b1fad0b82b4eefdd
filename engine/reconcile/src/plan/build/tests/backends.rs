//! Old backends stay in the lists of proxies until their successors work.

use super::*;
use quorate_model::resource::{FirewallRules, ResourceId};

/// The plan that changes the machine type of the control plane nodes and of a load balancer's backends.
fn replacement(change: impl FnOnce(&mut Observation)) -> Plan {
    replacement_of(&[0, 2], change)
}

fn replacement_of(pools: &[usize], change: impl FnOnce(&mut Observation)) -> Plan {
    let mut old = Manifest::clone(&small_manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("lb", "a", 1, &["load-balancer"]),
        ("w", "a", 1, &["worker"]),
        ("x", "a", 1, &["worker"]),
    ]));
    let roles = serde_json::json!([{"name": "in", "pools": ["lb"], "roles": [
        {"name": "api", "kind": "api", "port": 6443},
        {"name": "web", "kind": "ingress", "port": 443, "targetPools": ["w"]},
    ]}]);
    old.spec.load_balancers = serde_json::from_value(roles).unwrap();
    let (mut new, mut observed) = (old.clone(), built(&old));
    for pool in pools {
        new.spec.node_pools[*pool].machine_type = Some("cx53".to_owned());
    }
    change(&mut observed);
    planned(&new, &observed)
}

/// The backend lists that a plan gives a proxy, in order.
fn lists(plan: &Plan, id: &str) -> Vec<String> {
    let steps = plan.steps.iter().filter(|it| it.resource.as_str() == id);
    let steps = steps.filter(|it| it.desired.is_some());
    let list = |step: &Step| {
        let backends = match &step.desired.as_ref().unwrap().spec {
            ResourceSpec::ApiProxy { servers, .. } => servers.clone(),
            ResourceSpec::LoadBalancer { forwards } => {
                forwards.iter().flat_map(|it| it.backends.clone()).collect()
            }
            other => panic!("{other:?}"),
        };
        let names = backends
            .iter()
            .map(|it| it.machine.as_str().replace("shop/", ""));
        names.collect::<Vec<_>>().join(" ")
    };
    steps.map(list).collect()
}

#[test]
fn every_proxy_has_old_and_new_control_planes_until_the_new_ones_have_joined() {
    let plan = replacement(|_| {});
    let expected = ["cp/1 cp/2 cp/3 cp/4 cp/5 cp/6", "cp/4 cp/5 cp/6"];
    for machine in ["x/1", "w/1", "w/2", "cp/1", "cp/4"] {
        assert_eq!(lists(&plan, &format!("shop/{machine}/api-proxy")), expected);
    }
    assert_eq!(
        lists(&plan, "shop/lb/1/balancer"),
        [
            "cp/1 cp/2 cp/3 cp/4 cp/5 cp/6 w/1 w/2",
            "cp/4 cp/5 cp/6 w/2"
        ]
    );
    assert_requires(
        &plan,
        "remove-member shop/cp/3/etcd",
        "update shop/x/1/api-proxy",
    );
}

#[test]
fn load_balancer_that_is_replaced_with_its_backends_gets_the_new_ones_first() {
    let plan = replacement_of(&[1, 2], |_| {});
    assert_eq!(
        lists(&plan, "shop/lb/1/balancer"),
        ["cp/1 cp/2 cp/3 w/1 w/2"]
    );
    assert_follows(&plan, "delete shop/w/1", "update shop/lb/1/balancer");

    let plan = replacement_of(&[1], |_| {});
    assert_eq!(lists(&plan, "shop/lb/1/balancer"), [""; 0]);
}

#[test]
fn an_old_control_plane_stays_for_a_worker_whose_proxy_cannot_be_changed() {
    let plan = replacement(|observed| drop(observed.machines.remove(&ResourceId::new("shop/x/1"))));
    assert!(!titles(&plan).contains(&"remove-member shop/cp/3/etcd".to_owned()));
    assert_eq!(lists(&plan, "shop/w/2/api-proxy")[1], "cp/3 cp/4 cp/5 cp/6");
}

#[test]
fn proxies_keep_the_old_control_planes_while_the_cluster_is_unreachable() {
    let unreachable = || Some(Err(retryable("no answer")));
    let plan = replacement(|observed| observed.cluster = unreachable());
    assert_eq!(
        lists(&plan, "shop/x/1/api-proxy"),
        ["cp/1 cp/2 cp/3 cp/4 cp/5 cp/6"]
    );

    let plan = replacement(|observed| {
        observed.cluster = unreachable();
        observed
            .machines
            .retain(|id, _| !id.as_str().contains("/cp/"));
    });
    assert_eq!(lists(&plan, "shop/x/1/api-proxy"), [""; 0]);
}

#[test]
fn firewall_keeps_its_ssh_port_until_a_machine_responds_on_the_new_one() {
    let old = small_manifest(&[("cp", "a", 1, &["control-plane"])]);
    let mut observed = built(&old);
    let desired = desired(&old);
    for listed in observed.providers.values_mut().flatten().flatten() {
        let rules = FirewallRules::of(&desired.get(&listed.id).unwrap().spec);
        listed
            .fields
            .extend(rules.map(|it| (quorate_model::drift::RULES.to_owned(), it.to_text())));
    }
    let mut new = Manifest::clone(&old);
    new.spec.ssh.port = 2222;
    assert_eq!(
        titles(&planned(&new, &observed)),
        ["update shop/firewall.a/fsn1"]
    );

    observed.machines.clear();
    let plan = planned(&new, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    let firewall = "shop/firewall.a/fsn1";
    let why = block_reason(&plan, firewall);
    assert_contains(why, "would close tcp 22");
    assert!(why.contains("set spec.ssh.port back, or keep both ports open"));
    let blocked = planned(&old, &observed).blocked;
    assert!(blocked.iter().all(|it| it.resource.as_str() != firewall));
    new.spec.firewall.get_or_insert_default().ports = serde_json::from_str("[22]").unwrap();
    at(&planned(&new, &observed), "update shop/firewall.a/fsn1");
}

#[test]
fn network_stays_with_a_machine_that_stays() {
    let old = small_manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("lb", "b", 1, &["load-balancer"]),
    ]);
    let new = small_manifest(&[
        ("cp", "a", 1, &["control-plane"]),
        ("in", "c", 1, &["load-balancer"]),
    ]);
    let mut observed = built(&old);
    let plan = planned(&new, &observed);
    assert_requires(&plan, "delete shop/network.b/fsn1", "delete shop/lb/1");
    break_provider(&mut observed, "c");
    assert_eq!(titles(&planned(&new, &observed)), [""; 0]);
}
