//! Tests Azure DNS with one simulated zone, which handles preconditions, pages and tokens like the real API.

use super::{assert_creates, call, create, owner, record, sample, site};
use quorate_adapter_contract::ProviderAdapter;
use quorate_dns::hosted::{AzureDns, ClusterZones, HostedAdapter, HostedZoneApi};
use quorate_model::call::{ErrorClass, Verb};
use quorate_testing::conformance::conform;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

const ZONE: &str = "example.test";
const SECRET: &str = "hunter2-hunter2";
const ZONES: &str = "/subscriptions/s-1/providers/Microsoft.Network/dnszones";
const ZONE_ID: &str =
    "/subscriptions/s-1/resourceGroups/names/providers/Microsoft.Network/dnszones/example.test";

/// The number of record sets in one response. The real API returns more.
const PAGE: usize = 2;

/// The zone's record sets by type and relative name, and all bodies that were sent.
#[derive(Default)]
struct FakeZone {
    versions: u64,
    sets: BTreeMap<String, Value>,
    sent: Vec<Value>,
    /// The id of another zone with the same name.
    duplicate: Option<String>,
}

struct FakeAzureDns {
    server: FakeHttpServer,
    zone: Arc<Mutex<FakeZone>>,
}

fn refusal(status: u16, code: &str) -> FakeReaction {
    let error = json!({"code": code, "message": "refused"});
    FakeReaction::json(status, &json!({ "error": error }))
}

impl FakeZone {
    fn respond(&mut self, request: &ReceivedRequest) -> FakeReaction {
        if request.path == "/t-1/oauth2/v2.0/token" {
            return if request.text.contains(&format!("client_secret={SECRET}")) {
                let token = json!({"access_token": "token-1", "expires_in": 3_599});
                FakeReaction::json(200, &token)
            } else {
                FakeReaction::json(401, &json!({"error": "invalid_client"}))
            };
        }
        if request.headers.get("authorization").map(String::as_str) != Some("Bearer token-1") {
            return refusal(401, "InvalidAuthenticationToken");
        }
        if request.query.get("api-version").map(String::as_str) != Some("2018-05-01") {
            return refusal(400, "InvalidApiVersionParameter");
        }
        if request.path == ZONES {
            let public = |id: &str| {
                json!({"id": id, "name": ZONE, "location": "global",
                    "properties": {"zoneType": "Public"}})
            };
            let mut zones = vec![public(ZONE_ID)];
            zones.extend(self.duplicate.as_deref().map(public));
            return FakeReaction::json(200, &json!({ "value": zones }));
        }
        match request.path.strip_prefix(ZONE_ID) {
            Some("/recordsets") => self.page(request),
            Some(rest) => self.change(request, rest),
            None => refusal(404, "ResourceNotFound"),
        }
    }

    fn page(&self, request: &ReceivedRequest) -> FakeReaction {
        let token = request.query.get("$skiptoken");
        let skipped: usize = token.map_or(0, |token| token.parse().unwrap());
        let here: Vec<_> = self.sets.values().skip(skipped).take(PAGE).collect();
        let next = skipped + PAGE;
        let mut body = json!({ "value": here });
        if next < self.sets.len() {
            let path = &request.path;
            let link = format!("http://azure{path}?api-version=2018-05-01&$skiptoken={next}");
            body["nextLink"] = json!(link);
        }
        FakeReaction::json(200, &body)
    }

    fn change(&mut self, request: &ReceivedRequest, rest: &str) -> FakeReaction {
        let header = |name: &str| request.headers.get(name).map(String::as_str);
        let etag = self.sets.get(rest).map(|set| set["etag"].clone());
        let wrong = header("if-match").is_some_and(|version| etag != Some(json!(version)));
        if wrong || (etag.is_some() && header("if-none-match") == Some("*")) {
            return refusal(412, "PreconditionFailed");
        }
        if request.method == "DELETE" {
            return match self.sets.remove(rest) {
                Some(_) => FakeReaction::json(200, &Value::Null),
                None => refusal(404, "NotFound"),
            };
        }
        let set = self.put(rest, request.body.clone());
        FakeReaction::json(if etag.is_some() { 200 } else { 201 }, &set)
    }

    /// Stores a record set with a new version, and returns it.
    fn put(&mut self, rest: &str, mut set: Value) -> Value {
        self.sent.push(set.clone());
        self.versions += 1;
        let (kind, name) = rest.trim_start_matches('/').split_once('/').unwrap();
        set["id"] = json!(format!("{ZONE_ID}{rest}"));
        set["name"] = json!(name);
        set["type"] = json!(format!("Microsoft.Network/dnszones/{kind}"));
        set["etag"] = json!(format!("v{}", self.versions));
        self.sets.insert(rest.to_owned(), set.clone());
        set
    }
}

impl FakeAzureDns {
    async fn start() -> Self {
        let zone = Arc::new(Mutex::new(FakeZone::default()));
        let own = json!({"properties": {"TTL": 172_800, "NSRecords": [{"nsdname": "ns1.test."}]}});
        zone.lock().unwrap().put("/NS/@", own);
        let shared = Arc::clone(&zone);
        let server =
            FakeHttpServer::start(move |request| shared.lock().unwrap().respond(request)).await;
        Self { server, zone }
    }

