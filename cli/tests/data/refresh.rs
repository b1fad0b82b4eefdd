//! Tests `quorate data refresh` against fake vendors on loopback.

use super::HEADER;
use crate::harness::{assert_contains, assert_exit, assert_has, code, err, out, quorate};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use serde_json::json;
use std::fs;

/// Starts a fake Azure price API that lists one machine type and one disk. Returns its address.
fn azure() -> String {
    let server = FakeHttpServer::start_in_background(|request| {
        let meters = [
            ("D9s_v9", "Virtual Machines Dsv9 Series", "D9s v9", 0.2),
            ("P4+LRS", "Premium SSD Managed Disks", "P4 LRS Disk", 6.0),
        ];
        let asked = meters
            .iter()
            .filter(|meter| request.target.contains(meter.0));
        let items = asked.map(|(_, product, name, price)| {
            json!({"productName": product, "skuName": name, "meterName": name,
                "retailPrice": price, "effectiveStartDate": "2020-01-01T00:00:00Z"})
        });
        FakeReaction::json(200, &json!({"Items": items.collect::<Vec<_>>()}))
    });
    server.origin()
}

#[test]
fn refresh_writes_what_vendors_list_and_reports_use_it() {
    let dir = tempfile::tempdir().unwrap();
    let (file, own) = (dir.path().join("shop.yaml"), dir.path().join("own"));
    let (path, data, endpoint) = (file.to_str().unwrap(), own.to_str().unwrap(), azure());
    let manifest = format!(
        "apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{ name: shop }}
spec:
  kubernetes: {{ version: 1.35.2 }}
  providers:
    - {{ name: htz, type: hetzner, endpoint: '{endpoint}', credentials: {{ env: NO_SUCH_TOKEN }} }}
    - {{ name: az, type: azure, endpoint: '{endpoint}' }}
  nodePools:
    - {{ name: cp, provider: htz, region: fsn1, machineType: cx33, image: i, count: 1, roles: [control-plane] }}
    - {{ name: w, provider: az, region: westeurope, machineType: Standard_D9s_v9, machineTypes: [Standard_D2s_v5],
        image: 'a:b:c:latest', count: 1, roles: [worker] }}
"
    );
    fs::write(&file, manifest).unwrap();
    fs::create_dir(&own).unwrap();
    let rack = "static,,rack,120,month,,EUR,2026-11,lease,measured,ends in May\n";
    let rows = format!("{},remarks\n{rack}", HEADER.trim_end());
    fs::write(own.join("machines.csv"), &rows).unwrap();
    let report = || quorate(&["report", path, "--section", "price", "--data", data]);
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let missing = "No price is known for Standard_D9s_v9 in westeurope.";
    let before = report();
    assert_has(out(&before), missing);
    assert_has(out(&before), "`quorate data refresh` asks the vendors");

    let unconfirmed = quorate(&["data", "refresh", path, "--data", data]);
    assert_exit(&unconfirmed, 130);
    assert_eq!(fs::read_to_string(own.join("machines.csv")).unwrap(), rows);

    let refresh = quorate(&["data", "refresh", path, "--data", data, "--yes"]);
    let stderr = err(&refresh);
    assert_eq!(code(&refresh), 1, "one vendor could not be asked: {stderr}");
    assert_contains(stderr, "NO_SUCH_TOKEN");
    assert_contains(
        stderr,
        "az lists no price for Standard_D2s_v5 in westeurope",
    );
    let written = fs::read_to_string(own.join("machines.csv")).unwrap();
    assert_contains(&written, "azure,westeurope,Standard_D9s_v9,0.2,hour,,USD,");
    assert!(written.ends_with(rack), "{written}");
    let after = words(out(&report()));
    assert!(
        after.contains("146.00 USD") && after.contains("6.00 USD"),
        "{after}"
    );
    assert!(!after.contains("No price is known"), "{after}");
}
