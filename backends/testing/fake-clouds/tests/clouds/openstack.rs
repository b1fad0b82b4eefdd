//! Tests the OpenStack adapter against its fake cloud.

use crate::fixture::{self, VendorFixture, call, create_all, observe};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, VendorFault};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::Kind;
use quorate_providers::credentials;
use quorate_providers::openstack::{OpenStackAdapter, OpenStackApi};
use quorate_testing::conformance::conform;
use quorate_vendor_http::UserEnvironment;
use serde_json::json;
use std::marker::PhantomData;
use std::time::Duration;

pub(crate) const FIXTURE: VendorFixture<OpenStackApi> = VendorFixture {
    vendor: CloudVendor::OpenStack,
    kind: "openstack",
    region: "RegionOne",
    // A provider has one region. Only the preflight reports that this second region does not exist.
    other_region: "RegionTwo",
    machine_type: "m1.small",
    image: "debian-12",
    object_kinds: ["server", "network", "security_group"],
    secret: |token| {
        let account = json!({"username": "quorate", "password": token, "project_name": "quorate"});
        account.to_string()
    },
    token_name: "OS_CLOUD",
    persistent: &[],
    adapter: PhantomData,
};

fixture::conformance!(FIXTURE);

#[tokio::test]
async fn a_sold_out_type_falls_back() {
    FIXTURE.a_sold_out_type_falls_back_to("m1.tiny").await;
}

#[tokio::test]
async fn machines_get_the_disks_of_their_pool() {
    FIXTURE.machines_get_the_disks_of_their_pool().await;
}

#[tokio::test]
async fn preflight_counts_new_machines() {
    FIXTURE.preflight_counts_new_machines().await;
}

#[tokio::test]
async fn advice_ends_the_rescue_mode() {
    FIXTURE.advice_ends_the_rescue_mode().await;
}

/// Twelve machines that are created concurrently each have a port and a floating address, and share one key pair.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_machines_share_one_key_pair() {
    let cloud = fixture::cloud(FIXTURE.fast(22)).await;
    let all = FIXTURE.create_many_at_once(&cloud).await;
    let objects = cloud.objects();
    let count = |kind: &str| objects.iter().filter(|it| it.kind == kind).count();
    assert_eq!((count("server"), count("keypair")), (12, 1));
    assert_eq!((count("floatingip"), count("router")), (12, 1));
    assert_eq!(all.iter().filter(|it| it.kind == Kind::Machine).count(), 12);
}

/// A floating address costs money even without a machine.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_machine_leaves_no_parts() {
    let (cloud, ours) = FIXTURE.start(24).await;
    create_all(&ours, &[FIXTURE.network(), FIXTURE.firewall(&[])]).await;
    let parts = || {
        let mut objects = cloud.objects();
        // All machines of the region share the key pair.
        objects.retain(|object| object.kind != "keypair");
        objects
    };
    let before = parts();
    let full = VendorFault {
        limit: Some(0),
        ..fault(VendorFaultVerb::Quota)
    };
    let machine = FIXTURE.machine("shop/cp/1");
    for (injected, expected) in [
        (full, ErrorClass::Quota),
        (fault(VendorFaultVerb::StockOut), ErrorClass::Capacity),
    ] {
        let id = cloud.inject(injected);
        let refused = ours.call(&call(Verb::Create, &machine)).await;
        assert_eq!(refused.unwrap_err().class, expected);
        assert_eq!(parts(), before);
        cloud.remove_fault(id);
    }
}

/// No ports, floating addresses, router or key pair remain.
#[tokio::test(flavor = "multi_thread")]
async fn deleting_a_network_deletes_its_parts() {
    let (cloud, ours) = FIXTURE.start(23).await;
    let network = FIXTURE.network();
    let machine = FIXTURE.machine("shop/cp/1");
    for desired in [&network, &FIXTURE.firewall(&[443]), &machine] {
        ours.call(&call(Verb::Create, desired)).await.unwrap();
    }
    cloud.skip(Span::from_secs(600));
    let shown = observe(&ours, Verb::Await, &machine).await;
    assert!(
        shown.address.is_some() && shown.private.is_some(),
        "{shown:?}"
    );
    assert_ne!(shown.address, shown.private);
    for resource in [&machine, &FIXTURE.firewall(&[443]), &network] {
        cloud.skip(Span::from_secs(600));
        ours.call(&call(Verb::Delete, resource)).await.unwrap();
    }
    assert_eq!(cloud.objects(), Vec::new());
}

/// Runs against the cloud that `ci/vendors/openstack` starts, with the account in the `OS_*` variables.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a real cloud: run ci/vendors/openstack"]
async fn real_services_conform() {
    // Require an opt-in, because the `OS_*` variables alone may point at a cloud that is in use.
    if std::env::var_os("QUORATE_OPENSTACK").is_none() {
        quorate_testing::skip_outside("ci/vendors/openstack", "needs a real cloud");
        return;
    }
    let real = VendorFixture {
        machine_type: "m1.tiny",
        image: "cirros",
        ..FIXTURE
    };
    let open = |uid: u64| {
        let mut instance = real.instance(uid, None);
        let user = UserEnvironment::of_process();
        instance.secret = credentials(&instance.provider, None, &user).unwrap();
        OpenStackAdapter::new(instance, None).unwrap()
    };
    let other = open(2);
    let mut sample = real.sample(Some(&other));
    sample.timeout = Duration::from_secs(300);
    sample.poll = Duration::from_secs(1);
    assert_eq!(conform(&open(1), sample).await, Vec::<String>::new());
}
