//! Tests that each refusal has the vendor's status and error code.

use super::*;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f me@here";

#[test]
fn a_missing_or_wrong_token_is_refused() {
    let mut project = VendorTestAccount::with(&FakeCloudSettings {
        token: Some("right".to_owned()),
        ..FakeCloudSettings::new(crate::CloudVendor::Hetzner)
    });
    let mut get = |path: &str, bearer: Option<&str>| {
        let response = project.send("GET", path, bearer, Vec::new());
        (response.status, response.body.unwrap_or_default())
    };
    let refused = |message: &str| json!({"error": {"code": "unauthorized", "details": null, "message": message}});
    assert_eq!(get("/servers", None), (401, refused("token is required")));
    let wrong = refused("the token you have provided is invalid");
    assert_eq!(get("/servers", Some("wrong")), (401, wrong));
    assert_eq!(get("/servers", Some("right")).0, 200);
    assert_eq!(
        get("/nothing", None).0,
        404,
        "unknown paths come before the token"
    );
}

#[test]
fn create_server_names_the_invalid_field() {
    let no_addresses = json!({"enable_ipv4": false, "enable_ipv6": false});
    // The field to change, its value, and the field that the error names.
    let cases = [
        ("name", json!("a_b"), "name"),
        ("name", json!(null), "name"),
        ("server_type", json!("cx22"), "server_type"),
        ("image", json!("minix-3"), "image"),
        ("image", json!(103_908_130), "image"),
        ("location", json!("sin"), "server_type"),
        ("location", json!("mars"), "location"),
        ("user_data", json!("x".repeat(32 * 1024 + 1)), "user_data"),
        ("labels", json!({"a": "-"}), "labels"),
        ("labels", json!({"a": 1}), "labels"),
        ("networks", json!(["x"]), "networks"),
        ("start_after_create", json!("yes"), "start_after_create"),
        ("public_net", no_addresses, "public_net"),
    ];
    let mut project = VendorTestAccount::new();
    for (changed, value, field) in cases {
        let body = server_with(changed, value);
        let (status, response) = project.request("POST", "/servers", &body);
        assert_eq!((status, code(&response)), (422, "invalid_input"), "{body}");
        assert_eq!(
            response["error"]["details"]["fields"][0]["name"], field,
            "{body}"
        );
    }
    let longest = server_with("user_data", json!("x".repeat(32 * 1024)));
    project.create("/servers", &longest);
    let response = project.send("POST", "/servers", Some("t"), b"{".to_vec());
    let body = response.body.unwrap_or_default();
    assert_eq!((response.status, code(&body)), (400, "json_error"));
}

#[test]
fn missing_objects_are_not_found() {
    let mut project = VendorTestAccount::new();
    let cases = [
        ("GET", "/servers/1", Value::Null),
        ("PUT", "/networks/1", json!({})),
        ("DELETE", "/firewalls/x", Value::Null),
        ("GET", "/actions/1", Value::Null),
        ("GET", "/nonsense", Value::Null),
        ("POST", "/servers/1/actions/poweron", Value::Null),
    ];
    let references = [
        ("networks", json!([1])),
        ("firewalls", json!([{"firewall": 1}])),
        ("ssh_keys", json!(["me"])),
        ("placement_group", json!(1)),
        ("volumes", json!([1])),
    ];
    let creations =
        references.map(|(field, value)| ("POST", "/servers", server_with(field, value)));
    for (method, path, body) in cases.into_iter().chain(creations) {
        let (status, response) = project.request(method, path, &body);
        assert_eq!(
            (status, code(&response)),
            (404, "not_found"),
            "{method} {path} {body}"
        );
    }
    let (status, response) = project.request("PATCH", "/servers", &Value::Null);
    assert_eq!((status, code(&response)), (405, "method_not_allowed"));
    let (status, response) = project.request("GET", "/actions", &Value::Null);
    assert_eq!((status, code(&response)), (410, "deprecated_api_endpoint"));
    assert!(project.objects().is_empty(), "nothing was created");
}

