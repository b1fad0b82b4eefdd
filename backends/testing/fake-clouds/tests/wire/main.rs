//! Tests the server from a client's side: sockets, lost replies, and the requests that control faults.

mod client;
mod digitalocean;
mod hetzner;
mod machines;
mod openapi;

use client::{get, request, send_request};
use quorate_fake_clouds::{
    CloudVendor, FakeCloud, FakeCloudSettings, RequestOutcome, VendorFault, VendorFaultRequests,
    VendorFaultVerb, serve,
};
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::net::TcpListener;

async fn start(settings: FakeCloudSettings) -> FakeCloud {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback is there");
    serve(listener, settings).await.expect("it is on loopback")
}

fn fast() -> FakeCloudSettings {
    FakeCloudSettings {
        speed: 100.0,
        ..FakeCloudSettings::new(CloudVendor::Hetzner)
    }
}

fn server(name: &str) -> Value {
    json!({"name": name, "server_type": "cx23", "image": "ubuntu-24.04", "location": "fsn1"})
}

fn creations() -> VendorFaultRequests {
    VendorFaultRequests {
        method: Some("POST".to_owned()),
        path: Some("/servers".to_owned()),
    }
}

#[tokio::test]
async fn paths_work_with_and_without_the_version() {
    let cloud = start(fast()).await;
    for path in ["/v1/locations", "/locations"] {
        let reply = get(&cloud, path).await;
        assert_eq!(
            (reply.status, reply.header("content-type")),
            (200, "application/json")
        );
        assert_eq!(reply.body["locations"][0]["name"], "fsn1");
        assert_eq!(reply.header("ratelimit-limit"), "3600");
    }
    let reply = get(&cloud, "/v1x/locations").await;
    assert_eq!(reply.status, 404);
    cloud.stop().await.expect("it stops");
}

#[tokio::test]
async fn serve_refuses_a_public_address() {
    let listener = TcpListener::bind("0.0.0.0:0").await.expect("a socket");
    assert!(serve(listener, fast()).await.is_err());
}

#[tokio::test]
async fn a_request_with_a_lost_reply_may_have_been_executed() {
    let cloud = start(fast()).await;
    for (name, done) in [("kept", true), ("dropped", false)] {
        let lost = cloud.inject(VendorFault {
            requests: creations(),
            times: Some(1),
            done: Some(done),
            ..VendorFault::new(VendorFaultVerb::LostReply)
        });
        let outcome = send_request(&cloud, "POST", "/v1/servers", &server(name)).await;
        assert!(outcome.is_err(), "{outcome:?}");
        assert_eq!(cloud.hits(lost), 1);
        let exists = cloud.objects().iter().any(|object| object.name == name);
        assert_eq!(exists, done);
    }
    let again = request(&cloud, "POST", "/v1/servers", &server("kept")).await;
    assert_eq!(again.status, 409);
    assert_eq!(
        cloud.creation_counts()[&("server".to_owned(), "kept".to_owned())],
        1
    );
    let outcomes: Vec<RequestOutcome> = cloud
        .requests()
        .iter()
        .map(|request| request.outcome)
        .collect();
    assert_eq!(
        outcomes,
        [
            RequestOutcome::ResponseLost(201),
            RequestOutcome::Dropped,
            RequestOutcome::Responded(409)
        ]
    );
    cloud.stop().await.expect("it stops");
}

#[tokio::test]
async fn an_outage_hangs_or_returns_its_status() {
    // In real time a connection hangs for ten minutes.
    let cloud = start(FakeCloudSettings::new(CloudVendor::Hetzner)).await;
    let outage = cloud.inject(VendorFault {
        status: Some(503),
        ..VendorFault::new(VendorFaultVerb::Outage)
    });
    let reply = get(&cloud, "/v1/servers").await;
    assert_eq!(
        (reply.status, &reply.body["error"]["code"]),
        (503, &json!("unavailable"))
    );
    assert!(cloud.remove_fault(outage));
    cloud.inject(VendorFault::new(VendorFaultVerb::Outage));
    let body = server("a");
    let hung = send_request(&cloud, "POST", "/v1/servers", &body);
    let short = Duration::from_millis(200);
    assert!(
        tokio::time::timeout(short, hung).await.is_err(),
        "nothing comes"
    );
    assert!(cloud.objects().is_empty());
    let stopped = tokio::time::timeout(Duration::from_secs(60), cloud.stop()).await;
    stopped
        .expect("a hanging connection does not delay the stop")
        .expect("it stops");
}

#[tokio::test]
async fn faults_can_be_added_and_removed_over_http() {
    // The rate limit does not refill during the test.
    let settings = FakeCloudSettings {
        rate_limit: Some((3_600, Span::from_secs(100_000))),
        ..fast()
    };
    let cloud = start(settings).await;
    let fault = json!({"faults": [
        {"do": "provider.api-error", "status": 502, "requests": {"path": "/servers*"}},
        {"do": "provider.api-throttle", "rate": "1/h", "limit": 1, "requests": {"path": "/images"}},
    ]});
    let added = request(&cloud, "POST", "/_quorate/faults", &fault).await;
    assert_eq!((added.status, &added.body["ids"]), (201, &json!([0, 1])));
    let reply = get(&cloud, "/v1/servers").await;
    assert_eq!(
        (reply.status, &reply.body["error"]["code"]),
        (502, &json!("bad_gateway"))
    );
    for (status, left) in [(200, "3598"), (429, "0")] {
        let reply = get(&cloud, "/v1/images").await;
        assert_eq!(
            (reply.status, reply.header("ratelimit-remaining")),
            (status, left)
        );
    }
    let listed = get(&cloud, "/_quorate/faults").await;
    assert_eq!(listed.body["faults"][0]["hits"], 1);
    let removed = request(&cloud, "DELETE", "/_quorate/faults/0", &Value::Null).await;
    assert_eq!(removed.status, 204);
    let reply = get(&cloud, "/v1/servers").await;
    assert_eq!(reply.status, 200);
    request(&cloud, "DELETE", "/_quorate/faults", &Value::Null).await;
    let reply = get(&cloud, "/v1/images").await;
    assert_eq!(reply.status, 200);
    let wrong = json!({"faults": [{"do": "provider.outages"}]});
    let wrong = request(&cloud, "POST", "/_quorate/faults", &wrong).await;
    assert_eq!(wrong.status, 422);
    let mistake = wrong.body["mistakes"][0].as_str();
    assert!(mistake.is_some_and(|text| text.starts_with("1:")));
    cloud.stop().await.expect("it stops");
}

#[tokio::test]
async fn skip_completes_pending_actions() {
    let cloud = start(fast()).await;
    request(&cloud, "POST", "/v1/servers", &server("a")).await;
    cloud.skip(Span::from_secs(600));
    let objects = get(&cloud, "/_quorate/things").await;
    assert_eq!(objects.body["things"][0]["state"], "running");
    let counted = get(&cloud, "/_quorate/requests").await;
    assert_eq!(
        counted.body["requests"], 1,
        "those to the server itself do not count"
    );
    cloud.stop().await.expect("it stops");
}
