//! The conformance suite of all providers, for the DNS adapters: `builtin` with a directory, `rfc2136`
//! with BIND and Knot, `hosted` with zones in memory, and each vendor with a small model of its API.

mod aws;
mod azure;
mod builtin;
mod cloudflare;
mod credentials;
mod daemon;
mod digitalocean;
mod google;
mod hetzner;
mod hosted;
mod name_servers;
mod rfc2136;
mod unusable_names;
mod vendor;

use quorate_adapter_contract::{Owner, ProviderAdapter, ProviderInstance, Secret};
use quorate_manifest::manifest::DnsCheck;
use quorate_model::call::{AdapterId, Call, CallResult, ErrorClass, IdempotencyKey, Reply, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use quorate_testing::conformance::ConformanceSample;
use serde_json::json;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

const PROVIDER: &str = "ns";
const TAKEN_FIX: &str = "choose another hostname, or remove the existing records";

fn owner(uid: u64) -> Owner {
    Owner {
        cluster: "shop".to_owned(),
        uid,
        provider: PROVIDER.to_owned(),
    }
}

fn site(kind: &str, uid: u64, endpoint: &str, secret: Option<&str>) -> ProviderInstance {
    let provider = json!({"name": PROVIDER, "type": kind, "endpoint": endpoint});
    let provider = serde_json::from_value(provider).unwrap();
    ProviderInstance::new("shop", uid, provider, secret.map(Secret::new))
}

fn machine(n: u8) -> ResourceId {
    ResourceId::new(format!("shop/lb/{n}"))
}

fn record(name: &str, zone: &str, ttl_s: u32, machines: &[u8]) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(format!("shop/dns.{PROVIDER}/{name}")),
        provider: PROVIDER.to_owned(),
        spec: ResourceSpec::RecordSet {
            zone: zone.to_owned(),
            name: name.to_owned(),
            ttl_s,
            machines: machines.iter().copied().map(machine).collect(),
            check: Some(DnsCheck::default()),
        },
    })
}

fn addresses() -> Vec<(ResourceId, Ipv4Addr)> {
    (1..=3)
        .map(|n| (machine(n), Ipv4Addr::new(192, 0, 2, n)))
        .collect()
}

/// The record sets for the conformance suite.
fn sample(other: &dyn ProviderAdapter, secrets: Vec<String>) -> ConformanceSample<'_> {
    let zone = "example.test";
    // Some vendors refuse a TTL of less than a minute.
    let www = record("www.example.test", zone, 60, &[1, 2]);
    let api = record("api.example.test", zone, 300, &[1, 2, 3]);
    let refused = |name: &str, machines: &[u8], class| (record(name, zone, 30, machines), class);
    ConformanceSample {
        cluster: ResourceId::new("shop"),
        owner: owner(1),
        adapter_id: AdapterId::Provider(Arc::from(PROVIDER)),
        resources: vec![Arc::clone(&www), Arc::clone(&api)],
        updates: vec![record("www.example.test", zone, 90, &[2, 3])],
        in_use: Vec::new(),
        refused: vec![
            refused("www.other.test", &[1], ErrorClass::Invalid),
            refused("_quorate.example.test", &[1], ErrorClass::Invalid),
            refused("empty.example.test", &[], ErrorClass::Busy),
        ],
        switch_off: None,
        other_owner: Some((other, vec![www, api])),
        addresses: addresses(),
        secrets,
        timeout: Duration::from_secs(5),
        poll: Duration::from_millis(20),
    }
}

/// Asserts that preflight finds exactly one problem with the record set, and that its fix contains `advice`.
async fn assert_advice(adapter: &dyn ProviderAdapter, resource: &Arc<Resource>, advice: &str) {
    let problems = adapter.preflight(&[Arc::clone(resource)]).await.problems;
    assert!(
        problems.len() == 1 && problems[0].fix.contains(advice),
        "{problems:?}"
    );
}

/// Asserts that a record set passes preflight and can be created.
async fn assert_creates(adapter: &dyn ProviderAdapter, resource: &Arc<Resource>) {
    let problems = adapter.preflight(&[Arc::clone(resource)]).await.problems;
    assert_eq!(problems, []);
    send_call(adapter, Verb::Create, resource).await.unwrap();
}

/// Creates a record set, and asserts that the reply shows it.
async fn create(adapter: &dyn ProviderAdapter, resource: &Arc<Resource>) {
    let created = send_call(adapter, Verb::Create, resource).await;
    assert!(matches!(created, Ok(Reply::Exists(_))), "{created:?}");
}

/// Sends a call that includes the spec of the record set.
async fn send_call(
    adapter: &dyn ProviderAdapter,
    verb: Verb,
    record: &Arc<Resource>,
) -> CallResult {
    adapter.call(&call(verb, record, true)).await
}

fn call(verb: Verb, resource: &Arc<Resource>, with_spec: bool) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from(PROVIDER)),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: with_spec.then(|| Arc::clone(resource)),
        key: IdempotencyKey(77),
        addresses: addresses(),
        peers: PeerTable::default(),
        serial: None,
    }
}
