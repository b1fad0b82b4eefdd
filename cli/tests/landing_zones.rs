//! Tests the manifest of the company accounts guide against simulated clouds that enforce their vendors' landing zones.
//!
//! A script stands in for ssh and the machines. It cannot run kubeadm, so the machines only form a mesh.

use crate::harness::{assert_exit, exits_with};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::stopped_machines::{AZURE_VERSION, apply, azure_machine, google_machine, with_machines};
use serde_json::{Value, json};

const GUIDE: &str = include_str!("../../docs/guides/company-accounts.md");
const LANDING_ZONES: [&str; 3] = ["aws", "gcp", "azure"];

fn documented_text() -> &'static str {
    let (_, rest) = GUIDE.split_once("```yaml\n").unwrap();
    rest.split_once("```").unwrap().0
}

/// Returns the guide's manifest without Kubernetes.
fn documented_manifest() -> Value {
    let loaded = quorate_manifest::manifest::load(documented_text().as_bytes(), None);
    let mut manifest = loaded.manifest.expect("the guide's manifest is valid");
    let spec = &mut manifest.spec;
    (spec.kubernetes, spec.failover) = (None, None);
    spec.load_balancers.clear();
    spec.dns.clear();
    spec.node_pools
        .iter_mut()
        .for_each(|pool| pool.roles.clear());
    let mut manifest = serde_json::to_value(manifest).unwrap();
    manifest["spec"]["ssh"]["credentials"] = json!({"file": "key"});
    manifest
}

fn start(manifest: &Value) -> SimulatedClouds {
    let mut clouds = SimulatedClouds::of(&[], 1, "faults: []");
    for vendor in LANDING_ZONES {
        clouds.serve(vendor, 1, &["--landing-zone"]);
    }
    clouds.serve("hetzner", 1, &[]);
    with_machines(&clouds);
    write(&clouds, manifest);
    clouds
}

fn write(clouds: &SimulatedClouds, manifest: &Value) {
    std::fs::write(clouds.dir().join("shop.yaml"), manifest.to_string()).unwrap();
}

fn converge(clouds: &SimulatedClouds) {
    exits_with(0, &mut apply(clouds));
}

fn inspect(clouds: &SimulatedClouds, vendor: &str, what: &str) -> Value {
    serde_json::from_str(&clouds.send(vendor, &format!("GET /_quorate/{what}"), "")).unwrap()
}

/// Returns the labels of the only machine at a vendor.
fn machine_labels(clouds: &SimulatedClouds, vendor: &str) -> Value {
    let objects = inspect(clouds, vendor, "things");
    let mut objects = objects["things"].as_array().unwrap().iter();
    let machine = objects.find(|it| it["kind"] == "instance" || it["kind"] == "virtualMachine");
    machine.unwrap()["labels"].clone()
}

/// Deletes the three private machines, as the owner of the accounts would.
fn delete_machines(clouds: &SimulatedClouds) {
    let instance = clouds.machines()[0].0;
    let terminate =
        format!("Action=TerminateInstances&Version=2016-11-15&InstanceId.1=i-{instance:017x}");
    clouds.send("aws", "POST /", &terminate);
    let google = google_machine(clouds, "shop-gcp-1");
    clouds.send("gcp", &format!("DELETE /compute/v1{google}"), "");
    let azure = azure_machine(clouds, "shop-azure-1");
    clouds.send("azure", &format!("DELETE {azure}?{AZURE_VERSION}"), "");
    for vendor in LANDING_ZONES {
        std::fs::remove_dir_all(clouds.dir().join(format!("machines/shop_{vendor}_1"))).unwrap();
    }
    let are_gone = || clouds.machines().iter().all(|it| it.1 == "terminated");
    quorate_testing::wait_until("the machines are gone", are_gone);
}

#[test]
fn documented_manifest_has_only_the_warnings_that_the_guide_explains() {
    let loaded = quorate_manifest::manifest::load(documented_text().as_bytes(), None);
    let mut findings = quorate_validate::validate(&loaded.manifest.unwrap());
    findings.retain(|it| it.code != "credentials-missing");
    let mut codes = Vec::from_iter(findings.iter().map(|it| it.code));
    codes.sort_unstable();
    codes.dedup();
    let expected = [
        "load-balancer-in-one-place",
        "no-jump-node",
        "relay-nodes-in-one-place",
    ];
    assert_eq!(codes, expected);
}

#[test]
fn documented_manifest_is_created_changed_repaired_and_destroyed() {
    let mut manifest = documented_manifest();
    let clouds = start(&manifest);
    let company = || LANDING_ZONES.map(|vendor| inspect(&clouds, vendor, "company"));
    let before = company();
    assert!(before.iter().all(|it| !it.is_null()));

    converge(&clouds);
    let machines = clouds.machines();
    assert_eq!(machines.len(), 3);
    for vendor in LANDING_ZONES {
        let listed = inspect(&clouds, vendor, "machines");
        assert_eq!(listed["machines"][0]["public"], Value::Null);
        let labels = machine_labels(&clouds, vendor);
        assert_eq!(labels["cost-center"], "shop", "{vendor}");
    }

    for provider in manifest["spec"]["providers"].as_array_mut().unwrap() {
        provider["tags"] = json!({"cost-center": "web", "team": "platform"});
    }
    manifest["spec"]["firewall"]["ports"] = json!([9100]);
    write(&clouds, &manifest);
    converge(&clouds);
    assert_eq!(clouds.machines(), machines);
    for vendor in LANDING_ZONES {
        let labels = machine_labels(&clouds, vendor);
        assert_eq!(
            [&labels["cost-center"], &labels["team"]],
            ["web", "platform"],
            "{vendor}"
        );
    }
    assert_eq!(company(), before);

    delete_machines(&clouds);
    converge(&clouds);
    let mut successors = clouds.machines();
    successors.retain(|(_, state)| state != "terminated");
    assert_eq!(successors.len(), 3);
    let mut pairs = successors.iter().zip(&machines);
    assert!(pairs.all(|(new, old)| new.0 != old.0));

    clouds.expect("destroy shop.yaml --yes", 0);
    assert_eq!(clouds.resources(), [""; 0]);
    assert_eq!(company(), before);
}

#[test]
fn manifest_without_the_settings_is_denied_before_anything_is_created() {
    let mut manifest = documented_manifest();
    for provider in manifest["spec"]["providers"].as_array_mut().unwrap() {
        let provider = provider.as_object_mut().unwrap();
        provider.retain(|field, _| !["tags", "regions", "osLogin"].contains(&field.as_str()));
    }
    for pool in manifest["spec"]["nodePools"].as_array_mut().unwrap() {
        let pool = pool.as_object_mut().unwrap();
        pool.retain(|field, _| !["publicAddress", "secureBoot"].contains(&field.as_str()));
    }
    let clouds = start(&manifest);
    let tested = clouds.run(&["providers", "test", "shop.yaml"]);
    for output in [tested, apply(&clouds).output().unwrap()] {
        let printed = assert_exit(&output, 1);
        let policies = [
            "service control policy",
            "vmExternalIpAccess",
            "Deny-Public-IP",
        ];
        for words in policies.into_iter().chain(["subnets", "publicAddress"]) {
            assert!(printed.contains(words), "{words} in {printed}");
        }
    }
    assert_eq!(clouds.resources(), [""; 0]);
}
