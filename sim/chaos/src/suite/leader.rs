//! Failures of the etcd leader, one for each way in which followers notice a failed leader.

use super::scenario::{Failure, FailureCourse};
use quorate_manifest::manifest::Role;
use quorate_model::topology::Topology;
use serde_json::{Value, json};

struct LeaderFailure {
    name: &'static str,
    title: &'static str,
    course: FailureCourse,
    /// Whether the failure applies only if etcd has more than one member.
    needs_others: bool,
    fault: Value,
}

pub(super) fn failures(topology: &Topology) -> Vec<Failure> {
    let has_other_members = topology.with_role(Role::ControlPlane).count() > 1;
    let possible = leader_failures().into_iter();
    let possible = possible.filter(|one| has_other_members || !one.needs_others);
    let failure = |one: LeaderFailure| Failure {
        name: one.name.to_owned(),
        title: one.title.to_owned(),
        course: one.course,
        faults: vec![one.fault],
        changes: Vec::new(),
    };
    possible.map(failure).collect()
}

fn leader_failures() -> [LeaderFailure; 4] {
    let leader = json!({"role": "control-plane", "pick": "leader"});
    [
        LeaderFailure {
            name: "leader-killed",
            title: "etcd leader killed",
            course: FailureCourse::Repaired,
            needs_others: false,
            fault: json!({"do": "process.kill", "process": "etcd", "where": leader}),
        },
        LeaderFailure {
            name: "leader-frozen",
            title: "etcd leader frozen",
            course: FailureCourse::Survived,
            needs_others: false,
            fault: json!({"do": "process.pause", "process": "etcd", "where": leader}),
        },
        LeaderFailure {
            name: "leader-disk-slow",
            title: "etcd leader on a slow disk",
            course: FailureCourse::Survived,
            needs_others: true,
            fault: json!({"do": "disk.slow", "factor": 1_000, "where": leader}),
        },
        LeaderFailure {
            name: "leader-deaf",
            title: "etcd leader can send but not receive",
            course: FailureCourse::Survived,
            needs_others: true,
            fault: json!({
                "do": "net.partition", "between": [leader, {"role": "control-plane"}],
                "symmetric": false,
            }),
        },
    ]
}