    fn zone(&self) -> MutexGuard<'_, FakeZone> {
        self.zone.lock().unwrap()
    }

    fn api(&self, secret: &str) -> AzureDns {
        let credentials = json!({"tenantId": "t-1", "clientId": "c-1", "clientSecret": secret,
            "subscriptionId": "s-1"});
        let endpoint = self.server.origin();
        let site = site("azure", 1, &endpoint, Some(&credentials.to_string()));
        AzureDns::new(&site, Some(endpoint)).unwrap()
    }

    fn adapter(&self, uid: u64) -> HostedAdapter<AzureDns> {
        let zones = ClusterZones::new(&[ZONE.to_owned()], &["gone.test".to_owned()]);
        HostedAdapter::new(self.api(SECRET), owner(uid), zones.unwrap())
    }
}

#[tokio::test]
async fn azure_dns_passes_provider_conformance() {
    let fake = FakeAzureDns::start().await;
    let other = fake.adapter(2);
    let secrets = vec![SECRET.to_owned(), "token-1".to_owned()];
    let broken = conform(&fake.adapter(1), sample(&other, secrets)).await;
    assert_eq!(broken, Vec::<String>::new());
    assert_eq!(fake.zone().sets.len(), 1);
}

#[tokio::test]
async fn a_record_set_that_has_changed_is_not_overwritten() {
    let fake = FakeAzureDns::start().await;
    let api = fake.api(SECRET);
    let adapter = fake.adapter(1);
    let resource = record("www.example.test", ZONE, 30, &[1, 2]);
    create(&adapter, &resource).await;
    let zone = api.zone(ZONE).await.unwrap().unwrap();
    let sets = api.record_sets(&zone, None).await.unwrap();
    let old = sets.iter().find(|set| set.kind == "A").unwrap();
    let mut new = old.clone();
    new.ttl_s = 60;
    api.replace(&zone, old, &new).await.unwrap();
    let late = api.replace(&zone, old, &new).await.unwrap_err();
    assert_eq!(late.class, ErrorClass::Busy);
    let again = api.create(&zone, &new).await.unwrap_err();
    assert_eq!(again.class, ErrorClass::Exists);
    let refused = fake.api("hunter3").zone(ZONE).await.unwrap_err();
    assert_eq!(refused.class, ErrorClass::Auth);
    assert!(!refused.detail.contains("hunter3"), "{refused}");
}

/// Lists the fields of a body that the model does not have, or that have the wrong type.
fn violations(body: &Value, model: &Value, schema: &Value) -> Vec<String> {
    let model = match model["$ref"].as_str() {
        Some(name) => &schema["definitions"][name.rsplit('/').next().unwrap()],
        None => model,
    };
    let right = match model["type"].as_str().unwrap() {
        "object" => body.is_object(),
        "array" => body.is_array(),
        "string" => body.is_string(),
        "integer" => body.is_u64(),
        other => panic!("{other} is not expected"),
    };
    if !right {
        return vec![format!("{body} is no {}", model["type"])];
    }
    let items = body.as_array().into_iter().flatten();
    let items = items.flat_map(|item| violations(item, &model["items"], schema));
    let fields = body.as_object().into_iter().flatten();
    let fields = fields.flat_map(|(name, value)| match model["properties"].get(name) {
        Some(model) => violations(value, model, schema),
        None => vec![format!("there is no {name}")],
    });
    items.chain(fields).collect()
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn azure_dns_requests_match_the_models() {
    let Some(dir) = std::env::var_os("QUORATE_SPECS") else {
        quorate_testing::skip(quorate_testing::NO_SPECS);
        return;
    };
    let file = std::path::PathBuf::from(dir).join("azure/arm.schema.json");
    let schema: Value = serde_json::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
    let model = &schema["definitions"]["dns.RecordSet"];
    let fake = FakeAzureDns::start().await;
    let resource = record("www.example.test", ZONE, 30, &[1, 2]);
    let create = call(Verb::Create, &resource, true);
    fake.adapter(1).call(&create).await.unwrap();
    let sent = fake.zone().sent.clone();
    assert!(sent.len() >= 3, "{sent:?}");
    for body in &sent {
        assert_eq!(violations(body, model, &schema), Vec::<String>::new());
    }
    // Check that `violations` detects errors.
    let wrong = json!({"properties": {"ttl": 30, "ARecords": [{"ipv4Address": 1}]}});
    assert_eq!(violations(&wrong, model, &schema).len(), 2);
}

#[tokio::test]
async fn advice_on_a_duplicate_zone_helps() {
    let azure = FakeAzureDns::start().await;
    let duplicate = ZONE_ID.replace("/names/", "/old/");
    let advice = format!("delete {ZONE_ID} or {duplicate}");
    azure.zone().duplicate = Some(duplicate);
    let (adapter, www) = (azure.adapter(1), record("www.example.test", ZONE, 60, &[1]));
    let problems = adapter.preflight(&[Arc::clone(&www)]).await.problems;
    assert!(problems[0].what.ends_with(&advice), "{problems:?}");
    assert!(!problems[0].fix.contains("create the zone"), "{problems:?}");
    azure.zone().duplicate = None;
    assert_creates(&adapter, &www).await;
}
