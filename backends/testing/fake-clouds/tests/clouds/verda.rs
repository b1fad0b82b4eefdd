//! Tests the Verda adapter against its fake cloud.

use crate::fixture::{self, VendorFixture, call, call_error, fault_at, observe, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudObject};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::Resource;
use quorate_providers::prices::{DiskItem, MachineItem, PriceQuery, list_prices};
use quorate_providers::verda::{VerdaAdapter, VerdaApi};
use reqwest::Method;
use serde_json::{Value, json};
use std::marker::PhantomData;
use std::sync::Arc;

const FIXTURE: VendorFixture<VerdaApi> = VendorFixture {
    vendor: CloudVendor::Verda,
    kind: "verda",
    region: "FIN-01",
    other_region: "FIN-03",
    machine_type: "CPU.4V.16G",
    image: "ubuntu-24.04",
    object_kinds: ["instance", "", ""],
    secret: |token| json!({"clientid": "id", "clientsecret": token}).to_string(),
    token_name: "VERDA_CLIENT_SECRET",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE, without_networks);

/// Returns all objects after the cloud has finished its work, including those in the trash.
fn settled(cloud: &FakeCloud) -> Vec<FakeCloudObject> {
    cloud.skip(Span::from_secs(600));
    cloud.objects()
}

fn count(cloud: &FakeCloud, kind: &str) -> usize {
    settled(cloud).iter().filter(|it| it.kind == kind).count()
}

fn with_disk() -> Arc<Resource> {
    FIXTURE.machine_with_disks(&[100])
}

async fn create(ours: &VerdaAdapter, machine: &Arc<Resource>) -> String {
    observe(ours, Verb::Create, machine).await.provider_id
}

async fn by_hand(ours: &VerdaAdapter, method: Method, path: &str, body: Value) {
    ours.api().change(method, path, Some(&body)).await.unwrap();
}

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("CPU.8V.32G").await;
}

#[tokio::test]
async fn a_deletion_leaves_only_what_the_user_has_added() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let id = create(&ours, &with_disk()).await;
    let machine = cloud.machines().remove(0);
    assert_eq!(
        (machine.system_disk_gib, machine.disks_gib),
        (Some(50), vec![100])
    );
    for (path, body) in [
        (
            "/volumes",
            json!({"name": "models", "size": 10, "type": "NVMe", "instance_id": id}),
        ),
        ("/scripts", json!({"name": "setup", "script": "true"})),
        (
            "/ssh-keys",
            json!({"name": "laptop", "key": "ssh-ed25519 AAAA"}),
        ),
    ] {
        by_hand(&ours, Method::POST, path, body).await;
    }
    ours.call(&call(Verb::Delete, &with_disk())).await.unwrap();
    let left = settled(&cloud);
    let left: Vec<_> = left.iter().map(|it| (&*it.name, &*it.state)).collect();
    assert_eq!(
        left,
        [("models", "detached"), ("setup", ""), ("laptop", "")]
    );
    assert_eq!(ours.warnings().await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_forbidden_deletion_is_retried_only_while_the_instance_starts() {
    let mut settings = FIXTURE.fast(1);
    settings.speed = 1.0;
    let (cloud, ours) = FIXTURE.start_with(settings).await;
    create(&ours, &with_disk()).await;
    let mut forbidden = fault_at(VendorFaultVerb::Error, "PUT", "/instances");
    forbidden.status = Some(403);
    cloud.inject(forbidden);
    cloud.skip(Span::from_secs(10));
    for class in [ErrorClass::Busy, ErrorClass::Auth] {
        let outcome = ours.call(&call(Verb::Delete, &with_disk())).await;
        assert_eq!(outcome.unwrap_err().class, class);
        settled(&cloud);
    }
}

#[tokio::test]
async fn volumes_that_outlive_their_instance_are_kept_and_reported() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let id = create(&ours, &with_disk()).await;
    let deletion = json!({"id": [id], "action": "delete", "volume_ids": []});
    by_hand(&ours, Method::PUT, "/instances", deletion).await;
    assert_eq!(count(&cloud, "instance"), 0);
    create(&ours, &with_disk()).await;
    ours.call(&call(Verb::Delete, &with_disk())).await.unwrap();
    assert_eq!((count(&cloud, "volume"), count(&cloud, "key")), (2, 0));
    let warnings = ours.warnings().await.unwrap();
    assert!(warnings[0].contains("-1 (100 GiB)"), "{warnings:?}");
}

