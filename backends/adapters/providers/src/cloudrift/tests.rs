use super::*;
use quorate_adapter_contract::Secret;
use quorate_model::call::MachineState::{Building, Error, Running, Stopped};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use quorate_vendor_http::UserEnvironment;
use std::sync::atomic::{AtomicUsize, Ordering};

fn open(credentials: &str, endpoint: &str) -> Result<CloudRiftAdapter, PreflightProblem> {
    let provider = serde_json::from_value(json!({"name": "rift", "type": "cloudrift"})).unwrap();
    let instance = ProviderInstance::new("shop", 1, provider, Some(Secret::new(credentials)));
    CloudRiftAdapter::new(instance, Some(endpoint.to_owned()))
}

fn running() -> Value {
    json!({
        "id": "a", "tags": ["quorate:1:rift:shop_w_1"], "status": "Active", "node_status": "Ready",
        "host_address": "127.0.0.9", "port_mappings": [],
        "virtual_machines": [{"ready": true, "state": "Running"}],
    })
}

fn listing(instances: &Value) -> FakeReaction {
    FakeReaction::json(200, &json!({"data": {"instances": instances}}))
}

async fn list(cloud: &CloudRiftAdapter) -> Result<Vec<Value>, ApiError> {
    CloudRiftApi::list_objects(cloud, &CloudRiftApi::MACHINES, &[]).await
}

#[tokio::test]
async fn credentials_are_a_key_or_an_object_with_a_team() {
    let server = FakeHttpServer::start(|_| listing(&json!([]))).await;
    let set = [("CLOUDRIFT_TOKEN", "hunter2\n"), ("CLOUDRIFT_TEAM_ID", "t")];
    let user = UserEnvironment::from_variables(&set);
    let variables = login::from_environment(&user).unwrap();
    for (text, team) in [
        ("\u{feff}hunter2\r\n", None),
        (r#"{"token": "hunter2", "teamid": ""}"#, None),
        (variables.as_str(), Some("t")),
    ] {
        list(&open(text, &server.url()).unwrap()).await.unwrap();
        let request = server.requests().pop().unwrap();
        assert_eq!(request.headers["x-api-key"], "hunter2");
        let scope = &request.body["data"]["selector"]["ByStatus"]["scope"];
        assert_eq!(scope["Teams"][0].as_str(), team);
    }
    for text in ["", "hunter2\nt", r#"{"token": "hunter2", "team": "t"}"#] {
        let problem = open(text, &server.url()).unwrap_err();
        assert!(!format!("{problem:?}").contains("hunter2"), "{problem:?}");
    }
}

#[test]
fn a_crash_is_no_error_and_only_a_reachable_host_proves_power_off() {
    let vm = |state: &str| json!([{"ready": false, "state": state}]);
    let stale = json!({"virtual_machines": vm("Shutoff"), "node_status": "NotResponding"});
    for (changes, state, powered_off) in [
        (json!({}), Running, false),
        (json!({"status": "Failed"}), Error, false),
        (json!({"status": "Migrating"}), Building, false),
        (json!({"host_address": null}), Building, false),
        (json!({"port_mappings": [[22, 57_001]]}), Building, false),
        (json!({"virtual_machines": []}), Building, false),
        (json!({"virtual_machines": vm("Running")}), Building, false),
        (json!({"virtual_machines": vm("Crashed")}), Stopped, false),
        (json!({"virtual_machines": vm("Shutoff")}), Stopped, true),
        (stale, Stopped, false),
    ] {
        let mut body = running();
        for (field, value) in changes.as_object().unwrap() {
            body[field] = value.clone();
        }
        let view = serde_json::from_value::<Instance>(body).unwrap().view(None);
        assert_eq!(
            (view.state, view.powered_off),
            (state, powered_off),
            "{changes}"
        );
    }
}

#[test]
fn the_environment_may_select_another_protocol_version_by_its_date() {
    let version = |text: &str| {
        let user = UserEnvironment::from_variables(&[("CLOUDRIFT_API_VERSION", text)]);
        let version = protocol::version_in(&user);
        protocol::check_version(&version).ok().map(|()| version)
    };
    assert_eq!(version("").as_deref(), Some("2026-10-12"));
    assert_eq!(version("2027-03-01\n").as_deref(), Some("2027-03-01"));
    assert_eq!(version("~upcoming"), None);
}

#[test]
fn an_empty_id_is_never_sent() {
    for id in ["", " "] {
        assert!(protocol::single_machine_request("instances/terminate", id).is_err());
    }
}

#[tokio::test]
async fn a_machine_that_a_list_omits_is_looked_up_by_its_id() {
    let count = AtomicUsize::new(0);
    let server = FakeHttpServer::start(move |request| {
        let by_id = request.body["data"]["selector"]["ById"] == json!(["a"]);
        if count.fetch_add(1, Ordering::Relaxed) == 0 || by_id {
            listing(&json!([running()]))
        } else {
            listing(&json!([]))
        }
    })
    .await;
    let cloud = open("hunter2", &server.url()).unwrap();
    for _ in 0..3 {
        assert_eq!(list(&cloud).await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn a_changed_api_is_an_error_and_not_an_empty_account() {
    let echo = format!("unsupported version hunter2 {}", "c2VjcmV0".repeat(99));
    let untagged = json!({"data": {"instances": [{"id": "a"}]}});
    for (status, body, expected) in [
        (400, echo, "upgrade Quorate"),
        (200, untagged.to_string(), "missing field `tags`"),
        (200, "{}".to_owned(), "missing field `data`"),
    ] {
        let server = FakeHttpServer::start(move |_| FakeReaction::text(status, body.clone())).await;
        let cloud = open("hunter2", &server.url()).unwrap();
        let detail = list(&cloud).await.unwrap_err().detail;
        assert!(detail.contains(expected), "{detail}");
        assert!(
            !detail.contains("hunter2") && !detail.contains("c2Vj"),
            "{detail}"
        );
    }
}

#[tokio::test]
async fn a_terminated_machine_exists_while_its_host_does_not_respond() {
    for (host, count) in [("Ready", 0), ("NotResponding", 1)] {
        let mut machine = running();
        machine["status"] = json!("Deactivating");
        machine["node_status"] = json!(host);
        let server = FakeHttpServer::start(move |_| listing(&json!([machine]))).await;
        let cloud = open("hunter2", &server.url()).unwrap();
        assert_eq!(list(&cloud).await.unwrap().len(), count);
    }
}
