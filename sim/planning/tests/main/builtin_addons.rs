//! Built-in add-ons work for as long as etcd has a quorum.

use crate::common::table_of;
use crate::small_cluster::small_cluster;
use quorate_planning::failures::impact::ImpactLevel::{Degraded, Down, Unaffected};
use serde_json::json;

#[test]
fn builtin_addons_survive_one_provider_and_not_two() {
    let kubernetes = json!({"version": "1.35.2", "localStorage": {}, "metricsServer": {}});
    let design = small_cluster(&json!({"kubernetes": kubernetes}));
    let table = table_of(&design);
    let one = table
        .domains
        .iter()
        .find(|it| it.impact.etcd.unwrap().left == 2);
    let two = table.pairs.iter().find(|it| !it.impact.has_quorum());
    for (row, expected) in [(one, [Unaffected; 2]), (two, [Degraded, Down])] {
        let addons = &row.unwrap().impact.builtin_addons;
        assert_eq!(
            [addons["local-storage"], addons["metrics-server"]],
            expected
        );
        assert!(!addons.contains_key("network-policy"));
    }
}
