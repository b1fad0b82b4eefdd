//! A company's Shared VPC: a subnet with Cloud NAT, a firewall rule, and an instance in the service project.
//!
//! Requests can change and delete these objects like any others, so that tests can detect such changes.

use super::catalog::link;
use super::store::{GoogleObject, GoogleStore, HOST_PATH, KINDS, fingerprint};
use quorate_manifest::time::Time;
use serde_json::{Map, Value, json};

/// The name of the service project in the instance's links.
const PROJECT: &str = "lab";

const INSTANCE: &str = "/zones/europe-west3-a/instances/company-database";

pub(super) fn add_objects(store: &mut GoogleStore) {
    let network_path = format!("{HOST_PATH}/global/networks/company");
    let region_path = format!("{HOST_PATH}/regions/europe-west3");
    let subnet_path = format!("{region_path}/subnetworks/nodes");
    let [network, region, subnet] =
        [&network_path, &region_path, &subnet_path].map(|it| link(PROJECT, it));
    let nat = json!({
        "name": "nat",
        "natIpAllocateOption": "AUTO_ONLY",
        "sourceSubnetworkIpRangesToNat": "ALL_SUBNETWORKS_ALL_IP_RANGES",
    });
    let rule = json!({
        "network": network,
        "direction": "INGRESS",
        "priority": 1_000,
        "disabled": false,
        "sourceRanges": ["10.30.0.0/16"],
        "targetTags": ["database"],
        "allowed": [{"IPProtocol": "tcp", "ports": ["5432"]}],
    });
    // Any team can set any tag, so a rule whose target tag omits the cluster's identity would apply to this instance.
    let tags = json!(["database", "quorate-dev-role-cp", "quorate-dev-role-lb"]);
    let own_labels = json!({"team": "billing"});
    let instance = json!({
        "status": "RUNNING",
        "zone": link(PROJECT, "/zones/europe-west3-a"),
        "machineType": link(PROJECT, "/zones/europe-west3-a/machineTypes/e2-standard-2"),
        "labelFingerprint": fingerprint(&own_labels),
        "labels": own_labels,
        "tags": {"fingerprint": fingerprint(&tags), "items": tags},
        "networkInterfaces": [{"network": network, "subnetwork": subnet, "networkIP": "10.30.1.2"}],
    });
    let objects = [
        (network_path, json!({"autoCreateSubnetworks": false})),
        (
            subnet_path,
            json!({"network": network, "region": region, "ipCidrRange": "10.30.1.0/24", "state": "READY"}),
        ),
        (
            format!("{region_path}/routers/nat"),
            json!({"network": network, "region": region, "nats": [nat]}),
        ),
        (
            format!("{HOST_PATH}/global/firewalls/company-database"),
            rule,
        ),
        (INSTANCE.to_owned(), instance),
    ];
    for (id, (path, mut body)) in (1_u64..).zip(objects) {
        let kind = KINDS
            .into_iter()
            .find(|it| path.rsplit('/').nth(1) == Some(it.plural));
        let kind = kind.expect("the path has a collection");
        body["kind"] = json!(format!("compute#{}", kind.singular));
        body["id"] = json!(id.to_string());
        body["name"] = json!(path.rsplit('/').next());
        body["selfLink"] = json!(link(PROJECT, &path));
        let object = GoogleObject {
            id,
            kind,
            body,
            listed_from: Time::ZERO,
            busy_until: Time::ZERO,
        };
        store.objects.insert(path, object);
    }
}

/// Returns the company's objects, everything added to the host project except firewall rules, and the names of the
/// firewall rules that apply to the company's instance. Returns null if there are no such objects.
pub(super) fn objects(store: &GoogleStore) -> Value {
    let mut objects = Map::new();
    let mut applied_rules = Vec::new();
    let instance = store.objects.get(INSTANCE);
    for (path, object) in &store.objects {
        let is_rule = object.kind.singular == "firewall";
        if object.is_foreign() || path.starts_with(HOST_PATH) && !is_rule {
            objects.insert(path.clone(), object.body.clone());
        }
        if is_rule && instance.is_some_and(|it| applies_to(&object.body, &it.body)) {
            applied_rules.push(&object.body["name"]);
        }
    }
    if objects.is_empty() {
        return Value::Null;
    }
    json!({"objects": objects, "rulesOfInstance": applied_rules})
}

/// Returns whether a firewall rule applies to an instance. A rule without target tags applies to its whole network.
fn applies_to(rule: &Value, instance: &Value) -> bool {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let (targets, tags) = (list(&rule["targetTags"]), list(&instance["tags"]["items"]));
    rule["network"] == instance["networkInterfaces"][0]["network"]
        && (targets.is_empty() || targets.iter().any(|it| tags.contains(it)))
}
