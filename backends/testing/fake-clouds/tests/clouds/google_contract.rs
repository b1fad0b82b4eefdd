//! Checks the whole lifecycle of a machine against Google's discovery document. A proxy in front of the fake cloud
//! records requests and responses.

use crate::fixture::{self, call, call_each, tcp_port, with_spec};
use crate::google::FIXTURE;
use quorate_adapter_contract::{ProviderAdapter, ProviderInstance};
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::Resource;
use quorate_providers::google::GoogleAdapter;
use quorate_testing::discovery::{Discovery, Exchange};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest, forward};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use tokio::task::block_in_place;

fn instance(provider: Value) -> ProviderInstance {
    let mut instance = FIXTURE.instance_with_token(1);
    instance.provider = serde_json::from_value(provider).unwrap();
    instance
}

fn desired_resources(in_company: bool) -> [Arc<Resource>; 3] {
    let creation = json!({"disks_gib": [20], "private": in_company, "secure_boot": in_company});
    let fields = json!({"zone": "europe-west3-b", "image": "ubuntu-2404-lts-amd64", "spot": true,
        "system_disk_gib": 100, "roles": ["control-plane"], "creation": creation});
    let machine = with_spec(&FIXTURE.machine("shop/lb/1"), fields);
    [FIXTURE.network(), FIXTURE.firewall(&[80]), machine]
}

type Exchanges = Vec<(ReceivedRequest, u16, Value)>;

/// Starts a simulated cloud behind a proxy that records all exchanges.
async fn recorded_cloud(in_company: bool) -> (FakeCloud, FakeHttpServer, Arc<Mutex<Exchanges>>) {
    let settings = FakeCloudSettings {
        speed: 300.0,
        existing_network: in_company,
        landing_zone: in_company,
        ..FakeCloudSettings::new(CloudVendor::Google)
    };
    let cloud = fixture::cloud(settings).await;
    let (to, log) = (cloud.address(), Arc::new(Mutex::new(Exchanges::new())));
    let recorder = Arc::clone(&log);
    let proxy = FakeHttpServer::start(move |request| {
        let response = block_in_place(|| forward(request, to));
        if let FakeReaction::Respond(status, _, body) = &response {
            let body = serde_json::from_str(body).unwrap_or_default();
            let exchange = (request.clone(), *status, body);
            recorder.lock().unwrap().push(exchange);
        }
        response
    })
    .await;
    (cloud, proxy, log)
}

/// Returns all requests that the adapter can send in its own or a company's network, with their responses.
async fn all_exchanges(in_company: bool) -> Exchanges {
    let (cloud, proxy, log) = recorded_cloud(in_company).await;
    let mut provider = json!({"name": "gcp", "type": "gcp"});
    if in_company {
        provider = crate::google::company::provider();
    }
    let adapter = GoogleAdapter::new(instance(provider.clone()), Some(proxy.url())).unwrap();
    let execute = async |verb: Verb, resource: &Arc<Resource>| {
        // The adapter first handles the firewalls of individual roles, and the call must then be repeated.
        for _ in 0..5 {
            match adapter.call(&call(verb, resource)).await {
                Err(error) if error.class == ErrorClass::Busy => cloud.skip(Span::from_secs(600)),
                response => {
                    return response.unwrap_or_else(|e| panic!("{verb} {}: {e}", resource.id));
                }
            }
        }
        panic!("{verb} {} is never done", resource.id);
    };
    let all = desired_resources(in_company);
    let (desired, machine) = (&all[usize::from(in_company)..], &all[2]);
    assert_eq!(adapter.preflight(desired).await.problems, []);
    for resource in desired {
        execute(Verb::Create, resource).await;
        execute(Verb::Await, resource).await;
    }
    let with_role = FIXTURE.firewall_with_role(&[443], "lb", tcp_port(6443));
    execute(Verb::Update, &with_role).await;
    provider["tags"] = json!({"team": "web"});
    let retagged = GoogleAdapter::new(instance(provider), Some(proxy.url())).unwrap();
    call_each(&cloud, &retagged, Verb::Update, &all[2..]).await;
    let instance = "/zones/europe-west3-b/instances/shop-lb-1";
    for action in ["stop", "suspend"] {
        cloud.skip(Span::from_secs(600));
        let path = format!("{instance}/{action}");
        let stop = adapter.api().change(Method::POST, &path, None);
        stop.await.unwrap();
        execute(Verb::Start, machine).await;
    }
    execute(Verb::Restart, machine).await;
    execute(Verb::List, &desired[0]).await;
    adapter.owners().await.unwrap();
    for resource in desired.iter().rev() {
        execute(Verb::Delete, resource).await;
        cloud.skip(Span::from_secs(600));
    }
    assert_eq!(cloud.objects(), []);
    std::mem::take(&mut *log.lock().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn google_requests_and_responses_match_the_discovery_document() {
    let Some(document) = Discovery::open("compute.v1.json.gz") else {
        return;
    };
    let mut exchanges = all_exchanges(false).await;
    exchanges.extend(all_exchanges(true).await);
    // The Organization Policy API has a separate discovery document.
    exchanges.retain(|(request, ..)| !request.path.ends_with(":getEffectivePolicy"));
    let mut shapes = BTreeSet::new();
    for (request, status, response) in &exchanges {
        let query: Vec<_> = request.query.keys().map(String::as_str).collect();
        let path = request.path.strip_prefix("/v1/compute/v1/").unwrap();
        let sent = Exchange {
            method: &request.method,
            path,
            query: &query,
            body: &request.body,
        };
        assert_eq!(document.request_errors(sent), Vec::<String>::new());
        if *status == 200 {
            let received = Exchange {
                body: response,
                ..sent
            };
            assert_eq!(document.response_errors(received), Vec::<String>::new());
        }
        let words = path.split('/').skip(2).filter(|word| !word.contains('-'));
        let shape = words.collect::<Vec<_>>().join("/");
        shapes.insert(format!("{} {shape}", request.method));
    }
    assert!(shapes.len() >= 30, "{shapes:#?}");
    // Check that the validation detects errors.
    let is_creation = |(it, ..): &&(ReceivedRequest, u16, Value)| {
        it.method == "POST" && it.path.ends_with("/instances")
    };
    let (creation, ..) = exchanges.iter().find(is_creation).unwrap();
    let wrong: [&dyn Fn(&mut Value); 5] = [
        &|body| body["bogus"] = json!(1),
        &|body| body["status"] = json!("RUNNING"),
        &|body| body["tags"] = json!(["word"]),
        &|body| body["scheduling"]["provisioningModel"] = json!("CHEAP"),
        &|body| drop(body.as_object_mut().unwrap().remove("name")),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        let mut body = creation.body.clone();
        wrong(&mut body);
        let sent = Exchange {
            method: "POST",
            path: "projects/lab/zones/europe-west3-b/instances",
            query: &[],
            body: &body,
        };
        assert!(
            !document.request_errors(sent).is_empty(),
            "change {index} is not found"
        );
    }
}
