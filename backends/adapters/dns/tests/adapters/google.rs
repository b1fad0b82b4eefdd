//! Tests the Google Cloud DNS adapter against a small model of the API, and checks both against the vendor's discovery
//! document.

use super::{owner, record, sample, send_call, site};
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

struct LoggedExchange {
    request: ReceivedRequest,
    status: u16,
    response: Value,
}

/// A public and a private zone for `example.test`. Only the public one has record sets.
#[derive(Default)]
struct CloudDnsModel {
    sets: Mutex<Vec<Value>>,
    log: Mutex<Vec<LoggedExchange>>,
}

type ModelResponse = (u16, Value);

fn error_response(status: u16, reason: &str) -> ModelResponse {
    let one = json!({"domain": "global", "reason": reason, "message": reason});
    let error = json!({"code": status, "message": reason, "errors": [one]});
    (status, json!({ "error": error }))
}

fn page(all: Vec<Value>, field: &str, query: &BTreeMap<String, String>) -> ModelResponse {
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
    fn respond(&self, request: &ReceivedRequest, path: &str) -> ModelResponse {
        let query = &request.query;
        let named = |field: &'static str| {
            let expected = query.get(field);
            move |it: &Value| expected.is_none_or(|expected| it[field] == **expected)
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
            _ => error_response(404, "notFound"),
        }
    }

    /// Applies all deletions and additions atomically.
    fn change(&self, change: &Value) -> ModelResponse {
        let mut stored = self.sets.lock().unwrap();
        let mut sets = stored.clone();
        let list = |name: &str| change[name].as_array().cloned().unwrap_or_default();
        let same = |a: &Value, b: &Value| a["name"] == b["name"] && a["type"] == b["type"];
        for gone in list("deletions") {
            let Some(at) = sets.iter().position(|set| same(set, &gone)) else {
                return error_response(404, "notFound");
            };
            if sets[at] != gone {
                return error_response(412, "conditionNotMet");
            }
            sets.remove(at);
        }
        for new in list("additions") {
            if sets.iter().any(|set| same(set, &new)) {
                return error_response(409, "alreadyExists");
            }
            sets.push(new);
        }
        *stored = sets;
        let mut response = change.clone();
        response["status"] = json!("pending");
        (200, response)
    }
}

fn receive(model: &CloudDnsModel, request: &ReceivedRequest) -> FakeReaction {
    let sent = request.headers.get("authorization");
    let is_known = sent.is_some_and(|sent| *sent == format!("Bearer {TOKEN}"));
    let (status, response) = match request.path.strip_prefix(PROJECT).filter(|_| is_known) {
        Some(path) => model.respond(request, path),
        None => error_response(401, "authError"),
    };
    let reaction = FakeReaction::json(status, &response);
    model.log.lock().unwrap().push(LoggedExchange {
        request: request.clone(),
        status,
        response,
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

async fn run_conformance() -> Arc<CloudDnsModel> {
    let (model, endpoint) = start();
    let other = adapter(&endpoint, 2, TOKEN);
    let ours = adapter(&endpoint, 1, TOKEN);
    let failures = conform(&ours, sample(&other, vec![TOKEN.to_owned()])).await;
    assert_eq!(failures, Vec::<String>::new());
    assert_eq!(model.sets.lock().unwrap().len(), 1);
    model
}

#[tokio::test]
async fn google_dns_passes_provider_conformance() {
    run_conformance().await;
}

#[tokio::test]
async fn addresses_change_atomically_and_only_if_unchanged_since_read() {
    let (model, endpoint) = start();
    let ours = adapter(&endpoint, 1, TOKEN);
    let www = |machines: &[u8]| record("www.example.test", "example.test", 60, machines);
    send_call(&ours, Verb::Create, &www(&[1])).await.unwrap();
    send_call(&ours, Verb::Update, &www(&[2])).await.unwrap();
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
    let error = send_call(&ours, Verb::Create, &www).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Auth);
    assert!(
        error.detail.contains("GOOGLE_APPLICATION_CREDENTIALS"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn google_dns_matches_the_discovery_document() {
    let Some(document) = Discovery::open("dns.v1.json") else {
        return;
    };
    let model = run_conformance().await;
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
        assert_eq!(document.request_errors(sent), Vec::<String>::new());
        if it.status == 200 {
            let body = &it.response;
            let errors = document.response_errors(Exchange { body, ..sent });
            assert_eq!(errors, Vec::<String>::new());
        }
    }
}
