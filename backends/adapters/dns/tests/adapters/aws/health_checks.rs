//! Tests names whose addresses Route 53 checks itself.

use super::simulated::{SimulatedZone, text};
use super::{KEY, ZONE, adapter};
use crate::{call, record, send_call};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use quorate_testing::conformance::{ConformanceSample, conform};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

const API: &str = "api.example.test";
const WWW: &str = "www.example.test";

/// The health checks for the names of an API server and of an ingress.
pub(super) fn requests() -> BTreeMap<String, HealthCheck> {
    let request = |name: &str, port, path: &str, status: &[u16]| {
        let check = HealthCheck {
            path: Some(path.to_owned()),
            host: Some(name.to_owned()),
            status: status.to_vec(),
            ..HealthCheck::new(CheckProtocol::Https, port)
        };
        (name.to_owned(), check)
    };
    [
        request(API, 6443, "/readyz", &[200]),
        request(WWW, 443, "/", &[200, 404]),
    ]
    .into()
}

fn checked(resource: &Arc<Resource>) -> Arc<Resource> {
    let mut resource = Resource::clone(resource);
    if let ResourceSpec::RecordSet {
        check: Some(check), ..
    } = &mut resource.spec
    {
        check.by_provider = true;
    }
    Arc::new(resource)
}

/// The record sets for the conformance suite, with health checks that the provider runs.
pub(super) fn sample(other: &dyn ProviderAdapter) -> ConformanceSample<'_> {
    let plain = crate::sample(other, vec![KEY.to_owned()]);
    ConformanceSample {
        resources: plain.resources.iter().map(checked).collect(),
        updates: plain.updates.iter().map(checked).collect(),
        ..plain
    }
}

/// Returns a sorted line for each health check. Asserts that each belongs to a record with the same address.
fn checks(zone: &SimulatedZone) -> Vec<String> {
    let (sets, checks) = (zone.sets.lock().unwrap(), zone.checks.lock().unwrap());
    let line = |(id, request): (&String, _)| {
        let field = |name: &str| text(request, &format!("HealthCheckConfig/{name}"));
        let set = sets.values().find(|set| text(set, "HealthCheckId") == *id);
        let address = set.map(|set| text(set, "ResourceRecords/ResourceRecord/Value"));
        assert_eq!(address, Some(field("IPAddress")), "{id}");
        let [kind, address, port, path] = ["Type", "IPAddress", "Port", "ResourcePath"].map(field);
        format!("{kind} {address}:{port}{path}")
    };
    let mut lines: Vec<String> = checks.iter().map(line).collect();
    lines.sort_unstable();
    lines
}

#[tokio::test]
async fn checked_names_pass_provider_conformance() {
    let zone = SimulatedZone::default();
    let endpoint = zone.serve();
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    assert_eq!(conform(&ours, sample(&other)).await, Vec::<String>::new());
    assert!(zone.sets.lock().unwrap().is_empty() && checks(&zone).is_empty());
}

#[tokio::test]
async fn each_address_has_one_check_as_long_as_the_manifest_asks_for_it() {
    let zone = SimulatedZone::default();
    let ours = adapter(&zone.serve(), 1);
    let send = async |verb, name, machines: &[u8], by_provider: bool| {
        let plain = record(name, ZONE, 60, machines);
        let resource = if by_provider { checked(&plain) } else { plain };
        send_call(&ours, verb, &resource).await.map(drop)
    };
    send(Verb::Create, API, &[1, 2], false).await.unwrap();
    send(Verb::Create, WWW, &[1], true).await.unwrap();
    let www = "TCP 192.0.2.1:443";
    assert_eq!(checks(&zone), [www]);

    zone.loses_response.store(true, Ordering::Relaxed);
    send(Verb::Update, API, &[1, 2], true).await.unwrap_err();
    send(Verb::Update, API, &[1, 2], true).await.unwrap();
    let api = [1, 2, 3].map(|n| format!("HTTPS 192.0.2.{n}:6443/readyz"));
    assert_eq!(checks(&zone), [&api[0], &api[1], www]);

    send(Verb::Update, API, &[2, 3], true).await.unwrap();
    assert_eq!(checks(&zone), [&api[1], &api[2], www]);
    send(Verb::Update, API, &[2, 3], false).await.unwrap();
    assert_eq!(checks(&zone), [www]);
    send(Verb::Delete, WWW, &[1], true).await.unwrap();
    assert_eq!(checks(&zone), Vec::<String>::new());
}

#[tokio::test]
async fn only_checked_names_need_the_permission_for_checks() {
    let zone = SimulatedZone::default();
    zone.forbids_checks.store(true, Ordering::Relaxed);
    let ours = adapter(&zone.serve(), 1);
    let plain = record(WWW, ZONE, 60, &[1]);
    for verb in [Verb::Create, Verb::Update, Verb::Delete] {
        send_call(&ours, verb, &plain).await.unwrap();
    }
    let refused = send_call(&ours, Verb::Create, &checked(&plain)).await;
    assert_eq!(refused.unwrap_err().class, ErrorClass::Auth);
}

#[tokio::test]
async fn a_name_stays_while_its_checks_cannot_be_deleted() {
    let zone = SimulatedZone::default();
    let ours = adapter(&zone.serve(), 1);
    let plain = record(WWW, ZONE, 60, &[1]);
    let create = call(Verb::Create, &checked(&plain), true);
    ours.call(&create).await.unwrap();
    zone.forbids_checks.store(true, Ordering::Relaxed);
    for verb in [Verb::Update, Verb::Delete] {
        let refused = send_call(&ours, verb, &plain).await;
        assert_eq!(refused.unwrap_err().class, ErrorClass::Auth);
        assert_eq!(checks(&zone), ["TCP 192.0.2.1:443"]);
    }
}
