//! How the limits of new accounts and failures at the vendor affect a first `apply`. A proxy in front of each fake
//! cloud changes individual responses to those that the vendor's documentation or its users report.

use crate::fixture;
use quorate_adapter_contract::{ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings};
use quorate_model::call::{CallResult, Verb};
use quorate_model::resource::Resource;
use quorate_providers::host_key::HostKey;
use quorate_providers::open;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest, forward};
use serde_json::{Value, from_value, json};
use std::sync::{Arc, Mutex};

const TOKEN: &str = "hunter2";

struct Account {
    adapter: Arc<dyn ProviderAdapter>,
    region: &'static str,
    image: &'static str,
    _servers: (FakeCloud, FakeHttpServer),
}

impl Account {
    /// `change` receives the path of each request, and may modify the response.
    async fn new(
        vendor: CloudVendor,
        change: impl Fn(&str, &mut Value) + Send + Sync + 'static,
    ) -> Self {
        let google =
            json!({"type": "access_token", "token": TOKEN, "project_id": "lab"}).to_string();
        let azure = json!({"clientId": "c", "clientSecret": TOKEN, "tenantId": "t", "subscriptionId": "5ca1ab1e-0000-4000-8000-000000000001"}).to_string();
        let (kind, base, secret, region, image) = match vendor {
            CloudVendor::Google => ("gcp", "", google, "europe-west3", "ubuntu-2404-lts-amd64"),
            CloudVendor::Azure => (
                "azure",
                "",
                azure,
                "westeurope",
                "Debian:debian-12:12-gen2:latest",
            ),
            CloudVendor::Hetzner => ("hetzner", "/v1", TOKEN.to_owned(), "fsn1", "ubuntu-24.04"),
            _ => (
                "digitalocean",
                "",
                TOKEN.to_owned(),
                "fra1",
                "ubuntu-24-04-x64",
            ),
        };
        let settings = FakeCloudSettings {
            speed: 300.0,
            ..FakeCloudSettings::new(vendor)
        };
        let cloud = fixture::cloud(settings).await;
        let address = cloud.address();
        let proxy = FakeHttpServer::start(move |request: &ReceivedRequest| {
            if request.path.ends_with("/token") {
                return FakeReaction::json(
                    200,
                    &json!({"access_token": TOKEN, "expires_in": 3_600}),
                );
            }
            let response = tokio::task::block_in_place(|| forward(request, address));
            let FakeReaction::Respond(status @ 200, _, text) = &response else {
                return response;
            };
            let mut body = serde_json::from_str(text).unwrap_or_default();
            change(&request.path, &mut body);
            FakeReaction::json(*status, &body)
        })
        .await;
        let provider = from_value(json!({"name": "p", "type": kind})).unwrap();
        let mut instance = ProviderInstance::new("shop", 1, provider, Some(Secret::new(secret)));
        instance.regions.insert(region.to_owned());
        instance.ssh_keys.push(HostKey::generate().public);
        let adapter = open(instance, Some(format!("{}{base}", proxy.url()))).unwrap();
        Self {
            adapter,
            region,
            image,
            _servers: (cloud, proxy),
        }
    }

    fn resource(id: &str, spec: Value) -> Arc<Resource> {
        Arc::new(from_value(json!({"id": id, "provider": "p", "spec": spec})).unwrap())
    }

    fn network(&self) -> Arc<Resource> {
        let spec = json!({"kind": "network", "region": self.region, "cidr": "10.0.0.0/24"});
        Self::resource(&format!("shop/network.p/{}", self.region), spec)
    }

    fn firewall(&self) -> Arc<Resource> {
        let spec = json!({"kind": "firewall", "region": self.region, "mesh_port": 51_820, "public_ports": []});
        Self::resource(&format!("shop/firewall.p/{}", self.region), spec)
    }

    fn machine(&self, number: u32, machine_type: &str, zone: &str) -> Arc<Resource> {
        let spec = json!({"kind": "machine", "region": self.region, "zone": zone, "image": self.image,
            "machine_type": machine_type, "spot": false, "roles": [], "existing": null});
        Self::resource(&format!("shop/w/{number}"), spec)
    }

    /// Returns the preflight problems for seven machines, the number that `quorate init` writes.
    async fn problems(&self, machine_type: &str, zone: &str) -> String {
        let machines: Vec<_> = (1..=7)
            .map(|it| self.machine(it, machine_type, zone))
            .collect();
        let found = self.adapter.preflight(&machines).await.problems;
        let lines = found.iter().map(|it| format!("{}: {}\n", it.what, it.fix));
        lines.collect::<Vec<_>>().concat()
    }

    async fn call(&self, verb: Verb, resource: &Arc<Resource>) -> CallResult {
        self.adapter.call(&fixture::call(verb, resource)).await
    }

    async fn create_machine(&self, machine_type: &str) {
        let machine = self.machine(1, machine_type, self.region);
        for resource in [self.network(), self.firewall(), machine] {
            self.call(Verb::Create, &resource).await.unwrap();
        }
    }
}

