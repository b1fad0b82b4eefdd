pub(crate) mod fixture;

use self::fixture::*;
use crate::{Assessment, Check, ImpactReport, LossOptions, LossVerdict};
use quorate_kubernetes::software::Requirements;
use serde_json::json;

#[test]
fn quorum_in_one_zone_does_not_survive() {
    let on = |nodes| {
        let rabbitmq = stateful("queue/jobs").labels("app.kubernetes.io/component=rabbitmq");
        small().run(rabbitmq.disks(), nodes).assess()
    };
    let found = on("a1 a2 c1");
    expect(&found, &["zone-a StatefulSet queue/jobs"]);
    expect_cause(&found, "zone-a", "jobs", "1 of 3 RabbitMQ members");
    expect(&on("a1 b1 c1"), &[]);
    // Two pending members count toward the size of the majority.
    let found = on("a1 b1 c1  ");
    expect_verdict(&found, "node-b1", "jobs", LossVerdict::DoesNotSurvive);
}

#[test]
fn unknown_set_that_loses_half_does_not_pass_until_its_need_is_declared() {
    let ledger = || stateful("shop/ledger").disks();
    let with = |app| small().run(app, "a1 a2 b1 c1").assess();
    expect(&with(ledger()), &["zone-a StatefulSet shop/ledger?"]);
    expect(
        &with(ledger().declare("needs", "majority")),
        &["zone-a StatefulSet shop/ledger"],
    );
    expect(&with(ledger().declare("needs", "50%")), &[]);
    let misspelled = with(ledger().declare("needs", "most"));
    assert_eq!(misspelled.verdict, LossVerdict::Unknown);
    expect_cause(&misspelled, "node-b1", "ledger", "but it is `most`");
    let too_many = with(ledger().declare("needs", "5"));
    expect_cause(&too_many, "node-b1", "ledger", "only 4");
}

/// In the lab, writes stopped for 83 s with the operator on a surviving node. The worst case must not
/// be shorter than that, nor more than 20% longer.
#[test]
fn cloudnative_pg_fails_over_as_in_the_lab() {
    let found = small().cloudnative_pg("a1 b1 c1", "b1").assess();
    expect(&found, &[]);
    for loss in ["node-a1", "zone-a"] {
        let seconds = hit(&found, loss, "db/orders").back_after_seconds.unwrap();
        assert!((83..=83 * 120 / 100).contains(&seconds), "{seconds}");
    }
    assert!(found.blocked_drains.is_empty());
}

#[test]
fn cloudnative_pg_needs_its_operator_and_a_standby() {
    let found = small().cloudnative_pg("a1 b1 c1", "a1").assess();
    expect_seconds(&found, "node-a1", "db/orders", 385 + 42);
    let found = small().cloudnative_pg("a1 b1 c1", "").assess();
    expect_verdict(&found, "node-a1", "db/orders", LossVerdict::Unknown);
    let found = small().cloudnative_pg("a1", "b1").assess();
    expect_verdict(&found, "zone-a", "db/orders", LossVerdict::DoesNotSurvive);
    assert_eq!(found.blocked_drains[0].budget, "db/orders-primary");
}

#[test]
fn role_of_unknown_software_is_unknown_until_its_failover_is_declared() {
    let with = |app| {
        small()
            .run(app, "a1:role=leader b1 c1")
            .service("db/write", "role=leader")
            .assess()
    };
    expect(
        &with(stateful("db/store")),
        &["node-a1 Service db/write?", "zone-a Service db/write?"],
    );
    let found = with(stateful("db/store").declare("failover", "2m"));
    expect(&found, &[]);
    expect_seconds(&found, "node-a1", "db/store", 120);
    let first = "statefulset.kubernetes.io/pod-name=store-0";
    let fixed = small()
        .run(stateful("db/store"), &format!("a1:{first} b1 c1"))
        .service("db/write", first);
    assert_eq!(fixed.assess().verdict, LossVerdict::DoesNotSurvive);
}

#[test]
fn kafka_is_evaluated_by_role_across_node_pools_and_not_by_its_budget() {
    let spread = small().kafka("a1 b1 c1", "a2 b1 c1");
    expect(&spread.assess(), &[]);
    let strict = LossOptions {
        strict_budgets: true,
        ..LossOptions::default()
    };
    assert_eq!(
        spread.assess_with(&strict).verdict,
        LossVerdict::DoesNotSurvive
    );
    let found = small().kafka("a1 b1 c1", "a1 a2 c1").assess();
    expect(&found, &["zone-a Kafka kafka/events"]);
    let found = small().kafka("a1 a2 c1", "a1 b1 c1").assess();
    expect(&found, &["zone-a Kafka kafka/events?"]);
}

