//! Tests the Exoscale adapter against its fake cloud.

use crate::fixture::{self, TOKEN, VendorFixture, call, call_error, fault_once, observe};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloud, VendorFault};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, MachineState, Reply, Verb};
use quorate_providers::exoscale::{ExoscaleAdapter, ExoscaleApi};
use quorate_providers::prices::{MachineItem, PriceQuery, list_prices};
use quorate_vendor_http::exoscale::{ExoscaleKey, run_operation};
use reqwest::{Client, Method, RequestBuilder, Url};
use serde_json::{Value, json};
use std::marker::PhantomData;
use std::net::SocketAddr;

pub(crate) const FIXTURE: VendorFixture<ExoscaleApi> = VendorFixture {
    vendor: CloudVendor::Exoscale,
    kind: "exoscale",
    region: "ch-gva-2",
    other_region: "de-fra-1",
    machine_type: "standard.medium",
    image: "Linux Ubuntu 24.04 LTS 64-bit",
    object_kinds: ["instance", "private-network", "security-group"],
    secret: |token| format!("EXOtest:{token}"),
    token_name: "EXOSCALE_API_KEY",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

/// Returns a signed request without a body.
pub(crate) fn signed_put(client: &Client, address: SocketAddr, path: &str) -> RequestBuilder {
    let url = Url::parse(&format!("http://{address}/v2{path}")).unwrap();
    let key = ExoscaleKey::parse(&(FIXTURE.secret)(TOKEN)).unwrap();
    let header = key.header("PUT", &url, b"", i64::MAX);
    client.put(url).header("authorization", header)
}

async fn by_hand(ours: &ExoscaleAdapter, method: Method, path: &str, body: Value) {
    run_operation(ours.api(), method, path, &body)
        .await
        .unwrap();
}

fn instances_and_volumes(cloud: &FakeCloud) -> [usize; 2] {
    let objects = cloud.objects();
    ["instance", "block-storage"].map(|kind| objects.iter().filter(|it| it.kind == kind).count())
}

#[tokio::test]
async fn pools_get_fallback_types_disks_and_a_quota_check() {
    FIXTURE
        .a_sold_out_type_falls_back_to("standard.large")
        .await;
    FIXTURE.machines_get_the_disks_of_their_pool().await;
    FIXTURE.preflight_counts_new_machines().await;
}

#[tokio::test]
async fn no_start_or_restart_sends_the_reset_that_erases_the_disk() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let machine = FIXTURE.machine_with_disks(&[]);
    let id = observe(&ours, Verb::Create, &machine).await.provider_id;
    let act = async |verb: &str| {
        let path = format!("/instance/{id}:{verb}");
        by_hand(&ours, Method::PUT, &path, Value::Null).await;
    };
    let before = cloud.machines();
    for verb in [Verb::Start, Verb::Restart] {
        for is_stopped in [false, true] {
            cloud.skip(Span::from_secs(600));
            if is_stopped {
                act("stop").await;
                cloud.skip(Span::from_secs(600));
            }
            assert_eq!(ours.call(&call(verb, &machine)).await, Ok(Reply::Done));
        }
    }
    assert!(!cloud.requests().iter().any(|it| it.path.contains("reset")));
    assert_eq!(cloud.machines(), before);
    cloud.skip(Span::from_secs(600));
    act("reset").await;
    assert_ne!(
        cloud.machines()[0].id,
        before[0].id,
        "a host deletes the old disk"
    );
}

#[tokio::test]
async fn a_creation_and_a_deletion_continue_after_each_lost_reply() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let machine = FIXTURE.machine_with_disks(&[200, 10]);
    let lost = [
        ("POST", "/block-storage"),
        ("POST", "/instance"),
        ("PUT", "/block-storage/*"),
        ("PUT", "/private-network/*"),
        ("PUT", "/instance/*"),
        ("DELETE", "/instance/*"),
        ("DELETE", "/block-storage/*"),
    ];
    let lost = lost
        .map(|(method, path)| cloud.inject(fault_once(VendorFaultVerb::LostReply, method, path)));
    let retrying = crate::retrying::RetryingAdapter::new(FIXTURE.adapter(&cloud, 1), &cloud);
    retrying.call(&call(Verb::Create, &machine)).await.unwrap();
    cloud.skip(Span::from_secs(600));
    let created = observe(&ours, Verb::Await, &machine).await;
    assert!(created.state == MachineState::Running && created.private.is_some());
    assert_eq!(cloud.machines()[0].disks_gib, [200, 10]);
    assert_eq!(instances_and_volumes(&cloud), [1, 2]);
    retrying.call(&call(Verb::Delete, &machine)).await.unwrap();
    assert_eq!(instances_and_volumes(&cloud), [0, 0]);
    assert_eq!(lost.map(|id| cloud.hits(id)), [1; 7]);
}