fn items_mut(list: &mut Value) -> impl Iterator<Item = &mut Value> {
    list.as_array_mut().into_iter().flatten()
}

#[tokio::test(flavor = "multi_thread")]
async fn google_names_the_quotas_of_a_trial_project() {
    let quota =
        |metric: &str, limit: f64| json!([{"metric": metric, "limit": limit, "usage": 0.0}]);
    let account = Account::new(CloudVendor::Google, move |path, response| {
        if path.ends_with("/regions/europe-west3") {
            response["quotas"] = quota("SSD_TOTAL_GB", 250.0);
        } else if path.ends_with("/projects/lab") {
            response["quotas"] = quota("CPUS_ALL_REGIONS", 12.0);
        }
    });
    let message = account
        .await
        .problems("e2-standard-2", "europe-west3")
        .await;
    assert!(
        message.contains("need 350 GB of disks, and the quota `SSD_TOTAL_GB`"),
        "{message}"
    );
    assert!(
        message.contains("the account: the new machines need 14 cores"),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_zone_at_google_counts_only_in_a_region_of_the_cluster() {
    for (zone, listed) in [("me-central2-a", true), ("europe-west3-b", false)] {
        let account = Account::new(CloudVendor::Google, move |path, response| {
            if path.ends_with("/aggregated/instances") {
                response["items"][format!("zones/{zone}")] =
                    json!({"warning": {"code": "UNREACHABLE"}});
            }
        });
        let account = account.await;
        let list = account.call(Verb::List, &account.network()).await;
        assert_eq!(list.is_ok(), listed, "{zone}: {list:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_firewall_at_google_fails_if_one_of_its_rules_fails_later() {
    let account = Account::new(CloudVendor::Google, |path, response| {
        let target = response.get("targetLink").and_then(Value::as_str);
        if path.ends_with("/wait") && target.is_some_and(|link| link.contains("/firewalls/")) {
            response["status"] = json!("DONE");
            response["error"] =
                json!({"errors": [{"code": "QUOTA_EXCEEDED", "message": "no more rules"}]});
        }
    });
    let account = account.await;
    let error = account
        .call(Verb::Create, &account.firewall())
        .await
        .unwrap_err();
    assert!(error.detail.contains("no more rules"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn google_creates_machines_with_gpus() {
    let account = Account::new(CloudVendor::Google, |_, _| ()).await;
    account.create_machine("g2-standard-4").await;
}

fn n1_with_gpus(account: &Account, zone: &str, count: u32) -> Arc<Resource> {
    let mut spec = json!(account.machine(1, "n1-standard-4", zone).spec);
    spec["creation"] = json!({"gpus": {"type": "nvidia-tesla-t4", "count": count}});
    Account::resource("shop/w/1", spec)
}

#[tokio::test(flavor = "multi_thread")]
async fn google_attaches_gpus_in_a_zone_that_offers_them() {
    let attached = Arc::new(Mutex::new(Value::Null));
    let seen = Arc::clone(&attached);
    let account = Account::new(CloudVendor::Google, move |_, response| {
        if let Some(gpus) = response.get("guestAccelerators") {
            seen.lock().unwrap().clone_from(gpus);
        }
    });
    let account = account.await;
    let [one, two] = [1, 2].map(|count| n1_with_gpus(&account, "europe-west3-a", count));
    assert_ne!(one.spec.fingerprint(), two.spec.fingerprint());
    for resource in [account.network(), account.firewall(), two] {
        account.call(Verb::Create, &resource).await.unwrap();
    }
    let kind = "zones/europe-west3-b/acceleratorTypes/nvidia-tesla-t4";
    let expected = json!([{"acceleratorType": kind, "acceleratorCount": 2}]);
    assert_eq!(*attached.lock().unwrap(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn google_names_the_zone_or_the_quota_without_gpus() {
    let account = Account::new(CloudVendor::Google, |path, response| {
        if path.ends_with("/regions/europe-west3") {
            response["quotas"] = json!([{"metric": "NVIDIA_T4_GPUS", "limit": 1.0, "usage": 0.0}]);
        }
    });
    let account = account.await;
    for (zone, count, expected) in [
        ("europe-west3-c", 1, "no zone, or one of europe-west3-b"),
        ("europe-west3", 8, "8 nvidia-tesla-t4: not available"),
        ("europe-west3", 2, "2 GPUs, and the quota `NVIDIA_T4_GPUS`"),
        ("europe-west3-b", 1, "[]"),
        ("europe-west3", 1, "[]"),
    ] {
        let machines = [n1_with_gpus(&account, zone, count)];
        let message = format!("{:?}", account.adapter.preflight(&machines).await.problems);
        assert!(message.contains(expected), "{zone}, {count}: {message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn azure_names_a_family_without_quota() {
    let account = Account::new(CloudVendor::Azure, |path, response| {
        if path.ends_with("/skus") {
            items_mut(&mut response["value"])
                .for_each(|it| it["family"] = json!("standardDSv5Family"));
        } else if path.ends_with("/usages") {
            response["value"] =
                json!([{"name": {"value": "standardDSv5Family"}, "currentValue": 0, "limit": 0}]);
        }
    });
    let message = account.await.problems("Standard_D2s_v5", "1").await;
    assert!(
        message.contains("need 14 cores, and the quota `standardDSv5Family` has 0"),
        "{message}"
    );
    assert!(!message.contains("fewer"), "not even one fits: {message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn azure_names_a_type_whose_zones_are_all_closed() {
    let account = Account::new(CloudVendor::Azure, |path, response| {
        if path.ends_with("/skus") {
            let closed = json!([{"type": "Zone", "restrictionInfo": {"zones": ["1", "2", "3"]}}]);
            items_mut(&mut response["value"]).for_each(|it| it["restrictions"] = closed.clone());
        }
    });
    let account = account.await;
    let message = account.problems("Standard_D2s_v5", "1").await;
    assert!(message.contains("write `zone: westeurope`"), "{message}");
    assert_eq!(account.problems("Standard_D2s_v5", "westeurope").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resource_group_stays_unless_all_of_it_can_be_seen() {
    for (role, deleted) in [
        (
            json!({"actions": ["Microsoft.Compute/*", "Microsoft.Network/*"]}),
            false,
        ),
        (
            json!({"actions": ["*"], "notActions": ["Microsoft.Storage/*"]}),
            false,
        ),
        (
            json!({"actions": ["*"], "notActions": ["Microsoft.Authorization/*/Write"]}),
            true,
        ),
        (json!({"actions": ["*/read"]}), true),
    ] {
        let shown = role.clone();
        let account = Account::new(CloudVendor::Azure, move |path, response| {
            if path.ends_with("/permissions") {
                response["value"] = json!([shown]);
            }
        });
        let account = account.await;
        account
            .call(Verb::Create, &account.network())
            .await
            .unwrap();
        match account.call(Verb::Delete, &account.network()).await {
            Ok(_) => assert!(deleted, "{role}"),
            Err(error) => assert!(
                !deleted && error.detail.contains("`*/read`"),
                "{role}: {error}"
            ),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hetzner_names_the_types_that_are_on_sale() {
    let account = Account::new(CloudVendor::Hetzner, |path, response| {
        if path.ends_with("/server_types") {
            for offer in items_mut(&mut response["server_types"]).filter(|it| it["name"] != "cpx22")
            {
                items_mut(&mut offer["locations"]).for_each(|it| it["available"] = json!(false));
            }
        }
    });
    let account = account.await;
    let message = account.problems("cx23", "fsn1").await;
    assert!(
        message.ends_with("also for `machineTypes`: cpx22\n"),
        "{message}"
    );
    assert_eq!(account.problems("cpx22", "fsn1").await, "");
    account.create_machine("cpx22").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn digitalocean_names_its_limit_of_droplets() {
    let account = Account::new(CloudVendor::DigitalOcean, |path, response| {
        if path.ends_with("/account") {
            response["account"]["droplet_limit"] = json!(3);
        }
    });
    let message = account.await.problems("s-2vcpu-4gb", "fra1").await;
    assert!(
        message.contains("need 7 instances, and the quota `droplet_limit` has 3"),
        "{message}"
    );
}

/// Removes a field from all objects in a response.
fn remove_everywhere(response: &mut Value, field: &str) {
    match response {
        Value::Object(fields) => {
            fields.remove(field);
            fields
                .values_mut()
                .for_each(|it| remove_everywhere(it, field));
        }
        Value::Array(items) => items.iter_mut().for_each(|it| remove_everywhere(it, field)),
        _ => {}
    }
}

/// Without its labels, a machine would appear to belong to someone else, and would be created again. Without its rules,
/// a firewall would appear to have been closed by its owner.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_field_is_an_error_that_names_it() {
    for (vendor, machine_type, fields) in [
        (
            CloudVendor::Hetzner,
            "cx23",
            "labels private_net rules source_ips subnets ip_range status",
        ),
        (
            CloudVendor::DigitalOcean,
            "s-2vcpu-4gb",
            "tags inbound_rules outbound_rules sources protocol ip_range networks",
        ),
        (
            CloudVendor::Google,
            "e2-medium",
            "direction IPProtocol network selfLink ipCidrRange region status",
        ),
        (
            CloudVendor::Azure,
            "Standard_B2s",
            "securityRules access direction priority subnets ipConfigurations code",
        ),
    ] {
        let missing_field = Arc::new(Mutex::new(""));
        let read = Arc::clone(&missing_field);
        let account = Account::new(vendor, move |_, response| {
            remove_everywhere(response, &read.lock().unwrap())
        })
        .await;
        account.create_machine(machine_type).await;
        let network = account.network();
        account.call(Verb::List, &network).await.unwrap();
        for field in fields.split(' ') {
            *missing_field.lock().unwrap() = field;
            let message = format!("{:?}", account.call(Verb::List, &network).await);
            assert!(
                message.contains(&format!("missing field `{field}`")),
                "{vendor:?}, {field}: {message}"
            );
        }
    }
}
