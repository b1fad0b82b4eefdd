mod advice;
mod outages;

use super::*;
use quorate_manifest::manifest::Role;
use quorate_model::call::{ApiError, CertificateAge, CertificateReport, ErrorClass, MachineState};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::topology::{Node, Topology, TopologyInputs};
use quorate_operations::health::ClusterHealth;
use quorate_reconcile::engine::ScalingStatus;
use quorate_reconcile::plan::{Plan, plan};
use std::sync::Arc;

/// The status of a healthy cluster after `change` edits its observation, given a control plane node and a worker.
fn status_after(change: impl FnOnce(&mut Observation, [&Node; 2])) -> Status {
    let file = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
    let manifest = quorate_manifest::manifest::load(file, None)
        .manifest
        .unwrap();
    let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default());
    let desired = Desired::of(Arc::new(topology.unwrap()));
    let mut observed = Observation::as_desired(&desired);
    let last = |role| desired.topology.with_role(role).last().unwrap();
    change(&mut observed, [Role::ControlPlane, Role::Worker].map(last));
    Status {
        rows: resources::rows(&desired, &observed),
        desired,
        observed,
        mesh: Vec::new(),
        plan: Plan::default(),
        scaling: ScalingStatus::default(),
        health: ClusterHealth::default(),
        observed_ms: 0,
        unfinished: Vec::new(),
    }
}

fn render(status: &Status, show_nodes: bool) -> String {
    let view = View {
        show_nodes,
        show_resources: false,
        width: Width::Columns(100),
        plan: "quorate plan".to_owned(),
        apply: "quorate apply".to_owned(),
    };
    text(status, "", &view)
}

/// Renders the status after `change`, as with `--nodes`.
fn render_with_nodes(change: impl FnOnce(&mut Observation, [&Node; 2])) -> String {
    render(&status_after(change), true)
}

/// Returns the state column of the node table, from top to bottom.
fn states(text: &str) -> Vec<&str> {
    let rows = text.lines().skip_while(|line| !line.starts_with("node "));
    let rows = rows.take_while(|line| !line.is_empty());
    let rows = rows.filter(|line| line.split(' ').next().is_some_and(|it| it.contains('/')));
    let cells = rows.map(|row| row.split("  ").filter(|it| !it.is_empty()).nth(1));
    cells.map(|state| state.unwrap().trim()).collect()
}

fn timeout_error() -> ApiError {
    ApiError::new(ErrorClass::Retryable, "timed out")
}

#[test]
fn healthy_cluster_has_a_line_for_each_node_and_nothing_else() {
    let text = render_with_nodes(|_, _| {});
    let states = states(&text);
    assert!(
        states.len() > 6 && states.iter().all(|it| *it == "ok"),
        "{text}"
    );
    let prefix = format!(
        "Cluster shop is healthy: {} nodes, none with a problem.\nNothing to do.\nOK: ",
        states.len()
    );
    assert!(text.starts_with(&prefix), "{text}");
}

#[test]
fn problems_come_first_and_are_reported_once() {
    let text = render_with_nodes(|seen, [control_plane, worker]| {
        seen.machines
            .insert(worker.id.clone(), Err(timeout_error()));
        let cluster = seen.cluster.as_mut().unwrap().as_mut().unwrap();
        let mut members = cluster.members.iter_mut();
        members
            .find(|it| it.machine == control_plane.id)
            .unwrap()
            .healthy = false;
    });
    let mut first = states(&text)[..3].to_vec();
    assert_eq!(first.pop(), Some("ok"), "{text}");
    first.sort_unstable();
    assert_eq!(first, ["etcd", "unreachable"], "{text}");
    assert!(text.contains(" nodes, 2 with a problem.\n"), "{text}");
    assert_eq!(text.matches("timed out").count(), 1, "{text}");
}

#[test]
fn machine_that_refuses_the_login_is_not_unreachable() {
    let text = render_with_nodes(|seen, [_, worker]| {
        let refusal = ApiError::new(ErrorClass::Auth, "the login is refused");
        seen.machines.insert(worker.id.clone(), Err(refusal));
    });
    assert_eq!(states(&text)[..2], ["no access", "ok"], "{text}");
    assert!(text.contains("accepts your SSH login"), "{text}");
    assert!(!text.contains("unreachable"), "{text}");
}

