//! Results that must not depend on where a pod happens to run, or jump when a small workload is added.

use super::*;
use crate::availability::{AvailabilityOptions, SubjectKind, availability};
use crate::data::PlanningData;
use crate::failures::failure_table_for_search;
use crate::recovery::Elections;
use quorate_model::random::Seed;

const POOLS: [PoolOf<'static>; 3] = [
    ("w1", "a", "fsn1", 1, 4, None),
    ("w2", "b", "nbg1", 1, 16, None),
    ("w3", "c", "hel1", 1, 4, None),
];

#[test]
fn single_pod_is_lost_with_every_node_that_it_could_have() {
    let db = json!({"name": "db", "requests": {"cpu": 1}, "data": {"size": "1Gi"}});
    let mut tied = db.clone();
    tied["nodeSelector"] = json!({"quorate.dev/pool": "w3"});
    for (workload, expected) in [(db, [(0, 1); 3]), (tied, [(1, 1), (1, 1), (0, 0)])] {
        let design = design(&POOLS, &json!([workload]), &Value::Null);
        let mut elections = Elections::default();
        let table = failure_table_for_search(&design, Seed(1), &mut elections, &mut |_, _| ());
        let placed = ["w1/1", "w2/1", "w3/1"].map(|node| {
            let domain = design.domains.iter().find(|it| it.name.ends_with(node));
            let row = table.row_of(domain.expect("a node")).expect("a row");
            let served = &row.impact.workloads[0];
            (served.placed, served.placed_at_best)
        });
        assert_eq!(placed, expected);
    }
}

#[test]
fn small_workload_does_not_change_the_availability_of_another() {
    let minutes = |small: u32| {
        let mut workloads = vec![
            json!({"name": "web", "replicas": 3, "requests": {"cpu": "200m"}}),
            json!({"name": "large", "requests": {"cpu": 3}}),
        ];
        let tiny = |at| json!({"name": format!("s{at}"), "requests": {"cpu": "10m"}});
        workloads.extend((0..small).map(tiny));
        let design = design(&POOLS, &json!(workloads), &Value::Null);
        let options = AvailabilityOptions {
            samples: 0,
            outages: 0,
            sensitivity: false,
            ..AvailabilityOptions::default()
        };
        let subjects = availability(&design, &PlanningData::built_in(), &options).subjects;
        let web = subjects.iter().find(|it| it.kind == SubjectKind::Workload);
        web.expect("web is the first").minutes_per_year
    };
    // Six pods of the largest pod's size fit, but seven do not.
    let all = [0, 4, 5].map(minutes);
    assert!(
        all.iter().all(|it| (it / all[0] - 1.0).abs() < 1e-6),
        "{all:?}"
    );
}