#[tokio::test]
async fn a_refused_attachment_leaves_nothing_that_costs_money() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let machine = FIXTURE.machine_with_disks(&[10; 6]);
    let refused = call_error(&ours, Verb::Create, &machine).await;
    assert!(refused.detail.contains("five volumes"));
    assert_eq!(instances_and_volumes(&cloud), [0, 0]);
}

#[tokio::test]
async fn a_volume_that_outlives_its_instance_is_kept_until_the_user_decides() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let machine = FIXTURE.machine_with_disks(&[20]);
    let network = call(Verb::Delete, &FIXTURE.network());
    let id = observe(&ours, Verb::Create, &machine).await.provider_id;
    let path = format!("/instance/{id}");
    by_hand(&ours, Method::DELETE, &path, Value::Null).await;
    ours.call(&call(Verb::Delete, &machine)).await.unwrap();
    let refused = ours.call(&network).await.unwrap_err();
    assert!(refused.detail.contains("remove its label"), "{refused}");
    let volumes = ours.api().get("/block-storage", &[]).await.unwrap();
    let id = volumes["block-storage-volumes"][0]["id"].as_str().unwrap();
    let path = format!("/block-storage/{id}");
    by_hand(&ours, Method::PUT, &path, json!({"labels": {}})).await;
    assert_eq!(ours.call(&network).await, Ok(Reply::Done));
    assert_eq!(instances_and_volumes(&cloud), [0, 1]);
}

#[tokio::test]
async fn a_missing_operation_does_not_count_as_a_deletion() {
    let (cloud, ours) = FIXTURE.with_network().await;
    cloud.inject(VendorFault {
        status: Some(404),
        ..fault_once(VendorFaultVerb::Error, "GET", "/operation/*")
    });
    let outcome = ours.call(&call(Verb::Delete, &FIXTURE.network())).await;
    assert_eq!(outcome.unwrap_err().class, ErrorClass::Unknown);
}

#[tokio::test]
async fn an_update_closes_a_port_that_was_opened_by_hand() {
    let (_cloud, ours) = FIXTURE.with_network().await;
    let firewall = FIXTURE.firewall(&[]);
    let before = observe(&ours, Verb::Await, &firewall).await;
    let rule = json!({"flow-direction": "ingress", "protocol": "all", "network": "0.0.0.0/0"});
    let path = format!("/security-group/{}/rules", before.provider_id);
    by_hand(&ours, Method::POST, &path, rule).await;
    assert_ne!(observe(&ours, Verb::Await, &firewall).await, before);
    ours.call(&call(Verb::Update, &firewall)).await.unwrap();
    assert_eq!(observe(&ours, Verb::Await, &firewall).await, before);
}

#[tokio::test]
async fn a_zone_outside_the_manifest_is_found_by_its_security_group() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let mut instance = FIXTURE.instance_with_token(1);
    instance.regions = [FIXTURE.other_region.to_owned()].into();
    let moved = ExoscaleAdapter::new(instance, Some(cloud.endpoint())).unwrap();
    let list = call(Verb::List, &FIXTURE.network());
    assert_eq!(
        moved.call(&list).await.unwrap(),
        ours.call(&list).await.unwrap()
    );
}

#[tokio::test]
async fn prices_are_read_without_a_login() {
    let cloud = fixture::cloud(FIXTURE.fast(1)).await;
    let types = ["cpu.extra-large", "standard.medium", "standard.unknown"];
    let items = types.map(|name| MachineItem {
        region: FIXTURE.region.to_owned(),
        machine_type: name.to_owned(),
    });
    let query = PriceQuery {
        machines: items.into(),
        ..PriceQuery::default()
    };
    let listed = list_prices(&FIXTURE.instance(1, None), Some(cloud.endpoint()), &query).await;
    let rates = listed.unwrap().unwrap().machines.into_values();
    assert_eq!(Vec::from_iter(rates.map(|it| it.price)), [0.23333, 0.04666]);
}
