//! A simulated Route 53 API with one public zone, a private zone of the same name, and health checks.

use super::ZONE;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use quorate_vendor_http::xml::{XmlElement, element};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// Record sets by reversed name, type and identifier, as Route 53 sorts them.
type RecordSets = BTreeMap<RecordKey, XmlElement>;
type RecordKey = (Vec<String>, String, String);

#[derive(Clone, Default)]
pub(super) struct SimulatedZone {
    pub(super) sets: Arc<Mutex<RecordSets>>,
    /// The requests that created health checks, by check ID.
    pub(super) checks: Arc<Mutex<BTreeMap<String, XmlElement>>>,
    pub(super) requests: Arc<Mutex<Vec<String>>>,
    /// If set, the next health check is created, but the response is lost.
    pub(super) loses_response: Arc<AtomicBool>,
    /// The account has no permission for health checks.
    pub(super) forbids_checks: Arc<AtomicBool>,
}

type Response = (u16, String);

pub(super) fn text(set: &XmlElement, name: &str) -> String {
    set.at(name).map_or(String::new(), |it| it.text.clone())
}

pub(super) fn record_key(name: &str, kind: &str, identifier: &str) -> RecordKey {
    let labels = name.trim_end_matches('.').rsplit('.').map(str::to_owned);
    (labels.collect(), kind.to_owned(), identifier.to_owned())
}

fn is_signed(request: &ReceivedRequest) -> bool {
    let proof = request.headers.get("authorization");
    proof.is_some_and(|proof| {
        proof.contains("Credential=AKIDEXAMPLE/")
            && proof.contains("/us-east-1/route53/aws4_request")
    })
}

fn forbidden(code: &str) -> Response {
    let error = element("Error").with_children([element("Code").with_text(code)]);
    (403, element("ErrorResponse").with_children([error]).write())
}

