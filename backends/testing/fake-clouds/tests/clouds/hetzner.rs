//! Tests the Hetzner adapter against its fake cloud.

use crate::fixture::{self, VendorFixture, call, fault_once};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::CloudVendor;
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, MachineState, Reply, Verb};
use quorate_model::resource::Kind;
use quorate_providers::cloud::{ObjectFilter, VendorApi as _};
use quorate_providers::hetzner::HetznerApi;
use std::marker::PhantomData;
use std::sync::Arc;

const FIXTURE: VendorFixture<HetznerApi> = VendorFixture {
    vendor: CloudVendor::Hetzner,
    kind: "hetzner",
    region: "fsn1",
    other_region: "nbg1",
    machine_type: "cx23",
    image: "debian-12",
    object_kinds: ["server", "network", "firewall"],
    secret: str::to_owned,
    token_name: "HCLOUD_TOKEN",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("cx33").await;
}

#[tokio::test]
async fn volumes_are_created_once_and_deleted_with_their_server_although_replies_are_lost() {
    let (cloud, _) = FIXTURE.with_network().await;
    let machine = FIXTURE.machine_with_disks(&[200, 10, 10]);
    let lost = [
        ("POST", "/volumes"),
        ("POST", "/servers"),
        ("PUT", "/volumes/*"),
        ("DELETE", "/servers/*"),
        ("DELETE", "/volumes/*"),
    ];
    let lost = lost
        .map(|(method, path)| cloud.inject(fault_once(VendorFaultVerb::LostReply, method, path)));
    for (verb, expected) in [(Verb::Create, &[200, 10, 10][..]), (Verb::Delete, &[])] {
        let (call, mut attempts) = (call(verb, &machine), 0);
        // Each attempt has a new adapter, as after a crash.
        while let Err(error) = FIXTURE.adapter(&cloud, 1).call(&call).await {
            attempts += 1;
            let is_transient = matches!(error.class, ErrorClass::Busy | ErrorClass::Unknown);
            assert!(is_transient && attempts < 6, "{error}");
            cloud.skip(Span::from_secs(600));
        }
        cloud.skip(Span::from_secs(600));
        let attached = cloud.machines().into_iter().flat_map(|it| it.disks_gib);
        assert_eq!(attached.collect::<Vec<u64>>(), expected);
        let volumes = cloud.objects().into_iter().filter(|it| it.kind == "volume");
        assert_eq!(volumes.count(), expected.len());
    }
    assert_eq!(lost.map(|fault| cloud.hits(fault)), [1; 5]);
}

#[tokio::test]
async fn a_change_of_tags_does_not_restore_a_firewall_that_somebody_has_deleted() {
    let cloud = fixture::cloud(FIXTURE.fast(24)).await;
    let desired = FIXTURE.small_cluster();
    let ours = FIXTURE.adapter_with_tags(&cloud, &[]);
    fixture::call_each(&cloud, &ours, Verb::Create, &desired[..2]).await;
    let firewalls = ours
        .search(&HetznerApi::FIREWALLS, ObjectFilter::Ours)
        .await
        .unwrap();
    let of_role = firewalls
        .iter()
        .find(|it| it.name.contains("-lb-"))
        .unwrap();
    for change in HetznerApi::detach_firewall(of_role).unwrap() {
        HetznerApi::send_change(&ours, &change).await.unwrap();
    }
    cloud.skip(Span::from_secs(600));
    HetznerApi::delete_object(&ours, &HetznerApi::FIREWALLS, of_role)
        .await
        .unwrap();
    cloud.skip(Span::from_secs(600));
    let ours = FIXTURE.adapter_with_tags(&cloud, &[("team", "shop")]);
    fixture::call_each(&cloud, &ours, Verb::Update, &desired[..2]).await;
    let left = cloud.objects();
    assert_eq!(left.len(), 2, "{left:?}");
    assert!(left.iter().all(|it| it.labels["team"] == "shop"));
}

/// Twelve machines that are created concurrently find or create the same key and placement groups.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_machines_share_one_key_and_their_groups() {
    let cloud = fixture::cloud(FIXTURE.fast(22)).await;
    let all = FIXTURE.create_many_at_once(&cloud).await;
    let objects = cloud.objects();
    let count = |kind: &str| objects.iter().filter(|it| it.kind == kind).count();
    assert_eq!(
        (count("server"), count("ssh_key"), count("placement_group")),
        (12, 1, 2)
    );
    assert_eq!(all.len(), 14);
    assert_eq!(all.iter().filter(|it| it.kind == Kind::Machine).count(), 12);
}

/// Steps that wait for many machines share their requests to the vendor.
#[tokio::test(flavor = "multi_thread")]
async fn reads_of_many_machines_share_a_list() {
    let cloud = fixture::cloud(FIXTURE.fast(23)).await;
    FIXTURE.create_many_at_once(&cloud).await;
    cloud.skip(Span::from_secs(600));
    let ours = Arc::new(FIXTURE.adapter(&cloud, 1));
    let before = cloud.requests().len();
    let mut reads = Vec::new();
    for number in 1..=13 {
        let machine = FIXTURE.machine(&format!("shop/cp/{number}"));
        let ours = Arc::clone(&ours);
        let read = async move { ours.call(&call(Verb::Await, &machine)).await };
        reads.push((number, tokio::spawn(read)));
    }
    let (_, missing) = reads.pop().expect("there are thirteen");
    assert_eq!(missing.await.unwrap(), Ok(Reply::Absent));
    for (number, read) in reads {
        let Ok(Reply::Exists(shown)) = read.await.unwrap() else {
            panic!("machine {number} is there");
        };
        assert_eq!(shown.id.as_str(), format!("shop/cp/{number}"));
        assert_eq!(shown.state, MachineState::Running);
    }
    let count = cloud.requests().len() - before;
    assert!(count <= 8, "{count} requests for 13 machines");
}
