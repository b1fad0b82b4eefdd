//! Follows the advice in the messages of the cloud adapters. After each mistake in `advice.txt`, a user does what
//! the message says, and must then get a machine at the fake cloud. Scripts stand in for the vendors' programs.

use crate::fixture;
use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings};
use quorate_manifest::manifest::Provider;
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_model::catalog::has_networks;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_providers::host_key::HostKey;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use quorate_testing::{RSA_KEY, write_program};
use quorate_vendor_http::UserEnvironment;
use quorate_vendor_http::http::client_builder;
use reqwest::Method;
use serde_json::{Value, from_value, json};
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::sync::Arc;
use tempfile::TempDir;

const TABLE: &str = include_str!("advice.txt");
const TOKEN: &str = "hunter2";

fn definitions() -> impl DoubleEndedIterator<Item = (&'static str, &'static str)> {
    TABLE.lines().filter_map(|line| line.split_once(" := "))
}

/// The heading of a provider type, and then its rows.
fn section(kind: &str) -> impl Iterator<Item = &'static str> {
    let (_, rest) = TABLE.split_once(&format!("\n[{kind}] ")).unwrap();
    rest.lines().take_while(|line| !line.is_empty())
}

fn message(problem: PreflightProblem) -> String {
    let PreflightProblem { what, fix } = problem;
    format!("{what}; {fix}\n")
}

async fn cloud(vendor: CloudVendor, machine_quota: Option<u32>) -> FakeCloud {
    let settings = FakeCloudSettings {
        token: Some(TOKEN.to_owned()),
        speed: 300.0,
        machine_quota,
        ..FakeCloudSettings::new(vendor)
    };
    fixture::cloud(settings).await
}

struct User {
    vendor: CloudVendor,
    cloud: FakeCloud,
    /// A server that is not the vendor's API.
    stranger: FakeHttpServer,
    home: TempDir,
    /// Environment variables are in capitals. The other names stand for fields of the manifest.
    settings: BTreeMap<String, String>,
}

impl User {
    async fn new(vendor: CloudVendor, kind: &str) -> Self {
        let mut user = Self {
            vendor,
            cloud: cloud(vendor, None).await,
            stranger: FakeHttpServer::start(|_| FakeReaction::json(400, &Value::Null)).await,
            home: tempfile::tempdir().unwrap(),
            settings: BTreeMap::new(),
        };
        let own = section(kind).next().unwrap();
        let common = "PATH=<home>/bin cluster=shop uid=1 count=1 cidr=10.0.0.0/24";
        user.take(&format!("provider={kind} {common} {own}"), "")
            .await;
        user
    }

    fn expand(&self, text: &str) -> String {
        let replace = |text: String, (name, value)| text.replace(&format!("<{name}>"), value);
        definitions()
            .rfold(text.to_owned(), replace)
            .replace("\\n", "\n")
            .replace("<rsa-key>", &json!(RSA_KEY).to_string())
            .replace("<token>", TOKEN)
            .replace("<url>", &self.cloud.endpoint())
            .replace("<address>", &self.cloud.address().to_string())
            .replace("<stranger>", &self.stranger.url())
            .replace("<home>", self.home.path().to_str().unwrap())
    }

    fn get(&self, name: &str) -> Option<String> {
        self.settings.get(name).map(|value| self.expand(value))
    }

    /// `NAME=VALUE` changes a setting, `NAME=` removes it, and `~/PATH=TEXT` writes a file. `quota=N` gives an
    /// empty account a limit of machines, and `fault=JSON` begins a fault of the cloud.
    /// `run` runs the first command that `advice` quotes.
    async fn take(&mut self, steps: &str, advice: &str) {
        let steps = steps.split(' ').flat_map(|step| {
            let group = definitions().find(|(name, _)| step.strip_prefix('+') == Some(name));
            group.map_or(step, |(_, steps)| steps).split(' ')
        });
        for step in steps {
            match step.split_once('=') {
                Some(("quota", limit)) => self.cloud = cloud(self.vendor, limit.parse().ok()).await,
                Some(("fault", json)) => {
                    let fault = serde_json::from_str(&self.expand(json)).unwrap();
                    self.cloud.inject(fault);
                }
                Some((name, "")) => drop(self.settings.remove(name)),
                Some((name, value)) => match name.strip_prefix("~/") {
                    Some(file) => self.write(file, &self.expand(value)),
                    None => drop(self.settings.insert(name.to_owned(), value.to_owned())),
                },
                None if step == "apply" => self.apply().await.unwrap(),
                None if step == "destroy" => self.destroy().await.unwrap(),
                None => {
                    assert_eq!(step, "run");
                    let mut words = advice.split('`').nth(1).unwrap().split(' ');
                    let program = self.home.path().join("bin").join(words.next().unwrap());
                    let output = Command::new(program).args(words).output().unwrap();
                    assert!(output.status.success(), "{advice}: {output:?}");
                }
            }
        }
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.home.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        if file.starts_with("bin/") && path.extension().is_none() {
            write_program(&path, &format!("#!/bin/sh\n{text}"));
        } else {
            fs::write(path, text).unwrap();
        }
    }

