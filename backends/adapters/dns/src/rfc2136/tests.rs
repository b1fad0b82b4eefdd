//! Tests the content of updates, and configuration errors. The tests with real name servers are in `tests/adapters`.

use super::update::{create, delete, replace};
use super::*;
use crate::adapter::OwnedRecordSet;
use hickory_proto::rr::{DNSClass, Record};
use quorate_adapter_contract::Secret;
use quorate_model::call::IdempotencyKey as CallKey;
use quorate_model::resource::{Kind, ResourceId};
use serde_json::json;

fn instance(endpoint: Option<&str>, secret: Option<&str>) -> ProviderInstance {
    let mut provider = json!({"name": "ns", "type": "rfc2136"});
    if let Some(endpoint) = endpoint {
        provider["endpoint"] = json!(endpoint);
    }
    let provider = serde_json::from_value(provider).unwrap();
    ProviderInstance::new("shop", 7, provider, secret.map(Secret::new))
}

fn desired_at(name: &str) -> DesiredRecordSet {
    let labels = OwnershipLabels {
        owner: instance(None, None).owner,
        id: ResourceId::new("shop/dns.ns/www.example.test"),
        kind: Kind::RecordSet,
        fingerprint: 9,
        key: CallKey(3),
    };
    DesiredRecordSet {
        zone: parse_fqdn("example.test").unwrap(),
        name: parse_fqdn(name).unwrap(),
        ttl_s: 30,
        addresses: vec!["192.0.2.1".parse().unwrap(), "192.0.2.2".parse().unwrap()],
        check: None,
        labels,
    }
}

fn describe(records: &[Record]) -> Vec<String> {
    let line = |record: &Record| {
        let (name, kind, class) = (&record.name, record.record_type(), record.dns_class);
        format!("{name} {class} {kind}")
    };
    records.iter().map(line).collect()
}

#[test]
fn create_adds_the_owner_record_in_the_same_update() {
    let update = create(&desired_at("www.example.test")).unwrap();
    assert_eq!(
        describe(&update.prerequisites),
        [
            "_quorate.www.example.test. NONE TXT",
            "www.example.test. NONE ANY"
        ]
    );
    assert_eq!(
        describe(&update.changes),
        [
            "www.example.test. IN A",
            "www.example.test. IN A",
            "_quorate.www.example.test. IN TXT",
            "_quorate-index.example.test. IN TXT",
        ]
    );
    let apex = create(&desired_at("example.test")).unwrap();
    assert_eq!(
        describe(&apex.prerequisites),
        [
            "_quorate.example.test. NONE TXT",
            "example.test. NONE A",
            "example.test. NONE AAAA"
        ]
    );
}

#[test]
fn replace_and_delete_require_the_owner_record_unchanged() {
    let desired = desired_at("www.example.test");
    let created = create(&desired).unwrap();
    let seen = &created.changes[2];
    let raw_labels = parse_owner_record(&seen.data).unwrap();
    assert_eq!(
        OwnershipLabels::from_map(&raw_labels),
        Some(desired.labels.clone())
    );
    let found = OwnedRecordSet {
        zone: desired.zone.clone(),
        name: desired.name.clone(),
        ttl_s: Some(30),
        addresses: desired.addresses.clone(),
        labels: desired.labels.clone(),
        raw_labels,
    };
    assert_eq!(found.observed().fingerprint, 9);
    let changed = OwnedRecordSet {
        addresses: vec!["192.0.2.9".parse().unwrap()],
        ..found.clone()
    };
    assert_eq!(
        changed.observed().fingerprint,
        0,
        "it was changed outside of quorate"
    );
    for update in [
        replace(&desired, seen).unwrap(),
        delete(&found, seen).unwrap(),
    ] {
        let condition = &update.prerequisites[..];
        assert_eq!(describe(condition), ["_quorate.www.example.test. IN TXT"]);
        assert_eq!((condition[0].ttl, &condition[0].data), (0, &seen.data));
        let first = describe(&update.changes[..3]);
        assert!(
            first.iter().all(|line| line.contains(" ANY ")),
            "all old records are deleted: {first:?}"
        );
    }
    let gone = delete(&found, seen).unwrap();
    let last = gone.changes.last().unwrap();
    assert_eq!((last.dns_class, last.ttl), (DNSClass::NONE, 0));
}

#[test]
fn new_reports_errors_without_the_secret() {
    let zones = ["example.test".to_owned()];
    let with_key = |key: &str| instance(Some("ns1"), Some(key));
    let cases = [
        (instance(None, None), "has no name server"),
        (with_key("hunter2"), "not of the form"),
        (with_key("hmac-md5:k:aHVudGVyMg=="), "algorithm"),
        (with_key("hmac-sha256:k:hunter2!"), "not base64"),
        (
            with_key("hmac-sha256:a..b:aHVudGVyMg=="),
            "not a domain name",
        ),
    ];
    for (site, expected) in cases {
        let problem = Rfc2136::new(site, &zones).unwrap_err();
        assert!(problem.what.contains(expected), "{problem:?}");
        assert!(!format!("{problem:?}").contains("hunter2"), "{problem:?}");
    }
    let good = Rfc2136::new(with_key("hmac-sha512:k:aHVudGVyMg=="), &zones);
    let shown = format!("{:?}", good.unwrap());
    assert!(
        !shown.contains("aHVudGVyMg") && !shown.contains("hunter2"),
        "{shown}"
    );
}

#[test]
fn with_port_adds_the_dns_port() {
    let cases = [
        ("ns1.example.com", "ns1.example.com:53"),
        ("192.0.2.1:5353", "192.0.2.1:5353"),
        ("2001:db8::1", "[2001:db8::1]:53"),
        ("[2001:db8::1]:5353", "[2001:db8::1]:5353"),
    ];
    for (given, expected) in cases {
        assert_eq!(with_port(given), expected);
    }
}

#[tokio::test]
async fn unreachable_server_is_retryable() {
    let host = quorate_testing::Loopback::reserve();
    let endpoint = host.port(53).to_string();
    let provider = Rfc2136::new(instance(Some(&endpoint), None), &["e.test".to_owned()]);
    let error = provider.unwrap().owners().await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable, "{error}");
}
