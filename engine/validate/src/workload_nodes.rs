//! Validates the fields that select a workload's nodes: tolerations, priority and extended resources.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{TolerationOperator, Workload};
use quorate_model::scheduling::{NodeSite, pod_template, pool_node};
use quorate_placement::Cluster;
use std::collections::BTreeMap;

/// Higher priorities are reserved for Kubernetes' own PriorityClasses.
const HIGHEST_PRIORITY: i32 = 1_000_000_000;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        check_resource_names(&path, &pool.extended_resources, found);
    }
    for (path, workload) in view.workloads() {
        check_resource_names(&path, &workload.extended_resources, found);
        check_tolerations(&path, workload, found);
        check_volumes(view, &path, workload, found);
        if workload.priority > Some(HIGHEST_PRIORITY) {
            let message = "this priority is reserved for Kubernetes";
            found.push(
                Finding::error("priority-reserved", &path.field("priority"), message)
                    .fix(format!("use {HIGHEST_PRIORITY} at most")),
            );
        }
    }
}

fn check_resource_names(path: &Path, resources: &BTreeMap<String, u64>, found: &mut Vec<Finding>) {
    for name in resources.keys().filter(|name| !name.contains('/')) {
        let message = format!("`{name}` is not the name of an extended resource");
        let path = path.field("extendedResources");
        found.push(
            Finding::error("extended-resource-name", &path, message)
                .fix("write it with its domain, as its device plugin does: nvidia.com/gpu"),
        );
    }
}

fn check_tolerations(path: &Path, workload: &Workload, found: &mut Vec<Finding>) {
    for (path, toleration) in with_paths(path.field("tolerations"), &workload.tolerations) {
        let key = &toleration.key;
        let has_value = !toleration.value.is_empty();
        let (message, fix) = if key.is_empty() || key.starts_with("node.kubernetes.io/") {
            (
                "a workload can only tolerate taints of pools",
                "name the key of a pool's taint",
            )
        } else if has_value && toleration.operator == TolerationOperator::Exists {
            (
                "a toleration with `Exists` must not have a value",
                "remove the value or the operator",
            )
        } else {
            continue;
        };
        found.push(Finding::error("toleration-invalid", &path, message).fix(fix));
    }
}

/// Volumes can be only on untainted workers, because the storage system's own pods tolerate no taints.
fn check_volumes(
    view: ManifestView<'_>,
    path: &Path,
    workload: &Workload,
    found: &mut Vec<Finding>,
) {
    let mut template = pod_template(view.manifest, workload);
    if !workload.is_stateful() || template.tolerations.is_empty() {
        return;
    }
    let mut cluster = Cluster::default();
    template
        .node_selector
        .retain(|key, _| !key.starts_with("topology.") && !key.ends_with("/hostname"));
    let template = cluster.add_template(template);
    let pools = view.spec.node_pools.iter();
    let eligible = pools.filter(|pool| !pool.takes_pods()).find(|pool| {
        let site = NodeSite {
            machine: &pool.name,
            region: "",
            zone: "",
            machine_type: None,
        };
        let node = cluster.add_node(pool_node(view.manifest, pool, &site));
        cluster.is_eligible(template, node)
    });
    found.extend(eligible.map(|pool| {
        let message = format!(
            "`{}` has data and may run in the tainted pool `{}`",
            workload.name, pool.name
        );
        let path = path.field("tolerations");
        Finding::error("volume-on-tainted-node", &path, message)
        .why(
            "Quorate supports volumes only on worker nodes without a NoSchedule or NoExecute taint",
        )
        .fix("give the pool a label and a PreferNoSchedule taint, and select it with nodeSelector")
    }));
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let tolerations = "workloads/0/tolerations";
        let control_plane = json!([{"key": "node-role.kubernetes.io/control-plane"}]);
        vec![
            case("priority-reserved", "workloads/0/priority", 1_000_000_001),
            case(
                "extended-resource-name",
                "nodePools/3/extendedResources",
                json!({"gpu": 1}),
            ),
            case(
                "toleration-invalid",
                tolerations,
                json!([{"key": "node.kubernetes.io/unreachable"}]),
            ),
            case(
                "toleration-invalid",
                tolerations,
                json!([{"key": "a", "operator": "Exists", "value": "b"}]),
            ),
            case(
                "volume-on-tainted-node",
                "workloads/1/tolerations",
                control_plane.clone(),
            ),
            RuleCase::clean(tolerations, control_plane),
            case(
                "workload-fits-nowhere",
                "workloads/0/nodeSelector",
                json!({"no": "such"}),
            ),
            case(
                "workload-fits-nowhere",
                "workloads/0/extendedResources",
                json!({"nvidia.com/gpu": 1}),
            ),
        ]
    }

    #[test]
    fn rules_for_the_choice_of_nodes_report_their_codes() {
        assert_codes(cases());
    }
}