    fn open(&self) -> Result<Arc<dyn ProviderAdapter>, String> {
        let variables = self
            .settings
            .iter()
            .map(|(name, value)| (name.clone(), self.expand(value)));
        let user = UserEnvironment {
            variables: variables.collect(),
            home: Some(self.home.path().to_owned()),
        };
        let provider =
            json!({"name": "p", "type": self.get("provider"), "endpoint": self.get("endpoint")});
        let provider: Provider = from_value(provider).unwrap();
        let secret = quorate_providers::credentials(&provider, self.get("credentials"), &user)
            .map_err(message)?;
        // No row may fall back to the real vendor. At OpenStack the address is part of the login.
        let fallback = (self.vendor != CloudVendor::OpenStack).then(|| self.stranger.url());
        let endpoint = quorate_providers::endpoint(provider.kind, &user).or(fallback);
        let uid = self.settings["uid"].parse().unwrap();
        let mut instance = ProviderInstance::new(&self.settings["cluster"], uid, provider, secret);
        instance.regions.extend(self.get("region"));
        instance.ssh_keys.push(HostKey::generate().public);
        quorate_providers::open(instance, endpoint).map_err(message)
    }

    /// A network, a firewall, and the machines.
    fn resources(&self) -> Vec<Arc<Resource>> {
        let (cluster, region) = (&self.settings["cluster"], &self.settings["region"]);
        let list = |name: &str| {
            let items = self
                .settings
                .get(name)
                .into_iter()
                .flat_map(|it| it.split(','));
            items.map(str::to_owned).collect::<Vec<_>>()
        };
        let network = json!({"kind": "network", "region": region, "cidr": self.get("cidr")});
        let firewall =
            json!({"kind": "firewall", "region": region, "mesh_port": 51_820, "public_ports": []});
        let mut all = vec![
            (format!("network.p/{region}"), network),
            (format!("firewall.p/{region}"), firewall),
        ];
        if !has_networks(from_value(json!(self.get("provider"))).unwrap()) {
            all.clear();
        }
        let (count, image) = (
            self.settings["count"].parse::<u32>().unwrap(),
            self.get("image"),
        );
        for number in 1..=count {
            let other = self.settings.get("last-region").filter(|_| number == count);
            let region = other.unwrap_or(region);
            let machine = json!({"kind": "machine", "region": region, "image": image, "roles": [],
                "zone": self.settings.get("zone").unwrap_or(region), "existing": null,
                "machine_type": self.settings["type"], "spot": self.settings.contains_key("spot")});
            all.push((format!("w/{number}"), machine));
        }
        let resource = |(id, spec): (String, Value)| {
            let resource = json!({"id": format!("{cluster}/{id}"), "provider": "p", "spec": spec});
            let mut resource: Resource = from_value(resource).unwrap();
            if let ResourceSpec::Machine { creation, .. } = &mut resource.spec {
                (creation.zones, creation.further_types) = (list("zones"), list("types"));
            }
            Arc::new(resource)
        };
        all.into_iter().map(resource).collect()
    }

    async fn call(
        &self,
        adapter: &dyn ProviderAdapter,
        verb: Verb,
        resource: &Arc<Resource>,
    ) -> Result<(), String> {
        let call = fixture::call(verb, resource);
        adapter.call(&call).await.map_err(|error| error.detail)?;
        self.cloud.skip(Span::from_secs(600));
        Ok(())
    }

    /// Checks all resources, and creates them up to the second machine.
    async fn apply(&self) -> Result<(), String> {
        let (adapter, wanted) = (self.open()?, self.resources());
        let problems = adapter.preflight(&wanted).await.problems;
        if !problems.is_empty() {
            return Err(problems.into_iter().map(message).collect());
        }
        for resource in wanted.iter().take(4) {
            self.call(&*adapter, Verb::Create, resource).await?;
        }
        Ok(())
    }

    async fn destroy(&self) -> Result<(), String> {
        let adapter = self.open()?;
        for resource in self.resources().iter().rev() {
            self.call(&*adapter, Verb::Delete, resource).await?;
        }
        Ok(())
    }

