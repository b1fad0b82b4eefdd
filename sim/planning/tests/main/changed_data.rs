//! How a change affects data, according to its forecast.

use crate::changes::{figure, forecast};
use crate::common::{assert_contains, design_of, loss_row, manifest_with, report_options};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_model::domains::DomainKind;
use quorate_pages::PageBlock;
use quorate_planning::change::forecast_change;
use quorate_planning::data::PlanningData;
use quorate_planning::report::{report, report_after_change};
use serde_json::{Value, json};
use std::sync::Arc;

/// Three workers of this type, and a pod with a volume of `gb` GB.
fn cluster(machine_type: &str, gb: u32, storage: &Value, volumes: &Value) -> Arc<Manifest> {
    let pool = |name: &str, machine_type: &str, role: &str, count: u32| {
        json!({"name": name, "provider": "htz", "region": "fsn1", "count": count,
               "machineType": machine_type, "image": "ubuntu-24.04", "roles": [role]})
    };
    Arc::new(manifest_with(&json!({
        "kubernetes": {"version": "1.35.2"}, "providers": [{"name": "htz", "type": "hetzner"}],
        "nodePools": [pool("cp", "cx33", "control-plane", 1), pool("w", machine_type, "worker", 3)],
        "storage": storage, "volumes": volumes,
        "workloads": [{"name": "db", "data": {"size": format!("{gb}G")}}]
    })))
}

fn longhorn(machine_type: &str, gb: u32) -> Arc<Manifest> {
    let storage = json!({"engine": "longhorn", "replicas": 3, "spread": "node"});
    cluster(machine_type, gb, &storage, &json!({}))
}

#[test]
fn replicas_on_replaced_workers_move_one_at_a_time() {
    let change = forecast(&longhorn("cx33", 60), &longhorn("cx43", 60));
    let data = &change.data;
    // Three replicas of 60 GB at 125 MB/s, plus a few seconds each.
    assert!((24.0..25.0).contains(&data.copy_minutes), "{data:?}");
    assert!(change.expected_minutes > data.copy_minutes);
    let least = data.least_tolerance.as_ref().expect("it has volumes");
    assert_eq!((least.writable, least.durable), (2, 2));
    assert!(data.lost.is_empty() && data.blocked_machines.is_empty());
    let steps = change.steps.iter();
    let moves: Vec<_> = steps
        .filter(|it| it.title.starts_with("evacuate"))
        .collect();
    assert_eq!(moves.len(), 3);
    for pair in moves.windows(2) {
        assert!(
            pair[0].duration_minutes > 8.0
                && pair[0].start_minutes + pair[0].duration_minutes < pair[1].start_minutes
        );
    }
    let lead = change.section().lead;
    assert_contains(&lead, "Moving volume replicas takes 24m30s.");
    let tolerance = figure(&change, "lowest failure tolerance of writes to volumes");
    assert_eq!(
        (tolerance.1, tolerance.2.as_deref()),
        (Some(2.0), Some("machines"))
    );
}

#[test]
fn upgrade_takes_down_one_replica_at_a_time() {
    let old = longhorn("cx33", 60);
    let mut new = Manifest::clone(&old);
    let kubernetes = new.spec.kubernetes.as_mut().expect("it has Kubernetes");
    kubernetes.version = "1.36.1".to_owned();
    let data = forecast(&old, &Arc::new(new)).data;
    let tolerances = [data.tolerance, data.least_tolerance].map(|it| it.map(|it| it.writable));
    assert_eq!((tolerances, data.copy_minutes), ([Some(2), Some(1)], 0.0));
}

#[test]
fn local_volume_blocks_its_machine_until_it_may_be_lost() {
    let local = |machine_type, volumes: Value| cluster(machine_type, 10, &Value::Null, &volumes);
    let old = local("cx33", json!({}));
    let blocked = forecast(&old, &local("cx43", json!({})));
    assert_eq!(blocked.data.blocked_machines, ["shop/w/1"]);
    assert!(blocked.data.lost.is_empty());
    let lead = blocked.section().lead;
    assert_contains(&lead, "Blocked by the data guard: shop/w/1.");

    let claim = "default/data-db-0";
    let lost = forecast(&old, &local("cx43", json!({"mayLose": [claim]})));
    assert_eq!(
        (&lost.data.lost[..], lost.data.blocked_machines.len()),
        (&[claim.to_owned()][..], 0)
    );
    let losing = lost.steps.iter().filter(|step| !step.loses.is_empty());
    assert_eq!(
        losing.map(|step| &step.title).collect::<Vec<_>>(),
        ["delete shop/w/1"]
    );
    let section = lost.section();
    let warns = |block: &PageBlock| matches!(block, PageBlock::Caution(it) if it.contains(claim));
    assert!(section.lead.contains(claim) && section.blocks.iter().any(warns));
}