#[test]
fn share_of_pods_is_required_only_on_request() {
    let web = || deployment("shop/web").cpu(3);
    let with = |app, field, pods| {
        small()
            .run(app, "a1 a2 b1 c1")
            .budget("shop/web", "app=web", field, pods)
    };
    let paced = with(web(), "maxUnavailable", 1);
    expect(&paced.assess(), &[]);
    let most = LossOptions {
        min_available: Some(75),
        ..LossOptions::default()
    };
    expect(&paced.assess_with(&most), &["zone-a Deployment shop/web"]);
    let mut misspelled = paced;
    misspelled.0.last_mut().unwrap()["metadata"]["annotations"] =
        json!({"quorate.dev/budget": "yes"});
    assert_eq!(misspelled.assess().verdict, LossVerdict::Unknown);
    let unmet = ["zone-a PodDisruptionBudget shop/web"];
    let declared = with(web().declare("budget", "required"), "maxUnavailable", 1);
    expect(&declared.assess(), &unmet);
    expect(&with(web(), "minAvailable", 3).assess(), &unmet);
    let declared = with(web().declare("budget", "drains"), "minAvailable", 3);
    expect(&declared.assess(), &[]);
}

#[test]
fn pods_that_are_meant_to_vanish_are_a_note() {
    let port = |port: u16| json!({"containers": [{"ports": [{"hostPort": port}]}]});
    let manager = "longhorn.io/component=instance-manager";
    let dump = small()
        .run(
            app("v1/Pod", "ci/runner").pod(json!({"restartPolicy": "Never"})),
            "b1",
        )
        .run(app("apps/v1/DaemonSet", "gpu/dcgm").pod(port(9400)), "c1")
        .service("gpu/dcgm-exporter", "app=dcgm")
        .run(
            deployment("spare/pause")
                .pod(json!({"priority": -10}))
                .in_zone_a(),
            "a1",
        )
        .run(
            app("longhorn.io/v1beta2/InstanceManager", "longhorn/a1").labels(manager),
            "a1",
        )
        .budget("longhorn/a1", manager, "minAvailable", 1);
    let found = dump.assess();
    expect(&found, &[]);
    assert!(found.blocked_drains.is_empty());
    let mut assumptions = found.assumptions.iter();
    assert!(assumptions.any(|it| it.contains("Pod ci/runner-0")));
    for needed in [
        dump.clone().service("ci/api", "app=runner"),
        dump.clone().run(app("v1/Pod", "shop/bare"), "a1"),
        dump.run(
            app("apps/v1/DaemonSet", "edge/ingress").pod(port(443)),
            "a1",
        ),
    ] {
        assert_eq!(needed.assess().verdict, LossVerdict::DoesNotSurvive);
    }
}

#[test]
fn file_overrides_annotations_and_names_entries_without_effect() {
    let dump = small()
        .run(deployment("shop/web").declare("rto", "2m"), "a1")
        .service("shop/front", "app=web");
    expect(
        &dump.assess(),
        &["node-a1 Deployment shop/web", "zone-a Deployment shop/web"],
    );
    let requirements =
        Requirements::read("workloads: [{match: shop, rto: 7m}, {match: web, needs: 9}]").unwrap();
    let found = dump.assess_with(&LossOptions {
        requirements,
        ..LossOptions::default()
    });
    expect(&found, &[]);
    assert!(found.cautions[0].ends_with("match no workload (did you mean `shop/web`?)."));
    assert_eq!(strict_verdict(&found), LossVerdict::Unknown);
    assert_eq!(found.verdict, LossVerdict::Survives);
}

fn strict_verdict(found: &Assessment) -> LossVerdict {
    let check = Check {
        fail_on_unknown: true,
        ..Check::default()
    };
    ImpactReport::checked(found, "dump", &[], check).verdict()
}

#[test]
fn requirement_for_a_workload_that_is_scaled_to_zero_passes_a_strict_check() {
    let idle = deployment("shop/idle").with(json!({"replicas": 0}));
    let found = small().and(idle.0).assess_with(&LossOptions {
        requirements: Requirements::read("workloads: [{match: shop/idle, rto: 1m}]").unwrap(),
        ..LossOptions::default()
    });
    assert_eq!(strict_verdict(&found), LossVerdict::Survives);
}

#[test]
fn ignore_takes_patterns_and_says_when_one_matches_nothing() {
    let dump = small().kafka("a1 b1 c1", "a1 a2 c1");
    let with = |it: &str| {
        dump.assess_with(&LossOptions {
            ignored: vec![it.to_owned()],
            ..LossOptions::default()
        })
    };
    for pattern in [
        "default,kafka",
        "kafka/*",
        "Kafka kafka/events",
        "*/events-controller-*",
    ] {
        let found = with(pattern);
        expect(&found, &[]);
        assert!(!found.cautions.concat().contains("--ignore"), "{pattern}");
    }
    let found = with("kafak");
    assert_eq!(found.verdict, LossVerdict::DoesNotSurvive);
    assert_eq!(
        found.cautions[0],
        "`--ignore kafak` matches nothing (did you mean `kafka`?)."
    );
}

#[test]
fn change_that_is_appended_to_a_dump_does_not_pass() {
    let dump = small().run(deployment("shop/web"), "a1 b1");
    let found = dump
        .and(deployment("shop/web").in_zone_a().0)
        .and(stateful("shop/ledger").0)
        .assess();
    assert_eq!(found.verdict, LossVerdict::Unknown);
    for name in ["web", "ledger"] {
        expect_cause(&found, "zone-a", name, "--overlay");
    }
}