    /// Sends a request as the vendor's own program does.
    async fn request(&self, method: Method, path: &str, body: &Value) -> Value {
        let endpoint = self.cloud.endpoint().parse().unwrap();
        let client = client_builder(&endpoint).build().unwrap();
        let request = client.request(method, format!("{}{path}", self.cloud.endpoint()));
        let response = request.bearer_auth(TOKEN).json(body).send().await.unwrap();
        self.cloud.skip(Span::from_secs(600));
        response
            .error_for_status()
            .unwrap()
            .json()
            .await
            .unwrap_or_default()
    }
}

async fn follow(vendor: CloudVendor, kind: &str) {
    let mut failures = Vec::new();
    for row in section(kind).skip(1) {
        let cells: Vec<_> = row.split(" | ").collect();
        assert!(cells.len() > 2, "{row}");
        let (mistake, advice) = (cells[0], cells[1]);
        for steps in &cells[2..] {
            let mut user = User::new(vendor, kind).await;
            user.take(mistake, "").await;
            let said = user.apply().await.err().unwrap_or_default();
            if !user
                .expand(advice)
                .split(" ... ")
                .all(|words| said.contains(words))
            {
                failures.push(format!("{mistake}: the advice is missing in {said:?}"));
            }
            user.take(steps, advice).await;
            if let Err(said) = user.apply().await {
                failures.push(format!("{mistake}: `{steps}` does not help: {said}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[tokio::test]
async fn advice_helps_at_verda() {
    follow(CloudVendor::Verda, "verda").await;
}

#[tokio::test]
async fn advice_helps_at_hetzner() {
    follow(CloudVendor::Hetzner, "hetzner").await;
}

#[tokio::test]
async fn advice_helps_at_digitalocean() {
    follow(CloudVendor::DigitalOcean, "digitalocean").await;
}

#[tokio::test]
async fn advice_helps_at_aws() {
    follow(CloudVendor::Aws, "aws").await;
}

#[tokio::test]
async fn advice_helps_at_google() {
    follow(CloudVendor::Google, "gcp").await;
}

#[tokio::test]
async fn advice_helps_at_azure() {
    follow(CloudVendor::Azure, "azure").await;
}

#[tokio::test]
async fn advice_helps_at_openstack() {
    follow(CloudVendor::OpenStack, "openstack").await;
}

#[tokio::test]
async fn advice_removes_the_protection_at_hetzner() {
    for (kind, protection) in [
        ("server", json!({"delete": true, "rebuild": true})),
        ("network", json!({"delete": true})),
    ] {
        let user = User::new(CloudVendor::Hetzner, "hetzner").await;
        user.apply().await.unwrap();
        let object = user.cloud.objects().into_iter().find(|it| it.kind == kind);
        let path = format!("/{kind}s/{}/actions/change_protection", object.unwrap().id);
        user.request(Method::POST, &path, &protection).await;
        let said = user.destroy().await.unwrap_err();
        let command = format!("hcloud {kind} disable-protection <name> ");
        let levels = said.split('`').find_map(|it| it.strip_prefix(&command));
        let off: Value = levels
            .expect(&said)
            .split(' ')
            .map(|it| (it, false))
            .collect();
        user.request(Method::POST, &path, &off).await;
        assert_eq!(user.destroy().await, Ok(()));
    }
}

#[tokio::test]
async fn advice_frees_the_default_vpc_at_digitalocean() {
    let user = User::new(CloudVendor::DigitalOcean, "digitalocean").await;
    user.apply().await.unwrap();
    let all = user.request(Method::GET, "/v2/vpcs", &json!({})).await;
    let make_default = async |name: &str| {
        let mut vpcs = all["vpcs"].as_array().unwrap().iter();
        let id = vpcs.find(|it| it["name"] == name).unwrap()["id"].as_str();
        let path = format!("/v2/vpcs/{}", id.unwrap());
        user.request(Method::PATCH, &path, &json!({"default": true}))
            .await;
    };
    make_default("shop-network-p-fra1").await;
    let said = user.destroy().await.unwrap_err();
    assert!(said.contains("make another one the default"), "{said}");
    make_default("default-fra1").await;
    assert_eq!(user.destroy().await, Ok(()));
}

/// The fakes do not model these settings of an account. A fault returns the vendor's code until the user has acted.
#[tokio::test]
async fn advice_on_account_settings_helps() {
    use CloudVendor::{Aws, Azure, Google};
    let cases = [
        (
            Aws,
            "aws",
            "POST",
            403,
            "UnauthorizedOperation",
            "the permissions",
        ),
        (Aws, "aws", "POST", 400, "RequestExpired", "machine's clock"),
        (
            Google,
            "gcp",
            "GET",
            403,
            "accessNotConfigured",
            "services enable",
        ),
        (
            Google,
            "gcp",
            "DELETE",
            400,
            "cannotDeleteProtectedResource",
            "--no-deletion-protection",
        ),
        (
            Azure,
            "azure",
            "PUT",
            409,
            "MissingSubscriptionRegistration",
            "az provider register",
        ),
        (
            Azure,
            "azure",
            "DELETE",
            409,
            "ScopeLocked",
            "az lock delete",
        ),
    ];
    for (vendor, kind, method, status, code, advice) in cases {
        let user = User::new(vendor, kind).await;
        let command = async || match method {
            "DELETE" => user.destroy().await,
            _ => user.apply().await,
        };
        if method == "DELETE" {
            user.apply().await.unwrap();
        }
        let fault = json!({"do": "provider.api-error", "requests": {"method": method},
            "status": status, "code": code});
        let setting = user.cloud.inject(from_value(fault).unwrap());
        let said = command().await.expect_err(code);
        assert!(said.contains(advice), "{said}");
        assert!(user.cloud.remove_fault(setting));
        assert_eq!(command().await, Ok(()), "{code}");
    }
}

#[tokio::test]
async fn advice_replaces_a_machine_that_cannot_change() {
    let mut user = User::new(CloudVendor::Hetzner, "hetzner").await;
    user.take("apply type=cx33", "").await;
    let (adapter, machine) = (user.open().unwrap(), user.resources().pop().unwrap());
    let said = user
        .call(&*adapter, Verb::Update, &machine)
        .await
        .unwrap_err();
    assert!(said.contains("apply, and add it again"), "{said}");
    for verb in [Verb::Delete, Verb::Create, Verb::Update] {
        assert_eq!(user.call(&*adapter, verb, &machine).await, Ok(()), "{verb}");
    }
}

#[tokio::test]
async fn advice_deletes_a_group_with_unseen_contents_at_azure() {
    for extends_role in [true, false] {
        let user = User::new(CloudVendor::Azure, "azure").await;
        user.apply().await.unwrap();
        let name = "shop-network-p-westeurope";
        let group = user.expand(&format!(
            "/subscriptions/<subscription>/resourcegroups/{name}"
        ));
        let path = format!("{group}/providers/Microsoft.Authorization/permissions");
        let fault = json!({"do": "provider.api-error", "requests": {"path": path},
            "status": 403, "code": "AuthorizationFailed"});
        let narrow_role = user.cloud.inject(from_value(fault).unwrap());
        let said = user.destroy().await.unwrap_err();
        if extends_role {
            assert!(said.contains("add `*/read` to their role"), "{said}");
            assert!(user.cloud.remove_fault(narrow_role));
        } else {
            assert!(said.contains(&format!("delete --name {name}`")), "{said}");
            let path = format!("{group}?api-version=1");
            user.request(Method::DELETE, &path, &Value::Null).await;
        }
        assert_eq!(user.destroy().await, Ok(()));
    }
}

#[tokio::test]
async fn advice_on_an_unreachable_endpoint_helps() {
    let mut user = User::new(CloudVendor::Hetzner, "hetzner").await;
    user.stranger = FakeHttpServer::start(|_| FakeReaction::Cut).await;
    user.take("endpoint=<stranger>", "").await;
    let said = user.apply().await.unwrap_err();
    assert!(said.contains("can reach the endpoint"), "{said}");
    user.take("endpoint=<url> apply", "").await;
}

#[tokio::test]
async fn advice_on_a_deleted_network_helps() {
    let user = User::new(CloudVendor::Hetzner, "hetzner").await;
    let (adapter, all) = (user.open().unwrap(), user.resources());
    for verb in [Verb::Create, Verb::Delete] {
        user.call(&*adapter, verb, &all[0]).await.unwrap();
    }
    let outcome = user.call(&*adapter, Verb::Create, &all[2]).await;
    let said = outcome.unwrap_err();
    assert!(said.contains("was deleted: run again"), "{said}");
    assert_eq!(user.apply().await, Ok(()));
}

#[tokio::test]
async fn advice_frees_the_name_of_a_placement_group() {
    for method in [Method::PUT, Method::DELETE] {
        let user = User::new(CloudVendor::Hetzner, "hetzner").await;
        let group = json!({"name": "shop-w-spread1", "type": "spread"});
        let made = user
            .request(Method::POST, "/placement_groups", &group)
            .await;
        let said = user.apply().await.unwrap_err();
        assert!(said.contains("rename or delete it"), "{said}");
        let path = format!("/placement_groups/{}", made["placement_group"]["id"]);
        user.request(method, &path, &json!({"name": "other"})).await;
        assert_eq!(user.apply().await, Ok(()));
    }
}
