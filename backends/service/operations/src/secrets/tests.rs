//! Secrets as people save them, and as a cluster returns them.

use super::cluster::Responses;
use super::files::SecretFiles;
use super::logins::{login, ssh_key};
use super::values::SecretValues;
use quorate_cluster::KubeconfigSearch;
use quorate_manifest::manifest::Provider;
use quorate_manifest::yaml;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use quorate_vendor_http::UserEnvironment;
use serde_json::json;
use std::fs;

fn secret(namespace: &str, fields: &str) -> String {
    format!("{{kind: Secret, metadata: {{name: login, namespace: '{namespace}'}}, {fields}}}")
}

fn values(fields: &str) -> SecretValues {
    SecretValues::from_yaml(&yaml::parse(secret("ns", fields).as_bytes()).documents[0])
}

/// Returns the value of `key` in `ns/login`, or the message. The first file is the manifest's.
fn found_in(files: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    for (number, text) in files.iter().enumerate() {
        fs::write(directory.path().join(format!("{number}.yaml")), text).unwrap();
    }
    let found =
        SecretFiles::near_manifest(&directory.path().join("0.yaml"), b"").find("ns", "login");
    let value = found.and_then(|it| it.required("key").map(str::to_owned));
    value.unwrap_or_else(|problem| problem.what)
}

#[test]
fn secret_is_found_in_every_form() {
    let encoded = secret("ns", "data: {key: b25l Cg==, unused: '!'}");
    for text in [
        format!("\u{feff}a: b\r\n---\r\n{encoded}\r\n"),
        format!("{{kind: List, items: [{encoded}]}}"),
        format!(
            "{{kind: SecretList, items: [{}]}}",
            encoded.replace("kind: Secret,", "")
        ),
        secret("", "stringData: {key: one}, data: {key: dHdv}"),
    ] {
        assert_eq!(found_in(&["", &text]), "one", "{text}");
    }
}

#[test]
fn closest_definition_wins_and_a_tie_is_refused() {
    let one = secret("ns", "stringData: {key: one}");
    let two = secret("ns", "stringData: {key: two}");
    assert_eq!(found_in(&[&one, &two]), "one");
    assert_eq!(found_in(&[&one.replace("'ns'", "''"), &two]), "two");
    assert_eq!(found_in(&["", &one, &one]), "one");
    assert!(found_in(&["", &one, &two]).starts_with("has different values in "));
}

#[test]
fn message_names_the_cause_and_no_value() {
    for (namespace, fields, cause) in [
        (
            "other",
            "stringData: {key: hunter2}",
            "1.yaml:1 has the namespace other",
        ),
        (
            "ns",
            "stringData: {key: hunter2}, sops: {}",
            "encrypted with SOPS",
        ),
        ("ns", "stringData: {key: \"hunter2}", "cannot be parsed"),
        ("ns", "data: {key: hunter2}", "cannot be decoded"),
        (
            "ns",
            "stringData: {key: ' ', other: hunter2}",
            "no value for `key`",
        ),
    ] {
        let message = found_in(&["", &secret(namespace, fields)]);
        assert!(
            message.contains(cause) && !message.contains("hunter2"),
            "{message}"
        );
    }
}

#[test]
fn adapters_get_every_value_of_their_secret() {
    let user = UserEnvironment::default();
    for (kind, keys) in [
        ("hetzner", "credentials"),
        ("cloudflare", "apitoken"),
        ("aws", "accesskey secretkey"),
        ("azure", "subscriptionid tenantid clientid clientsecret"),
        ("gcp", "gcpproject"),
        (
            "ovh",
            "authurl applicationcredentialid applicationcredentialsecret",
        ),
        (
            "oci",
            "privatekey keyfingerprint tenancyocid userocid compartmentocid",
        ),
        ("exoscale", "apikey apisecret"),
        ("verda", "clientid clientsecret baseurl"),
        ("cloudrift", "token teamid"),
    ] {
        let mut fields = json!({"credentials": r#"{"project_id": "other"}"#});
        for key in keys.split(' ') {
            fields[key] = json!(format!("my-{key}"));
        }
        let provider: Provider =
            serde_json::from_value(json!({"name": "a", "type": kind})).unwrap();
        let secret = values(&format!("stringData: {fields}"));
        let text = login(provider.kind, &secret, &user).unwrap();
        let read = quorate_providers::credentials(&provider, Some(text), &user)
            .unwrap()
            .unwrap();
        for key in keys.split(' ') {
            assert!(
                read.reveal().contains(&format!("my-{key}")),
                "{kind}: {key}"
            );
        }
        assert!(
            login(provider.kind, &values("data: {}"), &user).is_err(),
            "{kind}"
        );
    }
}

#[test]
fn ssh_key_gets_the_line_endings_that_openssh_needs() {
    for key in ["privatekey", "ssh-privatekey"] {
        let secret = values(&format!(r#"stringData: {{{key}: "a\r\nb"}}"#));
        assert_eq!(ssh_key(&secret).unwrap(), "a\nb\n");
    }
}

#[tokio::test]
async fn named_context_is_queried_once_for_a_secret() {
    let secret = json!({"metadata": {}, "data": {"key": "b25l"}});
    let server = FakeHttpServer::start_in_background(move |_| FakeReaction::json(200, &secret));
    let kubeconfig = json!({
        "current-context": "other",
        "contexts": [{"name": "management", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": server.origin()}}],
        "users": [{"name": "a", "user": {"token": "t"}}],
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), kubeconfig.to_string()).unwrap();
    let (search, mut responses) = (KubeconfigSearch::new(Some(file.path())), Responses::NONE);
    for _ in 0..2 {
        let values = responses.get(&search, "management", "ns", "login").unwrap();
        assert_eq!(values.required("key"), Ok("one"));
    }
    let requests = server.requests();
    assert_eq!(requests.len(), 1);
    assert_eq!(requests[0].method, "GET");
    assert_eq!(requests[0].path, "/api/v1/namespaces/ns/secrets/login");
}
