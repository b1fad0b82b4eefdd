//! Test cases for the rules: each edits the example `three-clouds.yaml`, and lists the codes that must be reported.

use super::{CODES, validate};
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{Manifest, load};
use serde_json::Value;
use std::collections::BTreeSet;

/// Edits of the example manifest, and the finding codes that they must cause.
pub(super) struct RuleCase {
    edits: Vec<(String, Value)>,
    codes: BTreeSet<&'static str>,
    pub(super) primary_code: Option<&'static str>,
    severity: Option<Severity>,
}

/// One edit that causes one code. See [`edit`] for the meaning of the path and the value.
pub(super) fn case(code: &'static str, path: &str, value: impl Into<Value>) -> RuleCase {
    RuleCase {
        primary_code: Some(code),
        ..RuleCase::clean(path, value).with(code)
    }
}

impl RuleCase {
    /// One edit that causes no finding.
    pub(super) fn clean(path: &str, value: impl Into<Value>) -> Self {
        Self {
            edits: vec![(path.to_owned(), value.into())],
            codes: BTreeSet::new(),
            primary_code: None,
            severity: None,
        }
    }

    /// Returns `manifest` as JSON, with the edits applied.
    pub(super) fn document(&self, manifest: &Manifest) -> Value {
        let mut document = serde_json::to_value(manifest).expect("manifests are data");
        for (path, value) in &self.edits {
            edit(&mut document, path, value.clone());
        }
        document
    }

    /// Adds another edit.
    pub(super) fn and_set(mut self, path: &str, value: impl Into<Value>) -> Self {
        self.edits.push((path.to_owned(), value.into()));
        self
    }

    /// Expects another code.
    pub(super) fn with(mut self, code: &'static str) -> Self {
        self.codes.insert(code);
        self
    }

    /// Expects the findings with the primary code to be errors.
    pub(super) fn with_error(mut self) -> Self {
        self.severity = Some(Severity::Error);
        self
    }

    /// Expects the findings with the primary code to be warnings.
    pub(super) fn with_warning(mut self) -> Self {
        self.severity = Some(Severity::Warning);
        self
    }
}

/// Validates each case and compares all codes.
pub(super) fn assert_codes(cases: Vec<RuleCase>) {
    let shipped = shipped_manifest("three-clouds.yaml");
    for case in cases {
        let document = case.document(&shipped);
        let what = format!("{:?}", case.edits);
        let manifest = serde_json::from_value(document).unwrap_or_else(|e| panic!("{what}: {e}"));
        let found = validate(&manifest);
        let codes: BTreeSet<_> = found.iter().map(|finding| finding.code).collect();
        assert_eq!(codes, case.codes, "{what}\n{found:#?}");
        for finding in &found {
            let code = finding.code;
            assert!(CODES.contains(&code), "{code} is not listed");
            assert!(
                !finding.fix.is_empty()
                    && !finding.message.ends_with('.')
                    && !finding.fix.ends_with('.'),
                "{finding:?}"
            );
            assert!(finding.path.as_str().starts_with(['s', 'm']), "{finding:?}");
            if Some(code) == case.primary_code {
                let severity = case.severity.unwrap_or(finding.severity);
                assert_eq!(finding.severity, severity, "{what}");
            }
        }
    }
}

/// The JSON pointer for a path, which is relative to `spec` unless it starts with `/`.
pub(super) fn pointer(path: &str) -> String {
    if path.starts_with('/') {
        path.to_owned()
    } else {
        format!("/spec/{path}")
    }
}

/// Sets the field at `path`. A `null` value removes the field, and a path that ends in `-` appends to a list.
pub(super) fn edit(document: &mut Value, path: &str, value: Value) {
    let path = pointer(path);
    let (parent, last) = path.rsplit_once('/').expect("a pointer has a slash");
    let parent = document
        .pointer_mut(parent)
        .unwrap_or_else(|| panic!("no {parent}"));
    match parent {
        Value::Object(map) if value.is_null() => {
            map.remove(last).unwrap_or_else(|| panic!("no {path}"));
        }
        Value::Object(map) => {
            map.insert(last.to_owned(), value);
        }
        Value::Array(list) if last == "-" => list.push(value),
        Value::Array(list) if value.is_null() => {
            list.remove(last.parse().expect("an index"));
        }
        Value::Array(list) => list[last.parse::<usize>().expect("an index")] = value,
        _ => panic!("{path} leads into a scalar"),
    }
}

