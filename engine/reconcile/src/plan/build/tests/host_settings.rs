//! Host settings roll out to one machine at a time, and stop at a machine that they break.

use super::*;
use quorate_model::resource::{NodeSettings, ResourceId};
use serde_json::json;

fn plain() -> Manifest {
    small_cluster(3, 3)
}

fn tuned() -> Manifest {
    let mut manifest = plain();
    for pool in &mut manifest.spec.node_pools {
        pool.sysctls = serde_json::from_value(json!({"vm.swappiness": 1})).unwrap();
    }
    manifest
}

/// The cluster after these machines have received the sysctl.
fn rolled_to(machines: &[&str]) -> Observation {
    let (mut observed, done) = (built(&plain()), built(&tuned()));
    for machine in machines {
        let id = ResourceId::new(format!("shop/{machine}"));
        let report = done.machines[&id].clone();
        observed.machines.insert(id, report);
    }
    observed
}

fn with_failed_worker(mut observed: Observation) -> Observation {
    for node in &mut view(&mut observed).nodes {
        node.ready = node.machine != ResourceId::new("shop/w/1");
    }
    observed
}

fn update(machine: &str) -> String {
    format!("update shop/{machine}/host-settings")
}

#[test]
fn a_plan_changes_one_machine_and_waits_after_canaries() {
    let order = ["w/1", "w/2", "w/3", "cp/1", "cp/2", "cp/3"];
    for (done, pauses) in [1, 0, 0, 1, 1, 0].into_iter().enumerate() {
        let plan = planned(&tuned(), &rolled_to(&order[..done]));
        assert_eq!(titles(&plan)[0], update(order[done]));
        assert!(plan.steps[0].reason.ends_with("vm.swappiness unset -> 1"));
        assert_eq!(
            (plan.steps.len(), plan.postponed.len()),
            (1 + pauses, 5 - done)
        );
    }
    assert_eq!(titles(&planned(&tuned(), &rolled_to(&order))), [""; 0]);
}

#[test]
fn a_broken_machine_stops_the_rollout_and_can_be_reverted() {
    let observed = with_failed_worker(rolled_to(&["w/1"]));
    let plan = planned(&tuned(), &observed);
    assert_eq!(titles(&plan), [""; 0]);
    let blocked = plan.blocked.iter();
    let blocked = blocked.filter(|it| it.reason.contains("once shop/w/1 is healthy"));
    assert_eq!(blocked.count(), 5);
    assert_eq!(titles(&planned(&plain(), &observed)), [update("w/1")]);
}

#[test]
fn an_unreachable_cluster_stops_the_rollout_and_can_be_reverted() {
    let mut observed = rolled_to(&["w/1", "w/2", "w/3", "cp/1"]);
    observed.cluster = Some(Err(retryable("timeout")));
    assert_eq!(titles(&planned(&tuned(), &observed)), [""; 0]);
    assert_eq!(titles(&planned(&plain(), &observed))[0], update("cp/1"));
}

#[test]
fn an_unfinished_update_is_repeated_first_for_any_manifest() {
    let mut observed = built(&plain());
    let report = report_of(&mut observed, &id("cp/2"));
    *report.host_settings = NodeSettings::parse(["update unfinished"]);
    for manifest in [plain(), tuned()] {
        assert_eq!(titles(&planned(&manifest, &observed))[0], update("cp/2"));
    }
}

#[test]
fn a_new_machine_gets_its_settings_before_it_joins() {
    let mut larger = tuned();
    larger.spec.node_pools[1].count = Some(4);
    let plan = planned(&larger, &built(&tuned()));
    assert_requires(&plan, &update("w/4"), "create shop/w/4/host");
    assert_requires(&plan, "create shop/w/4/worker", &update("w/4"));
}

#[test]
fn etcd_members_restart_only_after_the_settings_have_shown_their_effect() {
    let mut new = tuned();
    let kubelet = &mut kubernetes(&mut new).kubelet;
    kubelet.insert("podPidsLimit".to_owned(), json!(4096));
    let plan = planned(&new, &built(&plain()));
    assert_follows(&plan, "update shop/cp/1/control-plane", &update("w/1"));
}

#[test]
fn registries_change_one_machine_at_a_time_even_while_a_node_is_down() {
    let mut new = plain();
    let registries = json!([{"name": "ghcr.io", "credentials": {"env": "LOGIN"}}]);
    kubernetes(&mut new).registries = serde_json::from_value(registries).unwrap();
    let observed = with_failed_worker(built(&plain()));
    let mut plan = planned(&new, &observed);
    assert_eq!(plan.steps.len(), 6, "{:?}", titles(&plan));
    assert_requires(&plan, &update("cp/3"), &update("w/1"));

    plan.steps[1].after.clear();
    assert!(problems(&plan, &observed, &new, 3)[0].ends_with("does not wait for step 1"));
}

#[test]
fn new_keys_and_resolvers_reach_one_working_machine_first() {
    let mut new = plain();
    new.spec.ssh.authorized_keys = Some(vec!["ssh-ed25519 AAAA".to_owned()]);
    new.spec.egress = serde_json::from_value(json!({"resolvers": ["192.0.2.53"]})).unwrap();
    let plan = planned(&new, &with_failed_worker(built(&plain())));
    for part in ["host", "peer"] {
        let step = |machine| format!("update shop/{machine}/{part}");
        for other in ["w/3", "cp/1", "cp/3"] {
            assert_requires(&plan, &step(other), &step("w/2"));
        }
    }
}
