//! Tests the Cloudflare adapter against a small model of its API, and checks its requests against the vendor's OpenAPI
//! document.

use super::credentials::Logins;
use super::vendor::{TOKEN, Vendor, VendorModel, ZONE, page};
use super::{assert_creates, call, record, send_call};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_dns::hosted::{CloudflareDns, HostedZone, HostedZoneApi as _};
use quorate_model::call::{ErrorClass, Verb};
use quorate_testing::fake_server::{FakeReaction, ReceivedRequest};
use quorate_testing::openapi::{read, specs_dir, violations};
use serde_json::{Value, json};

/// One zone with the id 7.
#[derive(Default)]
struct CloudflareModel {
    records: Vec<Value>,
    last_id: u64,
    without_zone: bool,
    has_second_account: bool,
    /// The token is missing the permission DNS Write.
    is_read_only: bool,
}

fn refused(status: u16, code: u32, message: &str) -> FakeReaction {
    let errors = json!([{"code": code, "message": message}]);
    let body = json!({"success": false, "errors": errors, "messages": [], "result": null});
    FakeReaction::json(status, &body)
}

fn listed(all: &[Value], request: &ReceivedRequest) -> FakeReaction {
    let (shown, number, pages) = page(all, request);
    let info = json!({"page": number, "total_pages": pages});
    let body = json!({"success": true, "errors": [], "result": shown, "result_info": info});
    FakeReaction::json(200, &body)
}

impl CloudflareModel {
    /// Applies a batch atomically, in the same order as the vendor.
    fn batch(&mut self, changes: &Value) -> FakeReaction {
        let list = |name: &str| changes[name].as_array().cloned().unwrap_or_default();
        let missing = || refused(404, 81044, "Record does not exist.");
        let mut records = self.records.clone();
        for gone in list("deletes") {
            let Some(place) = records.iter().position(|it| it["id"] == gone["id"]) else {
                return missing();
            };
            records.remove(place);
        }
        for changed in list("patches") {
            let Some(record) = records.iter_mut().find(|it| it["id"] == changed["id"]) else {
                return missing();
            };
            *record = changed;
        }
        for mut new in list("posts") {
            let same = |it: &Value| {
                ["name", "type", "content"]
                    .iter()
                    .all(|of| it[of] == new[of])
            };
            if records.iter().any(same) {
                return refused(400, 81058, "An identical record already exists.");
            }
            self.last_id += 1;
            new["id"] = json!(self.last_id.to_string());
            records.push(new);
        }
        self.records = records;
        FakeReaction::json(200, &json!({"success": true, "errors": [], "result": {}}))
    }
}

impl VendorModel for CloudflareModel {
    fn without_zone() -> Self {
        Self {
            without_zone: true,
            ..Self::default()
        }
    }

    fn respond(&mut self, request: &ReceivedRequest) -> FakeReaction {
        let name = request.query.get("name");
        let named = |it: &&Value| name.is_none_or(|name| it["name"] == *name);
        match (request.method.as_str(), request.path.as_str()) {
            ("GET", "/v1/zones") => {
                // Another account has a pending zone with the same name.
                let zones = [
                    json!({"id": "6", "name": ZONE, "status": "pending"}),
                    json!({"id": "7", "name": ZONE, "status": "active"}),
                ];
                let zones = zones.iter().filter(|_| !self.without_zone);
                let zones: Vec<_> = zones.filter(named).cloned().collect();
                listed(&zones, request)
            }
            ("POST", _) if self.is_read_only => refused(403, 10000, "Authentication error"),
            ("GET", "/v1/accounts") if self.has_second_account => {
                listed(&[json!({"id": "4"}), json!({"id": "5"})], request)
            }
            ("GET", "/v1/accounts") => listed(&[json!({"id": "5"})], request),
            ("POST", "/v1/zones") => {
                self.without_zone = false;
                FakeReaction::json(200, &json!({"success": true, "errors": [], "result": {}}))
            }
            ("GET", "/v1/zones/7/dns_records") => {
                let records: Vec<_> = self.records.iter().filter(named).cloned().collect();
                listed(&records, request)
            }
            ("POST", "/v1/zones/7/dns_records/batch") => self.batch(&request.body),
            _ => refused(404, 7003, "Could not route to this address"),
        }
    }

    fn records(&self) -> Vec<Value> {
        self.records.clone()
    }
}

#[tokio::test]
async fn cloudflare_passes_provider_conformance() {
    let vendor = Vendor::start(CloudflareModel::default()).await;
    let mail = json!({"id": "1", "name": ZONE, "type": "MX", "content": "mail.test", "ttl": 1});
    vendor.model.lock().unwrap().records.push(mail);
    vendor.model.lock().unwrap().last_id = 1;
    vendor.run_conformance(CloudflareDns::new).await;
}

#[tokio::test]
async fn cloudflare_gets_a_zone_where_the_manifest_asks_for_it() {
    let vendor = Vendor::start(CloudflareModel::without_zone()).await;
    vendor.assert_creates_zone(CloudflareDns::new).await;
}

