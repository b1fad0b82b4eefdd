//! Checks the requests of both adapters against Exoscale's OpenAPI document. A proxy records them.

use crate::exoscale::FIXTURE;
use crate::fixture::{self, call};
use quorate_adapter_contract::ProviderAdapter;
use quorate_dns::hosted::{ExoscaleDns, HostedRecordSet, HostedZoneApi as _};
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_providers::exoscale::ExoscaleAdapter;
use quorate_testing::fake_server::{FakeHttpServer, forward_unchanged};
use quorate_testing::openapi::{read, specs_dir, violations};
use serde_json::{Value, json};
use tokio::task::block_in_place;

/// Creates, changes and deletes record sets, and checks each result.
async fn change_records(endpoint: String) {
    let instance = FIXTURE.instance_with_token(1);
    let dns = ExoscaleDns::new(&instance, Some(endpoint)).unwrap();
    assert_eq!(dns.zone("example.test").await, Ok(None));
    dns.create_zone("example.test").await.unwrap();
    let zone = dns.zone("example.test").await.unwrap().unwrap();
    let long = "owner ".repeat(60);
    for (name, kind, values) in [
        ("example.test", "A", ["192.0.2.1", "192.0.2.2", "192.0.2.3"]),
        (
            "_quorate.www.example.test",
            "TXT",
            ["a", "b", long.as_str()],
        ),
    ] {
        let values = values.map(str::to_owned);
        let set = |ttl_s, values: &[String], ids: &[String]| HostedRecordSet {
            name: name.to_owned(),
            kind: kind.to_owned(),
            ttl_s,
            values: values.to_vec(),
            ids: ids.to_vec(),
        };
        dns.create(&zone, &set(60, &values[..2], &[]))
            .await
            .unwrap();
        let old = dns.record_sets(&zone, None).await.unwrap().remove(0);
        assert_eq!(old, set(60, &values[..2], &old.ids));
        let new = [set(90, &values[2..], &old.ids[..1])];
        dns.replace(&zone, &old, &new[0]).await.unwrap();
        assert_eq!(dns.record_sets(&zone, None).await.unwrap(), new);
        dns.delete(&zone, &old).await.unwrap();
        assert_eq!(dns.record_sets(&zone, None).await.unwrap(), []);
    }
}

#[tokio::test]
async fn records_are_created_changed_and_deleted() {
    let cloud = fixture::cloud(FIXTURE.fast(1)).await;
    change_records(cloud.endpoint()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn exoscale_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("exoscale") else {
        return;
    };
    let cloud = fixture::cloud(FIXTURE.fast(1)).await;
    let to = cloud.address();
    let proxy =
        FakeHttpServer::start(move |request| block_in_place(|| forward_unchanged(request, to)))
            .await;
    let endpoint = format!("http://{}/v2", proxy.address);
    change_records(endpoint.clone()).await;
    let instance = FIXTURE.instance_with_token(1);
    let ours = ExoscaleAdapter::new(instance, Some(endpoint)).unwrap();
    let desired = [
        FIXTURE.network(),
        FIXTURE.firewall(&[80]),
        FIXTURE.machine_with_disks(&[10]),
    ];
    assert_eq!(ours.preflight(&desired).await.problems, []);
    ours.account().await.unwrap();
    let mut calls = Vec::from_iter(desired.iter().map(|it| call(Verb::Create, it)));
    calls.push(call(Verb::Update, &FIXTURE.firewall(&[443])));
    calls.push(call(Verb::Restart, &desired[2]));
    calls.extend(desired.iter().rev().map(|it| call(Verb::Delete, it)));
    for call in &calls {
        ours.call(call).await.unwrap();
        cloud.skip(Span::from_secs(600));
    }
    // The validator matches whole path segments, and knows exclusive bounds only as numbers.
    let text = read(&dir.join("openapi.json")).to_string();
    let text = text
        .replace("{id}:", "{id}/")
        .replace("\"exclusiveM", "\"x-m");
    let document: Value = serde_json::from_str(&text).unwrap();
    for mut request in proxy.requests() {
        let (_, path) = request.path.split_once("/v2").unwrap();
        request.path = format!("/v1{}", path.replace(':', "/"));
        assert_eq!(violations(&request, &document), Vec::<String>::new());
        request.body["bogus"] = json!(1);
        assert_ne!(violations(&request, &document), Vec::<String>::new());
    }
}
