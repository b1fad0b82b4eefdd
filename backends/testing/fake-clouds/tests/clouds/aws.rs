//! Tests the AWS adapter against the fake EC2.

pub(crate) mod company;

use crate::fixture::{self, VendorFixture, call, create_all, list, observe};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::Kind;
use quorate_providers::aws::AwsApi;
use std::marker::PhantomData;

pub(crate) const FIXTURE: VendorFixture<AwsApi> = VendorFixture {
    vendor: CloudVendor::Aws,
    kind: "aws",
    region: "eu-central-1",
    other_region: "eu-west-1",
    machine_type: "t3.medium",
    image: "136693071363/debian-12-amd64-*",
    object_kinds: ["instance", "vpc", "security-group"],
    secret,
    token_name: "AWS_ACCESS_KEY_ID",
    persistent: &[],
    adapter: PhantomData,
};

/// The fake account identifies a key by its ID.
fn secret(token: &str) -> String {
    let key = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";
    let region = "eu-central-1";
    format!(r#"{{"AccessKeyId": "{token}", "SecretAccessKey": "{key}", "Region": "{region}"}}"#)
}

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("t3.large").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_without_capacity_leaves_the_machine_stopped() {
    let refusal = Some(ErrorClass::Capacity);
    FIXTURE.start_without_capacity_stays_stopped(refusal).await;
}

#[tokio::test]
async fn a_sold_out_zone_falls_back() {
    let zones = ["eu-central-1b", "eu-central-1c"];
    FIXTURE.a_sold_out_zone_falls_back(zones).await;
}

#[tokio::test]
async fn machines_get_the_disks_of_their_pool() {
    FIXTURE.machines_get_the_disks_of_their_pool().await;
}

/// Twelve machines that are created concurrently share placement groups, and are spread over the zones.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_machines_share_their_groups() {
    // AWS itself allows a burst of only five.
    let settings = FakeCloudSettings {
        rate_limit: Some((1_000, Span::from_ms(1))),
        ..FIXTURE.fast(22)
    };
    let cloud = fixture::cloud(settings).await;
    let all = FIXTURE.create_many_at_once(&cloud).await;
    let objects = cloud.objects();
    let count = |kind: &str| objects.iter().filter(|it| it.kind == kind).count();
    assert_eq!((count("instance"), count("placement-group")), (12, 2));
    assert_eq!((count("subnet"), count("internet-gateway")), (3, 1));
    let machines = all.iter().filter(|it| it.kind == Kind::Machine);
    assert_eq!((all.len(), machines.count()), (14, 12));
}

/// After a lost response, the engine checks whether the network exists, and repeats the creation if it does not. The
/// list shows the unfinished network, so the next plan has an update for it.
#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_network_is_absent_until_it_is_complete() {
    let (cloud, ours) = FIXTURE.start(24).await;
    let network = FIXTURE.network();
    for completes in [Verb::Create, Verb::Update] {
        let mut lost = fault(VendorFaultVerb::LostReply);
        lost.requests.path = Some("/AttachInternetGateway".to_owned());
        let id = cloud.inject(lost);
        let created = ours.call(&call(Verb::Create, &network)).await;
        assert_eq!(created.unwrap_err().class, ErrorClass::Unknown);
        cloud.remove_fault(id);
        let seen = ours.call(&call(Verb::Await, &network)).await;
        assert_eq!(seen, Ok(Reply::Absent));
        let listed = list(&ours, &network).await.unwrap();
        let listed: Vec<_> = listed.iter().map(|it| (&it.id, it.fingerprint)).collect();
        assert_eq!(listed, [(&network.id, 0)]);
        ours.call(&call(completes, &network)).await.unwrap();
        let complete = observe(&ours, Verb::Await, &network).await;
        assert_eq!(complete.fingerprint, network.spec.fingerprint());
        ours.call(&call(Verb::Delete, &network)).await.unwrap();
    }
    assert!(cloud.objects().is_empty());
}

/// Each request has a new host key, so a repeated request has different parameters.
#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_creation_finds_the_instance_of_its_client_token() {
    let (cloud, ours) = FIXTURE.start(23).await;
    let machine = FIXTURE.machine("shop/cp/1");
    let desired = [FIXTURE.network(), FIXTURE.firewall(&[443]), machine.clone()];
    create_all(&ours, &desired).await;
    cloud.skip(Span::from_secs(600));
    // Simulate another process, which has no state.
    let later = FIXTURE.adapter(&cloud, 1);
    let again = later.call(&call(Verb::Create, &machine)).await;
    let seen = later.call(&call(Verb::Await, &machine)).await;
    assert!(again.is_ok() && again == seen, "{again:?} {seen:?}");
    let instance = ("instance".to_owned(), "shop-cp-1".to_owned());
    assert_eq!(cloud.creation_counts()[&instance], 1);
    ours.call(&call(Verb::Delete, &machine)).await.unwrap();
    cloud.skip(Span::from_secs(600));
    // The first client token remains bound to the terminated instance.
    later.call(&call(Verb::Create, &machine)).await.unwrap();
    assert_eq!(cloud.creation_counts()[&instance], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_created_where_their_type_is_offered() {
    FIXTURE
        .machines_avoid_a_zone_without_type("m7i.large", "eu-central-1c")
        .await;
}
