//! A company's AWS account: its policies, its subnets and its keys.

use super::FIXTURE;
use crate::fixture::{self, TOKEN, VendorFixture, call, call_each, call_error, observe, with_spec};
use quorate_adapter_contract::{PreflightReport, ProviderAdapter};
use quorate_fake_clouds::{FakeCloud, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass::{Busy, Invalid, Policy};
use quorate_model::call::{ApiError, ErrorClass, MachineState, Reply, Verb};
use quorate_model::drift::drift;
use quorate_model::resource::Resource;
use quorate_providers::aws::AwsAdapter;
use quorate_testing::fake_server::exchange;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const KEY: &str = "arn:aws:kms:eu-central-1:123456789012:key/company";
const PRIVATE: [&str; 2] = ["subnet-0a000000000000001", "subnet-0a000000000000002"];
const PUBLIC: [&str; 1] = ["subnet-0b000000000000001"];
pub(crate) const SECURE_IMAGE: &str = "self/ubuntu-24.04-secure-boot";

pub(crate) async fn account(landing_zone: bool) -> FakeCloud {
    fixture::cloud(settings(landing_zone)).await
}

fn settings(landing_zone: bool) -> FakeCloudSettings {
    FakeCloudSettings {
        existing_network: true,
        landing_zone,
        // The limit for RunInstances is not the subject of these tests.
        rate_limit: Some((1_000, Span::from_ms(1))),
        ..FIXTURE.fast(51)
    }
}

/// Returns a provider that satisfies all policies of the landing zone.
pub(crate) fn compliant() -> Value {
    let region = json!({"subnets": PRIVATE, "publicSubnets": PUBLIC, "diskEncryptionKey": KEY});
    json!({"name": "aws", "type": "aws", "tags": {"cost-center": "17", "team": "shop"},
        "regions": {"eu-central-1": region}})
}

/// Returns the compliant provider with a different value at a JSON pointer.
pub(crate) fn compliant_except(pointer: &str, value: Value) -> Value {
    let mut provider = compliant();
    *provider.pointer_mut(pointer).unwrap() = value;
    provider
}

fn adapter(cloud: &FakeCloud, provider: Value) -> AwsAdapter {
    let mut instance = FIXTURE.instance_with_token(1);
    instance.provider = serde_json::from_value(provider).unwrap();
    VendorFixture::adapter_of(cloud, instance)
}

/// Returns a machine in the first zone, with these fields in its spec.
pub(crate) fn machine(id: &str, fields: Value) -> Arc<Resource> {
    let machine = with_spec(&FIXTURE.machine(id), json!({"zone": "eu-central-1a"}));
    with_spec(&machine, fields)
}

fn private_machine(id: &str) -> Arc<Resource> {
    machine(id, json!({"creation": {"private": true}}))
}

/// Sends a request as the account's owner, and returns the response.
fn by_hand(cloud: &FakeCloud, form: &str) -> String {
    let (to, length) = (cloud.address(), form.len());
    let request = format!(
        "POST / HTTP/1.1\r\nhost: {to}\r\nconnection: close\r\ncontent-length: {length}\r\n\
         authorization: AWS4-HMAC-SHA256 Credential={TOKEN}/20260101/eu-central-1/ec2/aws4_request\r\n\r\n{form}"
    );
    let (status, _, body) = exchange(&request, to);
    assert_eq!(status, 200, "{body}");
    body
}

fn replace_in_responses(cloud: &FakeCloud, old: &'static str, new: &'static str) {
    cloud.edit_responses(move |_, body| {
        let Some(text) = body.as_str() else { return };
        *body = Value::String(text.replace(old, new));
    });
}

/// Returns the IDs of all objects that have a tag with this key and this value.
fn tagged(cloud: &FakeCloud, key: &str, value: &str) -> BTreeSet<String> {
    let all = by_hand(cloud, "Action=DescribeTags");
    let desired = [
        format!("<key>{key}</key>"),
        format!("<value>{value}</value>"),
    ];
    let items = all
        .split("<item>")
        .filter(|item| desired.iter().all(|it| item.contains(it)));
    let ids = items.filter_map(|item| item.split("<resourceId>").nth(1)?.split('<').next());
    ids.map(str::to_owned).collect()
}

/// Asserts that both the preflight and the creation of the last resource fail with these words.
async fn assert_refused(
    ours: &AwsAdapter,
    desired: &[Arc<Resource>],
    class: ErrorClass,
    words: &[&str],
) {
    let found = format!("{:?}", ours.preflight(desired).await.problems);
    let error = call_error(ours, Verb::Create, desired.last().unwrap()).await;
    assert_eq!(error.class, class, "{error}");
    for word in words {
        assert!(found.contains(word), "{word}: {found}");
        assert!(error.detail.contains(word), "{word}: {error}");
    }
    assert!(!error.detail.contains("AWS_ACCESS_KEY_ID"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn denials_name_the_policy_and_the_field_that_satisfies_it() {
    let cloud = account(true).await;
    let own_network = adapter(&cloud, compliant_except("/regions", json!({})));
    let words = ["/p-netsec02", "`regions.REGION.subnets`"];
    assert_refused(&own_network, &[FIXTURE.network()], Policy, &words).await;

    let untagged = adapter(&cloud, compliant_except("/tags", json!({})));
    let desired = [FIXTURE.firewall(&[]), private_machine("shop/cp/1")];
    let problems = untagged.preflight(&desired).await.problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(cloud.objects(), []);
    call_each(&cloud, &untagged, Verb::Create, &desired[..1]).await;
    assert_refused(&untagged, &desired, Policy, &["/p-netsec02", "`tags`"]).await;

    let ours = adapter(&cloud, compliant());
    assert_eq!(ours.preflight(&desired).await, PreflightReport::default());
    call_each(&cloud, &ours, Verb::Create, &desired[1..]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn life_of_a_cluster_in_a_landing_zone_changes_nothing_of_the_company() {
    let cloud = account(true).await;
    let (before, ours) = (cloud.company_objects(), adapter(&cloud, compliant()));
    let creation = json!({"private": true, "disks_gib": [20]});
    let worker = json!({"zone": "eu-central-1b", "spot": true, "creation": creation});
    let mut desired = vec![
        FIXTURE.small_cluster().remove(1),
        machine("shop/lb/1", json!({"roles": ["load-balancer"]})),
        machine("shop/w/1", worker),
    ];
    assert_eq!(ours.preflight(&desired).await, PreflightReport::default());
    assert_eq!(cloud.objects(), [], "a dry run creates nothing");
    call_each(&cloud, &ours, Verb::Create, &desired).await;

    let worker = observe(&ours, Verb::Await, &desired[2]).await;
    assert_eq!(worker.state, MachineState::Running);
    assert_eq!(worker.address, None);
    let addresses = cloud.machines().into_iter();
    let addresses = addresses.map(|it| (it.private[0].address.to_string(), it.public.is_some()));
    let expected = [
        ("10.20.101.4".to_owned(), true),
        ("10.20.2.4".to_owned(), false),
    ];
    assert_eq!(addresses.collect::<Vec<_>>(), expected);

    let firewall = observe(&ours, Verb::Await, &desired[0]).await;
    assert_eq!(drift(&desired[0].spec, &firewall), []);
    let id = &firewall.provider_id;
    let describe = format!("Action=DescribeSecurityGroups&GroupId.1={id}");
    let group = by_hand(&cloud, &describe);
    let mentions = group.matches(&format!("<groupId>{id}</groupId>")).count();
    assert_eq!(mentions, 2, "jump nodes may log in: {group}");

    let all = tagged(&cloud, "team", "shop");
    let kinds: Vec<_> = all.iter().filter_map(|id| id.split('-').next()).collect();
    assert_eq!(kinds.join(" "), "eni eni i i pg pg sg sg sir vol vol vol");
    let retagged = compliant_except("/tags", json!({"cost-center": "18"}));
    let ours = adapter(&cloud, retagged);
    call_each(&cloud, &ours, Verb::Update, &desired).await;
    assert_eq!(tagged(&cloud, "cost-center", "18"), all);
    assert_eq!(tagged(&cloud, "team", "shop"), BTreeSet::new());

    desired.reverse();
    call_each(&cloud, &ours, Verb::Delete, &desired).await;
    assert_eq!(cloud.objects(), []);
    assert_eq!(cloud.company_objects(), before);
    let delete = format!("Action=DeleteSubnet&SubnetId={}", PRIVATE[1]);
    by_hand(&cloud, &delete);
    assert_ne!(
        cloud.company_objects(),
        before,
        "a change would have been seen"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn instance_of_the_company_stays_in_a_group_that_is_no_longer_needed() {
    let cloud = account(false).await;
    let ours = adapter(&cloud, compliant());
    let firewall = [FIXTURE.small_cluster().remove(1)];
    call_each(&cloud, &ours, Verb::Create, &firewall).await;
    let group = tagged(&cloud, "Name", "shop-firewall-lb-aws-eu-central-1")
        .pop_first()
        .unwrap();
    let both = format!("GroupId.1=sg-0c000000000000001&GroupId.2={group}");
    by_hand(
        &cloud,
        &format!("Action=ModifyInstanceAttribute&InstanceId=i-0c000000000000001&{both}"),
    );
    let before = cloud.company_objects();
    let error = call_error(&ours, Verb::Delete, &firewall[0]).await;
    assert_eq!((error.class, cloud.company_objects()), (Busy, before));
}

#[tokio::test(flavor = "multi_thread")]
async fn machine_needs_a_subnet_that_is_in_its_zone_and_fits_its_address() {
    let cloud = account(false).await;
    let ours = adapter(&cloud, compliant());
    call_each(&cloud, &ours, Verb::Create, &[FIXTURE.firewall(&[])]).await;
    let third = json!({"zone": "eu-central-1c", "creation": {"private": true}});
    let words = [
        "no subnet in the zone eu-central-1c",
        "eu-central-1a, eu-central-1b",
    ];
    assert_refused(&ours, &[machine("shop/w/3", third)], Invalid, &words).await;

    let public = [machine("shop/lb/1", json!({}))];
    let only_private = compliant_except("/regions/eu-central-1/publicSubnets", json!([]));
    let words = ["no route to an internet gateway", "publicSubnets`"];
    let ours = adapter(&cloud, only_private);
    assert_refused(&ours, &public, Invalid, &words).await;

    let missing = compliant_except(
        "/regions/eu-central-1/publicSubnets",
        json!(["subnet-0f000000000000001"]),
    );
    let ours = adapter(&cloud, missing);
    assert_refused(&ours, &public, Invalid, &["does not exist"]).await;
    assert_eq!(cloud.machines(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn firewall_in_another_vpc_is_refused_in_both_directions() {
    let new = [machine("shop/lb/1", json!({}))];
    let (own, existing) = (compliant_except("/regions", json!({})), compliant());
    for (first, second) in [(&own, &existing), (&existing, &own)] {
        let cloud = account(false).await;
        let [creator, first, second] =
            [&own, first, second].map(|provider| adapter(&cloud, provider.clone()));
        call_each(&cloud, &creator, Verb::Create, &[FIXTURE.network()]).await;
        call_each(&cloud, &first, Verb::Create, &[FIXTURE.firewall(&[])]).await;
        let words = ["restore the previous `regions.eu-central-1`"];
        assert_refused(&second, &new, Invalid, &words).await;
        call_each(&cloud, &first, Verb::Create, &new).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn block_public_access_is_found_before_a_public_machine_is_created() {
    let cloud = account(false).await;
    replace_in_responses(&cloud, ">off<", ">block-ingress<");
    let own = adapter(&cloud, compliant_except("/regions", json!({})));
    let problems = own.preflight(&[FIXTURE.network()]).await.problems;
    assert!(problems[0].what.contains("block-ingress"), "{problems:?}");

    let ours = adapter(&cloud, compliant());
    call_each(&cloud, &ours, Verb::Create, &[FIXTURE.firewall(&[])]).await;
    let words = ["Block Public Access", "`publicAddress: false`"];
    let public = [machine("shop/lb/1", json!({}))];
    assert_refused(&ours, &public, Policy, &words).await;
    call_each(&cloud, &ours, Verb::Create, &[private_machine("shop/lb/1")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secure_boot_needs_an_image_that_is_known_to_have_it() {
    let cloud = account(false).await;
    let ours = adapter(&cloud, compliant());
    call_each(&cloud, &ours, Verb::Create, &[FIXTURE.firewall(&[])]).await;
    let with_image = |image: &str| {
        let fields = json!({"image": image, "creation": {"secure_boot": true}});
        [machine("shop/lb/1", fields)]
    };
    let (plain, secure) = (with_image(FIXTURE.image), with_image(SECURE_IMAGE));
    assert_refused(&ours, &plain, Invalid, &["does not require UEFI"]).await;
    for (old, new, words) in [
        (
            "<imageOwnerId>1",
            "<imageOwnerId>2",
            "belongs to another account",
        ),
        ("uefiData>", "other>", "has no UEFI data"),
    ] {
        replace_in_responses(&cloud, old, new);
        assert_refused(&ours, &secure, Invalid, &[words]).await;
    }
    cloud.edit_responses(|_, _| ());
    assert_eq!(ours.preflight(&secure).await, PreflightReport::default());
    call_each(&cloud, &ours, Verb::Create, &secure).await;
}

/// Waits as the engine does. The adapter reports a new instance as starting for a few seconds, even if lists omit it.
async fn wait_for_start(ours: &AwsAdapter, machine: &Arc<Resource>) -> Result<Reply, ApiError> {
    loop {
        match ours.call(&call(Verb::Await, machine)).await {
            Ok(Reply::Exists(it)) if it.state == MachineState::Building => {}
            outcome => return outcome,
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn instance_with_an_unusable_key_fails_with_the_reason() {
    // EC2 shows a terminated instance for an hour; that hour must not pass while the adapter waits.
    let cloud = fixture::cloud(FakeCloudSettings {
        speed: 10.0,
        ..settings(true)
    })
    .await;
    let other = json!(KEY.replace("company", "other"));
    let provider = compliant_except("/regions/eu-central-1/diskEncryptionKey", other);
    let ours = adapter(&cloud, provider);
    let desired = [FIXTURE.firewall(&[]), private_machine("shop/cp/1")];
    call_each(&cloud, &ours, Verb::Create, &desired).await;
    let error = wait_for_start(&ours, &desired[1]).await.unwrap_err();
    assert_eq!(error.class, Policy);
    for words in ["Client.InvalidKMSKey.InvalidState", "diskEncryptionKey"] {
        assert!(error.detail.contains(words), "{error}");
    }
    assert_eq!(wait_for_start(&ours, &desired[1]).await, Ok(Reply::Absent));

    let ours = adapter(&cloud, compliant());
    call_each(&cloud, &ours, Verb::Create, &desired[1..]).await;
    let started = wait_for_start(&ours, &desired[1]).await;
    assert!(matches!(started, Ok(Reply::Exists(it)) if it.state == MachineState::Running));
}
