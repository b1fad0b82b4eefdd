//! Tests the DigitalOcean adapter against its fake cloud.

use crate::fixture::{self, VendorFixture, call, create_all, observe};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{Reply, Verb};
use quorate_model::resource::{FirewallRules, Kind};
use quorate_providers::digitalocean::DigitalOceanApi;
use reqwest::Method;
use serde_json::{Value, json};
use std::marker::PhantomData;

pub(crate) const FIXTURE: VendorFixture<DigitalOceanApi> = VendorFixture {
    vendor: CloudVendor::DigitalOcean,
    kind: "digitalocean",
    region: "fra1",
    other_region: "ams3",
    machine_type: "s-2vcpu-4gb",
    image: "debian-12-x64",
    object_kinds: ["droplet", "vpc", "firewall"],
    secret: str::to_owned,
    token_name: "DIGITALOCEAN_TOKEN",
    // The vendor keeps a default VPC in every region that was ever used.
    persistent: &["default-fra1"],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("s-4vcpu-8gb").await;
}

/// Makes a change directly through the vendor's API, bypassing the adapter.
async fn change_by_hand(cloud: &FakeCloud, method: Method, path: &str, body: &Value) {
    let url = format!("{}/v2{path}", cloud.endpoint());
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let request = client.request(method, url).bearer_auth(fixture::TOKEN);
    let response = request.json(body).send().await.unwrap();
    assert!(response.status().is_success(), "{response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_droplet_is_found_by_its_labels() {
    let (cloud, ours) = FIXTURE.start(23).await;
    let machine = FIXTURE.machine("shop/cp/1");
    let desired = [FIXTURE.network(), FIXTURE.firewall(&[443]), machine.clone()];
    create_all(&ours, &desired).await;
    cloud.skip(Span::from_secs(600));
    let droplet = cloud.objects().into_iter().find(|it| it.kind == "droplet");
    let path = format!("/droplets/{}/actions", droplet.unwrap().id);
    let rename = json!({"type": "rename", "name": "pet"});
    change_by_hand(&cloud, Method::POST, &path, &rename).await;
    cloud.skip(Span::from_secs(600));
    let again = ours.call(&call(Verb::Create, &machine)).await.unwrap();
    let observed = ours.call(&call(Verb::Await, &machine)).await.unwrap();
    assert!(
        matches!(observed, Reply::Exists(_)) && observed == again,
        "{observed:?}"
    );
    let deleted = ours.call(&call(Verb::Delete, &machine)).await;
    assert_eq!(deleted, Ok(Reply::Done));
}

/// A user has restricted SSH, closed all other ports, and opened a new port.
#[tokio::test(flavor = "multi_thread")]
async fn update_closes_what_was_opened_by_hand_and_opens_nothing() {
    let (cloud, ours) = FIXTURE.start(24).await;
    let desired = FIXTURE.firewall(&[443]);
    let created = observe(&ours, Verb::Create, &desired).await;
    let objects = cloud.objects();
    let tags = objects.iter().filter(|it| it.kind == "tag");
    let rule = |port: &str, from: &str| json!({"protocol": "tcp", "ports": port, "sources": {"addresses": [from]}});
    let modified = json!({
        "name": "shop-firewall-digitalocean-fra1",
        "inbound_rules": [rule("22", "192.0.2.1"), rule("8080", "0.0.0.0/0")],
        "tags": tags.map(|it| it.name.clone()).chain(["theirs".to_owned()]).collect::<Vec<_>>(),
    });
    change_by_hand(&cloud, Method::POST, "/tags", &json!({"name": "theirs"})).await;
    let path = format!("/firewalls/{}", created.provider_id);
    change_by_hand(&cloud, Method::PUT, &path, &modified).await;
    let shown = observe(&ours, Verb::Await, &desired).await;
    assert_ne!(shown.fields, created.fields);
    for _ in 0..2 {
        let updated = ours.call(&call(Verb::Update, &desired)).await;
        assert_eq!(updated, Ok(Reply::Done));
    }
    let after = observe(&ours, Verb::Await, &desired).await;
    assert_eq!(after.fields["rules"], r#"{"tcp 22":["192.0.2.1"]}"#);
    // After a change of the manifest, its rules apply in full again.
    let other = FIXTURE.firewall(&[80]);
    let updated = ours.call(&call(Verb::Update, &other)).await;
    assert_eq!(updated, Ok(Reply::Done));
    let after = observe(&ours, Verb::Await, &other).await;
    let rules = FirewallRules::of(&other.spec).unwrap().to_text();
    assert_eq!(after.fields["rules"], rules);
    let changes = cloud.requests().into_iter().filter(|it| it.method == "PUT");
    assert_eq!(
        changes.count(),
        3,
        "theirs and ours, and nothing the second time"
    );
    let fw = cloud.objects().into_iter().find(|it| it.kind == "firewall");
    assert!(
        fw.unwrap().labels.contains_key("theirs"),
        "tags of others stay"
    );
}

/// Twelve machines that are created concurrently find or create the same key.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_machines_share_one_key() {
    let cloud = fixture::cloud(FIXTURE.fast(22)).await;
    let all = FIXTURE.create_many_at_once(&cloud).await;
    let objects = cloud.objects();
    let count = |kind: &str| objects.iter().filter(|it| it.kind == kind).count();
    assert_eq!((count("droplet"), count("ssh_key")), (12, 1));
    // One tag per machine, one for the firewall, and one that all share.
    assert_eq!(count("tag"), 14);
    assert_eq!(all.len(), 14);
    assert_eq!(all.iter().filter(|it| it.kind == Kind::Machine).count(), 12);
}
