//! Tests the `builtin` provider with one directory.

use super::vendor::ZONE;
use super::{
    TAKEN_FIX, assert_advice, assert_creates, call, create, record, sample, send_call, site,
};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_dns::builtin::{Builtin, health_checks};
use quorate_manifest::manifest::{Manifest, load};
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use quorate_name_server::config;
use quorate_testing::conformance::conform;
use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

fn provider(dir: &Path, uid: u64) -> Builtin {
    let site = site("builtin", uid, dir.to_str().unwrap(), None);
    Builtin::new(site, BTreeMap::new()).unwrap()
}

#[tokio::test]
async fn builtin_passes_provider_conformance() {
    let dir = tempfile::tempdir().unwrap();
    let other = provider(dir.path(), 2);
    let broken = conform(&provider(dir.path(), 1), sample(&other, Vec::new())).await;
    assert_eq!(broken, Vec::<String>::new());
}

#[tokio::test]
async fn records_of_others_are_kept_and_the_file_is_valid() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("zones.json");
    let text = r#"{"zones": [{"zone": "example.test", "nameServers": ["ns1.example.test"],
        "serial": 42, "records": [{"name": "@", "type": "MX", "values": ["10 mail.example.test"]},
        {"name": "mine", "type": "A", "values": ["198.51.100.1"]}]}], "peers": ["192.0.2.9:80"]}"#;
    std::fs::write(&path, text).unwrap();
    let provider = provider(dir.path(), 1);
    let resource = record("www.example.test", ZONE, 30, &[1, 2]);
    create(&provider, &resource).await;
    let (before, after) = (text.as_bytes(), std::fs::read(&path).unwrap());
    let (before, _) = config::load(before).unwrap();
    let (mut after, zones) = config::load(&after).unwrap();
    assert_eq!(zones.watches.len(), 2, "both addresses are watched");
    let ours = after.zones[0].records.pop().unwrap();
    assert_eq!(
        (ours.name.as_str(), ours.values.len()),
        ("www.example.test.", 2)
    );
    assert_eq!(after, before);
    let taken = record("mine.example.test", ZONE, 30, &[1]);
    let refused = send_call(&provider, Verb::Create, &taken)
        .await
        .unwrap_err();
    assert_eq!(refused.class, ErrorClass::Exists, "{refused}");
    assert_advice(&provider, &taken, TAKEN_FIX).await;
    // A record set can be deleted without its spec: all zones are searched.
    let deleted = provider.call(&call(Verb::Delete, &resource, false)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    let (after, _) = config::load(&std::fs::read(&path).unwrap()).unwrap();
    assert_eq!(after, before);
    assert_creates(&provider, &resource).await;
    std::fs::write(&path, text.replace("mine", "moved")).unwrap();
    assert_creates(&provider, &taken).await;
}

#[tokio::test]
async fn zones_file_is_readable_by_other_users() {
    let dir = tempfile::tempdir().unwrap();
    // A file that only its owner may read, as a service with a strict umask creates it.
    let temp_path = dir.path().join(".zones.json.new");
    std::fs::write(&temp_path, "").unwrap();
    std::fs::set_permissions(&temp_path, Permissions::from_mode(0o600)).unwrap();
    let resource = record("www.example.test", ZONE, 30, &[1]);
    create(&provider(dir.path(), 1), &resource).await;
    let file = std::fs::metadata(dir.path().join("zones.json")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o644);
}

#[tokio::test]
async fn concurrent_writes_of_clusters_lose_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    for n in 0..20 {
        let provider = provider(dir.path(), n + 1);
        let resource = record(&format!("n{n}.example.test"), "example.test", 30, &[1]);
        tasks.spawn(async move { send_call(&provider, Verb::Create, &resource).await });
    }
    while let Some(made) = tasks.join_next().await {
        assert!(matches!(made.unwrap(), Ok(Reply::Exists(_))));
    }
    let (file, _) = config::load(&std::fs::read(dir.path().join("zones.json")).unwrap()).unwrap();
    assert_eq!(file.zones[0].records.len(), 20);
}