#[test]
fn stopped_machine_is_named_by_its_provider_and_not_by_ssh() {
    let text = render_with_nodes(|seen, [_, worker]| {
        seen.machines
            .insert(worker.id.clone(), Err(timeout_error()));
        let mut listed = seen.providers.values_mut().flatten().flatten();
        listed.find(|it| it.id == worker.id).unwrap().state = MachineState::Stopped;
    });
    assert_eq!(states(&text)[..2], ["not running", "ok"], "{text}");
    assert!(
        text.contains(": stopped") && !text.contains("timed out"),
        "{text}"
    );
}

#[test]
fn what_cannot_be_observed_is_not_ok() {
    let text = render_with_nodes(|seen, _| seen.cluster = Some(Err(timeout_error())));
    let mut nodes = text.lines().filter(|line| line.contains(" worker "));
    assert!(
        nodes.clone().count() > 0 && nodes.all(|it| it.contains(" unknown ")),
        "{text}"
    );
    assert_eq!(text.matches("timed out").count(), 1, "{text}");

    let text = render_with_nodes(|seen, [_, worker]| {
        seen.providers
            .insert(worker.provider.clone(), Err(timeout_error()));
    });
    assert_eq!(states(&text)[0], "unknown", "{text}");
    assert_eq!(text.matches("timed out").count(), 1, "{text}");
}

#[test]
fn summary_of_a_healthy_cluster_has_four_lines() {
    let text = render(&status_after(|_, _| {}), false);
    assert_eq!(text.lines().count(), 4, "{text}");
    assert!(text.contains(" nodes; etcd 3/3, tolerates 1"), "{text}");
}

#[test]
fn verdict_names_the_worst_state() {
    let assert_verdict = |verdict: &str, change: fn(&mut Observation)| {
        let mut status = status_after(|seen, _| change(seen));
        status.plan = plan(&status.desired, &status.observed);
        let text = render(&status, false);
        assert!(
            text.starts_with(&format!("Cluster shop {verdict}")),
            "{text}"
        );
        assert!(text.lines().count() <= 25, "{text}");
    };
    assert_verdict("has not been created yet", |seen| {
        *seen = Observation::default()
    });
    assert_verdict("was never finished", |seen| {
        seen.history.initialised = false;
        seen.cluster = None;
    });
    assert_verdict("could not be fully observed", |seen| {
        seen.cluster = Some(Err(timeout_error()))
    });
    assert_verdict("has no etcd quorum", |seen| {
        let cluster = seen.cluster.as_mut().unwrap().as_mut().unwrap();
        for member in &mut cluster.members {
            member.healthy = false;
        }
    });
    assert_verdict("needs attention", |seen| {
        let report = seen.machines.values_mut().flatten().next().unwrap();
        report.certificates = Some(CertificateReport {
            expires_s: 0,
            age: CertificateAge::Expired,
        });
    });
}

#[test]
fn equal_problems_share_a_line_and_those_that_do_not_fit_are_counted() {
    let all_fail = |detail: fn(&str) -> String| {
        status_after(|seen, _| {
            for (id, report) in &mut seen.machines {
                *report = Err(ApiError::new(ErrorClass::Retryable, detail(id.as_str())));
            }
        })
    };
    let equal = render(&all_fail(|_| "refused".to_owned()), false);
    assert_eq!(equal.matches("refused").count(), 1, "{equal}");
    let status = all_fail(|id| format!("{id} {}refused", "very ".repeat(100)));
    let short = render(&status, false);
    assert!(short.lines().count() <= 25, "{short}");
    assert!(short.contains(" more; use --full\n  fix: check"), "{short}");
    let full = render(&status, true);
    assert_eq!(
        full.matches("refused").count(),
        status.observed.machines.len()
    );
}

#[test]
fn outdated_agents_and_pending_updates_are_warnings() {
    use serde_json::{from_value, json};
    let agent = |desired: Option<&str>| json!({"agents": [{"agent": "mesh", "installed": "a", "desired": desired}]});
    for (software, warning) in [
        (agent(Some("b")), "outdated mesh agent"),
        (agent(None), "it is unknown whether the agents are current"),
        (json!({"reboot_required": true}), "a reboot is pending"),
        (
            json!({"reload_required": ["quorate-balancer"]}),
            "quorate-balancer`",
        ),
    ] {
        let text = render_with_nodes(|seen, [_, worker]| {
            let report = seen.machines.get_mut(&worker.id).unwrap();
            report.as_mut().unwrap().software = from_value(software).unwrap();
        });
        assert!(
            text.contains("is healthy, with warnings") && text.contains(warning),
            "{text}"
        );
    }
}
