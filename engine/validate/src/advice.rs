//! Tests that following each finding's advice removes the finding and causes no new error.
//!
//! A line of `advice.txt` has a code, an excerpt of its advice, and the edits that apply the advice. An excerpt that
//! starts with `=` is the whole advice. An edit sets a path below `spec` to JSON, to text, or with `@PATH` to a value
//! of the example manifest; `null` removes the field. A line without edits is for advice that requires no change.

use super::rule_cases::{RuleCase, all_cases, case, edit, pointer, shipped_manifest};
use super::validate;
use quorate_manifest::diagnostic::{Finding, Severity};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const ADVICE: &str = include_str!("advice.txt");

fn findings(document: &Value) -> Vec<Finding> {
    validate(&serde_json::from_value(document.clone()).expect("it is a manifest"))
}

/// The advice without its names and numbers.
fn advice_key(finding: &Finding) -> (&'static str, String) {
    let words: String = finding.fix.split('`').step_by(2).collect();
    let words = words.replace(|c: char| c.is_ascii_digit() || c == '.', "");
    (finding.code, words)
}

fn apply_edits(mut document: Value, edits: &str, example: &Value) -> Value {
    for (path, text) in edits.split("; ").filter_map(|it| it.split_once('=')) {
        let value = match text.strip_prefix('@') {
            Some(from) => example.pointer(&pointer(from)).expect("it exists").clone(),
            None => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        };
        edit(&mut document, path, value);
    }
    document
}

/// Errors that get different advice than the regular cases of their rules.
fn variants() -> Vec<RuleCase> {
    let two_providers = || case("two-providers-give-one", "nodePools/2", Value::Null);
    vec![
        two_providers(),
        two_providers().and_set("nodePools/0/count", 4),
        case("majority-in-one-location", "nodePools/1", Value::Null)
            .and_set("nodePools/1", Value::Null),
        case("majority-in-one-location", "resilience/survive", "zone")
            .and_set("nodePools/0/count", 2),
        case("dns-check-invalid", "dns/1/healthCheck/byProvider", true),
        case("dns-check-invalid", "dns/1/provider", "aws").and_set(
            "dns/1/healthCheck",
            json!({"byProvider": true, "interval": "5s"}),
        ),
        case("dns-without-health-check", "dns/1/healthCheck", Value::Null)
            .and_set("providers/3/type", "rfc2136")
            .and_set("providers/3/endpoint", "ns1.example.com:53"),
        case(
            "etcd-election-ratio",
            "kubernetes/etcd",
            json!({"heartbeat": "6s", "election": "10s"}),
        ),
        case(
            "load-balancer-over-udp",
            "loadBalancers/1/roles/0/protocol",
            "udp",
        )
        .and_set("loadBalancers/1/roles/0/proxyProtocol", true),
        case("role-without-targets", "nodePools/4/count", 0).and_set(
            "loadBalancers/1/roles/0/targetPools",
            json!(["workers-htz"]),
        ),
        case(
            "setting-refused",
            "kubernetes/kubelet",
            json!({"evictionSoft": {"memory.available": "1Gi"}}),
        ),
        case("name-not-a-dns-label", "workloads/0/name", "_"),
        case(
            "unused-provider",
            "providers/-",
            json!({"name": "do", "type": "digitalocean"}),
        ),
        case("unknown-load-balancer", "loadBalancers", json!([])),
    ]
}

fn refused_arguments() -> impl Iterator<Item = RuleCase> {
    let removed = [
        ("apiServer", "address"),
        ("apiServer", "insecure-port"),
        ("apiServer", "log-dir"),
        ("apiServer", "basic-auth-file"),
        ("apiServer", "service-account-api-audiences"),
        ("apiServer", "experimental-encryption-provider-config"),
        ("apiServer", "cloud-provider"),
        ("apiServer", "kubelet-https"),
        ("controllerManager", "experimental-cluster-signing-duration"),
        (
            "controllerManager",
            "horizontal-pod-autoscaler-downscale-delay",
        ),
        (
            "controllerManager",
            "horizontal-pod-autoscaler-upscale-delay",
        ),
        ("scheduler", "policy-config-file"),
    ];
    let owned = [
        ("apiServer", "advertise-address"),
        ("apiServer", "client-ca-file"),
        ("apiServer", "etcd-servers"),
        ("apiServer", "service-cluster-ip-range"),
        ("controllerManager", "allocate-node-cidrs"),
        ("scheduler", "kubeconfig"),
    ];
    let make_case = |code, (component, name): (&str, &str)| {
        let path = format!("kubernetes/{component}");
        case(code, &path, json!({"extraArgs": {name: "1"}}))
    };
    let removed = removed.map(|it| make_case("argument-removed", it));
    removed
        .into_iter()
        .chain(owned.map(|it| make_case("argument-owned", it)))
}

#[test]
fn every_advice_helps() {
    let example = shipped_manifest("three-clouds.yaml");
    let mut advice_cases = Vec::new();
    for case in all_cases()
        .into_iter()
        .chain(variants())
        .chain(refused_arguments())
    {
        let document = case.document(&example);
        let found = findings(&document);
        let finding = found
            .iter()
            .find(|it| Some(it.code) == case.primary_code)
            .cloned();
        advice_cases.extend(finding.map(|finding| (finding, found, document)));
    }
    let example = serde_json::to_value(example).expect("manifests are data");
    let mut untested: BTreeSet<_> = advice_cases.iter().map(|it| advice_key(&it.0)).collect();
    let mut failures = Vec::new();
    for line in ADVICE.lines() {
        let [code, excerpt, edits] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}: three columns")
        };
        let matches_advice = |fix: &str| {
            excerpt
                .strip_prefix('=')
                .map_or(fix.contains(excerpt), |all| fix == all)
        };
        let case = advice_cases
            .iter()
            .find(|it| it.0.code == code && matches_advice(&it.0.fix));
        let (finding, before, document) = case.unwrap_or_else(|| panic!("{line}: no such advice"));
        untested.remove(&advice_key(finding));
        let mut after = findings(&apply_edits(document.clone(), edits, &example));
        after.retain(|it| {
            let is_own = (it.code, &it.path) == (finding.code, &finding.path);
            let is_new = before.iter().all(|old| old.code != it.code);
            (is_own && !edits.is_empty()) || (it.severity == Severity::Error && (is_own || is_new))
        });
        failures.extend(
            after
                .iter()
                .map(|it| format!("{line}\n  {}: {}", it.code, it.message)),
        );
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(untested, BTreeSet::new(), "add them to advice.txt");
}