#[tokio::test]
async fn broken_file_is_not_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("zones.json");
    std::fs::write(&path, "zones: nonsense").unwrap();
    let provider = provider(dir.path(), 1);
    let resource = record("www.example.test", ZONE, 30, &[1]);
    let error = send_call(&provider, Verb::Create, &resource)
        .await
        .unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid, "{error}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "zones: nonsense");
    assert_advice(&provider, &resource, "correct that file").await;
    std::fs::write(&path, "zones: []").unwrap();
    assert_creates(&provider, &resource).await;
}

#[tokio::test]
async fn advice_leads_to_a_directory() {
    let open = |endpoint: &str| Builtin::new(site("builtin", 1, endpoint, None), BTreeMap::new());
    let fix = open("").map(drop).unwrap_err().fix;
    assert!(fix.starts_with("specify the directory"), "{fix}");
    open(fix.split('`').nth(3).unwrap()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let directory = dir.path().join("missing");
    let provider = provider(&directory, 1);
    let resource = record("www.example.test", ZONE, 30, &[1]);
    let problems = provider.preflight(&[Arc::clone(&resource)]).await.problems;
    assert!(problems[0].what.contains("/missing"), "{problems:?}");
    assert_advice(&provider, &resource, "that the directory exists").await;
    std::fs::create_dir(directory).unwrap();
    assert_creates(&provider, &resource).await;
}

fn three_clouds() -> Manifest {
    let text = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
    load(text, None).manifest.unwrap()
}

#[test]
fn health_checks_match_the_listener() {
    let probes = health_checks(&three_clouds());
    let request_of = |name: &str| (probes[name].protocol, probes[name].path.as_deref());
    assert_eq!(
        request_of("api.shop.example.com"),
        (CheckProtocol::Https, Some("/readyz"))
    );
    assert_eq!(
        request_of("shop.example.com").0,
        request_of("www.example.com").0
    );
    for (name, check) in &probes {
        assert_eq!(check.first_finding(), None, "{name}: {check:?}");
    }
    assert_eq!(probes.len(), 3);
}

#[test]
fn health_checks_prefer_a_listener_with_an_old_cluster_to_the_api() {
    let mut manifest = three_clouds();
    let api = manifest.spec.load_balancers[0].listeners[0].clone();
    manifest.spec.load_balancers[1].listeners.push(api);
    assert_eq!(health_checks(&manifest)["shop.example.com"].port, 6443);
    let old = serde_json::from_str(r#"{"addresses": ["203.0.113.7"]}"#).unwrap();
    manifest.spec.load_balancers[1].listeners[0].old_cluster = Some(old);
    assert_eq!(health_checks(&manifest)["shop.example.com"].port, 443);
}

#[tokio::test]
async fn advice_on_unusable_names_helps() {
    let dir = tempfile::tempdir().unwrap();
    let provider = provider(dir.path(), 1);
    super::unusable_names::invalid_and_reserved(&provider).await;
    super::unusable_names::wildcard(&provider).await;
}

#[tokio::test]
async fn an_existing_record_gets_the_rank_port_as_a_label() {
    let dir = tempfile::tempdir().unwrap();
    let resource = record("www.example.test", ZONE, 30, &[1, 2]);
    create(&provider(dir.path(), 1), &resource).await;
    let mut check = HealthCheck::new(CheckProtocol::Tcp, 443);
    check.rank_port = Some(7_447);
    let site = site("builtin", 1, dir.path().to_str().unwrap(), None);
    let upgraded = Builtin::new(site, [("www.example.test".to_owned(), check)].into()).unwrap();
    for is_outdated in [true, false] {
        let seen = send_call(&upgraded, Verb::Await, &resource).await;
        assert!(matches!(seen, Ok(Reply::Exists(it)) if (it.fingerprint == 0) == is_outdated));
        send_call(&upgraded, Verb::Update, &resource).await.unwrap();
    }
    let text = std::fs::read_to_string(dir.path().join("zones.json")).unwrap();
    assert!(text.contains("quorate.dev/rank-port"), "{text}");
}
