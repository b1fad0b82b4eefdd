//! Tests the Google Cloud adapter against its fake cloud.

pub(crate) mod company;

use crate::fixture::{self, VendorFixture};
use quorate_fake_clouds::CloudVendor;
use quorate_model::call::ErrorClass;
use quorate_model::resource::Kind;
use quorate_providers::google::GoogleApi;
use std::marker::PhantomData;

pub(crate) const FIXTURE: VendorFixture<GoogleApi> = VendorFixture {
    vendor: CloudVendor::Google,
    kind: "gcp",
    region: "europe-west3",
    other_region: "europe-west1",
    machine_type: "e2-standard-2",
    image: "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64",
    object_kinds: ["instance", "network", "firewall"],
    secret: |token| {
        format!(r#"{{"type": "access_token", "token": "{token}", "project_id": "lab"}}"#)
    },
    token_name: "GOOGLE_APPLICATION_CREDENTIALS",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("e2-standard-4").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_without_capacity_leaves_the_machine_stopped() {
    let refusal = Some(ErrorClass::Capacity);
    FIXTURE.start_without_capacity_stays_stopped(refusal).await;
}

#[tokio::test]
async fn a_sold_out_zone_falls_back() {
    let zones = ["europe-west3-b", "europe-west3-c"];
    FIXTURE.a_sold_out_zone_falls_back(zones).await;
}

#[tokio::test]
async fn machines_get_the_disks_of_their_pool() {
    FIXTURE.machines_get_the_disks_of_their_pool().await;
}

#[tokio::test]
async fn preflight_counts_new_machines() {
    FIXTURE.preflight_counts_new_machines().await;
}

/// The machines are spread over the zones of their region, and share its network.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_machines_are_in_one_network() {
    let cloud = fixture::cloud(FIXTURE.fast(22)).await;
    let all = FIXTURE.create_many_at_once(&cloud).await;
    let objects = cloud.objects();
    let count = |kind: &str| objects.iter().filter(|it| it.kind == kind).count();
    assert_eq!((count("instance"), count("network")), (12, 1));
    assert_eq!(all.len(), 14);
    assert_eq!(all.iter().filter(|it| it.kind == Kind::Machine).count(), 12);
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_created_where_their_type_is_offered() {
    FIXTURE
        .machines_avoid_a_zone_without_type("n2-standard-4", "europe-west3-c")
        .await;
}