#[test]
fn create_refuses_a_taken_name() {
    let mut project = VendorTestAccount::new();
    let bodies = [
        ("/networks", json!({"name": "x", "ip_range": "10.0.0.0/16"})),
        ("/firewalls", json!({"name": "x"})),
        ("/ssh_keys", json!({"name": "x", "public_key": KEY})),
        ("/placement_groups", json!({"name": "x", "type": "spread"})),
        (
            "/primary_ips",
            json!({"name": "x", "type": "ipv4", "location": "fsn1"}),
        ),
        ("/servers", server("x")),
    ];
    for (path, body) in bodies {
        project.create(path, &body);
        let (status, response) = project.request("POST", path, &body);
        assert_eq!(
            (status, code(&response)),
            (409, "uniqueness_error"),
            "{path}"
        );
    }
    let same = json!({"name": "y", "public_key": KEY});
    let (status, response) = project.request("POST", "/ssh_keys", &same);
    assert_eq!(
        (status, code(&response)),
        (409, "uniqueness_error"),
        "another name, the same key"
    );
}

#[test]
fn key_fingerprints_match_ssh_keygen() {
    let mut project = VendorTestAccount::new();
    let created = project.create("/ssh_keys", &json!({"name": "me", "public_key": KEY}));
    // From `ssh-keygen -l -E md5` for the same line.
    let fingerprint = "0f:a2:0a:d7:38:3e:65:45:08:6b:63:84:1c:ff:dc:ba";
    assert_eq!(created["ssh_key"]["fingerprint"], fingerprint);
    let found = project.get(&format!("/ssh_keys?fingerprint={fingerprint}"));
    assert_eq!(found["meta"]["pagination"]["total_entries"], 1);
    for line in [
        "",
        "ssh-ed25519",
        "ssh-ed25519 AAAA",
        "ssh-rsa AAAAC3NzaC1lZDI1NTE5AAAA",
    ] {
        let body = json!({"name": "z", "public_key": line});
        let (status, _) = project.request("POST", "/ssh_keys", &body);
        assert_eq!(status, 422, "{line}");
    }
}

#[test]
fn create_network_refuses_invalid_ranges() {
    let mut project = VendorTestAccount::new();
    let wrong = [
        json!({"name": "n", "ip_range": "8.8.0.0/16"}),
        json!({"name": "n", "ip_range": "10.0.0.0/25"}),
        json!({"name": "n", "ip_range": "10.0.0.1/16"}),
        json!({"name": "n", "ip_range": "10.0.0.0/16", "subnets": [
            {"type": "cloud", "ip_range": "10.1.0.0/24", "network_zone": "eu-central"}]}),
        json!({"name": "n", "ip_range": "10.0.0.0/16", "subnets": [
            {"type": "cloud", "network_zone": "eu-central"},
            {"type": "cloud", "ip_range": "10.0.0.0/25", "network_zone": "eu-central"}]}),
        json!({"name": "n", "ip_range": "10.0.0.0/16", "subnets": [
            {"type": "cloud", "network_zone": "mars"}]}),
    ];
    for body in wrong {
        let (status, response) = project.request("POST", "/networks", &body);
        assert_eq!((status, code(&response)), (422, "invalid_input"), "{body}");
    }
}

#[test]
fn a_refused_network_does_not_count_as_created() {
    let mut project = VendorTestAccount::new();
    let body = json!({"name": "n", "ip_range": "10.0.0.0/16", "subnets": [
        {"type": "cloud", "network_zone": "mars"}]});
    assert_eq!(project.request("POST", "/networks", &body).0, 422);
    assert!(project.cloud.account().creation_counts().is_empty());
}

#[test]
fn a_full_address_range_refuses_new_ipv4_addresses() {
    let mut project = VendorTestAccount::with(&FakeCloudSettings {
        addresses: "127.16.0.0/30".parse().expect("a range"),
        ..FakeCloudSettings::new(crate::CloudVendor::Hetzner)
    });
    project.create_server("first");
    let address = json!({"name": "ip", "type": "ipv4", "location": "fsn1"});
    for (path, body) in [("/servers", server("a")), ("/primary_ips", address)] {
        let (status, response) = project.request("POST", path, &body);
        assert_eq!(
            (status, code(&response)),
            (403, "resource_limit_exceeded"),
            "{path}"
        );
    }
    let only_ipv6 = server_with("public_net", json!({"enable_ipv4": false}));
    project.create("/servers", &only_ipv6);
}

