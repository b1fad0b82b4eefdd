//! Tests the parsing of errors and pages and the lookup of accounts, and compares requests and response parsing with
//! the samples from Nova's own tests.

use super::account::credentials;
use super::dialect::{meaning, next_page, refusal};
use super::*;
use quorate_adapter_contract::Secret;
use quorate_model::call::{ErrorClass, MachineState};
use quorate_testing::nova::sample;
use quorate_testing::openapi::specs_dir;
use quorate_vendor_http::UserEnvironment;
use std::fs;
use std::path::Path;

#[test]
fn meaning_reads_the_refusals_of_each_service() {
    use ErrorClass::{Busy, Capacity, Exists, Invalid, Quota};
    let nova = |name: &str, message: &str| json!({name: {"code": 400, "message": message}});
    let neutron =
        |kind: &str| json!({"NeutronError": {"type": kind, "message": "x", "detail": ""}});
    let instances =
        "Quota exceeded for instances: Requested 1, but already used 10 of 10 instances";
    let zero_disk = "Only volume-backed servers are allowed for flavors with zero disk.";
    let table = [
        (nova("forbidden", instances), Quota),
        (neutron("OverQuota"), Quota),
        (neutron("IpAddressGenerationFailure"), Capacity),
        (nova("computeFault", "No valid host was found."), Capacity),
        (nova("badRequest", "Invalid key_name provided."), Busy),
        (
            nova("conflictingRequest", "Key pair 'a' already exists."),
            Exists,
        ),
        (nova("forbidden", zero_disk), Invalid),
    ];
    for (body, class) in table {
        let parsed = refusal(&body).unwrap();
        let meaning = meaning(&parsed).unwrap_or_else(|| panic!("{body}"));
        assert_eq!(meaning.class(true), class, "{body}");
    }
    // The HTTP status is enough to classify these.
    for other in [neutron("NetworkInUse"), nova("itemNotFound", "Instance a")] {
        assert_eq!(meaning(&refusal(&other).unwrap()), None);
    }
    let keystone = json!({"error": {"code": 401, "message": "No.", "title": "Unauthorized"}});
    assert_eq!(
        refusal(&keystone).unwrap().to_string(),
        "No. (Unauthorized)"
    );
    assert_eq!(refusal(&json!({"servers": []})), None);
}

#[test]
fn next_page_reads_the_links_of_each_service() {
    let expected = vec![("marker".to_owned(), "a1".to_owned())];
    let link = json!({"rel": "next", "href": "http://cloud/v2.1/servers/detail?marker=a1"});
    let nova = json!({"servers": [], "servers_links": [link]});
    let glance = json!({"images": [], "next": "/v2/images?marker=a1"});
    assert_eq!(next_page(&nova), Some(expected.clone()));
    assert_eq!(next_page(&glance), Some(expected));
    assert_eq!(next_page(&json!({"servers": []})), None);
}

fn user(variables: &[(&str, &str)], home: Option<&Path>) -> UserEnvironment {
    UserEnvironment {
        home: home.map(Path::to_owned),
        ..UserEnvironment::from_variables(variables)
    }
}

fn token_request(configured: Option<&str>, user: &UserEnvironment) -> Value {
    let text = credentials(configured.map(str::to_owned), user)
        .unwrap()
        .unwrap();
    let account = Account::read(&Secret::new(text)).unwrap();
    account.token_request().unwrap()
}

const CLOUDS: &str = "
clouds:
  lab:
    auth: {auth_url: 'https://lab:5000', username: a, project_name: p, password: from-clouds}
    region_name: one
    floating_ip_source: None
    networks: [{name: inner}, {name: outer, routes_externally: true}]
  other:
    auth:
      auth_url: https://other:5000
      application_credential_id: c1
      application_credential_secret: s1
";

#[test]
fn credentials_come_from_variables_or_a_clouds_yaml() {
    let variables = [
        ("OS_AUTH_URL", "https://cloud:5000/v3"),
        ("OS_USERNAME", "a"),
        ("OS_PASSWORD", "b"),
        ("OS_PROJECT_ID", "c"),
        ("OS_USER_DOMAIN_NAME", "Default"),
    ];
    let environment = user(&variables, None);
    let request = token_request(None, &environment);
    let person = json!({"name": "a", "domain": {"name": "Default"}, "password": "b"});
    let password = |request: &Value| request["auth"]["identity"]["password"]["user"].clone();
    assert_eq!(password(&request), person);
    assert_eq!(request["auth"]["scope"], json!({"project": {"id": "c"}}));
    // With a bare password, the other settings come from the environment.
    let configured = token_request(Some("own"), &environment);
    assert_eq!(password(&configured)["password"], "own");

    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join(".config/openstack");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("clouds.yaml"), CLOUDS).unwrap();
    let secure = "clouds: {lab: {auth: {password: from-secure}}}";
    fs::write(dir.join("secure.yaml"), secure).unwrap();
    let lab = user(&[("OS_CLOUD", "lab")], Some(home.path()));
    assert_eq!(
        password(&token_request(None, &lab))["password"],
        "from-secure"
    );
    let text = credentials(None, &lab).unwrap().unwrap();
    let account = Account::read(&Secret::new(text)).unwrap();
    assert_eq!(account.get("external_network"), Some("outer"));
    assert_eq!(account.get("region_name"), Some("one"));
    assert!(account.floating_ips_disabled());
    let other = token_request(Some(CLOUDS), &user(&[("OS_CLOUD", "other")], None));
    let credential = json!({"id": "c1", "secret": "s1"});
    assert_eq!(
        other["auth"]["identity"]["application_credential"],
        credential
    );
    assert_eq!(other["auth"]["scope"], Value::Null);

    let nothing = user(&[], None);
    assert_eq!(credentials(None, &nothing), Ok(None));
    let several = credentials(Some(CLOUDS.to_owned()), &nothing).unwrap_err();
    assert!(several.fix.contains("lab, other"), "{several:?}");
}

