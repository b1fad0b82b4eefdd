//! The adapter for Google Cloud DNS with a small model of its API, and both against the vendor's discovery
//! document.

use super::{call, owner, record, sample, site};
use quorate_adapter_contract::ProviderAdapter;
use quorate_dns::hosted::{CloudDns, ClusterZones, HostedAdapter};
use quorate_model::call::{ErrorClass, Verb};
use quorate_testing::conformance::conform;
use quorate_testing::discovery::{Discovery, Exchange};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

const TOKEN: &str = "ya29.hunter2";
const PROJECT: &str = "/dns/v1/projects/lab/";
const PER_PAGE: usize = 3;

/// A request with its answer.
struct Exchanged {
    request: ReceivedRequest,
    status: u16,
    answer: Value,
}

/// A public and a private zone for `example.test`. Only the public one has record sets.
#[derive(Default)]
struct CloudDnsModel {
    sets: Mutex<Vec<Value>>,
    log: Mutex<Vec<Exchanged>>,
}

type Answer = (u16, Value);

fn refused(status: u16, reason: &str) -> Answer {
    let one = json!({"domain": "global", "reason": reason, "message": reason});
    let error = json!({"code": status, "message": reason, "errors": [one]});
    (status, json!({ "error": error }))
}

fn page(all: Vec<Value>, field: &str, query: &BTreeMap<String, String>) -> Answer {
    let token = query.get("pageToken");
    let skipped: usize = token.map_or(0, |token| token.parse().unwrap());
    let next = skipped + PER_PAGE;
    let mut body = json!({"kind": "dns#list"});
    if next < all.len() {
        body["nextPageToken"] = json!(next.to_string());
    }
    let shown: Vec<_> = all.into_iter().skip(skipped).take(PER_PAGE).collect();
    body[field] = json!(shown);
    (200, body)
}

impl CloudDnsModel {
    fn answer(&self, request: &ReceivedRequest, path: &str) -> Answer {
        let query = &request.query;
        let named = |field: &'static str| {
            let wanted = query.get(field).cloned();
            move |it: &Value| wanted.as_ref().is_none_or(|wanted| it[field] == **wanted)
        };
        match (request.method.as_str(), path) {
            ("GET", "managedZones") => {
                let zone = |name: &str, visibility: &str| json!({"name": name, "dnsName": "example.test.", "visibility": visibility});
                let mut zones = vec![zone("inside", "private"), zone("outside", "public")];
                zones.retain(named("dnsName"));
                page(zones, "managedZones", query)
            }
            ("GET", "managedZones/outside/rrsets") => {
                let mut sets = self.sets.lock().unwrap().clone();
                sets.retain(named("name"));
                page(sets, "rrsets", query)
            }
            ("POST", "managedZones/outside/changes") => self.change(&request.body),
            _ => refused(404, "notFound"),
        }
    }

    /// All changes or none.
    fn change(&self, change: &Value) -> Answer {
        let mut held = self.sets.lock().unwrap();
        let mut sets = held.clone();
        let list = |name: &str| change[name].as_array().cloned().unwrap_or_default();
        let same = |a: &Value, b: &Value| a["name"] == b["name"] && a["type"] == b["type"];
        for gone in list("deletions") {
            let Some(at) = sets.iter().position(|set| same(set, &gone)) else {
                return refused(404, "notFound");
            };
            if sets[at] != gone {
                return refused(412, "conditionNotMet");
            }
            sets.remove(at);
        }
        for new in list("additions") {
            if sets.iter().any(|set| same(set, &new)) {
                return refused(409, "alreadyExists");
            }
            sets.push(new);
        }
        *held = sets;
        let mut answer = change.clone();
        answer["status"] = json!("pending");
        (200, answer)
    }
}

fn receive(model: &CloudDnsModel, request: &ReceivedRequest) -> FakeReaction {
    let sent = request.headers.get("authorization");
    let is_known = sent.is_some_and(|sent| *sent == format!("Bearer {TOKEN}"));
    let (status, answer) = match request.path.strip_prefix(PROJECT).filter(|_| is_known) {
        Some(path) => model.answer(request, path),
        None => refused(401, "authError"),
    };
    let reaction = FakeReaction::json(status, &answer);
    model.log.lock().unwrap().push(Exchanged {
        request: request.clone(),
        status,
        answer,
    });
    reaction
}

