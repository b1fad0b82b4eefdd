//! Tests Route 53 against a simulated API, against moto, and against its service description.

mod health_checks;
mod simulated;

use super::credentials::Logins;
use super::{owner, record, sample, send_call, site};
use quorate_dns::hosted::{ClusterZones, HostedAdapter, Route53};
use quorate_model::call::{ErrorClass, Verb};
use quorate_testing::conformance::conform;
use quorate_vendor_http::xml::{XmlElement, element};
use serde_json::Value;
use simulated::{SimulatedZone, record_key};
use std::process::Command;

const ZONE: &str = "example.test";
const KEY: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";

fn api(endpoint: &str, uid: u64) -> Route53 {
    let secret = format!(r#"{{"AccessKeyId": "AKIDEXAMPLE", "SecretAccessKey": "{KEY}"}}"#);
    let site = site("aws", uid, endpoint, Some(&secret));
    Route53::new(&site, Some(endpoint.to_owned())).unwrap()
}

fn adapter(endpoint: &str, uid: u64) -> HostedAdapter<Route53> {
    let zones = ClusterZones::new(&[ZONE.to_owned()], &[]).unwrap();
    let zones = zones.with_checks(health_checks::requests());
    HostedAdapter::new(api(endpoint, uid), owner(uid), zones)
}

#[tokio::test]
async fn route53_passes_provider_conformance() {
    let zone = SimulatedZone::default();
    let endpoint = zone.serve();
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    let broken = conform(&ours, sample(&other, vec![KEY.to_owned()])).await;
    assert_eq!(broken, Vec::<String>::new());
    assert!(zone.sets.lock().unwrap().is_empty());
}

#[tokio::test]
async fn advice_on_the_access_key_helps() {
    let endpoint = SimulatedZone::default().serve();
    let file =
        |id: &str| format!("[default]\naws_access_key_id = {id}\naws_secret_access_key = {KEY}");
    let logins = Logins {
        kind: "aws",
        endpoint: &endpoint,
        refused: &file("AKIDDELETED"),
        accepted: &file("AKIDEXAMPLE"),
        variables: &[
            ("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE"),
            ("AWS_SECRET_ACCESS_KEY", KEY),
        ],
    };
    logins.follow_advice(Route53::new).await;
}

/// `ci/vendors/contract/moto_aws.py` starts moto and creates the zone.
#[tokio::test]
#[ignore = "needs moto: run `ci/vendors/cloud-contract moto`"]
async fn route53_works_with_moto() {
    let Ok(endpoint) = std::env::var("QUORATE_MOTO") else {
        quorate_testing::skip_outside("ci/vendors/cloud-contract", "needs moto");
        return;
    };
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    for sample in [
        sample(&other, vec![KEY.to_owned()]),
        health_checks::sample(&other),
    ] {
        assert_eq!(conform(&ours, sample).await, Vec::<String>::new());
    }
}

#[tokio::test]
async fn route53_keeps_records_that_somebody_has_changed() {
    let zone = SimulatedZone::default();
    let endpoint = zone.serve();
    let ours = adapter(&endpoint, 1);
    let mail = element("ResourceRecordSet").with_children([
        element("Name").with_text("www.example.test."),
        element("Type").with_text("MX"),
        element("TTL").with_text(60),
    ]);
    let at = record_key("www.example.test", "MX", "");
    zone.sets.lock().unwrap().insert(at, mail);
    let www = record("www.example.test", ZONE, 30, &[1]);
    let refused = send_call(&ours, Verb::Create, &www).await;
    assert_eq!(refused.unwrap_err().class, ErrorClass::Exists);
    assert_eq!(zone.sets.lock().unwrap().len(), 1);
}

/// Lists the unknown and missing parts of an element, according to the vendor's service description.
fn violations(model: &Value, shape: &str, found: &XmlElement) -> Vec<String> {
    let shape = &model["shapes"][shape];
    let mut all = Vec::new();
    if let Some(member) = shape["member"]["shape"].as_str() {
        for child in &found.children {
            if shape["member"]["locationName"] != child.name.as_str() {
                all.push(format!("{} in {}", child.name, found.name));
            }
            all.extend(violations(model, member, child));
        }
        return all;
    }
    let none = serde_json::Map::new();
    let members = shape["members"].as_object().unwrap_or(&none);
    for child in &found.children {
        match members.get(&child.name) {
            Some(member) => {
                let shape = member["shape"].as_str().unwrap_or_default();
                all.extend(violations(model, shape, child));
            }
            None => all.push(format!("{} in {}", child.name, found.name)),
        }
    }
    let required = shape["required"].as_array().into_iter().flatten();
    for name in required.filter_map(Value::as_str) {
        let in_body = members[name]["location"].is_null();
        if in_body && found.at(name).is_none() {
            all.push(format!("{} without {name}", found.name));
        }
    }
    let allowed = shape["enum"].as_array();
    if allowed.is_some_and(|allowed| !allowed.contains(&Value::from(found.text.as_str()))) {
        all.push(format!("{} is {}", found.name, found.text));
    }
    all
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn route53_requests_match_the_service_description() {
    let Some(dir) = std::env::var_os("QUORATE_SPECS") else {
        quorate_testing::skip(quorate_testing::NO_SPECS);
        return;
    };
    let path = std::path::Path::new(&dir).join("aws/route53.service-2.json.gz");
    let unpacked = Command::new("gzip").arg("-dc").arg(path).output().unwrap();
    let model: Value = serde_json::from_slice(&unpacked.stdout).unwrap();
    let zone = SimulatedZone::default();
    let endpoint = zone.serve();
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    conform(&ours, sample(&other, Vec::new())).await;
    conform(&ours, health_checks::sample(&other)).await;
    let requests = zone.requests.lock().unwrap().clone();
    assert!(requests.len() > 10, "{requests:?}");
    for request in &requests {
        let request = XmlElement::parse(request).unwrap();
        let found = violations(&model, &request.name, &request);
        assert_eq!(found, Vec::<String>::new(), "{request:?}");
    }
    let mut wrong = XmlElement::parse(&requests[0]).unwrap();
    wrong.children[0].children[0].children[0].children[0].text = "REPLACE".to_owned();
    assert!(!violations(&model, "ChangeResourceRecordSetsRequest", &wrong).is_empty());
}

#[tokio::test]
async fn public_zone_is_found_after_a_page_of_private_zones_with_its_name() {
    use quorate_dns::hosted::HostedZoneApi;
    use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
    let server = FakeHttpServer::start(|request: &ReceivedRequest| {
        let is_first = !request.query.contains_key("hostedzoneid");
        let next =
            format!("<NextDNSName>{ZONE}.</NextDNSName><NextHostedZoneId>Z2</NextHostedZoneId>");
        let (id, next) = if is_first {
            ("Z1", next.as_str())
        } else {
            ("Z2", "")
        };
        let page = format!(
            "<R><HostedZones><HostedZone><Id>/hostedzone/{id}</Id><Name>{ZONE}.</Name><Config>\
             <PrivateZone>{is_first}</PrivateZone></Config></HostedZone></HostedZones>{next}</R>"
        );
        FakeReaction::text(200, page)
    })
    .await;
    let api = api(&server.url(), 1);
    assert_eq!(api.zone(ZONE).await.unwrap().unwrap().id, "Z2");
}