fn zones(request: &ReceivedRequest) -> Response {
    if !is_signed(request) {
        return forbidden("InvalidClientTokenId");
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
    let response = element("ListHostedZonesByNameResponse").with_children([all]);
    (200, response.write())
}

/// Returns pages of two record sets, so that every list has several pages.
fn list(zone: &SimulatedZone, query: &BTreeMap<String, String>) -> Response {
    let value = |name: &str| query.get(name).map_or("", String::as_str);
    let from = match value("name") {
        "" => RecordKey::default(),
        name => record_key(name, value("type"), value("identifier")),
    };
    let max_items = value("maxitems").parse().unwrap_or(2);
    let sets = zone.sets.lock().unwrap();
    let mut rest = sets.range(from..).map(|(_, set)| set);
    let page: Vec<XmlElement> = rest.by_ref().take(max_items).cloned().collect();
    let mut response = element("ListResourceRecordSetsResponse")
        .with_children([element("ResourceRecordSets").with_children(page)]);
    let next = rest.next();
    response = response.with_children([element("IsTruncated").with_text(next.is_some())]);
    if let Some(next) = next {
        response = response.with_children([
            element("NextRecordName").with_text(text(next, "Name")),
            element("NextRecordType").with_text(text(next, "Type")),
        ]);
        let identifier = next.at("SetIdentifier").map(|it| &it.text);
        response = response
            .with_children(identifier.map(|it| element("NextRecordIdentifier").with_text(it)));
    }
    (200, response.write())
}

/// Applies a batch of changes atomically.
fn change(zone: &SimulatedZone, request: &ReceivedRequest) -> Response {
    assert!(is_signed(request));
    zone.requests.lock().unwrap().push(request.text.clone());
    let batch = XmlElement::parse(&request.text).unwrap();
    let mut sets = zone.sets.lock().unwrap();
    let mut new = sets.clone();
    for change in &batch.at("ChangeBatch/Changes").unwrap().children {
        let set = change.at("ResourceRecordSet").unwrap();
        let (name, kind) = (text(set, "Name"), text(set, "Type"));
        let key = record_key(&name, &kind, &text(set, "SetIdentifier"));
        let action = text(change, "Action");
        let check = set.at("HealthCheckId").filter(|_| action == "CREATE");
        assert!(check.is_none_or(|id| zone.checks.lock().unwrap().contains_key(&id.text)));
        let has_other_policy = new.keys().any(|(name, kind, identifier)| {
            (name, kind) == (&key.0, &key.1) && identifier.is_empty() != key.2.is_empty()
        });
        let why = match (action.as_str(), new.get(&key)) {
            ("CREATE", _) if has_other_policy => "one with another routing policy already exists",
            ("CREATE", Some(_)) => "it already exists",
            ("DELETE", None) => "it was not found",
            ("DELETE", Some(old)) if old != set => {
                "the values provided do not match the current values"
            }
            ("CREATE", None) => {
                new.insert(key, set.clone());
                continue;
            }
            _ => {
                new.remove(&key);
                continue;
            }
        };
        let message = format!("[Tried to change [name='{name}', type='{kind}'] but {why}]");
        let message = element("Message").with_text(message);
        let refused = element("InvalidChangeBatch")
            .with_children([element("Messages").with_children([message])]);
        return (400, refused.write());
    }
    *sets = new;
    let info = element("ChangeInfo").with_children([element("Status").with_text("PENDING")]);
    let response = element("ChangeResourceRecordSetsResponse").with_children([info]);
    (200, response.write())
}

fn health_check(id: &str, request: &XmlElement) -> XmlElement {
    let check = element("HealthCheck").with_children([element("Id").with_text(id)]);
    check.with_children(request.children.clone())
}

/// Returns pages of two health checks.
fn list_checks(zone: &SimulatedZone, query: &BTreeMap<String, String>) -> Response {
    if zone.forbids_checks.load(Ordering::Relaxed) {
        return forbidden("AccessDenied");
    }
    let checks = zone.checks.lock().unwrap();
    let mut rest = checks.range(query.get("marker").cloned().unwrap_or_default()..);
    let page = rest
        .by_ref()
        .take(2)
        .map(|(id, request)| health_check(id, request));
    let page = element("HealthChecks").with_children(page);
    let next = rest
        .next()
        .map(|(id, _)| element("NextMarker").with_text(id));
    let response = element("ListHealthChecksResponse")
        .with_children([page, element("IsTruncated").with_text(next.is_some())])
        .with_children(next);
    (200, response.write())
}

fn create_check(zone: &SimulatedZone, body: String) -> Response {
    let request = XmlElement::parse(&body).unwrap();
    assert!(text(&request, "CallerReference").len() <= 64, "{body}");
    let mut requests = zone.requests.lock().unwrap();
    requests.push(body);
    let id = format!("check-{}", requests.len());
    let response =
        element("CreateHealthCheckResponse").with_children([health_check(&id, &request)]);
    zone.checks.lock().unwrap().insert(id, request);
    if zone.loses_response.swap(false, Ordering::Relaxed) {
        (504, String::new())
    } else {
        (201, response.write())
    }
}

fn delete_check(zone: &SimulatedZone, id: &str) -> Response {
    let sets = zone.sets.lock().unwrap();
    assert!(
        sets.values().all(|set| text(set, "HealthCheckId") != id),
        "{id} is in use"
    );
    zone.checks.lock().unwrap().remove(id).unwrap();
    (200, element("DeleteHealthCheckResponse").write())
}

impl SimulatedZone {
    /// Starts the server and returns its address. The server stops when the test ends.
    pub(super) fn serve(&self) -> String {
        let zone = self.clone();
        let server = FakeHttpServer::start_in_background(move |request| {
            let path = request.path.strip_prefix("/2013-04-01/").unwrap();
            let parts: Vec<_> = path.split('/').collect();
            let (status, body) = match (request.method.as_str(), parts.as_slice()) {
                ("GET", ["hostedzonesbyname"]) => zones(request),
                ("GET", ["hostedzone", "Z1", "rrset"]) => list(&zone, &request.query),
                ("POST", ["hostedzone", "Z1", "rrset", ""]) => change(&zone, request),
                ("GET", ["healthcheck"]) => list_checks(&zone, &request.query),
                ("POST", ["healthcheck"]) => create_check(&zone, request.text.clone()),
                ("DELETE", ["healthcheck", id]) => delete_check(&zone, id),
                _ => panic!("unexpected request: {request:?}"),
            };
            FakeReaction::text(status, body)
        });
        server.origin()
    }
}