/// Serves a model until the end of the test, and returns it with its address.
fn start() -> (Arc<CloudDnsModel>, String) {
    let model = Arc::new(CloudDnsModel::default());
    let own = json!({
        "name": "example.test.", "type": "NS", "ttl": 21_600, "rrdatas": ["ns1.example.test."],
    });
    model.sets.lock().unwrap().push(own);
    let shared = Arc::clone(&model);
    let server = FakeHttpServer::start_in_background(move |request| receive(&shared, request));
    (model, server.origin())
}

fn adapter(endpoint: &str, uid: u64, token: &str) -> HostedAdapter<CloudDns> {
    let secret = json!({"type": "access_token", "token": token, "project_id": "lab"});
    let site = site("gcp", uid, endpoint, Some(&secret.to_string()));
    let api = CloudDns::new(&site, Some(endpoint.to_owned())).unwrap();
    let zones = ClusterZones::new(&["example.test".to_owned()], &["gone.test".to_owned()]);
    HostedAdapter::new(api, owner(uid), zones.unwrap())
}

async fn conforms() -> Arc<CloudDnsModel> {
    let (model, endpoint) = start();
    let other = adapter(&endpoint, 2, TOKEN);
    let ours = adapter(&endpoint, 1, TOKEN);
    let broken = conform(&ours, sample(&other, vec![TOKEN.to_owned()])).await;
    assert_eq!(broken, Vec::<String>::new());
    assert_eq!(model.sets.lock().unwrap().len(), 1);
    model
}

#[tokio::test]
async fn google_names_pass_provider_conformance() {
    conforms().await;
}

#[tokio::test]
async fn addresses_change_at_once_and_only_as_they_were_read() {
    let (model, endpoint) = start();
    let ours = adapter(&endpoint, 1, TOKEN);
    let of = |machines: &[u8]| record("www.example.test", "example.test", 60, machines);
    ours.call(&call(Verb::Create, &of(&[1]), true))
        .await
        .unwrap();
    ours.call(&call(Verb::Update, &of(&[2]), true))
        .await
        .unwrap();
    let log = model.log.lock().unwrap();
    let mut changes = log
        .iter()
        .map(|it| &it.request)
        .filter(|it| it.method == "POST");
    let exchange = changes.find(|it| it.body["deletions"][0]["type"] == "A");
    let exchange = &exchange.unwrap().body;
    assert_eq!(exchange["deletions"][0]["rrdatas"], json!(["192.0.2.1"]));
    assert_eq!(exchange["additions"][0]["rrdatas"], json!(["192.0.2.2"]));
}

#[tokio::test]
async fn a_refused_token_is_named_with_its_fix() {
    let (_model, endpoint) = start();
    let ours = adapter(&endpoint, 1, "other");
    let www = record("www.example.test", "example.test", 60, &[1]);
    let error = ours
        .call(&call(Verb::Create, &www, true))
        .await
        .unwrap_err();
    assert_eq!(error.class, ErrorClass::Auth);
    assert!(
        error.detail.contains("GOOGLE_APPLICATION_CREDENTIALS"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn google_names_match_the_discovery_document() {
    let Some(document) = Discovery::open("dns.v1.json") else {
        return;
    };
    let model = conforms().await;
    let log = model.log.lock().unwrap();
    assert!(
        log.iter()
            .any(|it| it.request.query.contains_key("pageToken"))
    );
    for it in log.iter() {
        let query: Vec<_> = it.request.query.keys().map(String::as_str).collect();
        let sent = Exchange {
            method: &it.request.method,
            path: it.request.path.trim_start_matches('/'),
            query: &query,
            body: &it.request.body,
        };
        assert_eq!(document.request_mistakes(sent), Vec::<String>::new());
        if it.status == 200 {
            let answered = Exchange {
                body: &it.answer,
                ..sent
            };
            assert_eq!(document.answer_mistakes(answered), Vec::<String>::new());
        }
    }
}
