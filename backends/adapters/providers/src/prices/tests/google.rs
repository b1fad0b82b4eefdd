//! Google Cloud: machine types from Compute Engine, and the prices of their parts from the catalog.

use super::*;
use quorate_testing::discovery::{Discovery, Exchange};

const TOKEN: &str = r#"{"type": "access_token", "token": "s3cr3t", "project_id": "lab"}"#;

fn sku(description: &str, usage: &str, region: &str, nanos: u64) -> Value {
    let price = json!({"currencyCode": "USD", "units": (nanos / 1_000_000_000).to_string(),
        "nanos": nanos % 1_000_000_000});
    let tiers = json!([{"unitPrice": {"currencyCode": "USD"}}, {"unitPrice": price}]);
    json!({"description": description, "category": {"usageType": usage}, "serviceRegions": [region],
        "pricingInfo": [{"pricingExpression": {"tieredRates": tiers}}]})
}

fn catalog(first_page: bool) -> Value {
    let here = |name: &str, nanos| sku(&format!("{name} in Here"), "OnDemand", "here", nanos);
    let spot = |name: &str, nanos| sku(&format!("{name} in Here"), "Preemptible", "here", nanos);
    if first_page {
        return json!({"nextPageToken": "n", "skus": [
            here("E2 Instance Core running", 20_000_000),
            here("E2 Instance Ram running", 3_000_000),
            here("E2 Custom Instance Core running", 900_000_000),
            sku("E2 Instance Core running in There", "OnDemand", "there", 900_000_000),
            here("Balanced PD Capacity", 110_000_000),
            here("Regional Balanced PD Capacity", 220_000_000),
        ]});
    }
    json!({"nextPageToken": "", "skus": [
        here("G2 Instance Core running", 25_000_000),
        here("G2 Instance Ram running", 3_000_000),
        here("Nvidia L4 GPU running", 1_500_000_000),
        spot("Spot Preemptible G2 Instance Core running", 10_000_000),
        spot("Spot Preemptible G2 Instance Ram running", 1_000_000),
        spot("Nvidia L4 GPU attached to Spot Preemptible VMs running", 200_000_000),
    ]})
}

fn respond(request: &ReceivedRequest) -> Option<Value> {
    let shape = |cores: u32, gib: u32| json!({"guestCpus": cores, "memoryMb": gib * 1_024});
    let with = |mut shape: Value, field: &str, value: Value| {
        shape[field] = value;
        shape
    };
    let gpu = |name: &str| json!([{"guestAcceleratorType": name, "guestAcceleratorCount": 1}]);
    if request.path.contains("/zones/here-a/") {
        return None;
    }
    Some(match request.path.rsplit('/').next()? {
        "skus" => catalog(!request.query.contains_key("pageToken")),
        "here" => json!({"zones": ["zones/here-a", "zones/here-b"]}),
        "e2-standard-2" | "n9-standard-2" => shape(2, 8),
        "e2-small" => with(shape(2, 2), "isSharedCpu", json!(true)),
        "g2-standard-4" => with(shape(4, 16), "accelerators", gpu("nvidia-l4")),
        "g2-other-4" => with(shape(4, 16), "accelerators", gpu("nvidia-new")),
        _ => return None,
    })
}

/// Queries the prices and checks them. Returns the server, which has recorded the requests.
async fn query_google() -> FakeHttpServer {
    let server = FakeHttpServer::start(|request| match respond(request) {
        Some(body) => FakeReaction::json(200, &body),
        None => {
            let error =
                json!({"code": 404, "message": "not found", "errors": [{"reason": "notFound"}]});
            FakeReaction::json(404, &json!({ "error": error }))
        }
    });
    let server = server.await;
    let instance = instance("gcp", TOKEN);
    let types = [
        "e2-standard-2",
        "e2-small",
        "g2-standard-4",
        "g2-other-4",
        "n9-standard-2",
        "none",
    ];
    let disks = [Some("pd-balanced"), Some("hyperdisk-balanced")];
    let price_query = query("here", &types, &disks);
    let found = fetch_prices(&instance, server.origin(), &price_query).await;
    let expected = [
        "e2-small 0.0160 USD/hour",
        "e2-standard-2 0.0640 USD/hour",
        "g2-standard-4 1.6480 USD/hour, spot 0.2560",
        "pd-balanced 0.1100 USD/GiB-month",
    ];
    assert_eq!(found, expected);
    server
}

#[tokio::test]
async fn google_sums_the_parts_of_a_type_or_gives_no_price() {
    query_google().await;
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn google_prices_match_the_description() {
    let server = query_google().await;
    let Some(billing) = Discovery::open("cloudbilling.v1.json") else {
        return;
    };
    let compute = Discovery::open("compute.v1.json.gz").unwrap();
    for request in server.requests() {
        let (document, path) = match request.path.strip_prefix("/compute/v1/") {
            Some(path) => (&compute, path.to_owned()),
            // The API description has a single parameter for `services/ID`.
            None => (&billing, request.path.replace("/v1/services/", "v1/")),
        };
        let query: Vec<&str> = request.query.keys().map(String::as_str).collect();
        let sent = Exchange {
            method: &request.method,
            path: &path,
            query: &query,
            body: &request.body,
        };
        assert_eq!(document.request_errors(sent), [""; 0]);
        if let Some(body) = &respond(&request) {
            assert_eq!(document.response_errors(Exchange { body, ..sent }), [""; 0]);
        }
    }
}

#[tokio::test]
async fn advice_to_enable_the_api_helps() {
    let price_query = query("here", &[], &[Some("pd-balanced")]);
    assert_access_helps(
        &instance("gcp", TOKEN),
        &price_query,
        "enable cloudbilling",
        |request| FakeReaction::json(200, &respond(request).unwrap()),
    )
    .await;
}
