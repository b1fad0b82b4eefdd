//! Checks the fake Hetzner Cloud's responses against the vendor's OpenAPI document.

use crate::client::request;
use crate::openapi::OpenApiContract;
use crate::start;
use quorate_fake_clouds::{
    CloudVendor, FakeCloud, FakeCloudSettings, VendorFault, VendorFaultVerb,
};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// Sends requests and validates each response.
struct HetznerWalk {
    cloud: FakeCloud,
    contract: OpenApiContract,
}

impl HetznerWalk {
    async fn send(&mut self, method: &str, path: &str, body: Value, status: u16) -> Value {
        let reply = request(&self.cloud, method, path, &body).await;
        assert_eq!(reply.status, status, "{method} {path}: {:#}", reply.body);
        self.contract.check(method, path, &reply);
        reply.body
    }

    async fn get(&mut self, path: &str, status: u16) -> Value {
        self.send("GET", path, Value::Null, status).await
    }

    fn finish_actions(&self) {
        self.cloud.skip(Span::from_secs(600));
    }

    async fn check_offers(&mut self) {
        for plural in ["locations", "server_types", "images"] {
            let all = self.get(&format!("/{plural}"), 200).await;
            let path = format!("/{plural}/{}", all[plural][0]["id"]);
            self.get(&path, 200).await;
            self.get(&format!("/{plural}/7777777"), 404).await;
        }
    }

    /// Creates, reads, lists and updates an object. Returns its ID.
    async fn check_object(&mut self, plural: &str, singular: &str, body: Value) -> Value {
        let path = format!("/{plural}");
        let created = self.send("POST", &path, body.clone(), 201).await;
        self.send("POST", &path, body.clone(), 409).await;
        self.send("POST", &path, json!({}), 422).await;
        let id = created[singular]["id"].clone();
        let url = format!("/{plural}/{id}");
        self.get(&url, 200).await;
        self.send("PUT", &url, json!({"labels": {"a": "b"}}), 200)
            .await;
        self.get(&format!("{path}?label_selector=a=b&sort=id:desc"), 200)
            .await;
        self.finish_actions();
        id
    }

    async fn act(&mut self, url: &str, command: &str, body: Value) {
        let path = format!("{url}/actions/{command}");
        self.send("POST", &path, body, 201).await;
        self.finish_actions();
        self.get(&format!("{url}/actions"), 200).await;
    }
}

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f me@here";

/// The IDs of the objects that a server needs.
struct ServerDependencies {
    network: Value,
    key: Value,
    group: Value,
    address: Value,
    firewall: Value,
}

impl HetznerWalk {
    async fn dependencies(&mut self) -> ServerDependencies {
        let subnet = json!({"type": "cloud", "network_zone": "eu-central"});
        let network = json!({"name": "net", "ip_range": "10.0.0.0/16", "subnets": [subnet]});
        let key = json!({"name": "me", "public_key": KEY});
        let group = json!({"name": "g", "type": "spread"});
        let address = json!({"name": "ip", "type": "ipv4", "location": "fsn1"});
        let rules = json!([{"direction": "in", "protocol": "icmp", "source_ips": ["::/0"]}]);
        let firewall = json!({"name": "fw", "rules": rules});
        ServerDependencies {
            network: self.check_object("networks", "network", network).await,
            key: self.check_object("ssh_keys", "ssh_key", key).await,
            group: self
                .check_object("placement_groups", "placement_group", group)
                .await,
            address: self
                .check_object("primary_ips", "primary_ip", address)
                .await,
            firewall: self.check_object("firewalls", "firewall", firewall).await,
        }
    }

    async fn check_volumes(&mut self) {
        let volume = json!({"name": "v", "size": 10, "location": "fsn1"});
        let created = self.send("POST", "/volumes", volume.clone(), 201).await;
        self.send("POST", "/volumes", volume, 409).await;
        let url = format!("/volumes/{}", created["volume"]["id"]);
        self.finish_actions();
        self.send("PUT", &url, json!({"labels": {"a": "b"}}), 200)
            .await;
        self.get("/volumes", 200).await;
        self.get(&url, 200).await;
        self.send("DELETE", &url, Value::Null, 204).await;
    }

