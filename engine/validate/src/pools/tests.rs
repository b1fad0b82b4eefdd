//! A failing manifest for each rule about node pools.

use crate::rule_cases::{RuleCase, assert_codes, case};
use serde_json::{Value, json};

pub(crate) fn cases() -> Vec<RuleCase> {
    let scaled = json!({"min": 1, "max": 3});
    let sizes = vec![
        case("pool-size-missing", "nodePools/6/count", Value::Null).with("load-balancer-empty"),
        case("pool-size-twice", "nodePools/4/autoscale", scaled.clone()),
        case("pool-empty", "nodePools/4/count", 0)
            .with("storage-replicas-exceed-domains")
            .with("preference-without-workers")
            .with_warning(),
        case(
            "pool-empty",
            "nodePools/5/autoscale",
            json!({"min": 0, "max": 0}),
        )
        .with("storage-replicas-exceed-domains")
        .with_error(),
        case(
            "autoscale-inverted",
            "nodePools/5/autoscale",
            json!({"min": 7, "max": 6}),
        ),
        case("autoscale-not-of-workers", "nodePools/0/count", Value::Null)
            .and_set("nodePools/0/autoscale", scaled.clone()),
        case("autoscale-not-of-workers", "nodePools/6/count", Value::Null)
            .and_set("nodePools/6/autoscale", scaled),
        case("pool-too-large", "nodePools/4/count", 4_000_000_000u32)
            .with("mesh-too-small")
            .with("pods-too-small")
            .with("provider-network-too-small")
            .with("provider-network-full"),
    ];
    let zone = "eu-central-1a";
    let zones =
        case("zone-twice", "nodePools/1/zones", json!([zone])).and_set("nodePools/1/zone", zone);
    let gpus = json!({"type": "nvidia-tesla-t4", "count": 1});
    let gpus = case("gpus-not-attachable", "nodePools/5/gpus", gpus);
    let all = sizes.into_iter().chain([zones, gpus]);
    all.chain(role_cases()).chain(system_disk_cases()).collect()
}

fn system_disk_cases() -> Vec<RuleCase> {
    let [rack, hetzner, aws] = [3, 4, 5].map(|at| format!("nodePools/{at}/systemDisk"));
    let fixed = |size: &str| case("system-disk-fixed", &hetzner, size);
    vec![
        RuleCase::clean(&aws, "500Gi"),
        RuleCase::clean(&hetzner, "160G"),
        case("system-disk-too-small", &aws, "100"),
        case("static-field-ignored", &rack, "100Gi"),
        fixed("161G").with_error(),
        fixed("100Gi")
            .and_set("nodePools/4/machineTypes", json!(["cx33"]))
            .with_error(),
        fixed("100Gi")
            .and_set("nodePools/4/machineType", "future-type")
            .and_set(
                "nodePools/4/capacity",
                json!({"cpu": "8", "memory": "16Gi"}),
            )
            .with("unknown-machine-type")
            .with_warning(),
    ]
}

fn role_cases() -> Vec<RuleCase> {
    let hosts = json!([{"address": "203.0.113.20"}]);
    vec![
        case("roles-missing", "nodePools/4/roles", json!([]))
            .with("storage-replicas-exceed-domains")
            .with("preference-without-workers"),
        case("roles-without-kubernetes", "kubernetes", Value::Null)
            .with("needs-kubernetes")
            .with_error(),
        case("role-twice", "nodePools/4/roles/-", "worker"),
        case("spot-control-plane", "nodePools/1/spot", true),
        case("spot-load-balancer", "nodePools/7/spot", true),
        case("hosts-outside-static", "nodePools/4/hosts", hosts).with("pool-size-twice"),
        case("region-missing", "nodePools/7/region", Value::Null),
        case(
            "machine-type-missing",
            "nodePools/7/machineType",
            Value::Null,
        ),
        case("image-missing", "nodePools/7/image", Value::Null),
        case("hosts-missing", "nodePools/3/hosts", Value::Null).and_set("nodePools/3/count", 2),
        case("static-field-ignored", "nodePools/3/image", "ubuntu-24.04"),
        case(
            "load-balancer-behind-nat",
            "nodePools/3/hosts/0/behindNat",
            true,
        )
        .and_set("nodePools/3/roles/-", "load-balancer"),
        case("zero", "nodePools/4/disks/0/size", "0").with("volume-exceeds-disks"),
        case("zero", "nodePools/3/capacity/cpu", "0"),
        case("no-control-plane", "nodePools/0/roles", json!(["worker"]))
            .and_set("nodePools/1/roles", json!(["worker"]))
            .and_set("nodePools/2/roles", json!(["worker"]))
            .with("role-without-targets"),
        case("no-worker", "nodePools/3/roles", json!(["load-balancer"]))
            .and_set("nodePools/4", Value::Null)
            .and_set("nodePools/4", Value::Null)
            .with("role-without-targets")
            .with("unused-load-balancer-pool")
            .with("storage-replicas-exceed-domains")
            .with("preference-without-workers"),
    ]
}

#[test]
fn pool_rules_report_their_codes() {
    assert_codes(cases());
}

#[test]
fn pools_without_nodes_are_neither_control_plane_nor_backends() {
    let no_control_plane = case("no-control-plane", "nodePools/0/count", 0)
        .and_set("nodePools/1/count", 0)
        .and_set("nodePools/2/count", 0)
        .with("role-without-targets");
    let targets = "loadBalancers/1/roles/0/targetPools";
    let no_backend = case("role-without-targets", targets, json!(["workers-htz"]))
        .and_set("nodePools/4/count", 0)
        .with("storage-replicas-exceed-domains")
        .with("preference-without-workers");
    let cases = [no_control_plane, no_backend].map(|it| it.with("pool-empty").with_error());
    assert_codes(cases.into());
}
