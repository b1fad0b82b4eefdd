//! Checks our requests against DigitalOcean's OpenAPI document. A proxy in front of the fake cloud records them.

use crate::digitalocean::FIXTURE;
use crate::fixture::{self, call};
use quorate_adapter_contract::{ProviderAdapter, Secret};
use quorate_fake_clouds::FakeCloudSettings;
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_model::resource::Resource;
use quorate_providers::digitalocean::DigitalOceanAdapter;
use quorate_testing::fake_server::{FakeHttpServer, ReceivedRequest, forward};
use quorate_testing::openapi::{read, specs_dir, violations};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::task::block_in_place;

/// All requests that the adapter can send.
async fn all_requests() -> Vec<ReceivedRequest> {
    let settings = FakeCloudSettings {
        speed: 300.0,
        ..FakeCloudSettings::new(quorate_fake_clouds::CloudVendor::DigitalOcean)
    };
    let cloud = fixture::cloud(settings).await;
    let to = cloud.address();
    let fake = FakeHttpServer::start(move |request| block_in_place(|| forward(request, to))).await;
    let instance = FIXTURE.instance(1, Some(Secret::new("t")));
    let adapter = DigitalOceanAdapter::new(instance, Some(fake.url())).unwrap();
    let execute = async |verb: Verb, resource: &Arc<Resource>| {
        let response = adapter.call(&call(verb, resource)).await;
        response.unwrap_or_else(|error| panic!("{verb} {}: {error}", resource.id));
    };
    let desired = [
        FIXTURE.network(),
        FIXTURE.firewall(&[80]),
        FIXTURE.machine("shop/cp/1"),
    ];
    assert_eq!(adapter.preflight(&desired).await.problems, []);
    for resource in &desired {
        execute(Verb::Create, resource).await;
        execute(Verb::Await, resource).await;
    }
    cloud.skip(Span::from_secs(600));
    execute(Verb::Update, &FIXTURE.firewall(&[80, 443])).await;
    let droplet = cloud.objects().into_iter().find(|it| it.kind == "droplet");
    let actions = format!("/v2/droplets/{}/actions", droplet.unwrap().id);
    let off = json!({"type": "power_off"});
    let stop = adapter.api().change(Method::POST, &actions, Some(&off));
    stop.await.unwrap();
    for verb in [Verb::Start, Verb::Restart] {
        cloud.skip(Span::from_secs(600));
        execute(verb, &desired[2]).await;
    }
    cloud.skip(Span::from_secs(600));
    execute(Verb::List, &desired[0]).await;
    adapter.owners().await.unwrap();
    for resource in desired.iter().rev() {
        execute(Verb::Delete, resource).await;
        cloud.skip(Span::from_secs(600));
    }
    fake.requests()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn digitalocean_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("digitalocean") else {
        return;
    };
    let document = read(&dir.join("do-trimmed.json"));
    let mut shapes = BTreeSet::new();
    let requests = all_requests().await;
    for request in &requests {
        assert_eq!(violations(request, &document), Vec::<String>::new());
        let shape = request.path.split('/').take(4).collect::<Vec<_>>();
        shapes.insert(format!("{} {}", request.method, shape.join("/")));
    }
    assert!(shapes.len() >= 15, "{shapes:#?}");
    // Check that the validation detects errors.
    let is_creation = |it: &&ReceivedRequest| it.method == "POST" && it.path == "/v1/v2/droplets";
    let droplet = requests.iter().find(is_creation).unwrap();
    let wrong: [&dyn Fn(&mut Value); 4] = [
        &|body| body["bogus"] = json!(1),
        &|body| body["monitoring"] = json!("no"),
        &|body| body["tags"] = json!("word"),
        &|body| drop(body.as_object_mut().unwrap().remove("size")),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        let mut droplet = droplet.clone();
        wrong(&mut droplet.body);
        let found = violations(&droplet, &document);
        assert!(!found.is_empty(), "change {index} is not found");
    }
}
