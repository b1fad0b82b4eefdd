//! Tests the Azure adapter against its fake cloud.

pub(crate) mod company_account;

use crate::fixture::{self, VendorFixture, call, call_error, create_all, list, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::Kind;
use quorate_providers::azure::AzureApi;
use reqwest::Method;
use serde_json::{Value, json};
use std::marker::PhantomData;

/// The fake cloud's only subscription.
const SUBSCRIPTION: &str = "/subscriptions/5ca1ab1e-0000-4000-8000-000000000001";

const FIXTURE: VendorFixture<AzureApi> = VendorFixture {
    vendor: CloudVendor::Azure,
    kind: "azure",
    region: "westeurope",
    other_region: "northeurope",
    machine_type: "Standard_B2s",
    image: "Debian:debian-12:12-gen2:latest",
    object_kinds: ["virtualMachine", "virtualNetwork", "networkSecurityGroup"],
    secret,
    token_name: "AZURE_CLIENT_SECRET",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE
        .a_sold_out_type_falls_back_to("Standard_D2s_v5")
        .await;
}

/// Azure accepts the start, and later shows the machine as failed.
#[tokio::test(flavor = "multi_thread")]
async fn a_start_without_capacity_leaves_the_machine_stopped() {
    let refusal = None;
    FIXTURE.start_without_capacity_stays_stopped(refusal).await;
}

#[tokio::test]
async fn a_sold_out_zone_falls_back() {
    let zones = ["2", "3"];
    FIXTURE.a_sold_out_zone_falls_back(zones).await;
}

#[tokio::test]
async fn machines_get_the_disks_of_their_pool() {
    FIXTURE.machines_get_the_disks_of_their_pool().await;
}

fn secret(token: &str) -> String {
    let subscription = SUBSCRIPTION.rsplit('/').next();
    let credentials = json!({"tenantId": "tenant", "clientId": "client", "clientSecret": token,
        "subscriptionId": subscription});
    credentials.to_string()
}

/// Returns the path at which a firewall is created, in the resource group of its region's network.
pub(crate) fn firewall_path(name: &str) -> String {
    let group = name.replacen("-firewall-", "-network-", 1);
    let kind = "microsoft.network/networksecuritygroups";
    format!("{SUBSCRIPTION}/resourcegroups/{group}/providers/{kind}/{name}")
}

/// Sends a request directly to the vendor's API, bypassing the adapter.
async fn by_hand(cloud: &FakeCloud, method: Method, path: &str, body: &Value) -> Value {
    let url = format!("{}{SUBSCRIPTION}{path}?api-version=1", cloud.endpoint());
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let request = client.request(method, url).bearer_auth(fixture::TOKEN);
    let response = request.json(body).send().await.unwrap();
    assert!(response.status().is_success(), "{response:?}");
    response.json().await.unwrap_or_default()
}

/// Azure would delete the foreign object together with the resource group.
#[tokio::test(flavor = "multi_thread")]
async fn a_group_with_a_foreign_object_is_kept() {
    let (cloud, ours) = FIXTURE.start(26).await;
    let network = FIXTURE.network();
    ours.call(&call(Verb::Create, &network)).await.unwrap();
    let theirs = "/resourcegroups/shop-network-azure-westeurope/providers/Microsoft.Network/\
                  applicationSecurityGroups/theirs";
    let body = json!({"location": "westeurope"});
    by_hand(&cloud, Method::PUT, theirs, &body).await;
    let refused = call_error(&ours, Verb::Delete, &network).await;
    assert_eq!(refused.class, ErrorClass::Busy);
    assert!(refused.detail.contains("theirs"), "{refused}");
    assert!(refused.detail.contains("move or delete it"), "{refused}");
    by_hand(&cloud, Method::DELETE, theirs, &Value::Null).await;
    let deleted = ours.call(&call(Verb::Delete, &network)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    cloud.skip(Span::from_secs(600));
    assert!(cloud.objects().is_empty());
}

/// An earlier attempt created the resource group, but not the network.
#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_creation_is_completed_or_removed() {
    let (cloud, ours) = FIXTURE.start(27).await;
    let (network, firewall) = (FIXTURE.network(), FIXTURE.firewall(&[443]));
    ours.call(&call(Verb::Create, &firewall)).await.unwrap();
    ours.call(&call(Verb::Delete, &firewall)).await.unwrap();
    let left = list(&ours, &network).await.unwrap();
    let left: Vec<_> = left.iter().map(|it| (&it.id, it.kind)).collect();
    assert_eq!(left, [(&network.id, Kind::Network)]);
    let created = ours.call(&call(Verb::Create, &network)).await;
    assert!(matches!(created, Ok(Reply::Exists(_))), "{created:?}");
    ours.call(&call(Verb::Delete, &network)).await.unwrap();
    cloud.skip(Span::from_secs(600));
    assert!(cloud.objects().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_have_their_zone_and_may_be_spot() {
    let (cloud, ours) = FIXTURE.start(28).await;
    let fields = json!({"zone": "2", "spot": true});
    let machine = with_spec(&FIXTURE.machine("shop/cp/1"), fields);
    create_all(&ours, &[FIXTURE.network(), FIXTURE.firewall(&[]), machine]).await;
    let all = "/providers/Microsoft.Compute/virtualMachines";
    let shown = by_hand(&cloud, Method::GET, all, &Value::Null).await;
    let shown = &shown["value"][0];
    assert_eq!(shown["zones"], json!(["2"]));
    assert_eq!(shown["properties"]["priority"], "Spot");
    assert!(!shown.to_string().contains("PRIVATE KEY"));
}

/// Azure creates the interface and the address before it detects that the type is sold out.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_machine_leaves_no_parts() {
    let (cloud, ours) = FIXTURE.start(29).await;
    create_all(&ours, &[FIXTURE.network(), FIXTURE.firewall(&[])]).await;
    let before = cloud.objects().len();
    cloud.inject(fault(VendorFaultVerb::StockOut));
    let machine = FIXTURE.machine("shop/cp/1");
    let refused = ours.call(&call(Verb::Create, &machine)).await;
    assert_eq!(refused.unwrap_err().class, ErrorClass::Capacity);
    assert_eq!(cloud.objects().len(), before);
}

/// The simulated subscription has 100 cores in each region.
#[tokio::test(flavor = "multi_thread")]
async fn preflight_counts_the_cores_of_new_machines() {
    let (_cloud, ours) = FIXTURE.start(30).await;
    let machines = |count: u32| {
        let ids = (1..=count).map(|number| format!("shop/cp/{number}"));
        ids.map(|id| FIXTURE.machine(&id)).collect::<Vec<_>>()
    };
    assert_eq!(ours.preflight(&machines(50)).await.problems, []);
    let problems = ours.preflight(&machines(51)).await.problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].what.contains("need 102 cores"), "{problems:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_created_where_their_type_is_offered() {
    FIXTURE
        .machines_avoid_a_zone_without_type("Standard_E4s_v5", "3")
        .await;
}
