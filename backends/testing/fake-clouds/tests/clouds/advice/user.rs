//! A user with a home directory, environment variables, a manifest, and an account at a fake cloud.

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

pub(super) const TOKEN: &str = "hunter2";

/// Something that a user does. In values and files, `<token>`, `<rsa-key>` and `<home>` stand for the user's own,
/// `<url>` and `<address>` for those of the fake cloud, and `<stranger>` for the URL of another server.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// Sets an environment variable if the name is in capitals, and otherwise a field of the manifest.
    Set(&'static str, &'static str),
    Unset(&'static str),
    /// Writes a file in the home directory. One in `bin/` without an extension is a shell script.
    Write(&'static str, &'static str),
    /// Runs a command whose program is in `bin/`.
    Run(&'static str),
    /// Changes to an empty account with this limit of machines.
    Quota(u32),
    /// Begins a fault of the cloud, given as JSON.
    Fault(&'static str),
    Apply,
    Destroy,
    All(&'static [Step]),
}

/// A vendor, and the steps after which `apply` succeeds there.
pub(super) struct Account {
    pub(super) vendor: CloudVendor,
    /// The type of provider in manifests.
    pub(super) kind: &'static str,
    pub(super) setup: &'static [Step],
}

fn message(problem: PreflightProblem) -> String {
    let PreflightProblem { what, fix } = problem;
    format!("{what}; {fix}\n")
}

async fn cloud(vendor: CloudVendor, machines: Option<u32>) -> FakeCloud {
    let settings = FakeCloudSettings {
        token: Some(TOKEN.to_owned()),
        speed: 300.0,
        machines,
        ..FakeCloudSettings::new(vendor)
    };
    fixture::cloud(settings).await
}

pub(super) struct User {
    vendor: CloudVendor,
    pub(super) cloud: FakeCloud,
    /// A server that is not the vendor's API.
    pub(super) stranger: FakeHttpServer,
    home: TempDir,
    settings: BTreeMap<String, String>,
}

impl User {
    pub(super) async fn new(account: &Account) -> Self {
        let vendor = account.vendor;
        let mut user = Self {
            vendor,
            cloud: cloud(vendor, None).await,
            stranger: FakeHttpServer::start(|_| FakeReaction::json(400, &Value::Null)).await,
            home: tempfile::tempdir().unwrap(),
            settings: BTreeMap::new(),
        };
        let common = [
            Step::Set("provider", account.kind),
            Step::Set("PATH", "<home>/bin"),
            Step::Set("cluster", "shop"),
            Step::Set("uid", "1"),
            Step::Set("count", "1"),
            Step::Set("cidr", "10.0.0.0/24"),
        ];
        user.take(&common).await;
        user.take(account.setup).await;
        user
    }

    fn expand(&self, text: &str) -> String {
        text.replace("<rsa-key>", &json!(RSA_KEY).to_string())
            .replace("<token>", TOKEN)
            .replace("<url>", &self.cloud.endpoint())
            .replace("<address>", &self.cloud.address().to_string())
            .replace("<stranger>", &self.stranger.url())
            .replace("<home>", self.home.path().to_str().unwrap())
    }

    fn get(&self, name: &str) -> Option<String> {
        self.settings.get(name).map(|value| self.expand(value))
    }

    pub(super) async fn take(&mut self, steps: &[Step]) {
        for step in steps {
            match *step {
                Step::Set(name, value) => {
                    drop(self.settings.insert(name.to_owned(), value.to_owned()))
                }
                Step::Unset(name) => drop(self.settings.remove(name)),
                Step::Write(file, text) => self.write(file, &self.expand(text)),
                Step::Run(command) => self.run(command),
                Step::Quota(limit) => self.cloud = cloud(self.vendor, Some(limit)).await,
                Step::Fault(json) => {
                    self.cloud.begin(serde_json::from_str(json).unwrap());
                }
                Step::Apply => self.apply().await.unwrap(),
                Step::Destroy => self.destroy().await.unwrap(),
                Step::All(steps) => Box::pin(self.take(steps)).await,
            }
        }
    }

    fn run(&self, command: &str) {
        let mut words = command.split(' ');
        let program = self.home.path().join("bin").join(words.next().unwrap());
        let output = Command::new(program).args(words).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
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

    pub(super) fn open(&self) -> Result<Arc<dyn ProviderAdapter>, String> {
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
        // No test may fall back to the real vendor. At OpenStack the address is part of the login.
        let fallback = (self.vendor != CloudVendor::OpenStack).then(|| self.stranger.url());
        let endpoint = quorate_providers::endpoint(provider.kind, &user).or(fallback);
        let uid = self.settings["uid"].parse().unwrap();
        let mut instance = ProviderInstance::new(&self.settings["cluster"], uid, provider, secret);
        instance.regions.extend(self.get("region"));
        instance.ssh_keys.push(HostKey::generate().public);
        quorate_providers::open(instance, endpoint).map_err(message)
    }

    /// A network, a firewall, and the machines.
    pub(super) fn resources(&self) -> Vec<Arc<Resource>> {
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

    pub(super) async fn call(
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
    pub(super) async fn apply(&self) -> Result<(), String> {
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

    pub(super) async fn destroy(&self) -> Result<(), String> {
        let adapter = self.open()?;
        for resource in self.resources().iter().rev() {
            self.call(&*adapter, Verb::Delete, resource).await?;
        }
        Ok(())
    }

    /// Sends a request as the vendor's own program does.
    pub(super) async fn request(&self, method: Method, path: &str, body: &Value) -> Value {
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
