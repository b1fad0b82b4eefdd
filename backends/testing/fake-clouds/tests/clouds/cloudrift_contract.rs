//! Records the traffic between the adapter and CloudRift's fake cloud. Checks its selectors, and
//! validates it against the vendor's OpenAPI document.

use crate::by_hand;
use crate::cloudrift::{FIXTURE, TEAM};
use crate::fixture::{self, TOKEN, VendorFixture, call, fault};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{FakeCloud, VendorFaultVerb};
use quorate_manifest::time::Span;
use quorate_model::call::{MachineState, Reply, Verb};
use quorate_providers::cloudrift::{CloudRiftAdapter, CloudRiftApi};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest, exchange};
use quorate_testing::openapi::{read, specs_dir, to_json_schema, violations};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc;
use tokio::task::block_in_place;

fn post(to: SocketAddr, path: &str, body: &str) -> (u16, String) {
    let request = format!(
        "POST {path} HTTP/1.1\r\nhost: {to}\r\nconnection: close\r\nx-api-key: {TOKEN}\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    let (status, _, body) = block_in_place(|| exchange(&request, to));
    (status, body)
}

fn path_of(request: &ReceivedRequest) -> &str {
    request.path.strip_prefix("/v1").unwrap()
}

/// Takes one machine through its lifecycle, beside a running machine and a failed machine. Returns its ID, and the
/// adapter's requests with their responses.
async fn record(
    cloud: &FakeCloud,
    vendor: &VendorFixture<CloudRiftApi>,
) -> (String, Vec<(ReceivedRequest, String)>) {
    let (to, (sender, traffic)) = (cloud.address(), mpsc::channel());
    let proxy = FakeHttpServer::start(move |request| {
        let (status, body) = post(to, path_of(request), &request.text);
        sender.send((request.clone(), body.clone())).unwrap();
        FakeReaction::Respond(status, Vec::new(), body)
    })
    .await;
    let instance = vendor.instance_with_token(1);
    let ours = CloudRiftAdapter::new(instance, Some(proxy.url())).unwrap();
    let execute = async |verb: Verb, id: &str| {
        cloud.skip(Span::from_secs(3_600));
        ours.call(&call(verb, &vendor.machine(id))).await.unwrap()
    };
    ours.account().await.unwrap();
    let Reply::Exists(machine) = execute(Verb::Create, "shop/w/1").await else {
        panic!("the machine is created");
    };
    execute(Verb::Create, "shop/w/2").await;
    cloud.inject(fault(VendorFaultVerb::FailedBuild));
    execute(Verb::Create, "shop/w/3").await;
    let failed = execute(Verb::Await, "shop/w/3").await;
    assert!(matches!(failed, Reply::Exists(it) if it.state == MachineState::Error));
    by_hand::stop(to, vendor.vendor, "stop", &machine)
        .await
        .unwrap();
    execute(Verb::Start, "shop/w/1").await;
    let pause =
        json!({"version": "~upcoming", "data": {"selector": {"ById": [machine.provider_id]}}});
    assert_eq!(
        post(to, "/api/v1/instances/pause", &pause.to_string()).0,
        200
    );
    for verb in [Verb::Start, Verb::Restart, Verb::Delete, Verb::Delete] {
        execute(verb, "shop/w/1").await;
    }
    (machine.provider_id, traffic.try_iter().collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_select_exactly_one_machine_by_its_id() {
    let cloud = fixture::cloud(FIXTURE.fast(54)).await;
    let (id, traffic) = record(&cloud, &FIXTURE).await;
    let mut actions = Vec::new();
    for (request, _) in &traffic {
        let action = request.path.rsplit('/').next().unwrap();
        if !["list", "me", "rent"].contains(&action) {
            assert_eq!(request.body["data"], json!({"selector": {"ById": [id]}}));
            actions.push(action);
        }
    }
    // The adapter never stops a machine.
    assert_eq!(actions, ["start", "resume", "reset", "terminate"]);
    assert_eq!(cloud.objects().len(), 2);

    // The selector that the adapter uses for lists would have terminated all machines.
    let is_list = |it: &&ReceivedRequest| it.text.contains("ByStatus");
    let list = traffic.iter().map(|it| &it.0).find(is_list).unwrap();
    post(cloud.address(), "/api/v1/instances/terminate", &list.text);
    assert_eq!(cloud.objects().len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn cloudrift_requests_and_responses_match_the_openapi_document() {
    let Some(dir) = specs_dir("cloudrift") else {
        return;
    };
    let mut document = read(&dir.join("openapi.json"));
    // The document describes 0.61.0. These two fields are from the release notes of 0.61.1.
    let tags = json!({"type": "array", "items": {"type": "string"}});
    let schemas = &mut document["components"]["schemas"];
    schemas["RentInstanceRequestProto"]["properties"]["data"]["properties"]["tags"] = tags.clone();
    schemas["InstanceAndUsageInfo"]["properties"]["tags"] = tags;
    let mut validated = BTreeSet::new();
    for vendor in [FIXTURE, TEAM] {
        let cloud = fixture::cloud(vendor.fast(55)).await;
        for (mut request, response) in record(&cloud, &vendor).await.1 {
            assert_eq!(violations(&request, &document), Vec::<String>::new());
            request.body["data"]["unknown"] = json!(1);
            assert!(!violations(&request, &document).is_empty());
            // The server returns 200 where the document says 201.
            let responses = &document["paths"][path_of(&request)]["post"]["responses"];
            let success = responses.get("200").unwrap_or(&responses["201"]);
            if let Some(schema) = success["content"]["application/json"].get("schema") {
                let response: Value = serde_json::from_str(&response).unwrap();
                let validator =
                    jsonschema::validator_for(&to_json_schema(schema, &document)).unwrap();
                let errors: Vec<_> = validator.iter_errors(&response).collect();
                assert!(errors.is_empty(), "{}: {errors:#?}", request.path);
                validated.insert(request.path);
            }
        }
    }
    assert_eq!(validated.len(), 5, "{validated:?}");
}
