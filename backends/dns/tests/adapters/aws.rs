//! Route 53 with a simulated API: one public zone, and a private one of the same name.

use super::{owner, record, sample, site};
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use quorate_dns::hosted::{ClusterZones, HostedAdapter, Route53};
use quorate_engine::seam::{ErrorClass, Verb};
use quorate_providers::ProviderAdapter;
use quorate_providers::conformance::conform;
use quorate_providers::xml::{XmlElement, element};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;

const ZONE: &str = "example.test";
const KEY: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";

/// Record sets by reversed name and type, as Route 53 sorts them.
type RecordSets = BTreeMap<(Vec<String>, String), XmlElement>;

#[derive(Clone, Default)]
struct SimulatedZone {
    sets: Arc<Mutex<RecordSets>>,
    requests: Arc<Mutex<Vec<String>>>,
}

type Answer = (StatusCode, String);

fn text(set: &XmlElement, name: &str) -> String {
    set.at(name).map_or(String::new(), |it| it.text.clone())
}

fn place(name: &str, kind: &str) -> (Vec<String>, String) {
    let labels = name.trim_end_matches('.').rsplit('.');
    (labels.map(str::to_owned).collect(), kind.to_owned())
}

fn signed(headers: &HeaderMap) -> bool {
    let proof = headers.get("authorization").and_then(|it| it.to_str().ok());
    proof.is_some_and(|proof| proof.contains("/us-east-1/route53/aws4_request"))
}

async fn zones(headers: HeaderMap) -> Answer {
    if !signed(&headers) {
        return (StatusCode::FORBIDDEN, String::new());
    }
    let zone = |id: &str, private: bool| {
        let private = element("PrivateZone").with_text(private);
        element("HostedZone").with_children([
            element("Id").with_text(format!("/hostedzone/{id}")),
            element("Name").with_text(format!("{ZONE}.")),
            element("Config").with_children([private]),
        ])
    };
    let all = element("HostedZones").with_children([zone("Z0", true), zone("Z1", false)]);
    let answer = element("ListHostedZonesByNameResponse").with_children([all]);
    (StatusCode::OK, answer.write())
}

/// Pages of two, so that every list has several.
async fn list(
    State(zone): State<SimulatedZone>,
    Path(id): Path<String>,
    Query(query): Query<BTreeMap<String, String>>,
) -> Answer {
    assert_eq!(id, "Z1");
    let value = |name: &str| query.get(name).map_or("", String::as_str);
    let from = match value("name") {
        "" => (Vec::new(), String::new()),
        name => place(name, value("type")),
    };
    let most = value("maxitems").parse().unwrap_or(2);
    let sets = zone.sets.lock().unwrap();
    let mut rest = sets.range(from..).map(|(_, set)| set);
    let page: Vec<XmlElement> = rest.by_ref().take(most).cloned().collect();
    let mut answer = element("ListResourceRecordSetsResponse")
        .with_children([element("ResourceRecordSets").with_children(page)]);
    let next = rest.next();
    answer = answer.with_children([element("IsTruncated").with_text(next.is_some())]);
    if let Some(next) = next {
        answer = answer.with_children([
            element("NextRecordName").with_text(text(next, "Name")),
            element("NextRecordType").with_text(text(next, "Type")),
        ]);
    }
    (StatusCode::OK, answer.write())
}

/// All changes of a batch, or none.
async fn change(
    State(zone): State<SimulatedZone>,
    Path(id): Path<String>,
    headers: HeaderMap,
    body: String,
) -> Answer {
    assert!(id == "Z1" && signed(&headers));
    zone.requests.lock().unwrap().push(body.clone());
    let batch = XmlElement::parse(&body).unwrap();
    let mut sets = zone.sets.lock().unwrap();
    let mut new = sets.clone();
    for change in &batch.at("ChangeBatch/Changes").unwrap().children {
        let set = change.at("ResourceRecordSet").unwrap();
        let (name, kind) = (text(set, "Name"), text(set, "Type"));
        let (place, action) = (place(&name, &kind), text(change, "Action"));
        let why = match (action.as_str(), new.get(&place)) {
            ("CREATE", Some(_)) => "it already exists",
            ("DELETE", None) => "it was not found",
            ("DELETE", Some(old)) if old != set => {
                "the values provided do not match the current values"
            }
            ("CREATE", None) => {
                new.insert(place, set.clone());
                continue;
            }
            _ => {
                new.remove(&place);
                continue;
            }
        };
        let message = format!("[Tried to change [name='{name}', type='{kind}'] but {why}]");
        let message = element("Message").with_text(message);
        let refused = element("InvalidChangeBatch")
            .with_children([element("Messages").with_children([message])]);
        return (StatusCode::BAD_REQUEST, refused.write());
    }
    *sets = new;
    let info = element("ChangeInfo").with_children([element("Status").with_text("PENDING")]);
    let answer = element("ChangeResourceRecordSetsResponse").with_children([info]);
    (StatusCode::OK, answer.write())
}

