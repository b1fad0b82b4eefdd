use crate::rule_cases::{RuleCase, assert_codes, case, edit, shipped_manifest};
use crate::validate;
use serde_json::{Value, json};

const DNS_CHECK: &str = "dns/0/healthCheck";
const REPLICAS: &str = "workloads/0/replicas";

pub(crate) fn cases() -> Vec<RuleCase> {
    let check = |interval: &str| json!({"interval": interval, "timeout": interval});
    let unplaced = "workloads-exceed-capacity";
    vec![
        case("too-often", DNS_CHECK, check("99ms")).with_error(),
        RuleCase::clean(DNS_CHECK, check("100ms")),
        case("too-large", REPLICAS, 4_000_000_000_u32)
            .with(unplaced)
            .with_error(),
        // The other workload has two pods.
        case("too-large", REPLICAS, 149_999).with(unplaced),
        case(unplaced, REPLICAS, 149_998),
    ]
}

#[test]
fn limits_report_their_codes() {
    assert_codes(cases());
}

#[test]
fn absurd_values_are_rejected_at_their_path() {
    let (long, fast, large) = (json!("200000d"), json!("1000000000/s"), json!("9000Ti"));
    let refused = |edits: &[(&str, Value)], place: &str| {
        let mut document = serde_json::to_value(shipped_manifest("three-clouds.yaml")).unwrap();
        for (path, value) in edits {
            edit(&mut document, path, value.clone());
        }
        let mut found = validate(&serde_json::from_value(document).unwrap());
        found.retain(|one| ["too-large", "too-often"].contains(&one.code));
        let places = found.iter().map(|one| one.path.as_str().replace(']', ""));
        let places: Vec<_> = places.map(|at| at.replace(['[', '.'], "/")).collect();
        assert_eq!(places, [format!("spec/{place}")]);
    };
    for (path, value) in [
        ("nodePools/3/capacity/cpu", json!(4_000_000)),
        ("nodePools/3/capacity/memory", large.clone()),
        ("nodePools/4/disks/0/size", large.clone()),
        ("workloads/0/requests/memory", large.clone()),
        ("workloads/0/traffic/rate", fast.clone()),
        ("workloads/0/traffic/perPod", fast.clone()),
        ("workloads/0/traffic/response", large.clone()),
        ("workloads/1/data/size", large.clone()),
        ("workloads/1/data/writes", fast),
        ("workloads/1/data/writeSize", large),
        ("loadBalancers/0/healthCheck/interval", json!("1ms")),
        ("loadBalancers/0/healthCheck/timeout", long.clone()),
        ("dns/0/healthCheck/interval", long.clone()),
        ("resilience/rto", long.clone()),
    ] {
        refused(&[(path, value)], path);
    }
    let call = json!({"request": "1k", "response": "9000Ti"});
    refused(
        &[("workloads/1/callSize", call)],
        "workloads/1/callSize/response",
    );
    let between = json!([{"type": "aws", "region": "a"}, {"type": "aws", "region": "b"}]);
    let far = json!([{"between": between, "rtt": long}]);
    refused(&[("distances", far)], "distances/0/rtt");
    let pools = ["nodePools/4/count", "nodePools/5/autoscale/max"];
    refused(&pools.map(|path| (path, json!(15_000))), "nodePools");
}
