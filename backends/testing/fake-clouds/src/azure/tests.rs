//! Tests the rules that the adapter's own tests do not cover.

use super::SUBSCRIPTION;
use crate::test_account::VendorTestAccount;
use crate::{CloudVendor, FakeCloudSettings};
use serde_json::{Value, json};

fn account(machine_quota: Option<u32>) -> VendorTestAccount {
    VendorTestAccount::with(&FakeCloudSettings {
        machine_quota,
        ..FakeCloudSettings::new(CloudVendor::Azure)
    })
}

fn path(rest: &str) -> String {
    format!("/subscriptions/{SUBSCRIPTION}{rest}?api-version=1")
}

fn id(rest: &str) -> Value {
    json!({"id": format!("/subscriptions/{SUBSCRIPTION}{rest}")})
}

const NETWORK: &str = "/resourceGroups/g/providers/Microsoft.Network/virtualNetworks/n";
const FIREWALL: &str = "/resourceGroups/g/providers/Microsoft.Network/networkSecurityGroups/f";
const MACHINE: &str = "/resourceGroups/g/providers/Microsoft.Compute/virtualMachines/m";

/// Sends a request, and returns its status and its error code, which is empty on success.
fn code(account: &mut VendorTestAccount, method: &str, rest: &str, body: &Value) -> (u16, String) {
    let (status, response) = account.request(method, &path(rest), body);
    let code = response["error"]["code"].as_str().unwrap_or_default();
    (status, code.to_owned())
}

fn machine() -> Value {
    let subnet = id(&format!("{NETWORK}/subnets/s"));
    let configuration = json!({"name": "c", "properties": {"subnet": subnet}});
    let interface = json!({"name": "i", "properties":
        {"networkSecurityGroup": id(FIREWALL), "ipConfigurations": [configuration]}});
    let image = json!({"publisher": "Debian", "offer": "debian-12", "sku": "12-gen2",
        "version": "latest"});
    let keys = json!({"publicKeys": [{"path": "p", "keyData": "k"}]});
    json!({"location": "westeurope", "properties": {
        "hardwareProfile": {"vmSize": "Standard_B2s"},
        "storageProfile": {"imageReference": image},
        "osProfile": {"adminUsername": "me", "customData": "aGk=",
            "linuxConfiguration": {"disablePasswordAuthentication": true, "ssh": keys}},
        "networkProfile": {"networkApiVersion": "2022-11-01",
            "networkInterfaceConfigurations": [interface]},
    }})
}

fn with_network(machines: Option<u32>) -> VendorTestAccount {
    let mut account = account(machines);
    let range = "10.0.0.0/24";
    let subnet = json!({"name": "s", "properties": {"addressPrefix": range}});
    let network = json!({"location": "westeurope", "properties":
        {"addressSpace": {"addressPrefixes": [range]}, "subnets": [subnet]}});
    let location = json!({"location": "westeurope"});
    for (rest, body) in [
        ("/resourceGroups/g", &location),
        (NETWORK, &network),
        (FIREWALL, &location),
    ] {
        let created = code(&mut account, "PUT", rest, body);
        assert_eq!(created, (201, String::new()), "{rest}");
    }
    account
}

#[test]
fn a_machine_is_created_and_deleted_with_its_parts() {
    let mut account = with_network(None);
    let (status, created) = account.request("PUT", &path(MACHINE), &machine());
    assert_eq!(status, 201, "{created}");
    assert_eq!(created["properties"]["provisioningState"], "Creating");
    assert_eq!(account.objects().len(), 6);
    for rest in [NETWORK, FIREWALL] {
        let (status, code) = code(&mut account, "DELETE", rest, &Value::Null);
        assert_eq!(status, 400);
        assert!(code.starts_with("InUse"), "{code}");
    }
    account.wait(600);
    let objects = account.objects();
    let running = objects.iter().find(|it| it.kind == "virtualMachine");
    let running = running.unwrap();
    assert_eq!(running.state, "Succeeded");
    assert_eq!(running.user_data.as_deref(), Some("hi"));
    assert_eq!(running.private[0].to_string(), "10.0.0.4");
    let again = code(&mut account, "PUT", MACHINE, &machine());
    assert_eq!(again, (200, String::new()));
    let mut other = machine();
    other["properties"]["osProfile"]["customData"] = json!("AAAA");
    let other = code(&mut account, "PUT", MACHINE, &other);
    assert_eq!(other, (409, "PropertyChangeNotAllowed".to_owned()));
    let deleted = code(&mut account, "DELETE", MACHINE, &Value::Null);
    assert_eq!(deleted.0, 202);
    account.wait(600);
    assert_eq!(account.objects().len(), 3);
}

#[test]
fn operations_can_be_polled() {
    let mut account = with_network(None);
    let body = machine().to_string().into_bytes();
    let created = account.send("PUT", &path(MACHINE), Some("token"), body);
    let named = created
        .headers
        .iter()
        .find(|it| it.0 == "azure-asyncoperation");
    let address = &named.unwrap().1;
    let operation = address.split_once("management.azure.com").unwrap().1;
    assert_eq!(account.get(operation)["status"], "InProgress");
    account.wait(600);
    assert_eq!(account.get(operation)["status"], "Succeeded");
}

/// Resource Manager has separate rate limits for reads, changes and deletions.
#[test]
fn throttled_reads_do_not_block_changes_and_deletions() {
    let mut account = with_network(None);
    for _ in 0..250 {
        account.get(&path("/locations"));
    }
    let location = json!({"location": "westeurope"});
    let table = [
        ("GET", "/locations", &Value::Null, 429),
        ("PUT", "/resourceGroups/g", &location, 200),
        ("DELETE", FIREWALL, &Value::Null, 200),
    ];
    for (method, rest, body, expected) in table {
        let (status, code) = code(&mut account, method, rest, body);
        assert_eq!(status, expected, "{method} {rest} {code}");
    }
}

