//! Checks our requests against the vendor's OpenAPI document, and parses the vendor's recorded responses. Both come
//! from `$QUORATE_SPECS/hetzner`.

use super::*;
use crate::hetzner::offers::{ServerType, image_offer};
use quorate_model::call::MachineState;
use quorate_testing::openapi::{read, specs_dir, violations};
use quorate_vendor_http::http::typed;

/// Returns the OpenAPI document, patched with later changes to the API.
fn openapi_document(dir: &std::path::Path) -> Value {
    let mut document = read(&dir.join("hcloud.json"));
    let patch = read(&dir.join("hcloud-drift.patch.json"));
    let patch: json_patch::Patch = serde_json::from_value(patch).unwrap();
    json_patch::patch(&mut document, &patch).unwrap();
    document
}

/// All requests that the adapter can send.
async fn all_requests() -> Vec<ReceivedRequest> {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    let desired = [network("10.0.0.0/24"), firewall(&[80, 443]), machine(1)];
    adapter.preflight(&desired).await;
    let snapshot = machine_of(9, "fsn1", "cx23", "4711");
    adapter.preflight(&[snapshot]).await;
    project.create_all(&adapter).await;
    project.alter("networks", |network| network["subnets"] = json!([]));
    project.alter("firewalls", |firewall| firewall["applied_to"] = json!([]));
    for resource in [network("10.0.0.0/24"), firewall(&[443])] {
        let updated = send_call(&adapter, Verb::Update, &resource).await;
        assert_eq!(updated, Ok(Reply::Done));
    }
    project.alter("servers", |server| server["status"] = json!("off"));
    for verb in [Verb::Start, Verb::Restart] {
        assert_eq!(
            send_call(&adapter, verb, &desired[2]).await,
            Ok(Reply::Done)
        );
    }
    for verb in [Verb::Create, Verb::Delete] {
        let outcome = send_call(&adapter, verb, &machine_with_disk(2)).await;
        outcome.unwrap();
    }
    listed(&adapter).await;
    adapter.owners().await.unwrap();
    for resource in desired.iter().rev() {
        observed(send_call(&adapter, Verb::Await, resource).await);
        let deleted = send_call(&adapter, Verb::Delete, resource).await;
        assert_eq!(deleted, Ok(Reply::Done));
    }
    project.fake.requests()
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn hetzner_requests_match_the_openapi_document() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let document = openapi_document(&dir);
    let requests = all_requests().await;
    let mut shapes = BTreeSet::new();
    for request in &requests {
        assert_eq!(violations(request, &document), Vec::<String>::new());
        let path = request.path.replace(|c: char| c.is_ascii_digit(), "");
        shapes.insert(format!("{} {path}", request.method));
    }
    assert!(shapes.len() >= 25, "{shapes:#?}");
}

#[tokio::test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn violations_finds_wrong_requests() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let document = openapi_document(&dir);
    let requests = all_requests().await;
    let post_request = |path: &str| {
        let mut found = requests
            .iter()
            .filter(|it| it.method == "POST" && it.path == path);
        found.next().cloned().unwrap()
    };
    let change = |change: &dyn Fn(&mut ReceivedRequest)| {
        let mut server = post_request("/v1/servers");
        change(&mut server);
        violations(&server, &document)
    };
    assert_eq!(change(&|_| {}), Vec::<String>::new());
    let wrong: [&dyn Fn(&mut ReceivedRequest); 6] = [
        &|it| it.body["bogus"] = json!(1),
        &|it| it.body["public_net"]["enable_ipv5"] = json!(true),
        &|it| it.body["networks"] = json!(["name"]),
        &|it| it.body["labels"]["a"] = json!("no spaces here"),
        &|it| drop(it.body.as_object_mut().unwrap().remove("image")),
        &|it| it.path = "/v1/datacenters".to_owned(),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        assert!(!change(wrong).is_empty(), "change {index} is not found");
    }
}

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn recorded_responses_are_read() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let fixture = |name: &str| read(&dir.join("fixtures").join(format!("{name}.json")));
    let check = |collection: ApiCollection, name: &str, value: &Value| {
        let read = CloudObject::parse::<HetznerApi>(value.clone());
        let read = read.unwrap_or_else(|error| panic!("{name}: {error}"));
        let result = match collection {
            HetznerApi::MACHINES => HetznerApi::machine(&read).map(drop),
            HetznerApi::NETWORKS => HetznerApi::machine_cidr(&read).map(drop),
            HetznerApi::FIREWALLS => HetznerApi::rules(&read).map(drop),
            TYPES => typed::<ServerType>(value).map(drop),
            HetznerApi::REGIONS => HetznerApi::region(value).map(drop),
            _ => Ok(()),
        };
        assert!(result.is_ok(), "{name}: {result:?}");
    };
    let each = |collection: ApiCollection, name: &str| {
        let response = fixture(name);
        let all = response[collection.plural].as_array().unwrap();
        assert!(!all.is_empty(), "{name}");
        all.iter().for_each(|value| check(collection, name, value));
    };
    let one = |collection: ApiCollection, name: &str| {
        check(collection, name, &fixture(name)[collection.singular])
    };
    for name in [
        "servers.response_simple_server",
        "servers.response_full_server",
        "servers.response_create_simple_server",
        "servers.response_update_server",
    ] {
        one(HetznerApi::MACHINES, name);
    }
    for name in [
        "networks.network_response",
        "networks.network_create_response",
        "networks.response_update_network",
    ] {
        one(HetznerApi::NETWORKS, name);
    }
    for name in [
        "firewalls.firewall_response",
        "firewalls.response_create_firewall",
        "firewalls.response_update_firewall",
    ] {
        one(HetznerApi::FIREWALLS, name);
    }
    one(TYPES, "server_types.server_type_response");
    each(HetznerApi::MACHINES, "servers.response_simple_servers");
    each(HetznerApi::NETWORKS, "networks.two_networks_response");
    each(HetznerApi::FIREWALLS, "firewalls.two_firewalls_response");
    each(HetznerApi::KEYS, "ssh_keys.two_ssh_keys_response");
    each(
        PLACEMENT_GROUPS,
        "placement_groups.two_placement_groups_response",
    );
    each(TYPES, "server_types.two_server_types_response");
    each(HetznerApi::REGIONS, "locations.two_locations_response");
    let image = image_offer(typed(&fixture("images.image1")).unwrap());
    assert!(image.ready && image.architecture.is_some(), "{image:?}");
    // A running action is not a failed one.
    let actions = fixture("firewalls.response_set_rules");
    assert_eq!(HetznerApi::failed_action(&actions), None);
    let action = json!({ "action": fixture("unit.action1_running") });
    assert_eq!(HetznerApi::failed_action(&action), None);
}

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn a_recorded_server_has_state_addresses_type_and_image() {
    let Some(dir) = specs_dir("hetzner") else {
        return;
    };
    let path = dir.join("fixtures/servers.response_simple_server.json");
    let view = HetznerApi::machine(&parse_object(read(&path)["server"].clone())).unwrap();
    assert_eq!(view.state, MachineState::Running);
    assert_eq!(view.public, Some("1.2.3.4".parse().unwrap()));
    assert_eq!(view.private, Some("10.1.1.5".parse().unwrap()));
    assert_eq!(view.machine_type.as_deref(), Some("cx11"));
    assert_eq!(view.image.as_deref(), Some("ubuntu-20.04"));
}
