//! Tests the states, addresses and fields of existing resources, and the problems that preflight finds.

use super::*;
use crate::hetzner::firewalls::rule_body;
use quorate_model::call::MachineState;

fn server(status: &str, locked: bool, attached: bool) -> MachineView {
    let nets = if attached {
        json!([{"network": 1, "ip": "10.0.0.2"}])
    } else {
        json!([])
    };
    let body = json!({
        "id": 42, "name": "shop-cp-1", "status": status, "locked": locked, "private_net": nets,
        "public_net": {"ipv4": {"ip": "192.0.2.7"}, "ipv6": null},
        "server_type": {"id": 1, "name": "cx23"}, "image": {"id": 5, "name": null},
        "location": {"id": 1, "name": "fsn1"}, "new_field_of_2027": {},
    });
    HetznerApi::machine(&parse_object(body)).unwrap()
}

#[test]
fn state_maps_each_status() {
    use MachineState::{Building, Error, Running, Stopped};
    let table = [
        ("initializing", true, false, Building),
        ("starting", true, true, Building),
        ("running", true, false, Building),
        ("running", true, true, Running),
        ("running", false, false, Running),
        ("off", true, true, Building),
        ("off", false, true, Stopped),
        ("stopping", false, true, Stopped),
        ("deleting", true, true, Error),
        ("migrating", true, true, Building),
        ("unknown", false, true, Building),
        ("a word of 2027", false, true, Building),
    ];
    for (status, locked, attached, expected) in table {
        let state = server(status, locked, attached).state;
        assert_eq!(
            state, expected,
            "{status}, locked: {locked}, attached: {attached}"
        );
    }
}

#[test]
fn a_server_shows_its_addresses_and_fields() {
    let view = server("running", false, true);
    assert_eq!(view.public, Some("192.0.2.7".parse().unwrap()));
    assert_eq!(view.private, Some("10.0.0.2".parse().unwrap()));
    assert_eq!(view.image.as_deref(), Some("5"));
    assert_eq!(view.machine_type.as_deref(), Some("cx23"));
    assert_eq!(view.region.as_deref(), Some("fsn1"));
}

#[test]
fn rules_survive_a_round_trip() {
    let spec = &firewall(&[80, 443]).spec;
    let rules = FirewallRule::for_all(spec);
    let bodies: Vec<Value> = rules.iter().map(rule_body).collect();
    let body = json!({"id": 1, "name": "a", "rules": bodies, "applied_to": []});
    assert_eq!(HetznerApi::rules(&parse_object(body)).unwrap(), rules);
}

async fn problems_of(project: &FakeProject, desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
    project.adapter(1).preflight(desired).await.problems
}

#[tokio::test]
async fn preflight_of_a_good_manifest_only_reads() {
    let project = FakeProject::start().await;
    let desired = [
        network("10.0.0.0/24"),
        firewall(&[80]),
        machine(1),
        machine(2),
    ];
    assert_eq!(problems_of(&project, &desired).await, []);
    let requests = project.fake.requests();
    assert!(requests.iter().all(|request| request.method == "GET"));
    // Existing machines cause no problem either, even if their type is no longer sold.
    project.create_all(&project.adapter(1)).await;
    project.store.lock().unwrap().objects.remove("server_types");
    assert_eq!(
        problems_of(&project, &[network("10.0.0.0/24"), machine(1)]).await,
        []
    );
}

#[tokio::test]
async fn preflight_names_each_error_and_its_fix() {
    let project = FakeProject::start().await;
    let location = json!({"id": 2, "name": "nbg1"});
    project.store.lock().unwrap().insert("locations", location);
    let cases = [
        (
            machine_of(1, "mars1", "cx23", "debian-12"),
            "region mars1",
            "fsn1",
        ),
        (machine_of(1, "nbg1", "cx23", "debian-12"), "cx23", "fsn1"),
        (machine_of(1, "fsn1", "cx99", "debian-12"), "cx99", "cx23"),
        (
            machine_of(1, "fsn1", "cx23", "debain"),
            "image debain",
            "hcloud image",
        ),
        (
            machine_of(1, "fsn1", "cx23", "4711"),
            "image 4711",
            "snapshot",
        ),
        (network("8.8.8.0/24"), "RFC 1918", "networkCidr"),
        (network("10.0.0.0/25"), "smaller than a /24", "networkCidr"),
        (network("172.31.0.0/16"), "172.31.1.1", "networkCidr"),
    ];
    for (desired, what, fix) in cases {
        let found = problems_of(&project, &[desired]).await;
        let named = found
            .iter()
            .any(|it| it.what.contains(what) && it.fix.contains(fix));
        assert!(named, "{what}: {found:?}");
    }
    // 100 servers are the vendor's limit for a network.
    let many: Vec<_> = (1..=101).map(machine).collect();
    assert_eq!(problems_of(&project, &many[1..]).await, []);
    let crowded = problems_of(&project, &many).await;
    assert!(crowded[0].what.contains("101 machines"), "{crowded:?}");
    let arm = json!({"id": 9, "name": "cax11", "architecture": "arm",
        "locations": [{"name": "fsn1"}]});
    project.store.lock().unwrap().insert("server_types", arm);
    let wrong = problems_of(&project, &[machine_of(1, "fsn1", "cax11", "debian-12")]).await;
    assert!(wrong[0].what.contains("architecture"), "{wrong:?}");
}

#[tokio::test]
async fn preflight_finds_taken_names_and_changed_ranges() {
    let project = FakeProject::start().await;
    project.create_all(&project.adapter(2)).await;
    let desired = [
        network("10.0.0.0/24"),
        firewall(&[80, 443]),
        machine(1),
        machine(2),
    ];
    let taken = problems_of(&project, &desired).await;
    assert_eq!(taken.len(), 3, "{taken:?}");
    assert!(
        taken.iter().all(|it| it.what.contains("taken")),
        "{taken:?}"
    );
    let owner = project.adapter(2);
    let moved = owner.preflight(&[network("10.7.0.0/24")]).await.problems;
    assert!(
        moved[0].what.contains("10.0.0.0/24 and cannot change"),
        "{moved:?}"
    );
}

#[tokio::test]
async fn preflight_reports_a_wrong_token_once() {
    let project = FakeProject::start().await;
    project.refuse("GET /locations", 401, "unauthorized");
    let problems = problems_of(&project, &[machine(1), machine(2)]).await;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].fix.contains("HCLOUD_TOKEN"), "{problems:?}");
    assert!(!format!("{problems:?}").contains(TOKEN));
    project.refuse("GET /locations", 502, "bad_gateway");
    let problems = problems_of(&project, &[machine(1)]).await;
    assert!(problems[0].fix.contains("run again"), "{problems:?}");
}
