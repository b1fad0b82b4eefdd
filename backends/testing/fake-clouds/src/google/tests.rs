//! Tests the model without sockets; each test sets the time.

use crate::faults::{VendorFault, VendorFaultVerb};
use crate::test_account::VendorTestAccount;
use crate::{CloudVendor, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use serde_json::{Value, json};

const NETWORKS: &str = "/projects/lab/global/networks";
const SUBNETS: &str = "/projects/lab/regions/europe-west3/subnetworks";
const FIREWALLS: &str = "/projects/lab/global/firewalls";
const INSTANCES: &str = "/projects/lab/zones/europe-west3-a/instances";

/// Returns a project with the network `net` and its subnet.
fn project_with_subnet() -> VendorTestAccount {
    let mut project = VendorTestAccount::with(&FakeCloudSettings::new(CloudVendor::Google));
    let subnet = json!({
        "name": "net", "network": "global/networks/net", "ipCidrRange": "10.0.0.0/24",
    });
    start_operation(
        &mut project,
        NETWORKS,
        &json!({"name": "net", "autoCreateSubnetworks": false}),
    );
    let (status, response) = project.request("POST", SUBNETS, &subnet);
    assert_eq!(status, 400, "the network is not ready: {response}");
    project.wait(60);
    start_operation(&mut project, SUBNETS, &subnet);
    project.wait(60);
    project
}

/// Sends a request that starts an operation, and returns the operation.
fn start_operation(project: &mut VendorTestAccount, path: &str, body: &Value) -> Value {
    let (status, operation) = project.request("POST", path, body);
    assert_eq!(
        (status, &operation["status"]),
        (200, &json!("RUNNING")),
        "{operation}"
    );
    operation
}

/// Waits for an operation to finish, and returns its final state.
fn wait_for(project: &mut VendorTestAccount, operation: &Value) -> Value {
    project.wait(600);
    let link = operation["selfLink"].as_str().unwrap();
    let (_, path) = link.split_once("/compute/v1").unwrap();
    let finished = project.get(path);
    assert_eq!(finished["status"], "DONE");
    finished
}

fn instance(name: &str) -> Value {
    json!({
        "name": name,
        "machineType": "zones/europe-west3-a/machineTypes/e2-medium",
        "disks": [{"boot": true, "initializeParams": {
            "sourceImage": "projects/debian-cloud/global/images/family/debian-12",
        }}],
        "networkInterfaces": [{
            "subnetwork": "regions/europe-west3/subnetworks/net",
            "accessConfigs": [{"type": "ONE_TO_ONE_NAT"}],
        }],
    })
}

#[test]
fn a_request_id_makes_one_instance() {
    let mut project = project_with_subnet();
    let path = format!("{INSTANCES}?requestId=5ca1ab1e-0000-4000-8000-000000000001");
    let operation = start_operation(&mut project, &path, &instance("a"));
    let again = start_operation(&mut project, &path, &instance("a"));
    assert_eq!(operation["id"], again["id"]);
    let (status, response) = project.request("POST", INSTANCES, &instance("a"));
    let reason = &response["error"]["errors"][0]["reason"];
    assert_eq!((status, reason), (409, &json!("alreadyExists")));
    let instance_path = format!("{INSTANCES}/a");
    assert_eq!(project.get(&instance_path)["status"], "PROVISIONING");
    assert_eq!(
        wait_for(&mut project, &operation)["targetId"],
        project.get(&instance_path)["id"]
    );
    let shown = project.get(&instance_path);
    assert_eq!(shown["status"], "RUNNING");
    assert_eq!(shown["networkInterfaces"][0]["networkIP"], "10.0.0.2");
    let (status, _) = project.request("DELETE", &format!("{SUBNETS}/net"), &Value::Null);
    assert_eq!(status, 400, "it is in use");
    assert_eq!(project.status("DELETE", &instance_path), 200);
    assert_eq!(project.status("DELETE", &instance_path), 400);
    project.wait(600);
    assert_eq!(project.status("GET", &instance_path), 404);
    // A repeated request is not executed again, even after the deletion.
    assert_eq!(
        project.request("POST", &path, &instance("a")).1["id"],
        operation["id"]
    );
}

#[test]
fn a_shortage_fails_the_operation_after_the_response() {
    let mut project = project_with_subnet();
    let quota = VendorFault {
        limit: Some(0),
        ..VendorFault::new(VendorFaultVerb::Quota)
    };
    let cases = [
        (quota, "QUOTA_EXCEEDED"),
        (
            VendorFault::new(VendorFaultVerb::StockOut),
            "ZONE_RESOURCE_POOL_EXHAUSTED",
        ),
        (
            VendorFault::new(VendorFaultVerb::FailedBuild),
            "INTERNAL_ERROR",
        ),
    ];
    for (fault, code) in cases {
        let id = project.inject(fault);
        let operation = start_operation(&mut project, INSTANCES, &instance("a"));
        let finished = wait_for(&mut project, &operation);
        assert_eq!(finished["error"]["errors"][0]["code"], code);
        project.faults.remove(id);
        assert_eq!(project.get(INSTANCES).get("items"), None);
    }
}

#[test]
fn invalid_requests_are_refused() {
    let mut project = project_with_subnet();
    let rule = |ranges: Value| {
        json!({
            "name": "a", "network": "global/networks/net", "sourceRanges": ranges,
            "allowed": [{"IPProtocol": "tcp", "ports": ["22"]}],
        })
    };
    let with = |name: &str, value: Value| {
        let mut body = instance("a");
        body[name] = value;
        body
    };
    let cases = [
        (FIREWALLS, rule(json!(["0.0.0.0/0", "::/0"])), 400),
        (FIREWALLS, rule(json!(["anywhere"])), 400),
        (INSTANCES, with("name", json!("A_b")), 400),
        (
            INSTANCES,
            with("machineType", json!("zones/a/machineTypes/cx23")),
            400,
        ),
        (
            INSTANCES,
            with("labels", json!({"quorate.dev/uid": "1"})),
            400,
        ),
        (INSTANCES, with("networkInterfaces", json!([])), 400),
        (
            SUBNETS,
            json!({"name": "b", "network": "global/networks/b"}),
            404,
        ),
    ];
    for (path, body, expected) in cases {
        let (status, response) = project.request("POST", path, &body);
        assert_eq!(status, expected, "{body}: {response}");
    }
    start_operation(&mut project, FIREWALLS, &rule(json!(["192.0.2.0/24"])));
    let (_, response) = project.request("DELETE", &format!("{NETWORKS}/net"), &Value::Null);
    let reason = &response["error"]["errors"][0]["reason"];
    assert_eq!(reason, "resourceInUseByAnotherResource");
}

#[test]
fn a_deleted_instance_stays_listed_only_in_its_zone() {
    let mut project = project_with_subnet();
    let operation = start_operation(&mut project, INSTANCES, &instance("a"));
    wait_for(&mut project, &operation);
    project.inject(VendorFault {
        lag: Some(Duration(Span::from_secs(1_000_000))),
        ..VendorFault::new(VendorFaultVerb::StaleList)
    });
    let instance_path = format!("{INSTANCES}/a");
    assert_eq!(project.status("DELETE", &instance_path), 200);
    project.wait(600);
    assert_eq!(project.status("GET", &instance_path), 404);
    assert_eq!(project.get(INSTANCES)["items"][0]["name"], "a");
    let other_zone = project.get("/projects/lab/zones/europe-west3-b/instances");
    assert_eq!(other_zone["items"], Value::Null);
}
