//! Tests the model without sockets; each test sets the time.

use crate::FakeCloudSettings;
use crate::faults::{VendorFault, VendorFaultVerb};
use crate::test_account::VendorTestAccount;
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Percent};
use serde_json::{Value, json};

mod faults;
mod refusals;

impl VendorTestAccount {
    fn new() -> Self {
        Self::with(&FakeCloudSettings::new(crate::CloudVendor::Hetzner))
    }

    fn create_network(&mut self) -> u64 {
        let body = json!({"name": "net", "ip_range": "10.0.0.0/16", "subnets": [
            {"type": "cloud", "ip_range": "10.0.1.0/24", "network_zone": "eu-central"},
        ]});
        id(&self.create("/networks", &body)["network"])
    }

    fn create_server(&mut self, name: &str) -> u64 {
        id(&self.create("/servers", &server(name))["server"])
    }

    fn wait_until_running(&mut self, server: u64) {
        self.wait(600);
        let shown = self.get(&format!("/servers/{server}"));
        assert_eq!(shown["server"]["status"], "running");
    }
}

fn id(entity: &Value) -> u64 {
    entity["id"].as_u64().expect("it has an id")
}

fn server(name: &str) -> Value {
    json!({"name": name, "server_type": "cx23", "image": "ubuntu-24.04", "location": "fsn1"})
}

/// Returns the request for the server `a`, with one field replaced.
fn server_with(field: &str, value: Value) -> Value {
    let mut body = server("a");
    body[field] = value;
    body
}

fn code(body: &Value) -> &str {
    body["error"]["code"].as_str().unwrap_or("no error")
}

#[test]
fn a_new_server_runs_after_its_actions() {
    let mut project = VendorTestAccount::new();
    let network = project.create_network();
    let mut body = server("a");
    body["networks"] = json!([network]);
    body["user_data"] = json!("#cloud-config\n");
    let created = project.create("/servers", &body);
    let path = format!("/servers/{}", id(&created["server"]));
    assert_eq!(created["server"]["status"], "initializing");
    assert_eq!(created["server"]["private_net"], json!([]));
    assert_eq!(created["action"]["status"], "running");
    let next = created["next_actions"].as_array().expect("a list");
    let commands = next
        .iter()
        .map(|action| action["command"].as_str().unwrap_or_default());
    assert_eq!(
        commands.collect::<Vec<_>>(),
        ["attach_to_network", "start_server"]
    );
    let mut seen = vec!["initializing".to_owned()];
    for _ in 0..120 {
        project.wait(1);
        let shown = project.get(&path)["server"].clone();
        let status = shown["status"].as_str().expect("a word").to_owned();
        let busy = shown["locked"] == true;
        assert_eq!(busy, status != "running", "it is locked until it runs");
        if seen.last() != Some(&status) {
            seen.push(status);
        }
    }
    assert_eq!(seen, ["initializing", "starting", "running"]);
    let shown = project.get(&path)["server"].clone();
    assert_eq!(shown["private_net"][0]["ip"], "10.0.1.1");
    assert_eq!(shown["public_net"]["ipv4"]["ip"], "127.16.0.2");
    let ids = format!("/actions?id={}&id={}", id(&created["action"]), id(&next[1]));
    let actions = project.get(&ids)["actions"].clone();
    assert_eq!(actions[0]["status"], "success");
    assert_eq!(
        (&actions[1]["progress"], actions.as_array().map(Vec::len)),
        (&json!(100), Some(2))
    );
    let objects = project.objects();
    let object = objects
        .iter()
        .find(|object| object.kind == "server")
        .expect("it is there");
    assert_eq!(object.user_data.as_deref(), Some("#cloud-config\n"));
}

