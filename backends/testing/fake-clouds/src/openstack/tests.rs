//! Tests the model without sockets; each test sets the time.

use crate::faults::{VendorFault, VendorFaultVerb};
use crate::test_account::VendorTestAccount;
use crate::wire::{VendorRequest, VendorResponse};
use crate::{CloudVendor, FakeCloudSettings};
use serde_json::{Value, json};

/// A project with a token.
struct TestProject {
    account: VendorTestAccount,
    token: String,
}

impl TestProject {
    fn new() -> Self {
        let settings = FakeCloudSettings {
            token: Some("secret".to_owned()),
            ..FakeCloudSettings::new(CloudVendor::OpenStack)
        };
        let account = VendorTestAccount::with(&settings);
        let token = String::new();
        let mut project = Self { account, token };
        let (status, response) = project.log_in("wrong");
        assert_eq!((status, response), (401, None));
        let (status, response) = project.log_in("secret");
        assert_eq!(status, 201);
        project.token = response.expect("a token");
        project
    }

    fn send(&mut self, method: &str, path: &str, body: &Value) -> VendorResponse {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let mut headers = vec![("host".to_owned(), "cloud".to_owned())];
        if !self.token.is_empty() {
            headers.push(("x-auth-token".to_owned(), self.token.clone()));
        }
        let request = VendorRequest {
            method: method.to_owned(),
            path: path.to_owned(),
            query: pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            headers: headers.into_iter().collect(),
            body: body.to_string().into_bytes(),
        };
        self.account.handle(&request)
    }

    fn log_in(&mut self, password: &str) -> (u16, Option<String>) {
        let user = json!({"name": "a", "domain": {"id": "default"}, "password": password});
        let identity = json!({"methods": ["password"], "password": {"user": user}});
        let body = json!({"auth": {"identity": identity}});
        let response = self.send("POST", "/identity/v3/auth/tokens", &body);
        let mut headers = response.headers.into_iter();
        let token = headers.find(|(name, _)| *name == "x-subject-token");
        (response.status, token.map(|(_, token)| token))
    }

    fn request(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let response = self.send(method, path, body);
        (response.status, response.body.unwrap_or_default())
    }

    /// Creates a Neutron object and returns it.
    fn create(&mut self, path: &str, kind: &str, fields: &Value) -> Value {
        let path = format!("/network/v2.0/{path}");
        let (status, mut response) = self.request("POST", &path, &json!({ kind: fields }));
        assert_eq!(status, 201, "{response}");
        response[kind].take()
    }

    /// Creates a server and returns its path.
    fn create_server(&mut self, spec: &Value) -> String {
        let (status, created) = self.request("POST", "/compute/v2.1/servers", spec);
        assert_eq!(status, 202, "{created}");
        let id = created["server"]["id"].as_str().unwrap();
        format!("/compute/v2.1/servers/{id}")
    }

    /// Creates a network with a subnet and a port. Returns the port, and the request for a server that uses it.
    fn prepare_server(&mut self) -> (Value, Value) {
        let network = self.create("networks", "network", &json!({"name": "inner"}))["id"].take();
        let subnet = json!({"network_id": network, "ip_version": 4, "cidr": "10.0.0.0/24"});
        let subnet = self.create("subnets", "subnet", &subnet);
        assert_eq!(subnet["gateway_ip"], "10.0.0.1");
        let port = self.create("ports", "port", &json!({"network_id": network}));
        assert_eq!(port["fixed_ips"][0]["ip_address"], "10.0.0.2");
        let (_, images) = self.request("GET", "/image/v2/images?name=debian-12", &Value::Null);
        let server = json!({
            "name": "a",
            "flavorRef": "2",
            "imageRef": images["images"][0]["id"],
            "networks": [{"port": port["id"]}],
        });
        (port, json!({ "server": server }))
    }
}

#[test]
fn a_server_becomes_active_with_the_address_of_its_port() {
    let mut project = TestProject::new();
    let (port, spec) = project.prepare_server();
    let path = project.create_server(&spec);
    assert_eq!(
        project.request("GET", &path, &Value::Null).1["server"]["status"],
        "BUILD"
    );
    // The port is taken now.
    assert_eq!(
        project.request("POST", "/compute/v2.1/servers", &spec).0,
        409
    );
    project.account.wait(600);
    let (_, shown) = project.request("GET", &path, &Value::Null);
    assert_eq!(shown["server"]["status"], "ACTIVE");
    assert_eq!(shown["server"]["addresses"]["inner"][0]["addr"], "10.0.0.2");
    let network = format!(
        "/network/v2.0/networks/{}",
        port["network_id"].as_str().unwrap()
    );
    let (status, refusal) = project.request("DELETE", &network, &Value::Null);
    assert_eq!(
        (status, &refusal["NeutronError"]["type"]),
        (409, &json!("NetworkInUse"))
    );
    assert_eq!(project.request("DELETE", &path, &Value::Null).0, 204);
    project.account.wait(600);
    assert_eq!(project.request("GET", &path, &Value::Null).0, 404);
}