#[test]
fn simulated_change_gets_enough_time_to_move_replicas() {
    // Moving 310 GB three times takes longer than the two hours that other changes get.
    let (old, new) = (longhorn("cx53", 310), longhorn("cpx52", 310));
    let data = PlanningData::built_in();
    let change = forecast_change(&old, &new, &data, 1, &mut |_, _, _| ()).expect("a forecast");
    let simulated = change.simulated.expect("one run");
    assert_eq!(
        (simulated.done, simulated.unsafe_runs),
        (1, 0),
        "{simulated:?}"
    );
    let minutes = simulated.took.expect("it ended").p50 / 60.0;
    assert!(
        minutes > change.data.copy_minutes && minutes > 120.0,
        "{minutes}"
    );
    assert!(minutes < change.expected_minutes * 1.25, "{minutes}");
}

/// Control planes at three providers, a database, and one worker at each of these providers.
fn spread_over(workers: [&str; 3], image: &str) -> Arc<Manifest> {
    let pool = |name: String, provider: &str, role: &str, image: &str| {
        let region = ["fsn1", "nbg1", "hel1"]["abc".find(provider).expect("a provider")];
        json!({"name": name, "provider": provider, "region": region, "count": 1,
               "machineType": "cx33", "image": image, "roles": [role]})
    };
    let control = ["a", "b", "c"].map(|at| pool(format!("cp-{at}"), at, "control-plane", "i"));
    let old = (0..3).map(|number| pool(format!("w{number}"), "a", "worker", image));
    let new = workers.iter().filter(|at| **at != "a");
    let new = new.map(|at| pool(format!("w-{at}"), at, "worker", "i"));
    let providers = ["a", "b", "c"].map(|name| json!({"name": name, "type": "hetzner"}));
    Arc::new(manifest_with(&json!({
        "kubernetes": {"version": "1.35.2"}, "providers": providers,
        "nodePools": control.into_iter().chain(old).chain(new).collect::<Vec<_>>(),
        "workloads": [{"name": "db", "replicas": 3, "spread": {"across": "provider"},
                       "data": {"size": "10G", "replication": {"lag": "0s", "failover": "30s"}}}],
        "resilience": {"survive": "provider", "rto": "15m", "rpo": "0s"}
    })))
}

#[test]
fn new_design_is_evaluated_with_local_volumes_where_the_change_leaves_them() {
    let data = PlanningData::built_in();
    let options = report_options("2026-12-01");
    let old = spread_over(["a"; 3], "i");
    let meets_objectives = |new: &Arc<Manifest>| {
        let made = report_after_change((&old, new), &data, &options, &mut |_, _, _| ());
        made.expect("a report").meets_objectives()
    };
    let grown = spread_over(["a", "b", "c"], "i");
    let new_cluster = report(&grown, &data, &options, &mut |_, _, _| ()).expect("a report");
    assert!(new_cluster.meets_objectives() && !meets_objectives(&grown));
    let lead = forecast(&old, &grown).section().lead;
    assert_contains(
        &lead,
        "volumes of db stay on the machines that are kept at a,",
    );

    let replaced = spread_over(["a", "b", "c"], "newer");
    assert!(meets_objectives(&replaced));
    let moved = forecast(&old, &replaced).data;
    assert!(moved.kept.is_none() && moved.blocked_machines.is_empty() && moved.copy_minutes > 4.0);
}

#[test]
fn change_that_does_not_finish_says_why() {
    let local = |machine_type| cluster(machine_type, 10, &Value::Null, &json!({}));
    let data = PlanningData::built_in();
    let change = forecast_change(&local("cx33"), &local("cx43"), &data, 1, &mut |_, _, _| ());
    let trouble = change
        .expect("a forecast")
        .simulation_problem()
        .expect("a worker stays");
    assert_contains(&trouble, "simulated runs: Quorate blocks changes to w/");
}

#[test]
fn operator_failover_depends_on_detection_and_operator_placement() {
    let with_agents = |operators: Option<u32>, failover: Value, lease: Value| {
        let mut manifest = Manifest::clone(&spread_over(["a", "b", "c"], "i"));
        let replication =
            json!({"lag": "0s", "failover": "30s", "fastFailover": true, "operatorLease": lease});
        manifest.spec.failover = serde_json::from_value(failover).expect("valid settings");
        let workloads = &mut manifest.spec.workloads;
        let data = workloads[0].data.as_mut().expect("it has data");
        data.replication = serde_json::from_value(replication).expect("valid settings");
        workloads[0].operator = operators.map(|_| "operator".to_owned());
        workloads.push(Workload {
            replicas: operators.unwrap_or(3),
            spread: workloads[0].spread,
            min_available: Some(1),
            ..Workload::named("operator")
        });
        let row = loss_row(&design_of(manifest), DomainKind::Provider, "b");
        row.recovery.workloads.expect("it recovers").p50
    };
    let seconds = |operators| with_agents(operators, Value::Null, Value::Null);
    assert!((30.0..31.0).contains(&seconds(None)));
    assert!((70.0..100.0).contains(&seconds(Some(3))));
    // The operator's only pod stays on the lost node for five minutes.
    assert!((370.0..420.0).contains(&seconds(Some(1))));
    // The agents evict the operator when its Lease has expired, and a standby replica acquires the Lease at once.
    let agents = |operators, lease| with_agents(Some(operators), json!({"pods": true}), lease);
    assert!((52.0..60.0).contains(&agents(1, Value::Null)));
    assert!((40.0..41.0).contains(&agents(3, json!("8s"))));
}
