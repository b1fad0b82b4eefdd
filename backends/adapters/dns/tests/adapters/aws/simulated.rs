//! A simulated API of Route 53: one public zone, a private one of the same name, and health checks.

use super::ZONE;
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{delete, get, post};
use quorate_vendor_http::xml::{XmlElement, element};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;

/// Record sets by reversed name, type and identifier, as Route 53 sorts them.
type RecordSets = BTreeMap<RecordPlace, XmlElement>;
type RecordPlace = (Vec<String>, String, String);

#[derive(Clone, Default)]
pub(super) struct SimulatedZone {
    pub(super) sets: Arc<Mutex<RecordSets>>,
    /// The requests that created health checks, by the ids of these.
    pub(super) checks: Arc<Mutex<BTreeMap<String, XmlElement>>>,
    pub(super) requests: Arc<Mutex<Vec<String>>>,
    /// The next health check is created, and its answer is lost.
    pub(super) loses_answer: Arc<AtomicBool>,
    /// The account has no permission for health checks.
    pub(super) forbids_checks: Arc<AtomicBool>,
}

type Answer = (StatusCode, String);

pub(super) fn text(set: &XmlElement, name: &str) -> String {
    set.at(name).map_or(String::new(), |it| it.text.clone())
}

pub(super) fn place(name: &str, kind: &str, identifier: &str) -> RecordPlace {
    let labels = name.trim_end_matches('.').rsplit('.');
    (
        labels.map(str::to_owned).collect(),
        kind.to_owned(),
        identifier.to_owned(),
    )
}

fn signed(headers: &HeaderMap) -> bool {
    let proof = headers.get("authorization").and_then(|it| it.to_str().ok());
    proof.is_some_and(|proof| {
        proof.contains("Credential=AKIDEXAMPLE/")
            && proof.contains("/us-east-1/route53/aws4_request")
    })
}

async fn zones(headers: HeaderMap) -> Answer {
    if !signed(&headers) {
        let error =
            element("Error").with_children([element("Code").with_text("InvalidClientTokenId")]);
        let answer = element("ErrorResponse").with_children([error]);
        return (StatusCode::FORBIDDEN, answer.write());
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
        "" => RecordPlace::default(),
        name => place(name, value("type"), value("identifier")),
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
        let identifier = next.at("SetIdentifier").map(|it| &it.text);
        answer = answer
            .with_children(identifier.map(|it| element("NextRecordIdentifier").with_text(it)));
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
        let (place, action) = (
            place(&name, &kind, &text(set, "SetIdentifier")),
            text(change, "Action"),
        );
        let check = set.at("HealthCheckId").filter(|_| action == "CREATE");
        assert!(check.is_none_or(|id| zone.checks.lock().unwrap().contains_key(&id.text)));
        let has_other_policy = new.keys().any(|(name, kind, identifier)| {
            (name, kind) == (&place.0, &place.1) && identifier.is_empty() != place.2.is_empty()
        });
        let why = match (action.as_str(), new.get(&place)) {
            ("CREATE", _) if has_other_policy => "one with another routing policy already exists",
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

fn health_check(id: &str, request: &XmlElement) -> XmlElement {
    let check = element("HealthCheck").with_children([element("Id").with_text(id)]);
    check.with_children(request.children.clone())
}

/// Pages of two.
async fn list_checks(
    State(zone): State<SimulatedZone>,
    Query(query): Query<BTreeMap<String, String>>,
) -> Answer {
    if zone.forbids_checks.load(Ordering::Relaxed) {
        let error = element("Error").with_children([element("Code").with_text("AccessDenied")]);
        return (
            StatusCode::FORBIDDEN,
            element("ErrorResponse").with_children([error]).write(),
        );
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
    let answer = element("ListHealthChecksResponse")
        .with_children([page, element("IsTruncated").with_text(next.is_some())])
        .with_children(next);
    (StatusCode::OK, answer.write())
}

async fn create_check(State(zone): State<SimulatedZone>, body: String) -> Answer {
    let request = XmlElement::parse(&body).unwrap();
    assert!(text(&request, "CallerReference").len() <= 64, "{body}");
    let mut requests = zone.requests.lock().unwrap();
    requests.push(body);
    let id = format!("check-{}", requests.len());
    let answer = element("CreateHealthCheckResponse").with_children([health_check(&id, &request)]);
    zone.checks.lock().unwrap().insert(id, request);
    if zone.loses_answer.swap(false, Ordering::Relaxed) {
        (StatusCode::GATEWAY_TIMEOUT, String::new())
    } else {
        (StatusCode::CREATED, answer.write())
    }
}

async fn delete_check(State(zone): State<SimulatedZone>, Path(id): Path<String>) -> Answer {
    let sets = zone.sets.lock().unwrap();
    assert!(
        sets.values().all(|set| text(set, "HealthCheckId") != id),
        "{id} is in use"
    );
    zone.checks.lock().unwrap().remove(&id).unwrap();
    (StatusCode::OK, element("DeleteHealthCheckResponse").write())
}

impl SimulatedZone {
    /// Its address. The server ends with the test.
    pub(super) async fn serve(&self) -> String {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let records = "/2013-04-01/hostedzone/{id}/rrset";
        let router = Router::new()
            .route("/2013-04-01/hostedzonesbyname", get(zones))
            .route(
                "/2013-04-01/healthcheck",
                get(list_checks).post(create_check),
            )
            .route("/2013-04-01/healthcheck/{id}", delete(delete_check))
            .route(records, get(list))
            .route(&format!("{records}/"), post(change))
            .with_state(self.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        format!("http://{address}")
    }
}
