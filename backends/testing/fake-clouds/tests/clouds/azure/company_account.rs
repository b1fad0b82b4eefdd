//! A company's subscription: the policies of a landing zone, an existing subnet, tags and keys.

use super::{FIXTURE, SUBSCRIPTION, by_hand};
use crate::fixture::{self, VendorFixture, call, call_error, fault_at, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{FakeCloud, FakeCloudSettings, VendorFaultVerb};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, ProviderResource, Verb};
use quorate_model::resource::{FirewallRules, Kind, Resource, ResourceSpec};
use quorate_providers::azure::{AzureAdapter, AzureApi};
use reqwest::Method;
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) const SWEDEN: VendorFixture<AzureApi> = VendorFixture {
    region: "swedencentral",
    ..FIXTURE
};
const GROUP: &str = "/resourcegroups/shop-network-azure-swedencentral";
const SUBNET: &str = "/resourceGroups/company-network/providers/Microsoft.Network/virtualNetworks/company/subnets/nodes";
const KEY: &str =
    "/resourceGroups/company-keys/providers/Microsoft.Compute/diskEncryptionSets/company";
const FIREWALL: &str = "networkSecurityGroups/shop-firewall-azure-swedencentral";
const SUBNET_GROUP: &str = "networkSecurityGroups/shop-network-azure-swedencentral-subnet";
const OFFICE: &str = "192.0.2.0/24";

async fn company(landing_zone: bool) -> FakeCloud {
    let settings = FakeCloudSettings {
        existing_network: true,
        landing_zone,
        ..SWEDEN.fast(31)
    };
    fixture::cloud(settings).await
}

/// Returns an adapter whose provider has these fields.
fn adapter(cloud: &FakeCloud, mut provider: Value) -> AzureAdapter {
    (provider["name"], provider["type"]) = (json!("azure"), json!("azure"));
    let mut instance = SWEDEN.instance_with_token(1);
    instance.provider = serde_json::from_value(provider).unwrap();
    AzureAdapter::new(instance, Some(cloud.endpoint())).unwrap()
}

/// Returns the provider's fields for the company's subnet and key.
pub(crate) fn compliant() -> Value {
    let region = json!({
        "subnets": [format!("{SUBSCRIPTION}{SUBNET}")],
        "diskEncryptionKey": format!("{SUBSCRIPTION}{KEY}"),
    });
    json!({"tags": {"cost-center": "17"}, "regions": {"swedencentral": region}})
}

fn firewall(ssh_from: &str) -> Arc<Resource> {
    let mut firewall = Resource::clone(&SWEDEN.firewall(&[443]));
    if let ResourceSpec::Firewall { ssh, .. } = &mut firewall.spec {
        ssh.from = vec![ssh_from.parse().unwrap()];
    }
    Arc::new(firewall)
}

fn private_machine() -> Arc<Resource> {
    let creation = json!({"private": true, "secure_boot": true, "disks_gib": [20]});
    with_spec(&SWEDEN.machine("shop/cp/1"), json!({"creation": creation}))
}

/// Makes one call for each resource, and lets each call finish.
async fn try_call_all(
    cloud: &FakeCloud,
    ours: &AzureAdapter,
    verb: Verb,
    all: &[&Arc<Resource>],
) -> Result<(), ApiError> {
    for resource in all {
        ours.call(&call(verb, resource)).await?;
        cloud.skip(Span::from_secs(600));
    }
    Ok(())
}

async fn call_all(cloud: &FakeCloud, ours: &AzureAdapter, verb: Verb, all: &[&Arc<Resource>]) {
    try_call_all(cloud, ours, verb, all).await.unwrap();
}

async fn list(ours: &AzureAdapter) -> Vec<ProviderResource> {
    fixture::list(ours, &SWEDEN.network()).await.unwrap()
}

/// Returns the path of an object of `Microsoft.Network` in Quorate's group.
fn path(object: &str) -> String {
    format!("{GROUP}/providers/Microsoft.Network/{object}")
}

async fn get(cloud: &FakeCloud, path: &str) -> Value {
    by_hand(cloud, Method::GET, path, &Value::Null).await
}