#[tokio::test]
async fn only_the_volumes_of_spot_instances_are_deleted_on_reclaim() {
    for is_spot in [true, false] {
        let (cloud, ours) = FIXTURE.with_network().await;
        let machine = with_spec(&with_disk(), json!({"spot": is_spot}));
        assert_eq!(ours.preflight(&[Arc::clone(&machine)]).await.problems, []);
        create(&ours, &machine).await;
        let listed = ours.api().get("/instances", &[]).await.unwrap();
        assert_eq!(listed[0]["is_spot"], is_spot);
        let values = cloud
            .objects()
            .into_iter()
            .flat_map(|it| it.labels.into_values());
        let deleted = values.filter(|it| it == "delete_permanently").count();
        assert_eq!(deleted, if is_spot { 2 } else { 0 });
    }
}

#[tokio::test]
async fn the_startup_script_is_removed_even_after_a_lost_response() {
    let (cloud, ours) = FIXTURE.with_network().await;
    create(&ours, &FIXTURE.machine("shop/w/1")).await;
    assert_eq!(count(&cloud, "script"), 0);
    let script = cloud.machines().remove(0).user_data;
    assert!(script.starts_with("#!/bin/sh\n") && script.contains("PRIVATE KEY"));

    let mut lost = fault_at(VendorFaultVerb::LostReply, "POST", "/instances");
    lost.done = Some(true);
    cloud.inject(lost);
    let second = FIXTURE.machine("shop/w/2");
    let error = call_error(&ours, Verb::Create, &second).await;
    assert_eq!(error.class, ErrorClass::Unknown);
    for (verb, scripts) in [(Verb::List, 1), (Verb::Await, 0)] {
        settled(&cloud);
        ours.call(&call(verb, &second)).await.unwrap();
        assert_eq!(count(&cloud, "script"), scripts, "{verb}");
    }
}

#[tokio::test]
async fn the_startup_script_is_removed_from_a_later_page() {
    let (cloud, ours) = FIXTURE.with_network().await;
    for number in 0..101 {
        let script = json!({"name": format!("other-{number}"), "script": "true"});
        by_hand(&ours, Method::POST, "/scripts", script).await;
    }
    let mut lost = fault_at(VendorFaultVerb::LostReply, "POST", "/instances");
    lost.done = Some(true);
    cloud.inject(lost);
    let machine = FIXTURE.machine("shop/w/1");
    ours.call(&call(Verb::Create, &machine)).await.unwrap_err();
    assert_eq!(count(&cloud, "script"), 102);
    ours.call(&call(Verb::Await, &machine)).await.unwrap();
    assert_eq!(count(&cloud, "script"), 101);
}

#[tokio::test]
async fn a_balance_for_less_than_three_days_is_reported() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let other_cluster = FIXTURE.adapter(&cloud, 2);
    for id in ["shop/w/1", "shop/w/2", "shop/w/3"] {
        assert_eq!(ours.warnings().await, Ok(Vec::new()));
        let machine = FIXTURE.machine_of(id, "1B200.30V", FIXTURE.image);
        create(&other_cluster, &machine).await;
    }
    let warnings = ours.warnings().await.unwrap();
    assert!(
        warnings[0].contains("1000.00 USD lasts about 66.7 hours"),
        "{warnings:?}"
    );
}

#[tokio::test]
async fn prices_are_read_from_strings_and_numbers() {
    let cloud = fixture::cloud(FIXTURE.fast(1)).await;
    let instance = FIXTURE.instance_with_token(1);
    let machine = MachineItem {
        region: FIXTURE.region.to_owned(),
        machine_type: "1b200.30v".to_owned(),
    };
    let disk = DiskItem {
        region: FIXTURE.region.to_owned(),
        disk_type: None,
    };
    let query = PriceQuery {
        machines: [machine.clone()].into(),
        disks: [disk.clone()].into(),
    };
    let listed = list_prices(&instance, Some(cloud.endpoint()), &query).await;
    let listed = listed.unwrap().unwrap();
    let rate = listed.machines[&machine];
    assert_eq!(
        (rate.price, rate.spot, listed.disks[&disk]),
        (5.0, Some(2.5), 0.2)
    );
}