#[test]
fn a_tenant_is_a_project_unless_a_project_is_named() {
    let project = |configured: Option<&str>, more: &[(&str, &str)]| {
        let mut variables = vec![("OS_USERNAME", "a"), ("OS_PASSWORD", "b")];
        variables.extend_from_slice(more);
        let request = token_request(configured, &user(&variables, None));
        request["auth"]["scope"]["project"].clone()
    };
    let openrc = [("OS_TENANT_ID", "c"), ("OS_TENANT_NAME", "d")];
    assert_eq!(project(None, &openrc), json!({"id": "c"}));
    assert_eq!(project(None, &openrc[1..])["name"], "d");
    let both = [("OS_TENANT_ID", "c"), ("OS_PROJECT_ID", "e")];
    assert_eq!(project(None, &both), json!({"id": "e"}));
    let clouds = "clouds: {lab: {auth: {username: a, password: b, tenant_name: f}}}";
    assert_eq!(project(Some(clouds), &[])["name"], "f");
}

#[test]
fn the_setting_that_is_missing_is_named() {
    let all = [
        ("OS_AUTH_URL", "https://cloud:5000/v3"),
        ("OS_USERNAME", "a"),
        ("OS_PASSWORD", "b"),
        ("OS_PROJECT_NAME", "c"),
    ];
    for &(missing, _) in &all[1..] {
        let mut variables = all.to_vec();
        variables.retain(|(name, _)| *name != missing);
        let secret = credentials(None, &user(&variables, None)).unwrap();
        let provider = json!({"name": "os", "type": "openstack"});
        let provider = serde_json::from_value(provider).unwrap();
        let instance = ProviderInstance::new("shop", 1, provider, secret.map(Secret::new));
        let problem = OpenStackAdapter::new(instance, None).map(drop).unwrap_err();
        assert!(problem.what.contains(missing), "{problem:?}");
    }
}

#[test]
fn the_providers_endpoint_is_the_authentication_address() {
    let variables = [
        ("OS_USERNAME", "a"),
        ("OS_PASSWORD", "b"),
        ("OS_PROJECT_NAME", "c"),
    ];
    let secret = credentials(None, &user(&variables, None)).unwrap();
    let open = |endpoint: Option<&str>| {
        let provider = json!({"name": "os", "type": "openstack", "endpoint": endpoint});
        let provider = serde_json::from_value(provider).unwrap();
        let secret = secret.as_deref().map(Secret::new);
        let instance = ProviderInstance::new("shop", 1, provider, secret);
        OpenStackAdapter::new(instance, None).map(drop)
    };
    assert_eq!(open(Some("https://cloud:5000/v3")), Ok(()));
    let problem = open(None).unwrap_err();
    assert!(problem.what.contains("no auth_url"), "{problem:?}");
}

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn actions_match_novas_samples() {
    let Some(dir) = specs_dir("openstack") else {
        return;
    };
    let mut server = sample(&dir, "v2.47/server-get-resp")["server"].take();
    let mut action_for = |status: &str| {
        server["status"] = json!(status);
        let server = CloudObject::parse::<OpenStackApi>(server.clone()).unwrap();
        match OpenStackApi::power(&server).unwrap() {
            PowerOptions::On(request) | PowerOptions::Off(request) => request.change.body,
            other => panic!("{status}: {other:?}"),
        }
    };
    // The variable in this sample is the name of the action.
    let start = sample(&dir, "server-action-start")["1"].take();
    assert_eq!(action_for("SHUTOFF"), json!({ "os-start": start }));
    let mut reboot = sample(&dir, "server-action-reboot");
    reboot["reboot"]["type"] = json!("HARD");
    assert_eq!(action_for("ACTIVE"), reboot);
    // The sample has a launch time, so the server has run before.
    assert_eq!(action_for("ERROR"), reboot);
}

#[test]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
fn novas_samples_are_read() {
    let Some(dir) = specs_dir("openstack") else {
        return;
    };
    let page = sample(&dir, "v2.47/servers-details-resp");
    let next = next_page(&page).unwrap();
    assert!(
        next.contains(&("limit".to_owned(), "1".to_owned())),
        "{next:?}"
    );
    let server = CloudObject::parse::<OpenStackApi>(page["servers"][0].clone()).unwrap();
    let view = OpenStackApi::machine(&server).unwrap();
    assert_eq!(view.machine_type.as_deref(), Some("m1.tiny.specs"));
    // None of its networks is ours.
    assert_eq!((view.state, view.deleting), (MachineState::Building, false));
    let path = "../nova-samples-flavors/flavors-detail-resp";
    let flavors = sample(&dir, path);
    let flavors = flavors["flavors"].as_array().unwrap();
    let name_of = |flavor: &Value| typed::<machines::Flavor>(flavor).unwrap().name;
    let names: Vec<_> = flavors.iter().map(name_of).collect();
    assert!(names[0] == "m1.tiny", "{names:?}");
}
