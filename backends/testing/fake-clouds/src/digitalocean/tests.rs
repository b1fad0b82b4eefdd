//! Tests the model without sockets; each test sets the time.

use crate::faults::{VendorFault, VendorFaultVerb};
use crate::test_account::VendorTestAccount;
use crate::{CloudVendor, FakeCloudSettings};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

fn account() -> VendorTestAccount {
    VendorTestAccount::with(&FakeCloudSettings::new(CloudVendor::DigitalOcean))
}

fn droplet(name: &str) -> Value {
    json!({"name": name, "region": "fra1", "size": "s-1vcpu-1gb", "image": "debian-12-x64"})
}

fn vpc(name: &str, block: &str) -> Value {
    json!({"name": name, "region": "fra1", "ip_range": block})
}

/// Creates two VPCs and returns the id of the second, which is not the default.
fn create_vpcs(project: &mut VendorTestAccount) -> Value {
    project.create("/vpcs", &json!({"name": "first", "region": "fra1"}));
    project.create("/vpcs", &vpc("net", "10.0.0.0/24"))["vpc"]["id"].clone()
}

#[test]
fn a_droplet_becomes_active_and_can_be_deleted() {
    let mut project = account();
    let mut body = droplet("a");
    body["vpc_uuid"] = create_vpcs(&mut project);
    body["tags"] = json!(["web"]);
    let created = project.create("/droplets", &body);
    assert_eq!(created["droplet"]["status"], "new");
    assert_eq!(created["droplet"]["networks"]["v4"], json!([]));
    let path = format!("/droplets/{}", created["droplet"]["id"]);
    let (status, response) = project.request("DELETE", &path, &Value::Null);
    assert_eq!(
        (status, &response["id"]),
        (422, &json!("unprocessable_entity"))
    );
    project.wait(600);
    let shown = project.get(&path);
    assert_eq!(shown["droplet"]["status"], "active");
    let nets = &shown["droplet"]["networks"]["v4"];
    assert_eq!(nets[0]["ip_address"], "10.0.0.2");
    let public = nets[1]["ip_address"].as_str().expect("an address");
    assert!(public.starts_with("127.17."), "{public} is on loopback");
    assert_eq!(project.status("DELETE", &path), 204);
    assert_eq!(project.get(&path)["droplet"]["locked"], true);
    project.wait(600);
    assert_eq!(project.status("GET", &path), 404);
    // The droplet's tags remain.
    assert_eq!(project.get("/tags/web")["tag"]["resources"]["count"], 0);
}

#[test]
fn a_repeated_request_makes_a_second_droplet() {
    let mut project = account();
    create_vpcs(&mut project);
    for _ in 0..2 {
        project.create("/droplets", &droplet("twin"));
    }
    let found = project.get("/droplets?name=TWIN");
    assert_eq!(found["meta"]["total"], 2);
    let created = project.cloud.account().creation_counts();
    assert_eq!(created[&("droplet".to_owned(), "twin".to_owned())], 2);
}

#[test]
fn the_first_vpc_of_a_region_is_its_default() {
    let mut project = account();
    let net = create_vpcs(&mut project);
    let all = project.get("/vpcs");
    let first = format!("/vpcs/{}", all["vpcs"][0]["id"].as_str().unwrap());
    let net = format!("/vpcs/{}", net.as_str().unwrap());
    assert_eq!(project.status("DELETE", &first), 403);
    let (status, _) = project.request("PATCH", &net, &json!({"default": true}));
    assert_eq!(status, 200);
    assert_eq!(project.status("DELETE", &first), 204);
    assert_eq!(project.status("DELETE", &net), 403);
}

#[test]
fn create_vpc_refuses_taken_names_and_ranges() {
    let mut project = account();
    create_vpcs(&mut project);
    let cases = [
        (vpc("net", "10.9.0.0/24"), 409),
        (vpc("b", "10.0.0.0/20"), 422),
        (vpc("b", "8.8.8.0/24"), 422),
        (vpc("b", "10.9.0.0/15"), 422),
        (vpc("b", "10.9.0.0/29"), 422),
        (vpc("a_b", "10.9.0.0/24"), 422),
    ];
    for (body, expected) in cases {
        let (status, response) = project.request("POST", "/vpcs", &body);
        assert_eq!(status, expected, "{body}: {response}");
    }
    project.create("/vpcs", &vpc("b", "10.9.0.0/24"));
}

#[test]
fn a_deleted_tag_is_removed_from_droplets_and_firewalls() {
    let mut project = account();
    create_vpcs(&mut project);
    let rule = json!({"protocol": "icmp", "sources": {"addresses": ["0.0.0.0/0"]}});
    let fw = json!({"name": "fw", "inbound_rules": [rule], "tags": ["web"]});
    let (status, _) = project.request("POST", "/firewalls", &fw);
    assert_eq!(status, 422, "the tag does not exist");
    let mut tagged = droplet("a");
    tagged["tags"] = json!(["web"]);
    project.create("/droplets", &tagged);
    let fw = project.create("/firewalls", &fw);
    assert_eq!(fw["firewall"]["tags"], json!(["web"]));
    assert_eq!(project.get("/droplets?tag_name=Web")["meta"]["total"], 1);
    assert_eq!(project.status("DELETE", "/tags/web"), 204);
    assert_eq!(project.get("/firewalls")["firewalls"][0]["tags"], json!([]));
    assert_eq!(project.get("/droplets")["droplets"][0]["tags"], json!([]));
}

#[test]
fn faults_are_reported_with_digitaloceans_messages() {
    let mut project = account();
    create_vpcs(&mut project);
    let quota = VendorFault {
        limit: Some(0),
        ..VendorFault::new(VendorFaultVerb::Quota)
    };
    let sold_out = VendorFault::new(VendorFaultVerb::StockOut);
    for (fault, words) in [(quota, "droplet limit"), (sold_out, "not available")] {
        let id = project.inject(fault);
        let (status, response) = project.request("POST", "/droplets", &droplet("a"));
        project.faults.remove(id);
        let message = response["message"].as_str().unwrap_or_default();
        assert!(status == 422 && message.contains(words), "{message}");
    }
    project.inject(VendorFault::new(VendorFaultVerb::FailedBuild));
    let created = project.create("/droplets", &droplet("a"));
    project.wait(600);
    let action = &created["links"]["actions"][0]["id"];
    let action = project.get(&format!("/actions/{action}"));
    assert_eq!(action["action"]["status"], "errored");
}

#[test]
fn requests_are_limited_per_minute() {
    let mut project = account();
    let count_allowed = |project: &mut VendorTestAccount| {
        let mut count = 0;
        while project.status("GET", "/regions") == 200 {
            count += 1;
        }
        count
    };
    assert_eq!(count_allowed(&mut project), 250);
    let response = project.send("GET", "/regions", Some("token"), Vec::new());
    let limit = response
        .headers
        .iter()
        .find(|(name, _)| *name == "ratelimit-limit");
    assert_eq!((response.status, limit.unwrap().1.as_str()), (429, "5000"));
    project.now += Span::from_secs(60);
    assert_eq!(count_allowed(&mut project), 250);
}

#[test]
fn requests_without_a_token_are_refused() {
    let mut project = account();
    for bearer in [None, Some("")] {
        let response = project.send("GET", "/droplets", bearer, Vec::new());
        assert_eq!(response.status, 401);
    }
}