#[test]
fn a_floating_address_needs_a_router() {
    let mut project = TestProject::new();
    let (port, _) = project.prepare_server();
    let path = "/network/v2.0/networks?router:external=true";
    let (_, external) = project.request("GET", path, &Value::Null);
    let external = external["networks"][0]["id"].clone();
    let floating = json!({"floating_network_id": external, "port_id": port["id"]});
    let body = json!({ "floatingip": floating });
    let (status, refusal) = project.request("POST", "/network/v2.0/floatingips", &body);
    assert_eq!(status, 404, "{refusal}");
    let gateway = json!({"external_gateway_info": {"network_id": external}});
    let router = project.create("routers", "router", &gateway);
    let path = format!("/network/v2.0/routers/{}", router["id"].as_str().unwrap());
    let subnet = json!({"subnet_id": port["fixed_ips"][0]["subnet_id"]});
    let add = format!("{path}/add_router_interface");
    assert_eq!(project.request("PUT", &add, &subnet).0, 200);
    assert_eq!(project.request("PUT", &add, &subnet).0, 400, "it has one");
    let created = project.create("floatingips", "floatingip", &floating);
    assert_eq!(created["fixed_ip_address"], "10.0.0.2");
    let remove = format!("{path}/remove_router_interface");
    assert_eq!(project.request("PUT", &remove, &subnet).0, 409);
    assert_eq!(project.request("DELETE", &path, &Value::Null).0, 409);
}

#[test]
fn a_sold_out_cloud_accepts_a_server_that_fails() {
    let mut project = TestProject::new();
    let (_, spec) = project.prepare_server();
    let quota = VendorFault {
        limit: Some(0),
        times: Some(1),
        ..VendorFault::new(VendorFaultVerb::Quota)
    };
    project.account.inject(quota);
    let (status, refusal) = project.request("POST", "/compute/v2.1/servers", &spec);
    assert_eq!((status, &refusal["forbidden"]["code"]), (403, &json!(403)));
    let sold_out = VendorFault::new(VendorFaultVerb::StockOut);
    project.account.inject(sold_out);
    let path = project.create_server(&spec);
    let (_, shown) = project.request("GET", &path, &Value::Null);
    let why = shown["server"]["fault"]["message"]
        .as_str()
        .unwrap_or_default();
    assert!(why.starts_with("No valid host was found"), "{shown}");
    assert_eq!(project.request("DELETE", &path, &Value::Null).0, 204);
    assert_eq!(project.request("GET", &path, &Value::Null).0, 404);
}

#[test]
fn unknown_fields_are_refused() {
    let mut project = TestProject::new();
    let body = json!({"network": {"labels": "a"}});
    let (status, refusal) = project.request("POST", "/network/v2.0/networks", &body);
    assert_eq!(status, 400, "{refusal}");
    let (_, mut spec) = project.prepare_server();
    spec["server"]["labels"] = json!({});
    let (status, refusal) = project.request("POST", "/compute/v2.1/servers", &spec);
    assert_eq!((status, &refusal["badRequest"]["code"]), (400, &json!(400)));
}

#[test]
fn versions_are_shown_without_a_token() {
    let mut project = TestProject::new();
    project.token.clear();
    let cases = [
        ("/identity/v3", "/version/id", "v3.14"),
        ("/identity", "/versions/values/0/status", "stable"),
        ("/compute/v2.1/", "/version/version", "2.93"),
        (
            "/network/",
            "/versions/0/links/0/href",
            "http://cloud/network/v2.0/",
        ),
        ("/image", "/versions/0/id", "v2.15"),
    ];
    for (path, field, value) in cases {
        let (status, shown) = project.request("GET", path, &Value::Null);
        assert_eq!(status, 200, "{path}: {shown}");
        assert_eq!(shown.pointer(field), Some(&json!(value)), "{shown}");
    }
    for path in ["/identity/v2.0", "/network/v2.0/networks"] {
        assert_eq!(project.request("GET", path, &Value::Null).0, 401, "{path}");
    }
}

#[test]
fn a_server_in_a_network_gets_a_port_that_is_deleted_with_it() {
    let mut project = TestProject::new();
    let (port, mut spec) = project.prepare_server();
    let wall = project.create(
        "security-groups",
        "security_group",
        &json!({"name": "wall"}),
    );
    spec["server"]["networks"] = json!([{"uuid": port["network_id"]}]);
    spec["server"]["security_groups"] = json!([{"name": "wall"}]);
    let (status, created) = project.request("POST", "/compute/v2.1/servers", &spec);
    assert_eq!(status, 202, "{created}");
    let id = created["server"]["id"].as_str().unwrap();
    let ports = format!("/network/v2.0/ports?device_id={id}");
    let (_, shown) = project.request("GET", &ports, &Value::Null);
    assert_eq!(shown["ports"][0]["security_groups"][0], wall["id"]);
    let path = format!("/compute/v2.1/servers/{id}");
    assert_eq!(project.request("DELETE", &path, &Value::Null).0, 204);
    project.account.wait(600);
    let (_, left) = project.request("GET", "/network/v2.0/ports", &Value::Null);
    assert_eq!(left["ports"], json!([port]));
}
