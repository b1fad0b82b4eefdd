//! Tests with planted ties, objects that only look tied, and incomplete input.

use super::found::ObjectFindings;
use super::{Ties, addresses, dump_command, object};
use crate::{Kind, Objects};
use std::collections::BTreeSet;

/// The documents of a dump, and the entries that are expected for it.
fn planted() -> (Vec<String>, BTreeSet<String>) {
    let (mut documents, mut expected, mut title) = (Vec::new(), BTreeSet::new(), String::new());
    let lines = include_str!("tests/planted.txt").lines();
    for line in lines.filter(|it| !it.is_empty() && !it.starts_with('#')) {
        if let Some(entry) = line.strip_prefix("  ") {
            expected.insert(format!("{title} {entry}"));
            continue;
        }
        let parts: Vec<&str> = line.split('|').map(str::trim).collect();
        let head: Vec<&str> = parts[0].split(' ').collect();
        let (namespace, name) = head[2].split_once('/').unwrap_or(("", head[2]));
        title = format!("{} {}", object::kind_name(head[0], head[1]), head[2]);
        documents.push(format!(
            "---\napiVersion: {}\nkind: {}\nmetadata:\n  name: {name}\n  namespace: '{namespace}'\n  {}\n{}\n",
            head[0], head[1], parts[1], parts[2]
        ));
    }
    (documents, expected)
}

fn read(mut objects: Objects, dump: &str) -> Objects {
    objects.read(&mut dump.as_bytes()).unwrap();
    objects
}

fn ties_of(dump: &str) -> Ties {
    read(Objects::with_ties(), dump).ties()
}

#[test]
fn pods_belong_to_their_deployment_in_a_dump_without_replica_sets() {
    let (mut documents, _) = planted();
    let complete = ties_of(&documents.concat());
    documents.retain(|it| !it.contains("\nkind: ReplicaSet\n"));
    assert_eq!(ties_of(&documents.concat()).ties, complete.ties);
}

#[test]
fn exactly_the_planted_ties_are_found_in_any_order() {
    let (mut documents, expected) = planted();
    let all = ties_of(&documents.concat());
    let ties = all
        .ties
        .iter()
        .map(|it| format!("{} {:?}: {}", it.object, it.kind, it.detail));
    let twice = all
        .runs_twice
        .iter()
        .map(|it| format!("{} Twice: {}", it.object, it.detail));
    let found: BTreeSet<String> = ties.chain(twice).collect();
    let wrong: Vec<_> = found.symmetric_difference(&expected).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(all.ties.len() + all.runs_twice.len(), expected.len());
    documents.reverse();
    assert_eq!(ties_of(&documents.concat()), all);
}

#[test]
fn summary_is_short_and_full_text_has_every_action() {
    let all = ties_of(&planted().0.concat());
    let (summary, full) = (all.text(false), all.text(true));
    assert!(
        summary.starts_with("54 ties to the old cloud.\n"),
        "{summary}"
    );
    assert_eq!(summary.lines().count(), 13, "{summary}");
    for tie in &all.ties {
        assert!(
            full.contains(&format!("{}: {}\n", tie.object, tie.detail))
                && full.contains(tie.action)
        );
    }
    assert!(
        full.contains("`suspend: true`") && !full.contains("hunter2"),
        "{full}"
    );
}

#[test]
fn only_the_address_is_taken_from_a_value() {
    for (value, expected) in [
        (
            "postgres://u:p@ss/10.1.1.1!@a.rds.amazonaws.com:5432/db",
            "a.rds.amazonaws.com",
        ),
        ("u:a=10.1.1.1@tcp(10.0.0.2:3306)/db", "10.0.0.2"),
        (
            "jdbc:sqlserver://a.database.windows.net:1433;user=u@a;Password=10.1.1.1",
            "a.database.windows.net",
        ),
        (
            "https://a.blob.core.windows.net/é@2x.png?sig=secret",
            "a.blob.core.windows.net",
        ),
        (
            "amqp://u:p@10.0.0.1,amqp://u:p@10.0.0.2",
            "10.0.0.1 10.0.0.2",
        ),
        ("s3://key:se/cr=et@files/a", "s3://files"),
        (
            r#"{"password": "a.internal", "topic": "arn:aws:sns:eu-west-1:1:a"}"#,
            "arn:aws:sns:eu-west-1:1:a",
        ),
        (
            "a.rds.amazonaws.com.example.org db.internal.svc type.googleapis.com/envoy",
            "",
        ),
        (
            "10.0.0.0/8 127.0.0.1 eks.amazonaws.com/nodegroup\n # a.rds.amazonaws.com",
            "",
        ),
    ] {
        let mut found = ObjectFindings::default();
        addresses::scan("X", value, &mut found);
        let names: Vec<&str> = found
            .ties
            .iter()
            .map(|it| it.1.trim_end_matches(" in X"))
            .collect();
        assert_eq!(names.join(" "), expected, "{value}");
    }
}

#[test]
fn kinds_missing_from_the_input_are_reported_as_not_checked() {
    let dump = planted().0.concat();
    assert!(!ties_of(&dump).text(false).contains("the input has none"));
    let mut saved = read(Objects::sanitizing(), &dump);
    assert_eq!(saved.ties().not_checked, ["all objects"]);
    saved.record_denied(Kind::ScaledObject);
    let api = "apiVersion: apiregistration.k8s.io/v1\nkind: APIService\nmetadata: {name: v1.elbv2.k8s.aws}";
    let text = ties_of(&read(saved, api).sanitized()).text(false);
    for part in [
        "serviceaccounts, configmaps (the input has none)",
        "`--save-dump`",
        "scaledobjects (not listed)",
        "the input lacks (elbv2.k8s.aws)",
        "Secrets",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(dump_command().ends_with(",ingresses,ingressclasses -A -o json"));
}

#[test]
fn unknown_vendor_is_reported() {
    let text = |id: &str| {
        let node = "apiVersion: v1\nkind: Node\nmetadata: {name: a}\nspec:\n  providerID: ";
        ties_of(&format!("{node}{id}")).text(false)
    };
    let remark = "annotations of linode (Quorate does not know this vendor's names)";
    assert!(text("linode://1").contains(remark));
    for known in ["aws:///eu-west-1a/i-1", "ocid1.instance.oc1", "k3s://a"] {
        assert!(!text(known).contains("does not know"), "{known}");
    }
}

#[test]
fn names_cannot_control_the_terminal() {
    let dump = r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a\u001b"}, "data": {"b\n": "10.0.0.1"}}"#;
    let text = ties_of(dump).text(false);
    assert!(
        text.contains("ConfigMap a\u{FFFD}: 10.0.0.1 in b\u{FFFD}\n"),
        "{text}"
    );
}
