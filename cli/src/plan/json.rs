//! Renders a plan as JSON. Durations are in milliseconds, and indices start at 0.

use super::{PlanSource, PlanTotals, ShownPlan};
use quorate_model::call::{AdapterId, BlockingBudget, CertificateReport, Verb};
use quorate_model::resource::{Kind, Resource};
use quorate_reconcile::data_guard::DataTolerance;
use quorate_reconcile::plan::{
    BlockedResource, DataEffect, PlanOverview, Reversibility, Step, WaitCondition,
};
use quorate_reconcile::quorum::FailureTolerance;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Serialize)]
struct PlanJson<'a> {
    cluster: &'a str,
    /// The unfinished operations, if the real world was observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    unfinished: Option<&'a serde_json::Value>,
    /// Whether the plan starts from an observation. Otherwise it assumes that nothing exists.
    observed: bool,
    changes: bool,
    /// 16 hexadecimal digits. Two plans have the same fingerprint if they have the same steps in the same order.
    fingerprint: String,
    /// The machines that are created and deleted, the affected data, and the irreversible steps.
    overview: &'a PlanOverview,
    /// The egress cost of volume moves.
    #[serde(skip_serializing_if = "Option::is_none")]
    egress: Option<&'a serde_json::Value>,
    etcd: Option<EtcdJson>,
    /// The failure tolerance of the replicated volumes, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<&'a DataTolerance>,
    timing: Option<EtcdTimingJson>,
    /// When the first control plane certificate expires, and whether it is due for renewal.
    #[serde(skip_serializing_if = "Option::is_none")]
    certificates: Option<CertificateReport>,
    steps: Vec<StepJson<'a>>,
    held: &'a [BlockedResource],
    /// Firewalls that someone else has restricted further, each with the difference.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    closed: &'a [BlockedResource],
    /// Machines whose reboots and security updates are postponed, each with the reason.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    later: &'a [BlockedResource],
    /// Add-ons, and objects of add-ons, that were removed from the manifest but remain in the cluster.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    kept: &'a [BlockedResource],
    /// Machines whose local volumes are lost.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    lost_volumes: &'a [BlockedResource],
    /// Always empty. The field is part of the released format.
    without_adapter: &'a [String],
    /// Warnings about disks that are missing from existing machines, or that have outlived their machines.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    disk_warnings: &'a [String],
    totals: TotalsJson,
}

#[derive(Serialize)]
struct StepJson<'a> {
    index: usize,
    verb: Verb,
    resource: &'a str,
    kind: Kind,
    lane: &'a AdapterId,
    reason: &'a str,
    /// Steps that must have succeeded before this one.
    after: &'a [u32],
    /// Steps that must have finished before this one, even if they failed.
    settled: &'a [u32],
    reversibility: Reversibility,
    expected_ms: u64,
    deadline_ms: u64,
    until: Option<WaitCondition>,
    /// PodDisruptionBudgets that would block this drain.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    budgets: &'a [BlockingBudget],
    /// etcd after this step, if the step changes the membership.
    etcd: Option<EtcdJson>,
    /// The step's effect on the volume replicas on its machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<&'a DataEffect>,
    desired: Option<&'a Resource>,
}

#[derive(Serialize)]
struct EtcdJson {
    voters: u32,
    healthy: u32,
    /// Healthy voters beyond a quorum; negative if there is no quorum.
    tolerates: i64,
}

/// The heartbeat interval and election timeout of etcd.
#[derive(Serialize)]
struct EtcdTimingJson {
    heartbeat_ms: u64,
    election_ms: u64,
    reason: String,
}

#[derive(Serialize)]
struct TotalsJson {
    steps: usize,
    by_verb: BTreeMap<Verb, usize>,
    critical_path_ms: u64,
    sum_ms: u64,
}

/// Renders the plan as indented JSON with a trailing newline.
pub(super) fn json(shown: &ShownPlan) -> String {
    let plan = &shown.plan;
    let totals = PlanTotals::of(plan);
    let report = PlanJson {
        cluster: &shown.cluster,
        unfinished: shown.unfinished.as_ref(),
        observed: shown.source != PlanSource::Nothing,
        changes: !plan.is_empty(),
        fingerprint: format!("{:016x}", plan.fingerprint()),
        overview: &shown.consequences.overview,
        egress: shown.consequences.egress.as_ref().map(|(_, json)| json),
        etcd: plan.tolerance.map(etcd),
        data: plan.data_tolerance.as_ref(),
        timing: shown.timing.as_ref().map(|timing| EtcdTimingJson {
            heartbeat_ms: timing.heartbeat.as_ms(),
            election_ms: timing.election.as_ms(),
            reason: timing.reason(),
        }),
        certificates: shown.certificates,
        steps: plan.steps.iter().enumerate().map(step_json).collect(),
        held: &plan.blocked,
        closed: &plan.closed,
        later: &plan.postponed,
        kept: &plan.kept,
        lost_volumes: &plan.lost_volumes,
        without_adapter: &[],
        disk_warnings: &shown.disk_warnings,
        totals: TotalsJson {
            steps: plan.steps.len(),
            by_verb: totals.by_verb,
            critical_path_ms: totals.critical_path.as_ms(),
            sum_ms: totals.sequential.as_ms(),
        },
    };
    let mut text = serde_json::to_string_pretty(&report).expect("a plan is plain data");
    text.push('\n');
    text
}

fn step_json((index, step): (usize, &Step)) -> StepJson<'_> {
    StepJson {
        index,
        verb: step.verb,
        resource: step.resource.as_str(),
        kind: step.kind,
        lane: &step.adapter,
        reason: &step.reason,
        after: &step.after,
        settled: &step.settled,
        reversibility: step.reversible,
        expected_ms: step.expected.as_ms(),
        deadline_ms: step.deadline.as_ms(),
        until: step.until,
        budgets: &step.budgets,
        etcd: step.tolerance.map(etcd),
        data: step.data.as_deref(),
        desired: step.desired.as_deref(),
    }
}

fn etcd(tolerance: FailureTolerance) -> EtcdJson {
    let FailureTolerance { voters, healthy } = tolerance;
    EtcdJson {
        voters,
        healthy,
        tolerates: tolerance.spare_voters(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn json_of_a_plan() {
        let value: serde_json::Value = serde_json::from_str(&json(&sample::planned())).unwrap();
        assert_eq!(value["totals"]["steps"], 5);
        assert_eq!(value["changes"], true);
        let step = serde_json::to_string_pretty(&value["steps"][4]).unwrap();
        insta::assert_snapshot!(step);
    }

    #[test]
    fn json_names_the_claims_that_lose_their_data() {
        let value: serde_json::Value = serde_json::from_str(&json(&sample::with_data())).unwrap();
        assert_eq!(value["data"]["writable"], 2);
        assert_eq!(
            value["steps"][1]["data"]["lost"],
            serde_json::json!(["shop/cache"])
        );
    }

    #[test]
    fn json_names_budgets_only_beside_their_drain() {
        let value: serde_json::Value =
            serde_json::from_str(&json(&sample::with_blocked_drain())).unwrap();
        let expected = serde_json::json!([{"name": "default/db", "cause": "never"}]);
        assert_eq!(value["steps"][0]["budgets"], expected);
        assert_eq!(value["steps"][1].get("budgets"), None);
    }
}