#[test]
fn the_name_of_a_deleted_server_can_be_used_again() {
    let mut project = VendorTestAccount::new();
    let first = project.create_server("a");
    let path = format!("/servers/{first}");
    let (status, body) = project.request("DELETE", &path, &Value::Null);
    assert_eq!((status, code(&body)), (423, "locked"), "it is being made");
    project.wait_until_running(first);
    let (status, body) = project.request("DELETE", &path, &Value::Null);
    assert_eq!(
        (status, &body["action"]["status"]),
        (200, &json!("running"))
    );
    let deletion = id(&body["action"]);
    assert_eq!(project.get(&path)["server"]["status"], "deleting");
    let (status, body) = project.request("POST", "/servers", &server("a"));
    assert_eq!((status, code(&body)), (409, "uniqueness_error"));
    project.wait(300);
    assert_eq!(project.status("GET", &path), 404);
    let actions = project.get(&format!("/servers/actions?id={deletion}"));
    assert_eq!(actions["actions"][0]["status"], "success");
    assert!(
        project.objects().is_empty(),
        "its addresses are deleted, too"
    );
    let second = project.create_server("a");
    assert_ne!(first, second);
    assert_eq!(
        project.cloud.account().creation_counts()[&("server".to_owned(), "a".to_owned())],
        2
    );
}

#[test]
fn power_commands_change_the_status() {
    let mut project = VendorTestAccount::new();
    let server = project.create_server("a");
    project.wait_until_running(server);
    let path = format!("/servers/{server}");
    let mut run = |command: &str, secs: u64| {
        project.create(&format!("{path}/actions/{command}"), &Value::Null);
        let at_once = project.get(&path)["server"]["status"].clone();
        project.wait(secs);
        (at_once, project.get(&path)["server"]["status"].clone())
    };
    assert_eq!(run("poweroff", 5), (json!("stopping"), json!("off")));
    assert_eq!(run("poweron", 5), (json!("starting"), json!("running")));
    assert_eq!(run("reboot", 5), (json!("running"), json!("running")));
    assert_eq!(
        run("shutdown", 2),
        (json!("running"), json!("running")),
        "the guest takes time"
    );
    assert_eq!(
        run("poweron", 60),
        (json!("running"), json!("running")),
        "a newer command wins"
    );
    assert_eq!(run("shutdown", 20), (json!("running"), json!("off")));
}

#[test]
fn delete_network_detaches_its_servers() {
    let mut project = VendorTestAccount::new();
    let network = project.create_network();
    let body = server_with("networks", json!([network]));
    let server = id(&project.create("/servers", &body)["server"]);
    project.wait_until_running(server);
    let path = format!("/networks/{network}");
    assert_eq!(project.get(&path)["network"]["servers"], json!([server]));
    assert_eq!(project.status("DELETE", &path), 204);
    let shown = project.get(&format!("/servers/{server}"));
    assert_eq!(shown["server"]["private_net"], json!([]));
}

#[test]
fn attach_gives_each_server_its_own_address() {
    let mut project = VendorTestAccount::new();
    let network = project.create_network();
    let mut taken = Vec::new();
    for name in ["a", "b"] {
        let id = project.create_server(name);
        project.wait_until_running(id);
        let path = format!("/servers/{id}/actions/attach_to_network");
        project.create(&path, &json!({"network": network}));
        project.wait(5);
        let shown = project.get(&format!("/servers/{id}"));
        taken.push(shown["server"]["private_net"][0]["ip"].clone());
        let (status, body) = project.request("POST", &path, &json!({"network": network}));
        assert_eq!((status, code(&body)), (422, "server_already_attached"));
    }
    assert_eq!(taken, ["10.0.1.1", "10.0.1.2"]);
    let third = project.create_server("c");
    project.wait_until_running(third);
    let path = format!("/servers/{third}/actions/attach_to_network");
    let request = json!({"network": network, "ip": "10.0.1.2"});
    let (status, body) = project.request("POST", &path, &request);
    assert_eq!((status, code(&body)), (422, "ip_not_available"));
    project.create(&path, &json!({"network": network, "ip": "10.0.1.9"}));
}

