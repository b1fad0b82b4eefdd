//! Tests the CloudRift adapter against its fake cloud.

use crate::fixture::{self, TOKEN, VendorFixture, call, call_error, with_spec};
use quorate_adapter_contract::{ProviderAdapter, Secret};
use quorate_fake_clouds::CloudVendor;
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_providers::cloudrift::CloudRiftApi;
use quorate_providers::prices::{MachineItem, PriceQuery, list_prices};
use serde_json::json;
use std::marker::PhantomData;

pub(crate) const FIXTURE: VendorFixture<CloudRiftApi> = VendorFixture {
    vendor: CloudVendor::CloudRift,
    kind: "cloudrift",
    region: "us-east-nc-nr-1",
    other_region: "eu-west-uk-lo-2",
    machine_type: "rtx59-16c-nr.1",
    image: "ubuntu 22.04 server (nvidia)",
    object_kinds: ["instance", "", ""],
    secret: str::to_owned,
    token_name: "CLOUDRIFT_API_KEY",
    persistent: &[],
    adapter: PhantomData,
};

/// The same key, used for a team.
pub(crate) const TEAM: VendorFixture<CloudRiftApi> = VendorFixture {
    secret: |token| json!({"token": token, "teamid": "7ea7"}).to_string(),
    ..FIXTURE
};

fixture::conformance!(FIXTURE, without_networks);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE
        .a_sold_out_type_falls_back_to("rtx49-7-50-500-nr.1")
        .await;
}

#[tokio::test]
async fn a_team_is_an_account_of_its_own() {
    let cloud = fixture::cloud(FIXTURE.fast(50)).await;
    let create = call(Verb::Create, &FIXTURE.machine("shop/w/1"));
    TEAM.adapter(&cloud, 1).call(&create).await.unwrap();
    cloud.skip(Span::from_secs(600));
    let (team, personal) = (TEAM.adapter(&cloud, 1), FIXTURE.adapter(&cloud, 1));
    assert_eq!(team.owners().await.unwrap().len(), 1);
    assert_eq!(personal.owners().await.unwrap().len(), 0);
    assert_ne!(
        team.account().await.unwrap(),
        personal.account().await.unwrap()
    );
}

#[tokio::test]
async fn a_machine_that_is_listed_late_is_neither_rented_twice_nor_forgotten() {
    let cloud = fixture::cloud(FIXTURE.fast(51)).await;
    let mut late = fault(VendorFaultVerb::StaleList);
    late.lag = Some(serde_json::from_value(json!("1000h")).unwrap());
    cloud.inject(late);
    let (ours, machine) = (FIXTURE.adapter(&cloud, 1), FIXTURE.machine("shop/w/1"));
    let [create, read, delete] =
        [Verb::Create, Verb::Await, Verb::Delete].map(|verb| call(verb, &machine));
    let first = ours.call(&create).await.unwrap();
    let listed = FIXTURE.adapter(&cloud, 1).call(&read).await;
    assert_eq!(listed, Ok(Reply::Absent));
    assert_eq!(ours.call(&create).await.unwrap(), first);
    let refused = ours.call(&delete).await.unwrap_err();
    assert_eq!(refused.class, ErrorClass::Busy);
    assert_eq!(cloud.objects().len(), 1);

    cloud.skip(Span::from_secs(1_000 * 3_600));
    assert_eq!(ours.call(&delete).await, Ok(Reply::Done));
    assert_eq!(ours.call(&read).await, Ok(Reply::Absent));
    assert_eq!(cloud.objects().len(), 0);
}

#[tokio::test]
async fn a_data_center_with_shared_addresses_is_refused() {
    let cloud = fixture::cloud(FIXTURE.fast(52)).await;
    let (ours, usable) = (FIXTURE.adapter(&cloud, 1), FIXTURE.machine("shop/w/1"));
    let fields = json!({"region": "ap-east-tw-kn-2", "machine_type": "rtx49-7c-kn.1"});
    let shared = [with_spec(&usable, fields)];
    let problems = ours.preflight(&shared).await.problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].what.contains("no dedicated public address"));
    assert_eq!(
        problems[0].fix,
        "use one of eu-west-uk-lo-2, us-east-nc-nr-1"
    );
    let refused = call_error(&ours, Verb::Create, &shared[0]).await;
    assert!(refused.detail.contains("dedicated public"), "{refused}");
    assert_eq!(cloud.objects().len(), 0);
    assert_eq!(ours.preflight(&[usable]).await.problems, []);
}

#[tokio::test]
async fn prices_are_converted_from_cents() {
    let cloud = fixture::cloud(FIXTURE.fast(53)).await;
    let item = |machine_type: &str| MachineItem {
        region: FIXTURE.region.to_owned(),
        machine_type: machine_type.to_owned(),
    };
    let query = PriceQuery {
        machines: [FIXTURE.machine_type, "unknown"].map(item).into(),
        ..PriceQuery::default()
    };
    let instance = FIXTURE.instance(1, Some(Secret::new(TOKEN)));
    let listed = list_prices(&instance, Some(cloud.endpoint()), &query).await;
    let rates = listed.unwrap().unwrap().machines;
    assert_eq!(rates.len(), 1);
    assert!((rates[&item(FIXTURE.machine_type)].price - 0.624).abs() < 1e-9);
}
