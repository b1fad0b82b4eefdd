//! Tests of workloads whose data is lost with their pods.

use super::tests::fixture::*;
use crate::{CauseKind, LossOptions, LossVerdict, fixes};

fn in_cloud() -> Dump {
    Dump::new().nodes("a1 a2 b1 b2 c1 c2", "aws", "quorate.dev/pool=all")
}

fn postgres() -> App {
    stateful("shop/db").image("postgres:17")
}

#[test]
fn database_without_a_volume_loses_its_data_in_a_failure_and_in_an_upgrade() {
    let dump = in_cloud().run(postgres(), "a1");
    let found = dump.assess();
    for loss in ["node-a1", "upgrade-all"] {
        let hit = hit(&found, loss, "shop/db");
        assert_eq!(hit.verdict, LossVerdict::DoesNotSurvive);
        assert_eq!(hit.cause_kind, CauseKind::DataLost);
        let cause = "StatefulSet shop/db loses its data: it has no persistent volume";
        assert_eq!(hit.cause, cause);
    }
    let advice = &fixes(&read(&dump.0), &LossOptions::default(), &found)[0].summary;
    assert!(advice.contains("a persistent volume, or set the annotation `quorate.dev/data`"));
    for repaired in [postgres().disks(), postgres().declare("data", "disposable")] {
        let found = in_cloud().run(repaired, "a1").assess();
        for loss in ["node-a1", "upgrade-all"] {
            expect_verdict(&found, loss, "shop/db", LossVerdict::Survives);
        }
    }
}

#[test]
fn only_servers_of_databases_have_data_unless_it_is_declared() {
    let lost = ["node-a1 Deployment shop/db", "zone-a Deployment shop/db"];
    let with = |app| in_cloud().run(app, "a1");
    let image = |name| deployment("shop/db").image(name);
    let served = |name| with(image(name)).service("shop/db", "app=db");
    expect(&with(image("mongo")).assess(), &[]);
    expect(&served("mongo").assess(), &lost);
    expect(&served("redis").assess(), &[]);
    let declared = with(image("redis").declare("data", "required"));
    expect(&declared.assess(), &lost);
}

#[test]
fn remaining_pod_has_the_data_only_if_it_is_known_to_be_a_replica() {
    let on = |app, nodes| in_cloud().run(app, nodes).assess();
    let found = on(postgres(), "a1 b1 c1");
    assert_eq!(found.verdict, LossVerdict::Unknown);
    expect_cause(&found, "node-a1", "shop/db", "quorate.dev/needs");
    let replicated = || postgres().declare("needs", "1");
    expect(&on(replicated(), "a1 b1 c1"), &[]);
    expect(&on(replicated(), "a1 a2"), &["zone-a StatefulSet shop/db"]);
}
