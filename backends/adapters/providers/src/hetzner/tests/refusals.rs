//! Tests how the adapter classifies the error responses to each request.

use super::*;

#[tokio::test]
async fn create_maps_each_refusal_to_its_class() {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable, Unknown};
    let (project, _) = FakeProject::with_machine().await;
    let table = [
        (401, "unauthorized", Auth),
        (403, "forbidden", Auth),
        (403, "resource_limit_exceeded", Quota),
        (412, "resource_unavailable", Capacity),
        (503, "placement_error", Capacity),
        (409, "uniqueness_error", Exists),
        (423, "locked", Busy),
        (409, "conflict", Busy),
        (429, "rate_limit_exceeded", Retryable),
        (503, "maintenance", Retryable),
        (503, "unavailable", Retryable),
        (422, "invalid_input", Invalid),
        (400, "json_error", Invalid),
        (404, "not_found", NotFound),
        (504, "timeout", Unknown),
        (502, "bad_gateway", Unknown),
        (500, "service_error", Unknown),
        (500, "a code of 2027", Unknown),
    ];
    for (status, code, expected) in table {
        // Use a new adapter, because one that has hit a rate limit would wait.
        let adapter = project.adapter(1);
        project.refuse("POST /servers", status, code);
        let result = send_call(&adapter, Verb::Create, &machine(2)).await;
        assert_eq!(class(&result), expected, "{status} {code}");
    }
    project.accept_all();
    assert_eq!(project.count("servers"), 1);
}

#[tokio::test]
async fn delete_reports_a_protected_or_locked_server() {
    let (project, adapter) = FakeProject::with_machine().await;
    let id = project.objects_in("servers")[0]["id"].to_string();
    let request = format!("DELETE /servers/{id}");
    project.refuse(&request, 403, "protected");
    let kept = send_call(&adapter, Verb::Delete, &machine(1)).await;
    assert_eq!(class(&kept), ErrorClass::Invalid);
    let detail = kept.unwrap_err().detail;
    assert!(detail.contains("disable-protection"), "{detail}");
    project.refuse(&request, 423, "locked");
    let kept = send_call(&adapter, Verb::Delete, &machine(1)).await;
    assert_eq!(class(&kept), ErrorClass::Busy);
    project.refuse(&request, 404, "not_found");
    let gone = send_call(&adapter, Verb::Delete, &machine(1)).await;
    assert_eq!(gone, Ok(Reply::Done), "another process deleted it");
    project.alter("servers", |server| server["status"] = json!("deleting"));
    project.refuse(&request, 423, "locked");
    let going = send_call(&adapter, Verb::Delete, &machine(1)).await;
    assert_eq!(going, Ok(Reply::Done), "its deletion is in progress");
}

#[tokio::test]
async fn create_reports_an_action_that_failed_at_once() {
    let (project, adapter) = FakeProject::with_machine().await;
    let error = json!({"code": "resource_unavailable", "message": "sold out"});
    let action = json!({"command": "create_server", "status": "error", "error": error});
    let response = json!({"server": {}, "action": action, "next_actions": []});
    project.respond_with("POST /servers", 201, response);
    let result = send_call(&adapter, Verb::Create, &machine(2)).await;
    assert_eq!(class(&result), ErrorClass::Capacity);
}

#[tokio::test]
async fn an_unreadable_response_has_an_unknown_outcome() {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    for response in [
        json!({}),
        json!({"network": {"id": 5, "name": "x", "ip_range": "y"}}),
    ] {
        project.respond_with("POST /networks", 201, response);
        let result = send_call(&adapter, Verb::Create, &network("10.0.0.0/24")).await;
        assert_eq!(class(&result), ErrorClass::Unknown);
    }
}

#[tokio::test]
async fn create_refuses_missing_networks_and_spot_machines() {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    let early = send_call(&adapter, Verb::Create, &machine(1)).await;
    assert_eq!(class(&early), ErrorClass::NotFound);
    project.create_all(&adapter).await;
    let error = json!({"code": "not_found", "message": "SSH key not found"});
    project.respond_with("POST /servers", 404, json!({ "error": error }));
    let result = send_call(&adapter, Verb::Create, &machine(2)).await;
    assert_eq!(
        class(&result),
        ErrorClass::Busy,
        "the next attempt creates the key"
    );
    let mut spot = (*machine(3)).clone();
    if let ResourceSpec::Machine { spot, .. } = &mut spot.spec {
        *spot = true;
    }
    let result = send_call(&adapter, Verb::Create, &Arc::new(spot)).await;
    assert_eq!(class(&result), ErrorClass::Invalid);
}

#[tokio::test]
async fn calls_of_other_adapters_are_refused() {
    let project = FakeProject::start().await;
    let adapter = project.adapter(1);
    for verb in [Verb::Probe, Verb::Drain, Verb::Init] {
        let done = send_call(&adapter, verb, &machine(1)).await;
        assert_eq!(class(&done), ErrorClass::Invalid);
    }
    let mut record = call(Verb::Create, &machine(1));
    record.kind = Kind::RecordSet;
    assert_eq!(class(&adapter.call(&record).await), ErrorClass::Invalid);
    assert!(project.fake.requests().is_empty());
}
