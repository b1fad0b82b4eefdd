//! The `builtin` provider with several name servers: two local directories, and an unreachable SSH endpoint.

use super::vendor::ZONE;
use super::{call, create, record, sample, send_call, site};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_dns::builtin::Builtin;
use quorate_model::call::{ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_name_server::config::{self, DnsConfig};
use quorate_name_server::zone::DnsZones;
use quorate_testing::conformance::conform;
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// No server listens at this address, so SSH fails immediately.
const UNREACHABLE: &str = "ssh://root@127.0.0.1:1/dns";

fn provider(uid: u64, endpoints: &[&str]) -> Builtin {
    let mut site = site("builtin", uid, "", None);
    site.provider.endpoint = None;
    let server = |(n, endpoint): (usize, &&str)| {
        json!({"name": format!("ns{n}.example.test"), "endpoint": endpoint,
               "address": format!("192.0.2.5{n}"), "status": format!("10.0.0.{n}:9853")})
    };
    let servers: Vec<_> = (1..).zip(endpoints).map(server).collect();
    site.provider.name_servers = serde_json::from_value(servers.into()).unwrap();
    Builtin::new(site, BTreeMap::new()).unwrap()
}

fn server_dirs() -> (tempfile::TempDir, [PathBuf; 2]) {
    let dir = tempfile::tempdir().unwrap();
    let both = ["one", "two"].map(|name| dir.path().join(name));
    both.iter().for_each(|at| fs::create_dir(at).unwrap());
    (dir, both)
}

fn as_endpoints(dirs: &[PathBuf; 2]) -> [&str; 2] {
    [dirs[0].to_str().unwrap(), dirs[1].to_str().unwrap()]
}

fn read(dir: &Path) -> (DnsConfig, DnsZones) {
    config::load(&fs::read(dir.join("zones.json")).unwrap()).unwrap()
}

fn serial(dir: &Path) -> u32 {
    read(dir).1.zones.values().next().unwrap().soa.serial
}

async fn observe(provider: &Builtin, resource: &Arc<Resource>) -> Option<ProviderResource> {
    match provider.call(&call(Verb::Await, resource, false)).await {
        Ok(Reply::Exists(seen)) => Some(seen),
        Ok(Reply::Absent) => None,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn several_name_servers_pass_provider_conformance() {
    let (_root, dirs) = server_dirs();
    let [one, two] = as_endpoints(&dirs);
    // The third name server never responds.
    let all = [one, two, UNREACHABLE];
    let other = provider(2, &all);
    let broken = conform(&provider(1, &all), sample(&other, Vec::new())).await;
    assert_eq!(broken, Vec::<String>::new());
}

#[tokio::test]
async fn all_name_servers_get_the_same_zone() {
    let (_root, dirs) = server_dirs();
    let provider = provider(1, &as_endpoints(&dirs));
    let www = record("www.example.test", ZONE, 30, &[1, 2]);
    let api = record("api.example.test", ZONE, 30, &[1]);
    for resource in [&www, &api] {
        create(&provider, resource).await;
    }
    let (file, zones) = read(&dirs[0]);
    assert_eq!(file, read(&dirs[1]).0);
    assert_eq!(file.peers.len(), 2);
    let servers = ["ns1.example.test", "ns2.example.test"];
    assert_eq!(file.zones[0].name_servers, servers);
    let zone = zones.zones.values().next().unwrap();
    for name in servers {
        let name = config::parse_fqdn(name).unwrap();
        assert!(zone.nodes.contains_key(&(&name).into()), "{name} is found");
    }
    let as_made = observe(&provider, &www).await.unwrap().fingerprint;
    assert_ne!(as_made, 0);
    // The order of records does not change the serial.
    let mut file = file;
    file.zones[0].records.reverse();
    let text = serde_json::to_vec(&file).unwrap();
    fs::write(dirs[1].join("zones.json"), text).unwrap();
    assert_eq!(serial(&dirs[0]), serial(&dirs[1]));
    // A different list of name servers counts as drift, and an update writes the new list to every server.
    let alone = self::provider(1, &as_endpoints(&dirs)[..1]);
    assert_eq!(observe(&alone, &www).await.unwrap().fingerprint, 0);
    let updated = send_call(&alone, Verb::Update, &www).await;
    assert_eq!(updated, Ok(Reply::Done));
    let api = observe(&alone, &api).await.unwrap();
    assert_ne!(api.fingerprint, 0, "it is in the same zone");
    let records = &read(&dirs[0]).0.zones[0].records;
    assert_eq!(records.len(), 3, "ns2 is gone: {records:?}");
}

#[tokio::test]
async fn returning_name_server_is_brought_up_to_date() {
    let (_root, dirs) = server_dirs();
    let [one, two] = as_endpoints(&dirs);
    let www = record("www.example.test", ZONE, 30, &[1, 2]);
    // The zone already has an MX record, but only on the first name server.
    let mail = r#"{"zones": [{"zone": "example.test", "records":
        [{"name": "@", "type": "MX", "values": ["10 mail.example.net"]}]}]}"#;
    fs::write(dirs[0].join("zones.json"), mail).unwrap();
    let away = provider(1, &[one, UNREACHABLE]);
    create(&away, &www).await;
    assert_ne!(observe(&away, &www).await.unwrap().fingerprint, 0);
    let back = provider(1, &[one, two]);
    assert_eq!(observe(&back, &www).await.unwrap().fingerprint, 0);
    let updated = send_call(&back, Verb::Update, &www).await;
    assert_eq!(updated, Ok(Reply::Done));
    assert_ne!(observe(&back, &www).await.unwrap().fingerprint, 0);
    assert_eq!(
        read(&dirs[0]).0,
        read(&dirs[1]).0,
        "including the mail server"
    );
    // A record set that was deleted during the outage is still found on the server that returns.
    let deleted = away.call(&call(Verb::Delete, &www, false)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    assert_eq!(observe(&away, &www).await, None);
    assert_eq!(observe(&back, &www).await.unwrap().fingerprint, 0);
    back.call(&call(Verb::Delete, &www, false)).await.unwrap();
    assert_eq!(observe(&back, &www).await, None);
}

#[tokio::test]
async fn unwritable_name_server_is_reported_and_others_are_written() {
    let (_root, dirs) = server_dirs();
    fs::remove_dir(&dirs[1]).unwrap();
    let provider = provider(1, &as_endpoints(&dirs));
    let www = record("www.example.test", ZONE, 30, &[1, 2]);
    let problems = provider.preflight(&[Arc::clone(&www)]).await.problems;
    assert!(problems[0].what.contains("two"), "{problems:?}");
    let created = send_call(&provider, Verb::Create, &www).await;
    assert_eq!(created.unwrap_err().class, ErrorClass::Invalid);
    assert_eq!(read(&dirs[0]).1.watches.len(), 2);
    let seen = observe(&provider, &www).await.unwrap();
    assert_eq!(seen.fingerprint, 0, "the next plan tries it again");
}

#[tokio::test]
async fn no_reachable_name_server_is_an_error() {
    let provider = provider(1, &[UNREACHABLE]);
    let www = record("www.example.test", ZONE, 30, &[1]);
    for verb in [Verb::List, Verb::Create, Verb::Delete] {
        let error = send_call(&provider, verb, &www).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Retryable, "{error}");
    }
    assert_eq!(provider.preflight(&[www]).await.problems.len(), 1);
}
