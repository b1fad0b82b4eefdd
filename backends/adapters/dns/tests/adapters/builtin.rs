//! The `builtin` provider with one directory.

use super::{TAKEN_FIX, advises, call, creates, record, sample, site};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_dns::builtin::{Builtin, health_checks};
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use quorate_name_server::config;
use quorate_testing::conformance::conform;
use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

fn provider(place: &Path, uid: u64) -> Builtin {
    let site = site("builtin", uid, place.to_str().unwrap(), None);
    Builtin::new(site, BTreeMap::new()).unwrap()
}

#[tokio::test]
async fn builtin_passes_provider_conformance() {
    let place = tempfile::tempdir().unwrap();
    let other = provider(place.path(), 2);
    let broken = conform(&provider(place.path(), 1), sample(&other, Vec::new())).await;
    assert_eq!(broken, Vec::<String>::new());
}

#[tokio::test]
async fn records_of_others_are_kept_and_the_file_is_valid() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("zones.json");
    let text = r#"{"zones": [{"zone": "example.test", "nameServers": ["ns1.example.test"],
        "serial": 42, "records": [{"name": "@", "type": "MX", "values": ["10 mail.example.test"]},
        {"name": "mine", "type": "A", "values": ["198.51.100.1"]}]}], "peers": ["192.0.2.9:80"]}"#;
    std::fs::write(&path, text).unwrap();
    let provider = provider(place.path(), 1);
    let resource = record("www.example.test", "example.test", 30, &[1, 2]);
    let made = provider.call(&call(Verb::Create, &resource, true)).await;
    assert!(matches!(made, Ok(Reply::Exists(_))), "{made:?}");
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
    let taken = record("mine.example.test", "example.test", 30, &[1]);
    let refused = provider
        .call(&call(Verb::Create, &taken, true))
        .await
        .unwrap_err();
    assert_eq!(refused.class, ErrorClass::Exists, "{refused}");
    advises(&provider, &taken, TAKEN_FIX).await;
    // A record set can be deleted without its spec: all zones are searched.
    let deleted = provider.call(&call(Verb::Delete, &resource, false)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    let (after, _) = config::load(&std::fs::read(&path).unwrap()).unwrap();
    assert_eq!(after, before);
    creates(&provider, &resource).await;
    std::fs::write(&path, text.replace("mine", "moved")).unwrap();
    creates(&provider, &taken).await;
}

#[tokio::test]
async fn zones_file_is_readable_by_other_users() {
    let place = tempfile::tempdir().unwrap();
    // A file that only its owner may read, as a service with a strict umask creates it.
    let beside = place.path().join(".zones.json.new");
    std::fs::write(&beside, "").unwrap();
    std::fs::set_permissions(&beside, Permissions::from_mode(0o600)).unwrap();
    let resource = record("www.example.test", "example.test", 30, &[1]);
    let (provider, call) = (
        provider(place.path(), 1),
        call(Verb::Create, &resource, true),
    );
    assert!(matches!(provider.call(&call).await, Ok(Reply::Exists(_))));
    let file = std::fs::metadata(place.path().join("zones.json")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o644);
}

#[tokio::test]
async fn concurrent_writes_of_clusters_lose_nothing() {
    let place = tempfile::tempdir().unwrap();
    let mut tasks = tokio::task::JoinSet::new();
    for n in 0..20 {
        let provider = provider(place.path(), n + 1);
        let resource = record(&format!("n{n}.example.test"), "example.test", 30, &[1]);
        tasks.spawn(async move { provider.call(&call(Verb::Create, &resource, true)).await });
    }
    while let Some(made) = tasks.join_next().await {
        assert!(matches!(made.unwrap(), Ok(Reply::Exists(_))));
    }
    let (file, _) = config::load(&std::fs::read(place.path().join("zones.json")).unwrap()).unwrap();
    assert_eq!(file.zones[0].records.len(), 20);
}