async fn rules(cloud: &FakeCloud, group: &str) -> Vec<Value> {
    let group = get(cloud, &path(group)).await;
    let rules = &group["properties"]["securityRules"];
    rules.as_array().unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_denial_is_found_in_advance_and_names_the_field_that_satisfies_it() {
    let cloud = company(true).await;
    let tagged = json!({"tags": {"cost-center": "17"}});
    let (open, closed) = (SWEDEN.firewall(&[]), firewall(OFFICE));
    let (public, private) = (SWEDEN.machine("shop/cp/1"), private_machine());
    for (provider, desired, assignment, field) in [
        (json!({}), vec![&closed], "Require-Cost-Center", "`tags`"),
        (
            tagged,
            vec![&open],
            "Deny-MgmtPorts-Internet",
            "`firewall.ssh`",
        ),
        (
            compliant(),
            vec![&closed, &public],
            "Deny-Public-IP-On-NIC",
            "`publicAddress: false`",
        ),
    ] {
        let (ours, before) = (adapter(&cloud, provider), cloud.objects().len());
        let all: Vec<_> = desired.iter().copied().cloned().collect();
        let report = ours.preflight(&all).await;
        let [problem] = report.problems.as_slice() else {
            panic!("{report:?}");
        };
        assert!(
            problem.what.contains(assignment) && problem.fix.contains(field),
            "{problem:?}"
        );
        assert_eq!(cloud.objects().len(), before);
        let denied = try_call_all(&cloud, &ours, Verb::Create, &desired)
            .await
            .unwrap_err();
        assert_eq!(denied.class, ErrorClass::Policy, "{denied}");
        assert!(
            denied.detail.contains(assignment) && denied.detail.contains(field),
            "{denied}"
        );
    }
    let ours = adapter(&cloud, compliant());
    assert_eq!(
        ours.preflight(&[Arc::clone(&private)]).await,
        Default::default()
    );
    call_all(&cloud, &ours, Verb::Create, &[&private]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_dry_run_is_a_note() {
    let cloud = company(true).await;
    let mut forbidden = fault_at(VendorFaultVerb::Error, "POST", "/subscriptions/*");
    forbidden.status = Some(403);
    cloud.inject(forbidden);
    let ours = adapter(&cloud, json!({}));
    let report = ours.preflight(&[firewall(OFFICE)]).await;
    assert_eq!(report.problems, []);
    let names_action = |note: &String| note.contains("checkPolicyRestrictions");
    assert!(report.notes.iter().any(names_action), "{report:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn denial_after_the_machine_was_accepted_ends_the_wait() {
    let cloud = company(false).await;
    let (ours, machine) = (adapter(&cloud, compliant()), private_machine());
    call_all(&cloud, &ours, Verb::Create, &[&firewall(OFFICE), &machine]).await;
    cloud.edit_responses(|path, body| {
        let machines = body.get_mut("value").and_then(Value::as_array_mut);
        for machine in machines.into_iter().flatten().filter(|_| path.ends_with("/virtualMachines")) {
            let message = "Resource 'disk' was disallowed by policy. Policy identifiers: \
                '[{\"policyAssignment\":{\"name\":\"Use customer-managed keys\",\"id\":\"/a/Disk-Keys\"}}]'.";
            let status = json!({"code": "ProvisioningState/failed/RequestDisallowedByPolicy", "message": message});
            machine["properties"]["provisioningState"] = json!("Failed");
            machine["properties"]["instanceView"] = json!({"statuses": [status]});
        }
    });
    let denied = call_error(&ours, Verb::Await, &machine).await;
    assert_eq!(denied.class, ErrorClass::Policy);
    assert!(
        denied.detail.contains("Disk-Keys") && denied.detail.contains("diskEncryptionKey"),
        "{denied}"
    );
    call_all(&cloud, &ours, Verb::Delete, &[&machine]).await;
    assert_eq!(cloud.machines(), []);
}

async fn assert_private_and_encrypted(cloud: &FakeCloud) {
    let created = &cloud.machines()[0];
    assert_eq!(
        (created.public, created.private[0].address),
        (None, [10, 40, 1, 5].into())
    );
    let machine = format!("{GROUP}/providers/Microsoft.Compute/virtualMachines/shop-cp-1");
    let shown = get(cloud, &machine).await;
    let storage = &shown["properties"]["storageProfile"];
    for disk in [&storage["osDisk"], &storage["dataDisks"][0]] {
        assert_eq!(
            disk["managedDisk"]["diskEncryptionSet"]["id"],
            format!("{SUBSCRIPTION}{KEY}")
        );
    }
    assert_eq!(
        shown["properties"]["securityProfile"]["uefiSettings"]["secureBootEnabled"],
        true
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn private_machine_is_created_retagged_and_destroyed_without_a_change_to_the_company() {
    let cloud = company(true).await;
    let before = cloud.company_objects();
    let (firewall, machine) = (firewall(OFFICE), private_machine());
    let mut provider = compliant();
    provider["tags"]["Team"] = json!("shop");
    let first = adapter(&cloud, provider);
    call_all(&cloud, &first, Verb::Create, &[&firewall, &machine]).await;
    assert_private_and_encrypted(&cloud).await;
    // The resource group, the firewall, the application security group, the machine, its interface and two disks.
    let tagged = |name: &str| {
        let objects = cloud.objects().into_iter();
        objects.filter(|it| it.labels.contains_key(name)).count()
    };
    assert_eq!((cloud.objects().len(), tagged("Team")), (7, 7));

    let mut provider = compliant();
    provider["tags"]["team"] = json!("web");
    let ours = adapter(&cloud, provider);
    call_all(&cloud, &ours, Verb::Update, &[&firewall, &machine]).await;
    assert_eq!((tagged("Team"), tagged("team")), (0, 7));
    let all = list(&ours).await;
    assert_eq!(
        all.iter().map(|it| it.kind).collect::<Vec<_>>(),
        [Kind::Firewall, Kind::Machine]
    );
    assert!(
        all.iter()
            .all(|it| !it.fields.contains_key(ProviderResource::OUTDATED_TAGS)),
        "{all:?}"
    );
    assert_eq!(cloud.company_objects(), before);

    call_all(&cloud, &ours, Verb::Delete, &[&machine, &firewall]).await;
    assert!(cloud.objects().is_empty());
    assert_eq!(cloud.company_objects(), before);
    // The comparison would notice a change.
    let network = SUBNET.trim_end_matches("/subnets/nodes");
    by_hand(&cloud, Method::PATCH, network, &json!({"tags": {}})).await;
    assert_ne!(cloud.company_objects(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn company_network_is_kept_out_again_after_the_deny_rule_was_removed() {
    let cloud = company(false).await;
    let (ours, firewall) = (adapter(&cloud, compliant()), firewall(OFFICE));
    call_all(&cloud, &ours, Verb::Create, &[&firewall]).await;
    let expected = FirewallRules::of(&firewall.spec).unwrap().to_text();
    assert_eq!(list(&ours).await[0].fields["rules"], expected);
    let written = rules(&cloud, FIREWALL).await;
    let mut changed = get(&cloud, &path(FIREWALL)).await;
    let remaining = changed["properties"]["securityRules"]
        .as_array_mut()
        .unwrap();
    remaining.retain(|it| it["properties"]["access"] != "Deny");
    by_hand(&cloud, Method::PUT, &path(FIREWALL), &changed).await;
    assert!(list(&ours).await[0].fields["rules"].contains("VirtualNetwork"));
    call_all(&cloud, &ours, Verb::Update, &[&firewall]).await;
    assert_eq!(rules(&cloud, FIREWALL).await, written);
}

#[tokio::test(flavor = "multi_thread")]
async fn own_subnet_has_the_rules_of_the_firewall_in_any_order_of_creation() {
    let network = SWEDEN.network();
    let (old, new) = (firewall(OFFICE), firewall("198.51.100.0/24"));
    for order in [[&network, &old], [&old, &network]] {
        let cloud = company(true).await;
        let ours = adapter(&cloud, json!({"tags": {"cost-center": "17"}}));
        call_all(&cloud, &ours, Verb::Create, &order).await;
        let written = rules(&cloud, FIREWALL).await;
        assert_eq!(rules(&cloud, SUBNET_GROUP).await, written);
        // An update that is interrupted between the two groups is completed, even if the manifest is reverted.
        let group = super::firewall_path("shop-firewall-azure-swedencentral");
        let failure = cloud.inject(fault_at(VendorFaultVerb::Error, "PUT", &group));
        try_call_all(&cloud, &ours, Verb::Update, &[&new])
            .await
            .unwrap_err();
        cloud.remove_fault(failure);
        assert_eq!(list(&ours).await[1].fingerprint, 0);
        call_all(&cloud, &ours, Verb::Update, &[&old]).await;
        assert_eq!(rules(&cloud, SUBNET_GROUP).await, written);
        call_all(&cloud, &ours, Verb::Update, &[&new]).await;
        assert_ne!(rules(&cloud, SUBNET_GROUP).await, written);
        assert_eq!(
            rules(&cloud, SUBNET_GROUP).await,
            rules(&cloud, FIREWALL).await
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn subnet_of_an_earlier_release_gets_no_security_group() {
    let cloud = company(false).await;
    let (ours, network) = (adapter(&cloud, json!({})), SWEDEN.network());
    let open = SWEDEN.firewall(&[]);
    call_all(&cloud, &ours, Verb::Create, &[&network, &open]).await;
    let before = list(&ours).await;
    let subnet = path("virtualNetworks/shop-network-azure-swedencentral/subnets/machines");
    let body = json!({"properties": {"addressPrefix": "10.0.0.0/24"}});
    by_hand(&cloud, Method::PUT, &subnet, &body).await;
    by_hand(&cloud, Method::DELETE, &path(SUBNET_GROUP), &Value::Null).await;
    assert_eq!(list(&ours).await, before);
    call_all(&cloud, &ours, Verb::Update, &[&network, &firewall(OFFICE)]).await;
    assert_eq!(cloud.objects().len(), 3);
    assert!(get(&cloud, &subnet).await["properties"]["networkSecurityGroup"].is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn change_to_an_existing_subnet_deletes_only_the_own_network() {
    let cloud = company(false).await;
    let (network, firewall, machine) = (SWEDEN.network(), firewall(OFFICE), private_machine());
    let first = adapter(&cloud, json!({}));
    call_all(&cloud, &first, Verb::Create, &[&network, &firewall]).await;
    let ours = adapter(&cloud, compliant());
    call_all(&cloud, &ours, Verb::Create, &[&machine]).await;
    let written = rules(&cloud, FIREWALL).await;
    let denies = |rule: &Value| rule["properties"]["access"] == "Deny";
    assert!(written.iter().any(denies));
    call_all(&cloud, &ours, Verb::Delete, &[&network]).await;
    let kinds: Vec<_> = list(&ours).await.iter().map(|it| it.kind).collect();
    assert_eq!(kinds, [Kind::Firewall, Kind::Machine]);
    call_all(&cloud, &ours, Verb::Delete, &[&machine, &firewall]).await;
    assert!(cloud.objects().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn unusable_subnets_and_keys_are_problems() {
    let cloud = company(false).await;
    let first = adapter(&cloud, json!({}));
    call_all(&cloud, &first, Verb::Create, &[&SWEDEN.network()]).await;
    let own = path("virtualNetworks/shop-network-azure-swedencentral/subnets/machines");
    for (field, value, why) in [
        (
            "subnets",
            json!([format!("{SUBSCRIPTION}{SUBNET}-2")]),
            "does not exist",
        ),
        (
            "subnets",
            json!([format!("/subscriptions/other{SUBNET}")]),
            "their own subscription",
        ),
        (
            "subnets",
            json!([format!("{SUBSCRIPTION}{own}")]),
            "would delete",
        ),
        (
            "diskEncryptionKey",
            json!(format!("{SUBSCRIPTION}{KEY}-2")),
            "does not exist",
        ),
    ] {
        let mut provider = compliant();
        provider["regions"]["swedencentral"][field] = value;
        let ours = adapter(&cloud, provider);
        let problems = ours.preflight(&[private_machine()]).await.problems;
        assert!(
            problems.len() == 1 && problems[0].what.contains(why),
            "{problems:?}"
        );
    }
    let properties =
        json!({"properties": {"addressPrefix": "10.40.1.0/24", "defaultOutboundAccess": false}});
    by_hand(&cloud, Method::PUT, SUBNET, &properties).await;
    let ours = adapter(&cloud, compliant());
    let notes = ours.preflight(&[private_machine()]).await.notes;
    assert!(
        notes.iter().any(|it| it.contains("NAT gateway")),
        "{notes:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_vault_keeps_the_resource_group_until_it_is_removed() {
    let cloud = company(false).await;
    let (ours, firewall) = (adapter(&cloud, compliant()), firewall(OFFICE));
    call_all(&cloud, &ours, Verb::Create, &[&firewall]).await;
    let vault = format!("{GROUP}/providers/Microsoft.RecoveryServices/vaults/backups");
    let body = json!({"location": "swedencentral"});
    by_hand(&cloud, Method::PUT, &vault, &body).await;
    let refused = try_call_all(&cloud, &ours, Verb::Delete, &[&firewall])
        .await
        .unwrap_err();
    assert_eq!(refused.class, ErrorClass::Invalid);
    assert!(
        refused.detail.contains("vault backups") && refused.detail.contains("az resource move"),
        "{refused}"
    );
    by_hand(&cloud, Method::DELETE, &vault, &Value::Null).await;
    // Without its firewall, the group is still listed and deleted.
    by_hand(&cloud, Method::DELETE, &path(FIREWALL), &Value::Null).await;
    assert_eq!(list(&ours).await[0].id, firewall.id);
    call_all(&cloud, &ours, Verb::Delete, &[&firewall]).await;
    assert!(cloud.objects().is_empty());
}
