//! Tests that each fault affects its target and nothing else.

use super::*;
use crate::faults::VendorFaultPlace;

#[test]
fn quota_and_stock_out_refuse_only_servers() {
    let mut project = VendorTestAccount::with(&FakeCloudSettings {
        machine_quota: Some(2),
        ..FakeCloudSettings::new(crate::CloudVendor::Hetzner)
    });
    project.create_server("a");
    let quota_fault = VendorFault {
        limit: Some(1),
        ..VendorFault::new(VendorFaultVerb::Quota)
    };
    let quota_fault = project.inject(quota_fault);
    let refused = |project: &mut VendorTestAccount| {
        let (status, body) = project.request("POST", "/servers", &server("b"));
        (status, code(&body).to_owned())
    };
    let quota = (403, "resource_limit_exceeded".to_owned());
    assert_eq!(refused(&mut project), quota);
    project.create_network();
    project.faults.remove(quota_fault);
    let sold_out = VendorFault {
        location: VendorFaultPlace {
            region: Some("fsn1".to_owned()),
            zone: None,
            machine_type: Some("cx23".to_owned()),
        },
        ..VendorFault::new(VendorFaultVerb::StockOut)
    };
    project.inject(sold_out.clone());
    let unavailable = (412, "resource_unavailable".to_owned());
    assert_eq!(refused(&mut project), unavailable);
    let types = project.get("/server_types?name=cx23");
    let locations = types["server_types"][0]["locations"].clone();
    assert_eq!(
        (&locations[0]["name"], &locations[0]["available"]),
        (&json!("fsn1"), &json!(false))
    );
    assert_eq!(
        (&locations[1]["name"], &locations[1]["available"]),
        (&json!("nbg1"), &json!(true))
    );
    project.faults.clear();
    let placement = VendorFault {
        code: Some("placement_error".to_owned()),
        ..sold_out
    };
    let placement = project.inject(placement);
    assert_eq!(refused(&mut project), (422, "placement_error".to_owned()));
    assert_eq!(project.faults.hits(placement), 1);
    let mut elsewhere = server("b");
    elsewhere["location"] = json!("hel1");
    project.create("/servers", &elsewhere);
    project.faults.clear();
    let (status, body) = project.request("POST", "/servers", &server("c"));
    assert_eq!(
        (status, code(&body)),
        (403, "resource_limit_exceeded"),
        "the account's own limit"
    );
}

#[test]
fn slow_actions_take_longer_and_failed_builds_never_run() {
    let mut project = VendorTestAccount::new();
    let slow = VendorFault {
        factor: Some(100.0),
        ..VendorFault::new(VendorFaultVerb::Slow)
    };
    let slow = project.inject(slow);
    let a = project.create_server("a");
    project.faults.remove(slow);
    project.inject(VendorFault::new(VendorFaultVerb::FailedBuild));
    let created = project.create("/servers", &server("b"));
    project.wait(300);
    let status = |project: &mut VendorTestAccount, id: u64| {
        project.get(&format!("/servers/{id}"))["server"]["status"].clone()
    };
    assert_eq!(status(&mut project, a), "initializing");
    assert_eq!(status(&mut project, id(&created["server"])), "unknown");
    let action = project.get(&format!("/actions/{}", id(&created["action"])));
    assert_eq!(action["action"]["status"], "error");
    assert_eq!(action["action"]["error"]["code"], "action_failed");
    project.wait(20_000);
    assert_eq!(status(&mut project, a), "running");
}

#[test]
fn stale_lists_miss_new_and_show_deleted_servers() {
    let mut project = VendorTestAccount::new();
    let stale = VendorFault {
        lag: Some(Duration(Span::from_secs(1_000))),
        ..VendorFault::new(VendorFaultVerb::StaleList)
    };
    project.inject(stale);
    let mut ids = Vec::new();
    for nth in 0..10 {
        ids.push(project.create_server(&format!("s{nth}")));
    }
    let listed = |project: &mut VendorTestAccount, path: &str| {
        project.get(path)["meta"]["pagination"]["total_entries"].as_u64()
    };
    assert!(
        listed(&mut project, "/servers") < Some(5),
        "most are not listed yet"
    );
    assert_eq!(listed(&mut project, "/servers?name=s0"), Some(0));
    project.get(&format!("/servers/{}", ids[0]));
    project.wait(1_001);
    assert_eq!(listed(&mut project, "/servers"), Some(10));
    for id in &ids {
        let (status, _) = project.request("DELETE", &format!("/servers/{id}"), &Value::Null);
        assert_eq!(status, 200);
    }
    project.wait(60);
    assert_eq!(project.status("GET", &format!("/servers/{}", ids[0])), 404);
    assert!(
        listed(&mut project, "/servers") > Some(5),
        "most are still listed"
    );
    project.wait(2_000);
    assert_eq!(listed(&mut project, "/servers"), Some(0));
}

#[test]
fn a_share_of_builds_fails() {
    let mut project = VendorTestAccount::new();
    let fault = VendorFault {
        share: Some(Percent(300_000)),
        ..VendorFault::new(VendorFaultVerb::FailedBuild)
    };
    project.inject(fault);
    for nth in 0..40 {
        project.create_server(&format!("s{nth}"));
    }
    project.wait(600);
    let objects = project.objects();
    let failed = objects
        .iter()
        .filter(|object| object.state == "unknown")
        .count();
    assert!((4..20).contains(&failed), "{failed} of 40");
}
