//! The price of database replication and of calls, compared with figures that are calculated in the comments.
//!
//! With the overhead of the mesh, 1 MB/s is 2,628,000 s * 1.07 / 1,000 = 2,811.96 GB per month.

use super::data_with;
use crate::common::assert_contains;
use crate::small_cluster::small_cluster;
use quorate_manifest::manifest::ProviderKind;
use quorate_planning::data::PlanningData;
use quorate_planning::price::TrafficPurpose::{self, Calls, Database, Replication, Responses};
use quorate_planning::price::{DesignPrice, MonthPrice, PriceOptions, price};
use serde_json::{Value, json};

/// A GB costs 0.10 USD from AWS, 0.20 USD from Google Cloud, and 0.01 USD from Hetzner.
fn flat_tariffs() -> PlanningData {
    let rows = "provider,from,to,to_region,tier_from,tier_to,tiers_per,price,currency,per,notes,\
        date,source,evidence\n\
        aws,eu-central-1,internet,,0,,account,0.1,USD,GB,,2026,bill,read\n\
        gcp,europe-west3,internet,,0,,account,0.2,USD,GB,,2026,bill,read\n\
        hetzner,fsn1;nbg1;hel1,internet,,0,,account,0.01,USD,GB,,2026,bill,read\n";
    data_with("egress.csv", rows)
}

/// A bank with a worker at each of three clouds. `portal` calls `payments`, which calls `ledger`.
fn bank(data: &PlanningData, change: impl FnOnce(&mut Value)) -> DesignPrice {
    let mut pools = json!(small_cluster(&json!({})).manifest.spec.node_pools);
    let third = json!({"name": "w-h", "provider": "htz", "region": "fsn1", "machineType": "cx33",
                       "image": "debian-12", "count": 1, "roles": ["worker"]});
    pools.as_array_mut().expect("a list").push(third);
    let mut spec = json!({
        "nodePools": pools,
        "loadBalancers": [{"name": "web", "pools": ["lb-a"],
                           "roles": [{"name": "https", "kind": "ingress", "port": 443}]}],
        "workloads": [
            {"name": "portal", "nodeSelector": {"quorate.dev/provider": "aws"}, "needs": ["payments"],
             "traffic": {"rate": "100/s", "through": "web/https", "response": "10k"}},
            {"name": "payments", "nodeSelector": {"quorate.dev/provider": "gcp"},
             "needs": ["ledger", "api"], "callSize": {"request": "1k", "response": "10k"}},
            {"name": "ledger", "replicas": 3, "spread": {"across": "provider"},
             "callSize": {"request": "3k", "response": "6k"},
             "data": {"size": "1Gi", "writes": "500/s", "writeSize": "10k",
                      "replication": {"lag": "0s", "failover": "30s"}}}]});
    change(&mut spec);
    price(&small_cluster(&spec), data, &PriceOptions::of(data))
}

/// The volume and the cost of all traffic with this purpose.
fn traffic(month: &MonthPrice, purpose: TrafficPurpose) -> String {
    let (mut gb, mut cost) = (0.0, 0.0);
    for line in &month.lines {
        if line.what.starts_with(purpose.word()) {
            gb += line.quantity;
            cost += line.amount.expect("every route has a tariff");
        }
    }
    format!("{gb:.1} GB, {cost:.2} USD")
}

#[test]
fn database_sends_each_write_to_each_other_replica() {
    let price = bank(&flat_tariffs(), |_| ());
    // Two replicas receive 5 MB/s each. Each cloud sends a third: 9,373.2 GB * (0.10 + 0.20 + 0.01).
    assert_eq!(traffic(&price.normal, Database), "28119.6 GB, 2905.69 USD");
    // Without one provider, only one replica receives the writes.
    let reduced = traffic(&price.failover.expect("three providers").month, Database);
    assert!(reduced.starts_with("14059.8 GB"), "{reduced}");
}