#[test]
fn network_actions_run_one_at_a_time() {
    let mut project = VendorTestAccount::new();
    let network = project.create_network();
    let act = |project: &mut VendorTestAccount, command: &str, body: Value| {
        project.wait(5);
        let path = format!("/networks/{network}/actions/{command}");
        project.request("POST", &path, &body).0
    };
    let subnet = json!({"type": "cloud", "network_zone": "us-east"});
    assert_eq!(act(&mut project, "add_subnet", subnet.clone()), 201);
    let path = format!("/networks/{network}/actions/add_subnet");
    let (status, response) = project.request("POST", &path, &subnet);
    assert_eq!(
        (status, code(&response)),
        (409, "conflict"),
        "one change at a time"
    );
    let shown = project.get(&format!("/networks/{network}"));
    assert_eq!(
        shown["network"]["subnets"][1]["ip_range"], "10.0.0.0/24",
        "the first free one"
    );
    let route = json!({"destination": "10.100.1.0/24", "gateway": "10.0.1.7"});
    for (command, body, status) in [
        ("add_route", route.clone(), 201),
        ("add_route", route.clone(), 422),
        ("delete_route", route, 201),
        ("change_ip_range", json!({"ip_range": "10.0.0.0/17"}), 422),
        ("change_ip_range", json!({"ip_range": "10.0.0.0/15"}), 201),
        ("delete_subnet", json!({"ip_range": "10.0.0.0/24"}), 201),
        ("change_protection", json!({"delete": true}), 201),
    ] {
        assert_eq!(act(&mut project, command, body), status, "{command}");
    }
    project.wait(5);
    let (status, response) =
        project.request("DELETE", &format!("/networks/{network}"), &Value::Null);
    assert_eq!((status, code(&response)), (423, "protected"));
}

#[test]
fn create_firewall_refuses_invalid_rules() {
    let good = json!({"direction": "in", "protocol": "tcp", "port": "80-90",
        "source_ips": ["10.0.0.0/8", "2001:db8::/32"]});
    let wrong = [
        ("direction", json!("up")),
        ("protocol", json!("sctp")),
        ("protocol", json!("icmp")),
        ("port", json!("0")),
        ("port", json!("90-80")),
        ("port", json!(null)),
        ("source_ips", json!([])),
        ("source_ips", json!(["10.0.0.1/8"])),
        ("source_ips", json!(["10.0.0.1"])),
        ("destination_ips", json!(["10.0.0.0/8"])),
        ("description", json!("x".repeat(256))),
    ];
    let mut project = VendorTestAccount::new();
    for (field, value) in wrong {
        let mut rule = good.clone();
        rule[field] = value;
        let body = json!({"name": "fw", "rules": [rule]});
        let (status, response) = project.request("POST", "/firewalls", &body);
        assert_eq!((status, code(&response)), (422, "invalid_input"), "{body}");
    }
    let many = vec![good.clone(); 51];
    let (status, _) = project.request("POST", "/firewalls", &json!({"name": "fw", "rules": many}));
    assert_eq!(status, 422);
    let created = project.create("/firewalls", &json!({"name": "fw", "rules": [good]}));
    assert_eq!(
        created["firewall"]["rules"][0]["destination_ips"],
        json!([])
    );
    let path = format!("/firewalls/{}/actions/set_rules", id(&created["firewall"]));
    project.create(&path, &json!({"rules": []}));
    assert_eq!(
        project.request("POST", &path, &json!({})).0,
        422,
        "rules must be given"
    );
}

#[test]
fn a_placement_group_holds_ten_servers() {
    let mut project = VendorTestAccount::new();
    let group = json!({"name": "g", "type": "spread"});
    let group = id(&project.create("/placement_groups", &group)["placement_group"]);
    for nth in 0..=10 {
        let mut body = server(&format!("s{nth}"));
        body["placement_group"] = json!(group);
        let (status, response) = project.request("POST", "/servers", &body);
        match nth {
            10 => assert_eq!((status, code(&response)), (422, "placement_error")),
            _ => assert_eq!(status, 201, "{response}"),
        }
    }
}