#[test]
fn delete_refuses_a_firewall_in_use() {
    let mut project = VendorTestAccount::new();
    let server = project.create_server("a");
    let rules = json!([{"direction": "in", "protocol": "tcp", "port": "22",
        "source_ips": ["0.0.0.0/0", "::/0"]}]);
    let on = json!([{"type": "server", "server": {"id": server}}]);
    let body = json!({"name": "fw", "rules": rules, "apply_to": on});
    let created = project.create("/firewalls", &body);
    let path = format!("/firewalls/{}", id(&created["firewall"]));
    let public = |project: &mut VendorTestAccount| {
        let shown = project.get(&format!("/servers/{server}"));
        shown["server"]["public_net"]["firewalls"].clone()
    };
    assert_eq!(public(&mut project)[0]["status"], "pending");
    project.wait(5);
    assert_eq!(public(&mut project)[0]["status"], "applied");
    let (status, body) = project.request("DELETE", &path, &Value::Null);
    assert_eq!((status, code(&body)), (422, "resource_in_use"));
    let apply = format!("{path}/actions/apply_to_resources");
    let (status, body) = project.request("POST", &apply, &json!({"apply_to": on}));
    assert_eq!((status, code(&body)), (422, "firewall_already_applied"));
    let remove = format!("{path}/actions/remove_from_resources");
    project.create(&remove, &json!({"remove_from": on}));
    assert_eq!(public(&mut project), json!([]));
    assert_eq!(project.status("DELETE", &path), 204);
}

#[test]
fn label_selector_applies_a_firewall() {
    let mut project = VendorTestAccount::new();
    let on = json!([{"type": "label_selector", "label_selector": {"selector": "role=web"}}]);
    let created = project.create("/firewalls", &json!({"name": "fw", "apply_to": on}));
    let path = format!("/firewalls/{}", id(&created["firewall"]));
    let body = server_with("labels", json!({"role": "web"}));
    let server = id(&project.create("/servers", &body)["server"]);
    let applied = project.get(&path)["firewall"]["applied_to"].clone();
    assert_eq!(
        applied[0]["applied_to_resources"][0]["server"]["id"],
        server
    );
    let remove = json!({"remove_from": [{"type": "server", "server": {"id": server}}]});
    let remove_path = format!("{path}/actions/remove_from_resources");
    let (status, body) = project.request("POST", &remove_path, &remove);
    assert_eq!(
        (status, code(&body)),
        (422, "firewall_managed_by_label_selector")
    );
    project.request("PUT", &format!("/servers/{server}"), &json!({"labels": {}}));
    let applied = project.get(&path)["firewall"]["applied_to"].clone();
    assert_eq!(applied[0]["applied_to_resources"], json!([]));
}

#[test]
fn requests_beyond_the_rate_limit_are_refused() {
    let mut project = VendorTestAccount::with(&FakeCloudSettings {
        rate_limit: Some((3, Span::from_secs(1))),
        ..FakeCloudSettings::new(crate::CloudVendor::Hetzner)
    });
    let request = |project: &mut VendorTestAccount| {
        let response = project.send("GET", "/servers", Some("t"), Vec::new());
        let header = |name: &str| {
            let mut all = response.headers.iter();
            all.find(|(n, _)| *n == name)
                .map(|(_, value)| value.clone())
                .expect("it is there")
        };
        let numbers = [header("ratelimit-remaining"), header("ratelimit-reset")];
        (
            response.status,
            numbers.map(|text| text.parse::<u64>().expect("a number")),
        )
    };
    let zero = 1_790_000_000;
    assert_eq!(request(&mut project), (200, [2, zero + 1]));
    assert_eq!(request(&mut project), (200, [1, zero + 2]));
    assert_eq!(request(&mut project), (200, [0, zero + 3]));
    assert_eq!(request(&mut project), (429, [0, zero + 3]));
    project.wait(1);
    assert_eq!(request(&mut project), (200, [0, zero + 4]));
}

#[test]
fn build_times_depend_on_the_seed() {
    let build_time = |seed: u64| {
        let mut project = VendorTestAccount::with(&FakeCloudSettings {
            seed,
            ..FakeCloudSettings::new(crate::CloudVendor::Hetzner)
        });
        let server = project.create_server("a");
        (0..600_u64)
            .find(|_| {
                project.now += Span::from_ms(100);
                project.get(&format!("/servers/{server}"))["server"]["status"] == "running"
            })
            .expect("it runs within a minute")
    };
    assert_eq!(build_time(1), build_time(1));
    assert!((2..12).any(|seed| build_time(seed) != build_time(1)));
}
