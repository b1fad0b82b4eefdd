//! Checks the fake DigitalOcean's responses against the vendor's OpenAPI document.

use crate::client::request;
use crate::openapi::OpenApiContract;
use crate::start;
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f me@here";

/// Sends requests and validates each response.
struct DigitalOceanWalk {
    cloud: FakeCloud,
    contract: OpenApiContract,
}

impl DigitalOceanWalk {
    async fn send(&mut self, method: &str, path: &str, body: Value, status: u16) -> Value {
        let path = format!("/v2{path}");
        let reply = request(&self.cloud, method, &path, &body).await;
        assert_eq!(reply.status, status, "{method} {path}: {:#}", reply.body);
        self.contract.check(method, &path, &reply);
        reply.body
    }

    async fn get(&mut self, path: &str, status: u16) -> Value {
        self.send("GET", path, Value::Null, status).await
    }

    fn finish_actions(&self) {
        self.cloud.skip(Span::from_secs(600));
    }

    /// Creates an object, sends an invalid request, and reads and lists the object. Returns its path.
    async fn check_object(
        &mut self,
        plural: &str,
        singular: &str,
        body: Value,
        status: u16,
    ) -> String {
        let path = format!("/{plural}");
        let response = self.send("POST", &path, body, status).await;
        self.send("POST", &path, json!({}), 422).await;
        let id = match &response[singular]["id"] {
            Value::String(id) => id.clone(),
            id => id.to_string(),
        };
        self.get(&path, 200).await;
        self.get(&format!("{path}?per_page=1&page=1"), 200).await;
        let url = format!("{path}/{id}");
        self.get(&url, 200).await;
        url
    }

    async fn check_droplets(&mut self, vpc: &str, key: &str) -> String {
        let id = |path: &str| path.rsplit('/').next().expect("a path").to_owned();
        let droplet = json!({
            "name": "d", "region": "fra1", "size": "s-1vcpu-1gb", "image": "debian-12-x64",
            "vpc_uuid": id(vpc), "ssh_keys": [id(key).parse::<u64>().expect("a number")],
            "tags": ["web"], "user_data": "#cloud-config\n",
        });
        let url = self.check_object("droplets", "droplet", droplet, 202).await;
        self.finish_actions();
        let shown = self.get(&url, 200).await;
        assert_eq!(shown["droplet"]["status"], "active");
        for kind in ["power_off", "power_on", "reboot", "power_cycle"] {
            let path = format!("{url}/actions");
            let action = self.send("POST", &path, json!({ "type": kind }), 201).await;
            self.get(&format!("/actions/{}", action["action"]["id"]), 200)
                .await;
            self.finish_actions();
        }
        self.get(&format!("{url}/actions"), 200).await;
        self.get("/droplets?tag_name=web", 200).await;
        self.get("/droplets?name=d", 200).await;
        self.get(&format!("{vpc}/members"), 200).await;
        url
    }

    async fn check_tags(&mut self, droplet: &str) {
        let id = droplet.rsplit('/').next().expect("a path");
        let on = json!({"resources": [{"resource_id": id, "resource_type": "droplet"}]});
        self.send("POST", "/tags", json!({"name": "blue"}), 201)
            .await;
        self.send("POST", "/tags/blue/resources", on.clone(), 204)
            .await;
        self.get("/tags/blue", 200).await;
        self.get("/tags", 200).await;
        self.send("DELETE", "/tags/blue/resources", on, 204).await;
        self.send("DELETE", "/tags/blue", Value::Null, 204).await;
        self.get("/tags/blue", 404).await;
    }
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn digitalocean_responses_match_the_openapi_document() {
    let Some(contract) = OpenApiContract::read("digitalocean/do-trimmed.json", None) else {
        return;
    };
    let settings = FakeCloudSettings {
        speed: 20.0,
        rate_limit: Some((1_000_000, Span::from_us(1))),
        ..FakeCloudSettings::new(CloudVendor::DigitalOcean)
    };
    let cloud = start(settings).await;
    let mut walk = DigitalOceanWalk { cloud, contract };
    for path in ["/regions", "/sizes", "/images", "/images/debian-12-x64"] {
        walk.get(path, 200).await;
    }
    walk.get("/images/windows-95", 404).await;
    let first = json!({"name": "first", "region": "fra1"});
    let first = walk.check_object("vpcs", "vpc", first, 201).await;
    let vpc = json!({"name": "net", "region": "fra1", "ip_range": "10.0.0.0/24"});
    let vpc = walk.check_object("vpcs", "vpc", vpc, 201).await;
    let renamed = json!({"name": "net-2", "description": "ours"});
    walk.send("PUT", &vpc, renamed, 200).await;
    walk.send("PATCH", &vpc, json!({"name": "net"}), 200).await;
    let key = json!({"name": "me", "public_key": KEY});
    let key = walk.check_object("account/keys", "ssh_key", key, 201).await;
    let droplet = walk.check_droplets(&vpc, &key).await;
    let rule = json!({"protocol": "tcp", "ports": "22", "sources": {"addresses": ["::/0"]}});
    let firewall = json!({"name": "wall", "inbound_rules": [rule], "tags": ["web"]});
    let wall = walk
        .check_object("firewalls", "firewall", firewall.clone(), 202)
        .await;
    walk.send("PUT", &wall, firewall, 200).await;
    walk.check_tags(&droplet).await;
    walk.send("DELETE", &vpc, Value::Null, 409).await;
    walk.send("DELETE", &first, Value::Null, 403).await;
    for url in [&droplet, &wall, &vpc, &key] {
        walk.send("DELETE", url, Value::Null, 204).await;
        walk.finish_actions();
        walk.get(url, 404).await;
    }
    let checked = walk.contract.checked.len();
    assert!(checked >= 45, "{checked}: {:#?}", walk.contract.checked);
    walk.cloud.stop().await.expect("it stops");
}
