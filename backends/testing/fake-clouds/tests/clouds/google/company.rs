//! A company's project at Google Cloud: organization policies, a Shared VPC, labels and a disk encryption key.

use super::FIXTURE;
use crate::fixture::{self, TOKEN, VendorFixture, call, call_each, call_error, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{FakeCloud, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, MachineState, ProviderResource, Reply, Verb};
use quorate_model::resource::{FirewallRules, Resource, ResourceId, ResourceSpec};
use quorate_providers::google::GoogleAdapter;
use quorate_vendor_http::http::client_builder;
use reqwest::{Method, Url};
use serde_json::{Value, from_value, json};
use std::sync::Arc;

const SUBNET: &str = "projects/company-network/regions/europe-west3/subnetworks/nodes";
const KEY: &str = "projects/company-keys/locations/europe-west3/keyRings/disks/cryptoKeys/company";
const HOST_RULES: &str = "/projects/company-network/global/firewalls";
const INSTANCE: &str = "/zones/europe-west3-b/instances/shop-lb-1";

/// Returns a provider that satisfies the landing zone.
pub(crate) fn provider() -> Value {
    json!({
        "name": "gcp",
        "type": "gcp",
        "osLogin": true,
        "tags": {"team": "shop", "cost_center": "17"},
        "regions": {"europe-west3": {"subnets": [SUBNET], "diskEncryptionKey": KEY}},
    })
}

fn provider_without(field: &str) -> Value {
    let mut provider = provider();
    provider.as_object_mut().unwrap().remove(field);
    provider
}

async fn company_cloud(landing_zone: bool) -> FakeCloud {
    let settings = FakeCloudSettings {
        existing_network: true,
        landing_zone,
        ..FIXTURE.fast(70)
    };
    fixture::cloud(settings).await
}

fn adapter(cloud: &FakeCloud, uid: u64, provider: Value) -> GoogleAdapter {
    let mut instance = FIXTURE.instance_with_token(uid);
    instance.provider = from_value(provider).unwrap();
    VendorFixture::adapter_of(cloud, instance)
}

/// Returns a load balancer with an additional disk.
fn machine(private: bool, secure_boot: bool) -> Arc<Resource> {
    let creation = json!({"disks_gib": [20], "private": private, "secure_boot": secure_boot});
    let fields =
        json!({"zone": "europe-west3-b", "roles": ["load-balancer"], "creation": creation});
    with_spec(&FIXTURE.machine("shop/lb/1"), fields)
}

/// Returns a firewall with a port for load balancers, and a machine that satisfies the landing zone.
fn cluster() -> [Arc<Resource>; 2] {
    [FIXTURE.small_cluster().remove(1), machine(true, true)]
}

async fn list(ours: &GoogleAdapter) -> Result<Vec<ProviderResource>, ApiError> {
    fixture::list(ours, &FIXTURE.network()).await
}

async fn destroy(cloud: &FakeCloud, ours: &GoogleAdapter) {
    let [firewall, machine] = cluster();
    call_each(cloud, ours, Verb::Delete, &[machine, firewall]).await;
}

/// Sends a request as an administrator would, and lets its operation finish.
async fn request(cloud: &FakeCloud, method: Method, path: &str, body: &Value) -> Value {
    let url: Url = format!("{}{path}", cloud.endpoint()).parse().unwrap();
    let request = client_builder(&url).build().unwrap().request(method, url);
    let response = request.bearer_auth(TOKEN).json(body).send().await.unwrap();
    assert!(response.status().is_success(), "{path}");
    cloud.skip(Span::from_secs(600));
    response.json().await.unwrap()
}

/// Refuses matching requests, as a missing permission does.
fn forbid(cloud: &FakeCloud, method: &str, path: &str) {
    let fault = json!({"do": "provider.api-error", "requests": {"method": method, "path": path},
        "status": 403, "code": "forbidden"});
    cloud.inject(from_value(fault).unwrap());
}

#[tokio::test]
async fn each_denial_names_its_constraint_and_the_field_that_satisfies_it() {
    let cloud = company_cloud(true).await;
    let (ours, desired) = (adapter(&cloud, 1, provider()), cluster());
    call_each(&cloud, &ours, Verb::Create, &desired[..1]).await;
    let cases = [
        (
            provider(),
            machine(false, true),
            "vmExternalIpAccess",
            "`publicAddress: false`",
        ),
        (
            provider_without("osLogin"),
            machine(true, true),
            "requireOsLogin",
            "`osLogin: true`",
        ),
        (
            provider(),
            machine(true, false),
            "requireShieldedVm",
            "`secureBoot: true`",
        ),
    ];
    for (provider, machine, constraint, field) in cases {
        let denied = adapter(&cloud, 1, provider);
        let problems = denied.preflight(&[Arc::clone(&machine)]).await.problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        let error = call_error(&denied, Verb::Create, &machine).await;
        assert_eq!(error.class, ErrorClass::Policy, "{error}");
        for message in [format!("{problems:?}"), error.detail] {
            assert!(
                message.contains(constraint) && message.contains(field),
                "{message}"
            );
        }
    }
    assert_eq!(cloud.machines(), []);
    assert_eq!(ours.preflight(&desired).await, Default::default());
    call_each(&cloud, &ours, Verb::Create, &desired[1..]).await;
}

#[tokio::test]
async fn a_denial_in_a_finished_operation_names_the_field() {
    let cloud = company_cloud(false).await;
    let (ours, [firewall, machine]) = (adapter(&cloud, 1, provider()), cluster());
    call_each(&cloud, &ours, Verb::Create, &[firewall]).await;
    cloud.edit_responses(|path, body| {
        if path.ends_with("/wait") {
            let message =
                "Constraint constraints/gcp.restrictNonCmekServices violated for project lab";
            body["error"] = json!({"errors": [{"code": "CONDITION_NOT_MET", "message": message}]});
        }
    });
    let error = call_error(&ours, Verb::Create, &machine).await;
    assert_eq!(error.class, ErrorClass::Policy, "{error}");
    assert!(error.detail.contains("diskEncryptionKey"), "{error}");
}

#[tokio::test]
async fn unreadable_policies_are_a_note() {
    let cloud = company_cloud(true).await;
    forbid(&cloud, "GET", "/v2/*");
    let ours = adapter(&cloud, 1, provider());
    let report = ours.preflight(&[machine(false, true)]).await;
    assert_eq!(report.problems, []);
    assert!(
        report.notes.concat().contains("orgpolicy.policy.get"),
        "{report:?}"
    );
}

#[tokio::test]
async fn an_unusable_subnet_or_key_names_its_field() {
    let cloud = company_cloud(false).await;
    let [firewall, machine] = cluster();
    let first = adapter(&cloud, 1, provider());
    call_each(&cloud, &first, Verb::Create, &[firewall]).await;
    let cases = [
        (
            json!({"subnets": [format!("{SUBNET}-2")]}),
            "`regions.europe-west3`",
        ),
        (
            json!({"subnets": [SUBNET.replace("west3", "west1")]}),
            "`regions.europe-west3`",
        ),
        (json!({"subnets": ["nodes"]}), "`regions.europe-west3`"),
        (
            json!({"subnets": [SUBNET], "diskEncryptionKey": format!("{KEY}-2")}),
            "diskEncryptionKey`",
        ),
    ];
    for (settings, field) in cases {
        let mut wrong = provider();
        wrong["regions"]["europe-west3"] = settings;
        let error = call_error(&adapter(&cloud, 1, wrong), Verb::Create, &machine).await;
        assert_eq!(error.class, ErrorClass::Invalid, "{error}");
        assert!(error.detail.contains(field), "{error}");
    }
}

#[tokio::test]
async fn a_cluster_is_created_retagged_and_destroyed_without_touching_the_company() {
    let cloud = company_cloud(true).await;
    let (before, desired) = (cloud.company_objects(), cluster());
    assert_eq!(before["rulesOfInstance"], json!(["company-database"]));
    let ours = adapter(&cloud, 1, provider());
    call_each(&cloud, &ours, Verb::Create, &desired).await;
    let shown = list(&ours).await.unwrap().pop().unwrap();
    assert_eq!((shown.state, shown.address), (MachineState::Running, None));
    assert_eq!(shown.private, Some([10, 30, 1, 3].into()));
    assert_eq!(cloud.machines()[0].public, None);

    // Exactly the two firewalls select the machine.
    let instance = ours.api().get(INSTANCE, &[]).await.unwrap();
    let tags: Vec<String> = from_value(instance["tags"]["items"].clone()).unwrap();
    let names: Vec<_> = cloud.objects().into_iter().map(|it| it.name).collect();
    assert!(
        tags.len() == 2 && tags.iter().all(|it| names.contains(it)),
        "{tags:?}"
    );

    let mut changed = provider();
    changed["tags"] = json!({"team": "web"});
    let retagged = adapter(&cloud, 1, changed);
    for (verb, ours) in [(Verb::Await, &ours), (Verb::Update, &retagged)] {
        call_each(&cloud, ours, verb, &desired).await;
        for path in [
            "instances/shop-lb-1",
            "disks/shop-lb-1",
            "disks/shop-lb-1-1",
        ] {
            let url = format!("/zones/europe-west3-b/{path}");
            let object = ours.api().get(&url, &[]).await.unwrap();
            let labels = ["team", "cost_center"].map(|key| object["labels"][key].as_str());
            let is_changed = verb == Verb::Update;
            let expected = if is_changed {
                [Some("web"), None]
            } else {
                [Some("shop"), Some("17")]
            };
            assert_eq!(labels, expected, "{path}");
            let has_key = object["diskEncryptionKey"]["kmsKeyName"] == KEY;
            assert_eq!(has_key, path.starts_with("disks"), "{path}");
        }
        assert_eq!(cloud.company_objects(), before);
    }
    assert_eq!(
        ours.api().get(INSTANCE, &[]).await.unwrap()["id"],
        instance["id"]
    );
    destroy(&cloud, &retagged).await;
    assert_eq!(cloud.objects(), []);
    assert_eq!(cloud.company_objects(), before);
}

#[tokio::test]
async fn own_machines_may_use_ssh_without_that_counting_as_drift() {
    let cloud = company_cloud(false).await;
    let (ours, mut firewall) = (adapter(&cloud, 1, provider()), FIXTURE.firewall(&[443]));
    if let ResourceSpec::Firewall { ssh, .. } = &mut Arc::make_mut(&mut firewall).spec {
        (ssh.port, ssh.from) = (2222, vec!["192.0.2.0/24".parse().unwrap()]);
    }
    let expected = FirewallRules::of(&firewall.spec).unwrap().to_text();
    let desired = [firewall, machine(true, false)];
    call_each(&cloud, &ours, Verb::Create, &desired).await;
    assert_eq!(list(&ours).await.unwrap()[0].fields["rules"], expected);
    let listed = request(&cloud, Method::GET, HOST_RULES, &Value::Null).await;
    let rules = listed["items"].as_array().unwrap().iter();
    let rules = rules.filter(|it| !it["sourceTags"].is_null());
    let rules: Vec<_> = rules
        .map(|it| [&it["allowed"][0]["ports"], &it["sourceTags"]])
        .collect();
    let instance = ours.api().get(INSTANCE, &[]).await.unwrap();
    let region_tag = instance["tags"]["items"].as_array().unwrap().last();
    assert_eq!(json!(rules), json!([[["2222"], [region_tag]]]));
}

#[tokio::test]
async fn rules_in_the_host_project_are_found_without_the_region_in_the_manifest() {
    let cloud = company_cloud(true).await;
    let first = adapter(&cloud, 1, provider());
    call_each(&cloud, &first, Verb::Create, &cluster()).await;
    let ours = adapter(&cloud, 1, provider_without("regions"));
    assert_eq!(list(&ours).await.unwrap().len(), 2);
    destroy(&cloud, &ours).await;
    assert_eq!(cloud.objects(), []);
}

#[tokio::test]
async fn an_unreadable_host_project_is_an_error_only_for_a_cluster_that_uses_it() {
    let cloud = company_cloud(true).await;
    let first = adapter(&cloud, 1, provider());
    call_each(&cloud, &first, Verb::Create, &cluster()).await;
    forbid(&cloud, "GET", HOST_RULES);
    let [user, other] = [1, 2].map(|uid| adapter(&cloud, uid, provider_without("regions")));
    let error = list(&user).await.unwrap_err();
    assert!(error.detail.contains("host project"), "{error}");
    assert_eq!(list(&other).await, Ok(Vec::new()));
}

#[tokio::test]
async fn clusters_of_the_same_name_keep_their_own_rules_in_one_network() {
    let cloud = company_cloud(false).await;
    let firewall = &cluster()[..1];
    let [first, second] = [1, 2].map(|uid| adapter(&cloud, uid, provider()));
    call_each(&cloud, &first, Verb::Create, firewall).await;
    let rules = cloud.objects();
    assert_eq!(second.owners().await, Ok(Vec::new()));
    call_each(&cloud, &second, Verb::Create, firewall).await;
    assert_eq!(cloud.objects().len(), 2 * rules.len());
    call_each(&cloud, &second, Verb::Delete, firewall).await;
    assert_eq!(cloud.objects(), rules);
}

#[tokio::test]
async fn rules_of_an_unfinished_firewall_are_deleted_with_the_firewall() {
    let cloud = company_cloud(false).await;
    let (ours, firewall) = (adapter(&cloud, 1, provider()), FIXTURE.firewall(&[]));
    call_each(&cloud, &ours, Verb::Create, &[Arc::clone(&firewall)]).await;
    let main = cloud.objects().pop().unwrap().name;
    let path = format!("{HOST_RULES}/{main}");
    request(&cloud, Method::DELETE, &path, &Value::Null).await;
    let left = list(&ours).await.unwrap();
    let left: Vec<_> = left.iter().map(|it| (&it.id, it.fingerprint)).collect();
    assert_eq!(left, [(&firewall.id, 0)]);
    call_each(&cloud, &ours, Verb::Delete, &[firewall]).await;
    assert_eq!(cloud.objects(), []);
}

#[tokio::test]
async fn a_firewall_in_another_network_is_refused_until_the_region_is_removed() {
    let cloud = company_cloud(false).await;
    let (own, shared) = (provider_without("regions"), provider());
    let [firewall, machine] = cluster();
    let first = adapter(&cloud, 1, own.clone());
    call_each(&cloud, &first, Verb::Create, &[FIXTURE.network()]).await;
    for providers in [[own.clone(), shared.clone()], [shared, own]] {
        // Each manifest gets a new adapter.
        let [old, new] = &providers.map(|provider| adapter(&cloud, 1, provider));
        call_each(&cloud, old, Verb::Create, &[FIXTURE.firewall(&[])]).await;
        let before = cloud.objects();
        let changes = [
            call(Verb::Update, &FIXTURE.firewall(&[80])),
            call(Verb::Update, &firewall),
            call(Verb::Create, &machine),
        ];
        for change in changes {
            let error = new.call(&change).await.unwrap_err();
            assert_eq!(error.class, ErrorClass::Invalid, "{error}");
            assert!(error.detail.contains("add a second provider"), "{error}");
        }
        assert_eq!(cloud.objects(), before);
        destroy(&cloud, new).await;
    }
}

#[tokio::test]
async fn machines_of_another_region_do_not_keep_a_firewall_in_use() {
    let cloud = company_cloud(false).await;
    let ours = adapter(&cloud, 1, provider());
    call_each(&cloud, &ours, Verb::Create, &cluster()).await;
    let delete = call(Verb::Delete, &cluster()[0]);
    let refused = ours.call(&delete).await.unwrap_err();
    assert_eq!(refused.class, ErrorClass::Busy);
    cloud.edit_responses(|_, body| {
        if let Some(zone) = body.pointer_mut("/items/zones~1europe-west3-b/instances/0/zone") {
            *zone = json!("europe-west1-b");
        }
    });
    assert_eq!(ours.call(&delete).await, Ok(Reply::Done));
}

#[tokio::test]
async fn a_machine_without_the_new_fields_is_requested_as_before() {
    let cloud = company_cloud(false).await;
    let ours = FIXTURE.adapter(&cloud, 1);
    let desired = [
        FIXTURE.network(),
        FIXTURE.firewall(&[]),
        machine(false, false),
    ];
    call_each(&cloud, &ours, Verb::Create, &desired).await;
    let instance = ours.api().get(INSTANCE, &[]).await.unwrap();
    assert_eq!(instance["tags"]["items"], json!(["quorate-dev-role-lb"]));
    assert_eq!(instance["disks"][0]["initializeParams"].get("labels"), None);
    assert_eq!(instance.get("shieldedInstanceConfig"), None);
    let os_login = json!({"key": "enable-oslogin", "value": "FALSE"});
    let metadata = instance["metadata"]["items"].as_array().unwrap();
    assert!(metadata.contains(&os_login));
    let ssh = "/global/firewalls/shop-firewall-gcp-europe-west3-tcp-22";
    assert_eq!(
        ours.api().get(ssh, &[]).await.unwrap().get("targetTags"),
        None
    );
    let shown = list(&ours).await.unwrap().pop().unwrap();
    assert_eq!(shown.id, ResourceId::new("shop/lb/1"));
    assert_eq!(shown.fields.get(ProviderResource::OUTDATED_TAGS), None);
}

#[tokio::test]
async fn the_simulated_cloud_reports_changes_to_the_company() {
    let cloud = company_cloud(true).await;
    let network = "projects/company-network/global/networks/company";
    let rule = json!({"name": "all", "network": network, "allowed": [{"IPProtocol": "tcp"}]});
    let router = "/projects/company-network/regions/europe-west3/routers/nat";
    let instance = "/projects/lab/zones/europe-west3-a/instances/company-database";
    let changes = [
        (Method::POST, HOST_RULES, rule),
        (Method::DELETE, router, Value::Null),
        (Method::DELETE, instance, Value::Null),
    ];
    for (method, path, body) in changes {
        let before = cloud.company_objects();
        request(&cloud, method, path, &body).await;
        assert_ne!(cloud.company_objects(), before, "{path}");
    }
}
