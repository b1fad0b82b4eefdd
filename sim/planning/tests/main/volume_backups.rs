//! The estimates for volume backups, compared with a separate calculation.

use crate::common::assert_contains;
use crate::small_cluster::small_cluster;
use quorate_planning::data::{Currency, PlanningData};
use quorate_planning::volume_backups::{BackupEstimate, estimate_backups};
use serde_json::{Value, json};

const R2: &str = "s3://b/p?endpoint=https://a.r2.cloudflarestorage.com";
const OWN: &str = "s3://b/p?endpoint=https://s3.example.com";

/// One volume of 120 GB on a worker node at AWS. AWS and Google Cloud share a failure group.
fn estimate(mut backups: Value) -> (BackupEstimate, String) {
    backups["credentials"] = json!({"env": "KEY"});
    backups["password"] = json!({"env": "PASSWORD"});
    let design = small_cluster(&json!({
        "volumeBackups": backups,
        "providers": [{"name": "htz", "type": "hetzner"}, {"name": "aws", "type": "aws", "failureGroups": ["us"]},
                      {"name": "gcp", "type": "gcp", "failureGroups": ["us"]}],
        "nodePools": [{"name": "w", "provider": "aws", "region": "eu-central-1", "machineType": "t3.large",
                       "image": "debian-12", "count": 1, "roles": ["control-plane", "worker"], "systemDisk": "200Gi"}],
        "workloads": [{"name": "wiki", "replicas": 1, "data": {"size": "120G"}}],
    }));
    let mut data = PlanningData::built_in();
    data.terms.currency = Currency::Usd;
    let estimate = estimate_backups(&design, &data).expect("backups are scheduled");
    let text = format!("{:?}", estimate.section(&data));
    (estimate, text)
}

#[test]
fn times_and_prices_follow_from_the_size_and_the_schedule() {
    let (found, text) = estimate(json!({"to": R2}));
    // 6 GB change per day. Besides the full backup, there are 23 hourly and 29 daily increments.
    let stored = 120.0 + 23.0 * 0.25 + 29.0 * 6.0;
    for (found, expected) in [
        (found.recovery_time_seconds, 2_400.0),
        (found.recovery_point_seconds, 3_600.0 + 2_400.0),
        (found.storage_price, stored * 0.015),
        (found.upload_price, 730.0 * 0.25 * 0.09),
    ] {
        assert!(
            (found.unwrap() - expected).abs() < 1e-6,
            "{found:?} for {expected}"
        );
    }
    assert!(!text.contains("Caution"), "{text}");
    let (frequent, _) = estimate(json!({"to": R2, "every": "5m"}));
    assert_eq!(frequent.recovery_point_seconds, Some(4_800.0));
}

#[test]
fn bucket_that_fails_with_the_volumes_gets_a_warning() {
    for (backups, domain) in [
        (json!({"to": "s3://b/p"}), "provider aws"),
        (json!({"to": OWN, "provider": "aws"}), "provider aws"),
        (json!({"to": OWN, "provider": "gcp"}), "shared group us"),
    ] {
        let (_, text) = estimate(backups);
        assert_contains(
            &text,
            &format!("fails together with the local volumes at {domain}"),
        );
    }
}

#[test]
fn unknown_locations_and_sizes_are_reported_as_unknown() {
    let (found, text) = estimate(json!({"to": OWN}));
    assert_eq!(found.storage_price, None);
    assert_contains(&text, "location of the backup bucket is unknown");
    let (found, _) = estimate(json!({"to": OWN, "provider": "htz"}));
    assert!(found.fails_with.unwrap().is_empty());
    assert!(
        found.storage_price > Some(6.0),
        "the minimum charge applies"
    );
    let (_, text) = estimate(json!({"to": R2, "exclude": ["default/*"]}));
    assert!(
        text.contains("the price are unknown") && text.contains("volumes of wiki"),
        "{text}"
    );
}