#[test]
fn storage_replicates_the_volume_of_each_database_pod() {
    let price = bank(&flat_tariffs(), |spec| {
        spec["storage"] = json!({"engine": "longhorn", "replicas": 2, "spread": "provider"});
    });
    // Each of the three pods sends 5 MB/s to a second volume replica: 14,059.8 GB * 0.31.
    assert_eq!(
        traffic(&price.normal, Replication),
        "42179.4 GB, 4358.54 USD"
    );
}

#[test]
fn longhorn_pod_outside_the_storage_domains_sends_to_every_replica() {
    let price = bank(&flat_tariffs(), |spec| {
        spec["storage"] = json!({"engine": "longhorn", "replicas": 2, "spread": "provider"});
        let pools = spec["nodePools"].as_array_mut().expect("a list");
        let at_hetzner = pools.last_mut().expect("a pool");
        at_hetzner["taints"] = json!([{"key": "ledger", "effect": "NoSchedule"}]);
        spec["workloads"][2]["tolerations"] = json!([{"key": "ledger", "operator": "Exists"}]);
    });
    // The tainted node stores no replica, so its pod sends 5 MB/s to both: 14,059.8 GB * (0.10 + 0.20 + 2 * 0.01).
    assert_eq!(
        traffic(&price.normal, Replication),
        "56239.2 GB, 4499.14 USD"
    );
}

#[test]
fn workers_that_cannot_store_volumes_send_and_receive_no_replicas() {
    for engine in ["longhorn", "rook-ceph"] {
        let replication = |has_tainted_pool: bool| {
            let price = bank(&flat_tariffs(), |spec| {
                spec["storage"] = json!({"engine": engine, "replicas": 2, "spread": "region"});
                let pools = spec["nodePools"].as_array_mut().expect("a list");
                for pool in pools
                    .iter_mut()
                    .filter(|it| it["roles"] == json!(["worker"]))
                {
                    pool["disks"] = json!([{"size": "100Gi"}]);
                }
                if has_tainted_pool {
                    pools.push(json!({"name": "batch", "provider": "htz", "region": "hel1", "machineType": "cx33",
                                      "image": "debian-12", "count": 2, "roles": ["worker"],
                                      "taints": [{"key": "batch", "effect": "NoSchedule"}]}));
                }
            });
            traffic(&price.normal, Replication)
        };
        assert_ne!(replication(false), "0.0 GB, 0.00 USD");
        assert_eq!(replication(true), replication(false), "{engine}");
    }
}

#[test]
fn calls_are_priced_in_both_directions_along_the_chain() {
    // In MB/s, AWS sends 0.1 + 0.6 / 3, Google Cloud 1 + 0.3 * 2 / 3, and Hetzner 0.6 / 3. That is
    // 1.7 in total, and it costs 2,811.96 * (0.3 * 0.10 + 1.2 * 0.20 + 0.2 * 0.01).
    let month = bank(&flat_tariffs(), |_| ()).normal;
    assert_eq!(traffic(&month, Calls), "4780.3 GB, 764.85 USD");
}

#[test]
fn waiver_covers_only_traffic_from_that_provider_to_other_vendors() {
    let mut data = flat_tariffs();
    data.terms.waived_egress.insert(ProviderKind::Aws);
    let month = bank(&data, |_| ()).normal;
    // The other two clouds still charge 9,373.2 GB * (0.20 + 0.01).
    assert_eq!(traffic(&month, Database), "28119.6 GB, 1968.37 USD");
    assert_eq!(traffic(&month, Responses), "2628.0 GB, 262.80 USD");
    assert!(
        !data
            .terms
            .waives_egress(ProviderKind::Aws, ProviderKind::Aws)
    );
}

#[test]
fn section_names_traffic_of_unknown_size_and_what_is_never_included() {
    let data = flat_tariffs();
    let price = bank(&data, |spec| {
        spec["workloads"][1]["callSize"] = Value::Null;
        spec["workloads"][2]["data"]["writes"] = Value::Null;
    });
    let section = price.section(&data);
    for words in ["at least", "calls to `payments`", "replication of `ledger`"] {
        assert_contains(&section.lead, words);
    }
    let mut rows = section.tables().flat_map(|table| &table.rows);
    assert!(rows.any(|row| row[0].text == "Backups"));
}
