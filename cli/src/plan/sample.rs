//! Sample plans for the tests of the output formats.

use super::{Plan, PlanSource, ShownPlan, Verb};
use quorate_model::call::{AdapterId, BlockingBudget, BudgetCause};
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::data_guard::{DataTolerance, Disruption};
use quorate_reconcile::plan::{BlockedResource, DataEffect, Deviation, Reversibility, Step};
use quorate_reconcile::quorum::{FailureTolerance, MemberChange};

pub(super) fn step(verb: Verb, id: &str, kind: Kind, after: &[u32], settled: &[u32]) -> Step {
    Step {
        resource: ResourceId::new(id),
        kind,
        verb,
        adapter: AdapterId::Cluster,
        desired: None,
        reason: "absent".to_owned(),
        deviation: Some(Deviation::Absent(None)),
        after: after.to_vec(),
        settled: settled.to_vec(),
        reversible: quorate_reconcile::plan::reversibility(verb, kind),
        expected: quorate_reconcile::plan::expected_duration(verb, kind),
        deadline: quorate_reconcile::plan::deadline(verb, kind),
        change: None,
        tolerance: None,
        until: None,
        budgets: Vec::new(),
        data: None,
    }
}

pub(super) fn planned() -> ShownPlan {
    let member = "shop/htz-cp/2/etcd";
    let mut steps = vec![
        step(Verb::Create, "shop/htz-cp/2", Kind::Machine, &[], &[]),
        step(Verb::Create, "shop/htz-cp/2/host", Kind::Host, &[0], &[]),
        step(Verb::AddLearner, member, Kind::EtcdMember, &[1], &[]),
        step(Verb::Promote, member, Kind::EtcdMember, &[2], &[]),
        step(
            Verb::RemoveMember,
            "shop/htz-cp/1/etcd",
            Kind::EtcdMember,
            &[3],
            &[2],
        ),
    ];
    steps[3].change = Some(MemberChange::Promote(ResourceId::new("shop/htz-cp/2")));
    steps[3].tolerance = Some(FailureTolerance {
        voters: 4,
        healthy: 4,
    });
    steps[4].tolerance = Some(FailureTolerance {
        voters: 3,
        healthy: 3,
    });
    steps[4].reason = "not in the \"manifest\" \\ any more".to_owned();
    steps[4].deviation = None;
    assert_eq!(steps[4].reversible, Reversibility::Costly);
    let blocked = vec![BlockedResource::new(
        ResourceId::new("shop/aws-w/1"),
        "the API of aws does not answer".to_owned(),
    )];
    let plan = Plan {
        steps,
        blocked,
        tolerance: Some(FailureTolerance {
            voters: 3,
            healthy: 3,
        }),
        ..Plan::default()
    };
    ShownPlan {
        consequences: super::Consequences::default(),
        timing: None,
        cluster: "shop".to_owned(),
        source: PlanSource::Saved,
        plan,
        certificates: None,
        diskless_pools: Vec::new(),
        disk_warnings: Vec::new(),
        unfinished: None,
    }
}

/// A plan with a drain that a PodDisruptionBudget would block, followed by an update.
pub(super) fn with_blocked_drain() -> ShownPlan {
    let worker = "shop/w/1/worker";
    let mut steps = vec![
        step(Verb::Drain, worker, Kind::Worker, &[], &[]),
        step(Verb::Update, worker, Kind::Worker, &[0], &[]),
    ];
    steps[0].reason = "its pods move away".to_owned();
    steps[0].deviation = None;
    steps[0].budgets = vec![BlockingBudget {
        name: "default/db".to_owned(),
        cause: BudgetCause::Never,
    }];
    let mut planned = with_steps(0);
    planned.plan.steps = steps;
    planned
}

/// A plan that deletes a worker with one replica of one volume and the only replica of another.
pub(super) fn with_data() -> ShownPlan {
    let tolerance = |good: u32| DataTolerance {
        writable: good as i32 - 1,
        durable: good as i32 - 1,
        weakest: "shop/db".to_owned(),
        good,
        desired: 3,
    };
    let mut planned = with_blocked_drain();
    planned.plan.data_tolerance = Some(tolerance(3));
    planned.plan.steps[1] = Step {
        data: Some(Box::new(DataEffect {
            disruption: Disruption::Destroy,
            tolerance: Some(tolerance(2)),
            lost: vec!["shop/cache".to_owned()],
            interrupted: Vec::new(),
        })),
        ..step(Verb::Delete, "shop/w/1", Kind::Machine, &[0], &[])
    };
    planned
}

pub(super) fn with_steps(steps: u32) -> ShownPlan {
    let step = |n: u32| {
        let before: Vec<u32> = (0..n.min(9)).collect();
        step(
            Verb::Create,
            &format!("shop/w/{n}"),
            Kind::Machine,
            &before,
            &[],
        )
    };
    let plan = Plan {
        steps: (0..steps).map(step).collect(),
        ..Plan::default()
    };
    ShownPlan {
        consequences: super::Consequences::default(),
        timing: None,
        cluster: "shop".to_owned(),
        source: PlanSource::Nothing,
        plan,
        certificates: None,
        diskless_pools: Vec::new(),
        disk_warnings: Vec::new(),
        unfinished: None,
    }
}