    async fn check_servers(&mut self, ids: &ServerDependencies) -> String {
        let server = json!({
            "name": "s", "server_type": "cx23", "image": "debian-12", "location": "fsn1",
            "networks": [ids.network], "ssh_keys": [ids.key], "placement_group": ids.group,
            "firewalls": [{"firewall": ids.firewall}], "public_net": {"ipv4": ids.address},
        });
        let server = self.check_object("servers", "server", server).await;
        let plain = json!({"name": "p", "server_type": "cax11", "image": "debian-13"});
        self.send("POST", "/servers", plain, 201).await;
        let url = format!("/servers/{server}");
        for command in ["poweroff", "poweron", "reboot", "reset", "shutdown"] {
            self.act(&url, command, Value::Null).await;
        }
        self.act(&url, "remove_from_placement_group", Value::Null)
            .await;
        let group = json!({"placement_group": ids.group});
        self.act(&url, "add_to_placement_group", group).await;
        let network = json!({"network": ids.network});
        self.act(&url, "detach_from_network", network.clone()).await;
        self.act(&url, "attach_to_network", network).await;
        let protection = |on: bool| json!({"delete": on, "rebuild": on});
        self.act(&url, "change_protection", protection(true)).await;
        self.send("DELETE", &url, Value::Null, 423).await;
        self.act(&url, "change_protection", protection(false)).await;
        url
    }

    async fn check_networks(&mut self, url: &str) {
        let route = json!({"destination": "10.100.0.0/24", "gateway": "10.0.0.9"});
        self.act(url, "add_route", route.clone()).await;
        self.act(url, "delete_route", route).await;
        let block = "10.0.9.0/24";
        let more = json!({"type": "cloud", "ip_range": block, "network_zone": "us-east"});
        self.act(url, "add_subnet", more).await;
        self.act(url, "delete_subnet", json!({"ip_range": block}))
            .await;
        self.act(url, "change_ip_range", json!({"ip_range": "10.0.0.0/15"}))
            .await;
        self.act(url, "change_protection", json!({"delete": false}))
            .await;
    }

    async fn check_firewalls(&mut self, url: &str) {
        let on = json!([{"type": "label_selector", "label_selector": {"selector": "a"}}]);
        self.act(url, "set_rules", json!({"rules": []})).await;
        self.act(url, "apply_to_resources", json!({"apply_to": on}))
            .await;
        self.get(url, 200).await;
        self.send("DELETE", url, Value::Null, 422).await;
        self.act(url, "remove_from_resources", json!({"remove_from": on}))
            .await;
    }

    async fn check_deletion(&mut self, url: &str) {
        // Slow the deletion down, so that it is still in progress during the next requests.
        let slow = self.cloud.inject(VendorFault {
            factor: Some(10_000.0),
            ..VendorFault::new(VendorFaultVerb::Slow)
        });
        let deleted = self.send("DELETE", url, Value::Null, 200).await;
        let action = &deleted["action"]["id"];
        self.get(url, 200).await;
        self.get(&format!("/actions/{action}"), 200).await;
        self.get(&format!("/actions?id={action}"), 200).await;
        self.get("/servers/actions", 200).await;
        self.cloud.remove_fault(slow);
        self.cloud.skip(Span::from_secs(10_000_000));
        self.get(url, 404).await;
    }
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn hetzner_responses_match_the_openapi_document() {
    let drift = Some("hetzner/hcloud-drift.patch.json");
    let Some(contract) = OpenApiContract::read("hetzner/hcloud.json", drift) else {
        return;
    };
    let settings = FakeCloudSettings {
        speed: 100.0,
        rate_limit: Some((1_000_000, Span::from_us(1))),
        ..FakeCloudSettings::new(CloudVendor::Hetzner)
    };
    let cloud = start(settings).await;
    let mut walk = HetznerWalk { cloud, contract };
    walk.check_offers().await;
    walk.check_volumes().await;
    let ids = walk.dependencies().await;
    let server = walk.check_servers(&ids).await;
    let network = format!("/networks/{}", ids.network);
    walk.check_networks(&network).await;
    let firewall = format!("/firewalls/{}", ids.firewall);
    walk.check_firewalls(&firewall).await;
    walk.check_deletion(&server).await;
    let rest = [
        firewall,
        network,
        format!("/ssh_keys/{}", ids.key),
        format!("/placement_groups/{}", ids.group),
        format!("/primary_ips/{}", ids.address),
    ];
    for url in rest {
        walk.send("DELETE", &url, Value::Null, 204).await;
    }
    let checked = walk.contract.checked.len();
    assert!(checked >= 70, "{checked}: {:#?}", walk.contract.checked);
    walk.cloud.stop().await.expect("it stops");
}
