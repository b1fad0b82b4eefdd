//! Tests the Hetzner DNS adapter against a small model of the API, and checks its requests against the vendor's OpenAPI
//! document.

use super::vendor::{Vendor, VendorModel, ZONE, page};
use quorate_dns::hosted::{HetznerDns, HostedZone, HostedZoneApi as _};
use quorate_testing::fake_server::{FakeReaction, ReceivedRequest};
use quorate_testing::openapi::{read, specs_dir, violations};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// One zone with the id 42, and its record sets.
#[derive(Default)]
struct HetznerModel {
    sets: Vec<Value>,
    without_zone: bool,
}

const SETS: &str = "/v1/zones/42/rrsets";

fn error_response(status: u16, code: &str) -> FakeReaction {
    FakeReaction::json(status, &json!({"error": {"code": code, "message": code}}))
}

fn action_response() -> FakeReaction {
    let action = json!({"id": 1, "command": "x", "status": "running", "error": null});
    FakeReaction::json(201, &json!({ "action": action }))
}

impl HetznerModel {
    /// Handles a request for one record set (`www/A`) or for one of its actions.
    fn change(&mut self, request: &ReceivedRequest, path: &str) -> FakeReaction {
        let mut parts = path.split('/');
        let (name, kind) = (parts.next().unwrap(), parts.next().unwrap_or_default());
        let is_it = |set: &Value| set["name"] == name && set["type"] == kind;
        let Some(index) = self.sets.iter().position(is_it) else {
            return error_response(404, "not_found");
        };
        let set = &mut self.sets[index];
        match (request.method.as_str(), parts.next_back()) {
            ("DELETE", None) => drop(self.sets.remove(index)),
            ("POST", Some("set_records")) => set["records"] = request.body["records"].clone(),
            ("POST", Some("change_ttl")) => set["ttl"] = request.body["ttl"].clone(),
            _ => return error_response(404, "not_found"),
        }
        action_response()
    }

    fn create(&mut self, new: &Value) -> FakeReaction {
        let same = |set: &Value| set["name"] == new["name"] && set["type"] == new["type"];
        if self.sets.iter().any(same) {
            return error_response(409, "uniqueness_error");
        }
        let text = new["records"][0]["value"].as_str().unwrap();
        let short = new["ttl"].as_u64().is_some_and(|ttl| ttl < 60);
        if short || new["type"] == "TXT" && !text.starts_with('"') {
            return error_response(422, "invalid_input");
        }
        self.sets.push(new.clone());
        action_response()
    }
}

impl VendorModel for HetznerModel {
    fn without_zone() -> Self {
        Self {
            without_zone: true,
            ..Self::default()
        }
    }

    fn respond(&mut self, request: &ReceivedRequest) -> FakeReaction {
        match (request.method.as_str(), request.path.as_str()) {
            ("POST", "/v1/zones") => {
                self.without_zone = false;
                action_response()
            }
            ("GET", "/v1/zones/example.test") if !self.without_zone => {
                FakeReaction::json(200, &json!({"zone": {"id": 42, "name": ZONE}}))
            }
            ("GET", SETS) => {
                let name = request.query.get("name");
                let named = |set: &&Value| name.is_none_or(|name| set["name"] == *name);
                let sets: Vec<_> = self.sets.iter().filter(named).cloned().collect();
                let (shown, number, pages) = page(&sets, request);
                let next = (number < pages).then_some(number + 1);
                let meta = json!({"pagination": {"next_page": next}});
                FakeReaction::json(200, &json!({"rrsets": shown, "meta": meta}))
            }
            ("POST", SETS) => self.create(&request.body),
            (_, path) => match path.strip_prefix(SETS) {
                Some(path) => self.change(request, path.trim_start_matches('/')),
                None => error_response(404, "not_found"),
            },
        }
    }

    fn records(&self) -> Vec<Value> {
        self.sets.clone()
    }
}

#[tokio::test]
async fn hetzner_dns_passes_provider_conformance() {
    let vendor = Vendor::start(HetznerModel::default()).await;
    let servers = json!([{"value": "hydrogen.ns.hetzner.com."}]);
    let own = json!({"name": "@", "type": "NS", "ttl": null, "records": servers});
    vendor.model.lock().unwrap().sets.push(own);
    vendor.run_conformance(HetznerDns::new).await;
}

#[tokio::test]
async fn hetzner_gets_a_zone_where_the_manifest_asks_for_it() {
    let vendor = Vendor::start(HetznerModel::without_zone()).await;
    vendor.assert_creates_zone(HetznerDns::new).await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn hetzner_dns_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let document = read(&dir.join("hcloud.json"));
    let requests = Vendor::<HetznerModel>::all_requests(HetznerDns::new).await;
    let mut shapes = BTreeSet::new();
    for request in &requests {
        assert_eq!(violations(request, &document), Vec::<String>::new());
        let action = request.path.rsplit('/').next().unwrap_or_default();
        shapes.insert((request.method.clone(), action.to_owned()));
    }
    let change = |action: &str| ("POST".to_owned(), action.to_owned());
    assert!(shapes.contains(&change("set_records")) && shapes.contains(&change("change_ttl")));
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn recorded_record_sets_of_hetzner_are_read() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let fixture = |name: &str| read(&dir.join("fixtures").join(name));
    let sets = json!({"rrsets": [fixture("zones.zone_rrset1.json")], "meta": {}});
    let zone = json!({ "zone": fixture("zones.zone1.json") });
    let server = quorate_testing::fake_server::FakeHttpServer::start(move |request| {
        let of_zone = !request.path.ends_with("/rrsets");
        FakeReaction::json(200, if of_zone { &zone } else { &sets })
    });
    let server = server.await;
    let site = super::site("hetzner", 1, &server.url(), Some("t"));
    let api = HetznerDns::new(&site, Some(server.url())).unwrap();
    let zone = api.zone("example1.com").await.unwrap().unwrap();
    let (id, name) = ("42".to_owned(), "example1.com".to_owned());
    assert_eq!(zone, HostedZone { id, name });
    let sets = api.record_sets(&zone, None).await.unwrap();
    assert_eq!(
        (sets[0].name.as_str(), sets[0].ttl_s),
        ("www.example1.com", 3600)
    );
    assert_eq!(sets[0].values, ["198.51.100.1"]);
}
