//! Valid and invalid configurations.

use super::*;

fn problems(text: &str) -> Vec<String> {
    match load(text.as_bytes()) {
        Ok(_) => Vec::new(),
        Err(all) => crate::serve::format_diagnostics(&all),
    }
}

fn with(record: &str) -> String {
    format!("zones:\n- zone: example.test\n  records:\n  - {record}\n")
}

#[test]
fn load_reads_json_and_yaml_alike() {
    let json = r#"{"zones": [{"zone": "Example.Test", "records": [
        {"name": "www", "type": "A", "values": ["192.0.2.1"], "ttl": "5m"}]}]}"#;
    let yaml = "zones:\n- zone: Example.Test\n  records:\n  - {name: www, type: A, \
                values: [192.0.2.1], ttl: 5m}\n";
    let (one, other) = (
        load(json.as_bytes()).unwrap(),
        load(yaml.as_bytes()).unwrap(),
    );
    assert_eq!(one, other);
    let zone = one.1.zones.values().next().unwrap();
    let name = LowerName::new(&parse_fqdn("www.example.test").unwrap());
    assert_eq!(zone.nodes[&name].sets[&RecordType::A].ttl_s, 300);
}

#[test]
fn serial_changes_only_with_the_zone() {
    let serial = |text: &str| {
        let (_, zones) = load(text.as_bytes()).unwrap();
        zones.zones.values().next().unwrap().soa.serial
    };
    let text = with("{name: www, type: A, values: [192.0.2.1]}");
    assert_eq!(
        serial(&text),
        serial(&format!("{text}peers: ['192.0.2.9:80']\n"))
    );
    assert_ne!(
        serial(&text),
        serial(&text.replace("192.0.2.1", "192.0.2.2"))
    );
    assert_ne!(serial(&text), 0);
}

fn expect(cases: &[(String, &str)]) {
    for (text, message) in cases {
        let problems = problems(text);
        let found = problems
            .iter()
            .any(|p| p.contains(message) && p.starts_with("line "));
        assert!(found, "`{message}` is not said of {text}: {problems:?}");
    }
}

#[test]
fn load_reports_errors_in_zones() {
    let cases = [
        ("zones: []", "there is no zone"),
        ("zones:\n- {zone: 'a b..c'}", "not a valid zone name"),
        (
            "zones:\n- {zone: a.test}\n- {zone: A.test}",
            "is defined twice",
        ),
        (
            "zones:\n- {zone: a.test, nameServers: ['a..b']}",
            "`a..b` is not a valid hostname",
        ),
        ("zones:\n- {zone: a.test, negativeTtl: 99999d}", "too long"),
    ];
    expect(&cases.map(|(text, message)| (text.to_owned(), message)));
}

#[test]
fn load_reports_errors_in_records() {
    let www = "{name: www, type: A, values: [192.0.2.1]}";
    let alias = "{name: www, type: CNAME, values: [a]}";
    let one = |name: &str, kind: &str, value: &str| {
        with(&format!(
            "{{name: '{name}', type: {kind}, values: ['{value}']}}"
        ))
    };
    let values = |kind: &str, values: &str| {
        with(&format!("{{name: www, type: {kind}, values: [{values}]}}"))
    };
    let two = |one: &str, other: &str| format!("{}  - {other}\n", with(one));
    expect(&[
        (
            one("www", "A", "192.0.2.300"),
            "not a value of type A: write an IPv4",
        ),
        (one("www", "A", "2001:db8::1"), "not a value of type A"),
        (one("www", "AAAA", "192.0.2.1"), "not a value of type AAAA"),
        (one("www", "MX", "mail"), "not a value of type MX"),
        (one("*", "A", "192.0.2.1"), "does not support wildcards"),
        (
            one("www.other.test.", "A", "192.0.2.1"),
            "not a valid name in the zone example.test",
        ),
        (one("www", "PTR", "x"), "PTR"),
        (values("A", ""), "there is no value"),
        (values("A", "192.0.2.1, 192.0.2.1"), "is listed twice"),
        (values("CNAME", "a, b"), "exactly one value"),
        (two(www, www), "put all values into one"),
        (two(www, alias), "has a CNAME and other records"),
    ]);
}

#[test]
fn load_reports_errors_in_checks() {
    let cases = [
        ("protocol: tcp, port: 0", "port 0"),
        ("protocol: tcp, port: 1, threshold: 0", "threshold"),
        (
            "protocol: tcp, port: 1, interval: 0s",
            "the interval or the timeout is 0",
        ),
        (
            "protocol: tcp, port: 1, path: /x",
            "a tcp check has no path, host or status",
        ),
        ("protocol: http, port: 1, path: x", "the path is invalid"),
        (
            "protocol: http, port: 1, status: [42]",
            "a status is out of range",
        ),
        (
            "protocol: http, port: 1, ca: x",
            "only https checks have a certificate",
        ),
        (
            "protocol: https, port: 1, ca: nonsense",
            "not a certificate",
        ),
        ("protocol: gopher, port: 1", "gopher"),
    ];
    let text = |check| {
        with(&format!(
            "{{name: a, type: A, values: [192.0.2.1], check: {{{check}}}}}"
        ))
    };
    expect(&cases.map(|(check, message)| (text(check), message)));
}

#[test]
fn record_names_are_relative_or_absolute() {
    let text = "zones:\n- zone: example.test\n  records:\n\
                \x20 - {name: a, type: CNAME, values: [b]}\n\
                \x20 - {name: b.example.test, type: CNAME, values: [c.example.net]}\n\
                \x20 - {name: c.d, type: MX, values: ['5 mail']}\n";
    let (_, zones) = load(text.as_bytes()).unwrap();
    let zone = zones.zones.values().next().unwrap();
    let shown: Vec<_> = zone
        .nodes
        .iter()
        .flat_map(|(name, node)| node.sets.values().map(move |set| (name, set)))
        .filter(|(name, _)| **name != zone.apex)
        .map(|(name, set)| format!("{name} {}", set.members[0].data))
        .collect();
    let expected = [
        "a.example.test. b.example.test.",
        "b.example.test. c.example.net.",
        "c.d.example.test. 5 mail.example.test.",
    ];
    assert_eq!(shown, expected);
}

#[test]
fn schema_has_every_field() {
    let schema = json_schema().to_string();
    for field in ["nameServers", "rateLimit", "threshold", "peers", "labels"] {
        assert!(schema.contains(field), "{field}");
    }
}