impl SimulatedZone {
    /// Its address. The server ends with the test.
    async fn serve(&self) -> String {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let records = "/2013-04-01/hostedzone/{id}/rrset";
        let router = Router::new()
            .route("/2013-04-01/hostedzonesbyname", get(zones))
            .route(records, get(list))
            .route(&format!("{records}/"), post(change))
            .with_state(self.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        format!("http://{address}")
    }
}

fn adapter(endpoint: &str, uid: u64) -> HostedAdapter<Route53> {
    let secret = format!(r#"{{"AccessKeyId": "AKIDEXAMPLE", "SecretAccessKey": "{KEY}"}}"#);
    let site = site("aws", uid, endpoint, Some(&secret));
    let api = Route53::new(&site, Some(endpoint.to_owned())).unwrap();
    let zones = ClusterZones::new(&[ZONE.to_owned()], &[]).unwrap();
    HostedAdapter::new(api, owner(uid), zones)
}

#[tokio::test]
async fn route53_passes_provider_conformance() {
    let zone = SimulatedZone::default();
    let endpoint = zone.serve().await;
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    let broken = conform(&ours, sample(&other, vec![KEY.to_owned()])).await;
    assert_eq!(broken, Vec::<String>::new());
    assert!(zone.sets.lock().unwrap().is_empty());
}

/// `ci/contract/moto_aws.py` starts moto and makes the zone.
#[tokio::test]
#[ignore = "needs moto: run `ci/cloud-contract moto`"]
async fn route53_works_with_moto() {
    let Ok(endpoint) = std::env::var("QUORATE_MOTO") else {
        eprintln!("SKIPPED: needs moto, which `ci/cloud-contract moto` starts");
        return;
    };
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    let broken = conform(&ours, sample(&other, vec![KEY.to_owned()])).await;
    assert_eq!(broken, Vec::<String>::new());
}

#[tokio::test]
async fn route53_keeps_records_that_somebody_has_changed() {
    let zone = SimulatedZone::default();
    let endpoint = zone.serve().await;
    let ours = adapter(&endpoint, 1);
    let mail = element("ResourceRecordSet").with_children([
        element("Name").with_text("www.example.test."),
        element("Type").with_text("MX"),
        element("TTL").with_text(60),
    ]);
    let at = place("www.example.test", "MX");
    zone.sets.lock().unwrap().insert(at, mail);
    let www = record("www.example.test", ZONE, 30, &[1]);
    let refused = ours.call(&super::call(Verb::Create, &www, true)).await;
    assert_eq!(refused.unwrap_err().class, ErrorClass::Exists);
    assert_eq!(zone.sets.lock().unwrap().len(), 1);
}

/// What is unknown or missing in an element, by the vendor's service description.
fn mistakes(model: &Value, shape: &str, found: &XmlElement) -> Vec<String> {
    let shape = &model["shapes"][shape];
    let mut all = Vec::new();
    if let Some(member) = shape["member"]["shape"].as_str() {
        for child in &found.children {
            if shape["member"]["locationName"] != child.name.as_str() {
                all.push(format!("{} in {}", child.name, found.name));
            }
            all.extend(mistakes(model, member, child));
        }
        return all;
    }
    let none = serde_json::Map::new();
    let members = shape["members"].as_object().unwrap_or(&none);
    for child in &found.children {
        match members.get(&child.name) {
            Some(member) => all.extend(mistakes(
                model,
                member["shape"].as_str().unwrap_or_default(),
                child,
            )),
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
    let Some(folder) = std::env::var_os("QUORATE_SPECS") else {
        eprintln!("SKIPPED: set QUORATE_SPECS to the folder of the vendors' contract files");
        return;
    };
    let path = std::path::Path::new(&folder).join("aws/route53.service-2.json.gz");
    let unpacked = Command::new("gzip").arg("-dc").arg(path).output().unwrap();
    let model: Value = serde_json::from_slice(&unpacked.stdout).unwrap();
    let zone = SimulatedZone::default();
    let endpoint = zone.serve().await;
    let (ours, other) = (adapter(&endpoint, 1), adapter(&endpoint, 2));
    conform(&ours, sample(&other, Vec::new())).await;
    let requests = zone.requests.lock().unwrap().clone();
    assert!(requests.len() > 10, "{requests:?}");
    for request in &requests {
        let request = XmlElement::parse(request).unwrap();
        let found = mistakes(&model, "ChangeResourceRecordSetsRequest", &request);
        assert_eq!(found, Vec::<String>::new(), "{request:?}");
    }
    let mut wrong = XmlElement::parse(&requests[0]).unwrap();
    wrong.children[0].children[0].children[0].children[0].text = "REPLACE".to_owned();
    assert!(!mistakes(&model, "ChangeResourceRecordSetsRequest", &wrong).is_empty());
}