#[tokio::test]
async fn broken_file_is_not_overwritten() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("zones.json");
    std::fs::write(&path, "zones: nonsense").unwrap();
    let provider = provider(place.path(), 1);
    let resource = record("www.example.test", "example.test", 30, &[1]);
    let error = provider
        .call(&call(Verb::Create, &resource, true))
        .await
        .unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid, "{error}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "zones: nonsense");
    advises(&provider, &resource, "correct that file").await;
    std::fs::write(&path, "zones: []").unwrap();
    creates(&provider, &resource).await;
}

#[tokio::test]
async fn advice_leads_to_a_directory() {
    let open = |endpoint: &str| Builtin::new(site("builtin", 1, endpoint, None), BTreeMap::new());
    let fix = open("").map(drop).unwrap_err().fix;
    assert!(fix.starts_with("specify the directory"), "{fix}");
    open(fix.split('`').nth(3).unwrap()).unwrap();
    let place = tempfile::tempdir().unwrap();
    let directory = place.path().join("missing");
    let provider = provider(&directory, 1);
    let resource = record("www.example.test", "example.test", 30, &[1]);
    let problems = provider.preflight(&[Arc::clone(&resource)]).await.problems;
    assert!(problems[0].what.contains("/missing"), "{problems:?}");
    advises(&provider, &resource, "that the directory exists").await;
    std::fs::create_dir(directory).unwrap();
    creates(&provider, &resource).await;
}

#[test]
fn health_checks_match_the_load_balancer_role() {
    let text = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
    let manifest = quorate_manifest::manifest::load(text, None)
        .manifest
        .unwrap();
    let probes = health_checks(&manifest);
    let asked = |name: &str| (probes[name].protocol, probes[name].path.as_deref());
    assert_eq!(
        asked("api.shop.example.com"),
        (CheckProtocol::Https, Some("/readyz"))
    );
    assert_eq!(asked("shop.example.com").0, asked("www.example.com").0);
    for (name, check) in &probes {
        assert_eq!(check.first_finding(), None, "{name}: {check:?}");
    }
    assert_eq!(probes.len(), 3);
}

#[test]
fn health_checks_prefer_a_listener_with_an_old_cluster_to_the_api() {
    let text = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
    let mut manifest = quorate_manifest::manifest::load(text, None)
        .manifest
        .unwrap();
    let api = manifest.spec.load_balancers[0].roles[0].clone();
    manifest.spec.load_balancers[1].roles.push(api);
    assert_eq!(health_checks(&manifest)["shop.example.com"].port, 6443);
    let old = serde_json::from_str(r#"{"addresses": ["203.0.113.7"]}"#).unwrap();
    manifest.spec.load_balancers[1].roles[0].old_cluster = Some(old);
    assert_eq!(health_checks(&manifest)["shop.example.com"].port, 443);
}

#[tokio::test]
async fn advice_on_unusable_names_helps() {
    let place = tempfile::tempdir().unwrap();
    let provider = provider(place.path(), 1);
    super::unusable_names::invalid_and_reserved(&provider).await;
    super::unusable_names::wildcard(&provider).await;
}

#[tokio::test]
async fn an_existing_record_gets_the_rank_port_as_a_label() {
    let place = tempfile::tempdir().unwrap();
    let resource = record("www.example.test", "example.test", 30, &[1, 2]);
    let create = call(Verb::Create, &resource, true);
    provider(place.path(), 1).call(&create).await.unwrap();
    let mut check = HealthCheck::new(CheckProtocol::Tcp, 443);
    check.rank_port = Some(7_447);
    let site = site("builtin", 1, place.path().to_str().unwrap(), None);
    let upgraded = Builtin::new(site, [("www.example.test".to_owned(), check)].into()).unwrap();
    for is_outdated in [true, false] {
        let seen = upgraded.call(&call(Verb::Await, &resource, true)).await;
        assert!(matches!(seen, Ok(Reply::Exists(it)) if (it.fingerprint == 0) == is_outdated));
        upgraded
            .call(&call(Verb::Update, &resource, true))
            .await
            .unwrap();
    }
    let text = std::fs::read_to_string(place.path().join("zones.json")).unwrap();
    assert!(text.contains("quorate.dev/rank-port"), "{text}");
}