/// Loads an example manifest from the repository.
pub(super) fn shipped_manifest(file: &str) -> Manifest {
    let text = match file {
        "three-clouds.yaml" => include_str!("../../../scenarios/manifests/three-clouds.yaml"),
        "two-providers.yaml" => include_str!("../../../scenarios/manifests/two-providers.yaml"),
        "five-members.yaml" => include_str!("../../../scenarios/manifests/five-members.yaml"),
        "migrate-to.yaml" => include_str!("../../../scenarios/manifests/migrate-to.yaml"),
        "burst-to.yaml" => include_str!("../../../scenarios/manifests/burst-to.yaml"),
        _ => panic!("{file} is not shipped"),
    };
    let loaded = load(text.as_bytes(), None);
    let problems = format!("{:#?}", loaded.diagnostics);
    loaded
        .manifest
        .unwrap_or_else(|| panic!("{file}: {problems}"))
}

#[test]
fn three_clouds_manifest_has_no_findings() {
    assert_eq!(validate(&shipped_manifest("three-clouds.yaml")), []);
}

pub(super) fn all_cases() -> Vec<RuleCase> {
    let cases = [
        super::names::tests::cases(),
        super::orchestrator::tests::cases(),
        super::dns_names::tests::cases(),
        super::labels::tests::cases(),
        super::topology_labels::tests::cases(),
        super::references::tests::cases(),
        super::providers::tests::cases(),
        super::accounts::tests::cases(),
        super::regions::tests::cases(),
        super::machine_types::tests::cases(),
        super::name_servers::tests::cases(),
        super::pools::tests::cases(),
        super::amounts::tests::cases(),
        super::limits::tests::cases(),
        super::ports::tests::cases(),
        super::old_cluster::tests::cases(),
        super::logins::tests::cases(),
        super::load_balancers::tests::cases(),
        super::dns::tests::cases(),
        super::addresses::tests::cases(),
        super::mesh::tests::cases(),
        super::mtu::tests::cases(),
        super::distances::tests::cases(),
        super::quorum::tests::cases(),
        super::two_losses::tests::cases(),
        super::etcd::tests::cases(),
        super::kubernetes::tests::cases(),
        super::kubelet::tests::cases(),
        super::egress::tests::cases(),
        super::registries::tests::cases(),
        super::host_settings::tests::cases(),
        super::addresses::node_ranges::tests::cases(),
        super::cluster_dns::tests::cases(),
        super::builtin::tests::cases(),
        super::control_plane::tests::cases(),
        super::storage::tests::cases(),
        super::storage::ceph::tests::cases(),
        super::storage::replicas::tests::cases(),
        super::storage::sizes::tests::cases(),
        super::storage::workers::tests::cases(),
        super::volumes::tests::cases(),
        super::volume_backups::tests::cases(),
        super::failover::tests::cases(),
        super::locality::tests::cases(),
        super::repair::tests::cases(),
        super::addons::tests::cases(),
        super::maintenance::tests::cases(),
        super::migration::tests::cases(),
        super::spreads::tests::cases(),
        super::precautions::tests::cases(),
        super::preferences::tests::cases(),
        super::needs::tests::cases(),
        super::replication::tests::cases(),
        super::workload_nodes::tests::cases(),
        super::workloads::tests::cases(),
    ];
    cases.into_iter().flatten().collect()
}

#[test]
fn each_code_has_a_case() {
    let tested: BTreeSet<_> = all_cases()
        .iter()
        .filter_map(|case| case.primary_code)
        .collect();
    let listed: BTreeSet<_> = CODES.iter().copied().collect();
    assert_eq!(tested, listed);
    assert_eq!(CODES.len(), listed.len(), "each code is listed once");
}