#[test]
fn refusals_have_the_vendors_codes() {
    let mut account = with_network(Some(0));
    let location = json!({"location": "westeurope"});
    let mut large = machine();
    large["properties"]["hardwareProfile"]["vmSize"] = json!("huge");
    let mut unknown = machine();
    unknown["properties"]["storageProfile"]["imageReference"]["sku"] = json!("95");
    let wrong_tag = json!({"location": "westeurope", "tags": {"a/b": "c"}});
    let elsewhere = NETWORK.replace("/g/", "/other/");
    let table = [
        ("PUT", MACHINE, &machine(), 409, "OperationNotAllowed"),
        ("PUT", MACHINE, &large, 400, "InvalidParameter"),
        ("PUT", MACHINE, &unknown, 404, "PlatformImageNotFound"),
        ("GET", MACHINE, &Value::Null, 404, "ResourceNotFound"),
        (
            "PUT",
            elsewhere.as_str(),
            &location,
            404,
            "ResourceGroupNotFound",
        ),
        ("PUT", FIREWALL, &wrong_tag, 400, "InvalidTagNameCharacters"),
        ("DELETE", "/resourceGroups/g", &Value::Null, 202, ""),
        ("PUT", FIREWALL, &location, 409, "ResourceGroupBeingDeleted"),
    ];
    for (method, rest, body, status, expected) in table {
        let refused = code(&mut account, method, rest, body);
        assert_eq!(refused, (status, expected.to_owned()), "{method} {rest}");
    }
    let other = account.request(
        "GET",
        "/subscriptions/s/locations?api-version=1",
        &Value::Null,
    );
    assert_eq!(other.1["error"]["code"], "SubscriptionNotFound");
    account.wait(600);
    assert!(account.objects().is_empty());
}

#[test]
fn a_subnet_has_a_path_of_its_own() {
    let mut account = with_network(None);
    let subnet = format!("{NETWORK}/subnets/s");
    let shown = account.get(&path(&subnet));
    assert_eq!(shown["properties"]["addressPrefix"], "10.0.0.0/24");
    let all = account.get(&path(&format!("{NETWORK}/subnets")));
    assert_eq!(all["value"], json!([shown]));
    assert_eq!(code(&mut account, "PUT", MACHINE, &machine()).0, 201);
    let used = code(&mut account, "DELETE", &subnet, &Value::Null);
    assert_eq!(used, (400, "InUseSubnetCannotBeDeleted".to_owned()));
    assert_eq!(code(&mut account, "DELETE", MACHINE, &Value::Null).0, 202);
    account.wait(600);
    assert_eq!(code(&mut account, "DELETE", &subnet, &Value::Null).0, 200);
    assert_eq!(code(&mut account, "GET", &subnet, &Value::Null).0, 404);
}

#[test]
fn the_deletion_of_a_group_can_be_polled() {
    let mut account = with_network(None);
    let group = path("/resourceGroups/g");
    let started = account.send("DELETE", &group, Some("token"), Vec::new());
    let mut headers = started.headers.iter();
    let address = &headers.find(|it| it.0 == "location").unwrap().1;
    let result = address.split_once("management.azure.com").unwrap().1;
    assert_eq!(account.status("GET", result), 202);
    account.wait(600);
    assert_eq!(account.status("GET", result), 200);
}

#[test]
fn a_standalone_interface_outlives_the_machine() {
    let mut account = with_network(None);
    let part = |kind: &str| format!("/resourceGroups/g/providers/Microsoft.Network/{kind}/own");
    let (address, interface) = (part("publicIPAddresses"), part("networkInterfaces"));
    let location = json!({"location": "westeurope"});
    assert_eq!(code(&mut account, "PUT", &address, &location).0, 201);
    let configuration = json!({"name": "c", "properties":
        {"subnet": id(&format!("{NETWORK}/subnets/s")), "publicIPAddress": id(&address)}});
    let desired = json!({"location": "westeurope", "properties":
        {"ipConfigurations": [configuration]}});
    for status in [201, 200] {
        let (created, shown) = account.request("PUT", &path(&interface), &desired);
        assert_eq!(created, status, "{shown}");
        let shown = &shown["properties"]["ipConfigurations"][0]["properties"];
        assert_eq!(shown["privateIPAddress"], "10.0.0.4");
    }
    let mut machine = machine();
    machine["properties"]["networkProfile"] = json!({"networkInterfaces": [id(&interface)]});
    assert_eq!(code(&mut account, "PUT", MACHINE, &machine).0, 201);
    let other = MACHINE.replace("/m", "/other");
    let used = (400, "NicInUse".to_owned());
    assert_eq!(code(&mut account, "PUT", &other, &machine), used);
    assert_eq!(code(&mut account, "DELETE", &interface, &Value::Null), used);
    assert_eq!(code(&mut account, "DELETE", MACHINE, &Value::Null).0, 202);
    account.wait(600);
    let used = code(&mut account, "DELETE", &address, &Value::Null);
    assert_eq!(used, (400, "PublicIPAddressCannotBeDeleted".to_owned()));
    for own in [&interface, &address] {
        assert_eq!(code(&mut account, "DELETE", own, &Value::Null).0, 200);
    }
    assert_eq!(account.objects().len(), 3);
}
