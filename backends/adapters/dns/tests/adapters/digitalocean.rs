//! Tests the DigitalOcean DNS adapter against a small model of the API, and checks its requests against the vendor's
//! OpenAPI document.

use super::vendor::{Vendor, VendorModel, ZONE, page};
use quorate_dns::hosted::{DigitalOceanDns, HostedZoneApi as _};
use quorate_testing::fake_server::{FakeReaction, ReceivedRequest};
use quorate_testing::openapi::{read, specs_dir, violations};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// One domain with its records.
#[derive(Default)]
struct DigitalOceanModel {
    records: Vec<Value>,
    last_id: u64,
    without_zone: bool,
}

const RECORDS: &str = "/v1/v2/domains/example.test/records";

fn error_response(status: u16, id: &str) -> FakeReaction {
    FakeReaction::json(status, &json!({"id": id, "message": id}))
}

impl DigitalOceanModel {
    fn list(&self, request: &ReceivedRequest) -> FakeReaction {
        let full_name = |record: &Value| match record["name"].as_str().unwrap() {
            "@" => ZONE.to_owned(),
            name => format!("{name}.{ZONE}"),
        };
        let name = request.query.get("name");
        let named = |record: &&Value| name.is_none_or(|name| full_name(record) == *name);
        let records: Vec<_> = self.records.iter().filter(named).cloned().collect();
        let (shown, number, pages) = page(&records, request);
        let next = format!("https://api.digitalocean.com{RECORDS}?page={}", number + 1);
        let links = if number < pages {
            json!({"pages": {"next": next}})
        } else {
            json!({})
        };
        FakeReaction::json(200, &json!({"domain_records": shown, "links": links}))
    }

    fn create(&mut self, new: &Value) -> FakeReaction {
        let text = new["data"].as_str().unwrap();
        if text.len() > 500 || text.contains('"') {
            return error_response(422, "unprocessable_entity");
        }
        self.last_id += 1;
        let mut new = new.clone();
        new["id"] = json!(self.last_id);
        self.records.push(new.clone());
        FakeReaction::json(201, &json!({ "domain_record": new }))
    }

    fn change(&mut self, request: &ReceivedRequest, id: &str) -> FakeReaction {
        let is_it = |record: &Value| format!("{}", record["id"]) == id;
        let Some(index) = self.records.iter().position(is_it) else {
            return error_response(404, "not_found");
        };
        if request.method == "DELETE" {
            self.records.remove(index);
            return FakeReaction::text(204, "");
        }
        let record = &mut self.records[index];
        for field in ["data", "ttl"] {
            record[field] = request.body[field].clone();
        }
        FakeReaction::json(200, &json!({ "domain_record": record }))
    }
}

impl VendorModel for DigitalOceanModel {
    fn without_zone() -> Self {
        Self {
            without_zone: true,
            ..Self::default()
        }
    }

    fn respond(&mut self, request: &ReceivedRequest) -> FakeReaction {
        match (request.method.as_str(), request.path.as_str()) {
            ("POST", "/v1/v2/domains") => {
                self.without_zone = false;
                FakeReaction::json(201, &json!({"domain": {"name": ZONE}}))
            }
            ("GET", "/v1/v2/domains/example.test") if !self.without_zone => {
                FakeReaction::json(200, &json!({"domain": {"name": ZONE, "ttl": 1800}}))
            }
            ("GET", RECORDS) => self.list(request),
            ("POST", RECORDS) => self.create(&request.body),
            (_, path) => match path.strip_prefix(RECORDS) {
                Some(id) => self.change(request, id.trim_start_matches('/')),
                None => error_response(404, "not_found"),
            },
        }
    }

    fn records(&self) -> Vec<Value> {
        self.records.clone()
    }
}

#[tokio::test]
async fn digitalocean_dns_passes_provider_conformance() {
    let vendor = Vendor::start(DigitalOceanModel::default()).await;
    let own = json!({"id": 0, "name": "@", "type": "NS", "data": "ns1.digitalocean.com"});
    vendor.model.lock().unwrap().records.push(own);
    vendor.run_conformance(DigitalOceanDns::new).await;
}

#[tokio::test]
async fn digitalocean_gets_a_zone_where_the_manifest_asks_for_it() {
    let vendor = Vendor::start(DigitalOceanModel::without_zone()).await;
    vendor.assert_creates_zone(DigitalOceanDns::new).await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn digitalocean_dns_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("digitalocean") else {
        return;
    };
    let document = read(&dir.join("do-trimmed.json"));
    let requests = Vendor::<DigitalOceanModel>::all_requests(DigitalOceanDns::new).await;
    let mut methods = BTreeSet::new();
    for request in &requests {
        assert_eq!(violations(request, &document), Vec::<String>::new());
        methods.insert(request.method.clone());
    }
    assert_eq!(Vec::from_iter(methods), ["DELETE", "GET", "PATCH", "POST"]);
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn recorded_records_of_digitalocean_are_read() {
    let Some(dir) = specs_dir("digitalocean") else {
        return;
    };
    let recorded = dir.join("recorded");
    let server = quorate_testing::fake_server::FakeHttpServer::start(move |request| {
        let file = if request.path.ends_with("/records") {
            "_v2_domains_testdomain_records.json"
        } else {
            "_v2_domains_testdomain.json"
        };
        FakeReaction::json(200, &read(&recorded.join(file)))
    });
    let server = server.await;
    let site = super::site("digitalocean", 1, &server.url(), Some("t"));
    let api = DigitalOceanDns::new(&site, Some(server.url())).unwrap();
    let zone = api.zone("testdomain").await.unwrap().unwrap();
    let sets = api.record_sets(&zone, None).await.unwrap();
    let address = sets.iter().find(|set| set.kind == "A").unwrap();
    assert_eq!((address.name.as_str(), address.ttl_s), ("testdomain", 1800));
    assert_eq!(address.values, ["123.45.67.89", "123.45.67.99"]);
}
