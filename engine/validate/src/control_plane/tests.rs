//! An invalid case for each rule, and valid settings.

use crate::rule_cases::{RuleCase, assert_codes, case};
use serde_json::{Value, json};

const SERVER: &str = "kubernetes/apiServer";
const KUBELET: &str = "kubernetes/kubelet";

fn oidc(issuer: &str, ca: &str) -> Value {
    json!({"oidc": {"issuerUrl": issuer, "clientId": "shop", "ca": ca}})
}

pub(crate) fn cases() -> Vec<RuleCase> {
    let argument = |code, name: &str, value: &str| {
        case(code, SERVER, json!({"extraArgs": {name: value}})).with_error()
    };
    let arguments = |arguments: Value| json!({ "extraArgs": arguments });
    let volume =
        |name: &str, path: &str| json!({"name": name, "hostPath": path, "mountPath": "/x"});
    let both = json!({"audit": {}, "extraArgs": {"audit-log-path": "-"}});
    vec![
        argument("argument-with-dash", "--v", "2"),
        argument("argument-owned", "secure-port", "443"),
        case(
            "argument-owned",
            "kubernetes/controllerManager",
            arguments(json!([{"name": "cluster-cidr", "value": "10.0.0.0/8"}])),
        ),
        case(
            "argument-owned",
            KUBELET,
            json!({"clusterDomain": "shop.local"}),
        )
        .with_error(),
        RuleCase::clean(KUBELET, json!({"clusterDomain": "cluster.local"})),
        case(
            "argument-removed",
            "kubernetes/controllerManager",
            arguments(json!({"pod-eviction-timeout": "30s"})),
        )
        .with_error(),
        case("argument-twice", SERVER, both).with_error(),
        argument("anonymous-auth-off", "anonymous-auth", "false"),
        case(
            "volume-path-relative",
            SERVER,
            json!({"extraVolumes": [volume("a", "x")]}),
        ),
        case(
            "volume-twice",
            SERVER,
            json!({"extraVolumes": [volume("a", "/a"), volume("a", "/b")]}),
        ),
        case(
            "audit-rule-without-level",
            SERVER,
            json!({"audit": {"rules": [{"verbs": ["get"]}]}}),
        ),
        case(
            "oidc-without-https",
            SERVER,
            oidc("http://login.example.com", "-----BEGIN CERTIFICATE-----"),
        ),
        case(
            "oidc-ca-form",
            SERVER,
            oidc("https://login.example.com", "/etc/ssl/ca.crt"),
        ),
        case("encryption-too-old", SERVER, json!({"encryption": {}}))
            .with("encryption-without-backup")
            .and_set("kubernetes/version", "1.33.9")
            .with("kubernetes-version-unsupported")
            .with("cluster-dns-on-one-node")
            .with_error(),
    ]
}

#[test]
fn control_plane_rules_report_their_codes() {
    assert_codes(cases());
}

#[test]
fn settings_of_platform_teams_have_no_finding() {
    let server = json!({
        "audit": {"level": "Request", "rules": [{"level": "None", "users": ["backup"]}]},
        "encryption": {},
        "oidc": {"issuerUrl": "https://login.example.com", "clientId": "shop",
                 "usernamePrefix": "-", "groupsClaim": "groups"},
        "podSecurity": {"enforce": "restricted", "exemptNamespaces": ["monitoring"]},
        "extraArgs": [{"name": "oidc-required-claim", "value": "team=a"},
                      {"name": "oidc-required-claim", "value": "country=b"}],
        "extraVolumes": [{"name": "tls", "hostPath": "/etc/tls", "mountPath": "/etc/tls",
                          "readOnly": true, "pathType": "Directory"}],
    });
    let recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let backup = json!({"to": "s3://backups/shop", "recipients": [recipient]});
    let scheduler = json!({"extraArgs": {"v": "2"}});
    assert_codes(vec![
        RuleCase::clean(SERVER, server).and_set("kubernetes/etcd", json!({"backup": backup})),
        RuleCase::clean("kubernetes/scheduler", scheduler),
        RuleCase::clean(
            SERVER,
            json!({"audit": {"level": "None"},
                                       "extraArgs": {"audit-log-path": "-"}}),
        ),
    ]);
}