#[tokio::test]
async fn addresses_are_exchanged_without_a_gap() {
    let vendor = Vendor::start(CloudflareModel::default()).await;
    let adapter = vendor.adapter(1, CloudflareDns::new);
    let www = |machines: &[u8]| record("www.example.test", ZONE, 60, machines);
    send_call(&adapter, Verb::Create, &www(&[1])).await.unwrap();
    send_call(&adapter, Verb::Update, &www(&[2])).await.unwrap();
    let requests = vendor.server.requests();
    let of_address = |it: &&ReceivedRequest| it.body["patches"][0]["type"] == "A";
    let exchange = requests.iter().find(of_address).unwrap();
    assert_eq!(exchange.body["patches"][0]["content"], "192.0.2.2");
    assert_eq!(exchange.body["deletes"], json!([]));
}

#[tokio::test]
async fn a_refused_token_is_named_with_its_fix() {
    let vendor = Vendor::start(CloudflareModel::default()).await;
    let site = super::site("cloudflare", 1, &vendor.server.url(), Some("another"));
    let api = CloudflareDns::new(&site, Some(vendor.server.url())).unwrap();
    let error = api.zone(ZONE).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Auth);
    assert!(error.detail.contains("DNS Write"), "{error}");
}

#[tokio::test]
async fn advice_on_the_token_helps() {
    let vendor = Vendor::start(CloudflareModel::default()).await;
    let logins = Logins {
        kind: "cloudflare",
        endpoint: &vendor.server.url(),
        refused: "another",
        accepted: TOKEN,
        variables: &[("CLOUDFLARE_API_TOKEN", TOKEN)],
    };
    logins.follow_advice(CloudflareDns::new).await;
}

#[tokio::test]
async fn advice_on_the_account_helps() {
    let model = CloudflareModel {
        has_second_account: true,
        is_read_only: true,
        ..CloudflareModel::without_zone()
    };
    let vendor = Vendor::start(model).await;
    let adapter = vendor.adapter_with(1, CloudflareDns::new, &[ZONE.to_owned()]);
    let www = record("www.example.test", ZONE, 60, &[1]);
    let create = call(Verb::Create, &www, true);
    let error = adapter.call(&create).await.unwrap_err();
    assert!(
        error
            .detail
            .contains("create the zone example.test in one of them"),
        "{error}"
    );
    vendor.model.lock().unwrap().without_zone = false;
    let error = adapter.call(&create).await.unwrap_err();
    assert!(error.detail.contains("DNS Write"), "{error}");
    vendor.model.lock().unwrap().is_read_only = false;
    assert_creates(&adapter, &www).await;
}

/// Splits a batch into one request for each change, because the OpenAPI document predates batches. Drops requests for
/// accounts, which the document does not cover.
fn single_changes(request: &ReceivedRequest) -> Vec<ReceivedRequest> {
    if request.path == "/v1/accounts" {
        return Vec::new();
    }
    let Some(records) = request.path.strip_suffix("/batch") else {
        return vec![request.clone()];
    };
    let mut single = Vec::new();
    for (list, method) in [
        ("deletes", "DELETE"),
        ("patches", "PATCH"),
        ("posts", "POST"),
    ] {
        for change in request.body[list].as_array().into_iter().flatten() {
            let id = change["id"].as_str().map(|id| format!("/{id}"));
            single.push(ReceivedRequest {
                method: method.to_owned(),
                path: format!("{records}{}", id.unwrap_or_default()),
                body: match method {
                    "DELETE" => Value::Null,
                    _ => change.clone(),
                },
                ..request.clone()
            });
        }
    }
    single
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn cloudflare_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("cloudflare") else {
        return;
    };
    let document = read(&dir.join("dns-trimmed.json"));
    let requests = Vendor::<CloudflareModel>::all_requests(CloudflareDns::new).await;
    let changes: Vec<_> = requests.iter().flat_map(single_changes).collect();
    assert!(changes.len() > requests.len());
    for request in &changes {
        assert_eq!(violations(request, &document), Vec::<String>::new());
    }
    let mut wrong = changes
        .into_iter()
        .find(|it| it.path.ends_with("/dns_records") && it.method == "POST")
        .unwrap();
    wrong.body["bogus"] = json!(1);
    assert!(!violations(&wrong, &document).is_empty());
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn recorded_responses_of_cloudflare_are_read() {
    let Some(dir) = specs_dir("cloudflare") else {
        return;
    };
    let recorded = dir.join("recorded");
    let server = quorate_testing::fake_server::FakeHttpServer::start(move |request| {
        let second = request.query.get("page").is_some_and(|page| page == "2");
        let file = match (request.path.ends_with("/zones"), second) {
            (true, _) => "zones_GET.json",
            (false, false) => "records_GET_1.json",
            (false, true) => "records_GET_2.json",
        };
        FakeReaction::json(200, &read(&recorded.join(file)))
    });
    let server = server.await;
    let site = super::site("cloudflare", 1, &server.url(), Some("t"));
    let api = CloudflareDns::new(&site, Some(server.url())).unwrap();
    let zone = api.zone("example.com").await.unwrap().unwrap();
    let (id, name) = ("1234".to_owned(), "example.com".to_owned());
    assert_eq!(zone, HostedZone { id, name });
    let sets = api.record_sets(&zone, None).await.unwrap();
    let records: usize = sets.iter().map(|set| set.values.len()).sum();
    assert_eq!(records, 11);
    let text = sets
        .iter()
        .find(|set| set.kind == "TXT" && set.name == "example.com");
    assert_eq!(text.unwrap().values, ["v=spf1 include:mailgun.org ~all"]);
}
