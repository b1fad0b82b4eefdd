//! Validates the Kubernetes version and package source. If there is no Kubernetes, reports the fields that need it.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::Packages;
use quorate_model::etcd_version::EtcdVersion;

/// Minor versions whose kubeadm flow this release knows: the three that upstream supports
/// (kubernetes.io, "Version Skew Policy", since August 2026).
const SUPPORTED_MINORS: std::ops::RangeInclusive<u32> = 35..=37;

/// The newest patch release of the oldest minor version that Kubernetes maintains.
const SUGGESTED_VERSION: &str = "1.35.12";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return check_without_kubernetes(view, found);
    };
    let (version, packages) = (&kubernetes.version, kubernetes.packages.as_ref());
    check_packages(view, packages, found);
    let path = view.spec_path("kubernetes").field("version");
    let Some((major, minor, patch)) = version_parts(version) else {
        let message = format!("`{version}` is not a version of Kubernetes");
        found.push(
            Finding::error("kubernetes-version-form", &path, message)
                .why("packages and images are chosen by the exact version")
                .fix(format!(
                    "write three numbers, like `{}`",
                    suggest_version(version)
                )),
        );
        return;
    };
    let release = format!("{major}.{minor}.{patch}");
    if version.trim_start_matches('v') != release && !packages.is_some_and(is_custom) {
        let message = format!("the Kubernetes project has no packages of `{version}`");
        found.push(
            Finding::warning("kubernetes-version-without-packages", &path, message)
                .why("machines would be created, and none of them would become a node")
                .fix(format!("write `{release}`, or name a source in `packages`")),
        );
    }
    let (oldest, newest) = SUPPORTED_MINORS.into_inner();
    if EtcdVersion::for_kubernetes(version).is_err() {
        let message = format!("Kubernetes {version} is not supported");
        found.push(
            Finding::error("kubernetes-version-unsupported", &path, message)
                .why("Quorate does not know which etcd version it uses")
                .fix(format!("use 1.{oldest} to 1.{newest}")),
        );
    } else if major == 1 && !SUPPORTED_MINORS.contains(&minor) {
        let status = if minor < oldest {
            "no longer supported"
        } else {
            "not known"
        };
        let message = format!("Kubernetes {version} is {status}");
        found.push(
            Finding::warning("kubernetes-version-unsupported", &path, message)
                .why(
                    "the Kubernetes project maintains three minor versions, and Quorate is tested \
                     with those",
                )
                .fix(format!("use 1.{oldest} to 1.{newest}")),
        );
    }
}

/// Returns an existing version that is as close as possible to the malformed one.
fn suggest_version(written: &str) -> String {
    match version_parts(&format!("{written}.0")) {
        Some((1, minor, _))
            if minor > *SUPPORTED_MINORS.start() && SUPPORTED_MINORS.contains(&minor) =>
        {
            format!("1.{minor}.0")
        }
        _ => SUGGESTED_VERSION.to_owned(),
    }
}

/// Whether packages come from a source other than the Kubernetes project's repository.
fn is_custom(packages: &Packages) -> bool {
    !matches!(packages, Packages::Repository(repository) if repository.url.is_none())
}

fn check_packages(view: ManifestView<'_>, packages: Option<&Packages>, found: &mut Vec<Finding>) {
    let path = view.spec_path("kubernetes").field("packages");
    match packages {
        Some(Packages::Archive(archive)) => check_checksum(&path, archive.sha256(), found),
        Some(Packages::Repository(repository)) => {
            check_fingerprint(&path, repository.fingerprint.as_deref(), found);
        }
        Some(Packages::Binaries(mirrors)) => {
            for (field, url) in [("url", &mirrors.url), ("githubUrl", &mirrors.github_url)] {
                check_mirror_url(&path.field("binaries").field(field), url.as_deref(), found);
            }
        }
        _ => {}
    }
}

fn check_checksum(path: &Path, sha256: Option<&str>, found: &mut Vec<Finding>) {
    let is_hex_digit = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
    let is_malformed = |sum: &&str| sum.len() != 64 || !sum.bytes().all(is_hex_digit);
    if let Some(sum) = sha256.filter(is_malformed) {
        let path = path.field("archive").field("sha256");
        let message = format!("`{sum}` is not a SHA-256 checksum");
        found.push(
            Finding::error("checksum-malformed", &path, message)
                .why("no archive can match it, so every machine would reject the packages")
                .fix("write the 64 digits that `sha256sum` prints, in lower case"),
        );
    }
}

fn check_fingerprint(path: &Path, fingerprint: Option<&str>, found: &mut Vec<Finding>) {
    let is_invalid = |text: &&str| text.len() != 40 || !text.bytes().all(|b| b.is_ascii_hexdigit());
    if let Some(fingerprint) = fingerprint.filter(is_invalid) {
        let path = path.field("repository").field("fingerprint");
        let message = format!("`{fingerprint}` is not the fingerprint of an OpenPGP key");
        found.push(
            Finding::error("checksum-malformed", &path, message)
                .why("no key can match it, so every machine would reject the packages")
                .fix("write the 40 digits that `gpg --show-keys` prints, without spaces"),
        );
    }
}

fn check_mirror_url(path: &Path, url: Option<&str>, found: &mut Vec<Finding>) {
    let is_url = |text: &str| {
        let rest = text
            .strip_prefix("https://")
            .or(text.strip_prefix("http://"));
        rest.is_some_and(|it| !it.is_empty() && !it.contains(char::is_whitespace))
    };
    if let Some(url) = url.filter(|it| !is_url(it)) {
        let message = format!("`{url}` is not a URL");
        let finding = Finding::error("mirror-url-invalid", path, message);
        found.push(finding.fix("write it like `https://mirror.example.com/kubernetes`"));
    }
}

/// Reports the parts of a manifest that require Kubernetes.
fn check_without_kubernetes(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let spec = view.spec;
    let parts = [
        (
            "loadBalancers",
            "load balancers",
            !spec.load_balancers.is_empty(),
        ),
        (
            "dns",
            "DNS records for load balancers",
            !spec.dns.is_empty(),
        ),
        ("storage", "replicated storage", spec.storage.is_some()),
        ("workloads", "workloads", !spec.workloads.is_empty()),
        (
            "maintenance",
            "node maintenance",
            spec.maintenance.is_some(),
        ),
    ];
    let parts = parts.into_iter().filter(|(_, _, is_set)| *is_set);
    let parts = parts.map(|(field, what, _)| (view.spec_path(field), what.to_owned()));
    let autoscaled = view.pools().filter(|(_, pool)| pool.autoscale.is_some());
    let autoscaled = autoscaled.map(|(path, pool)| {
        let what = format!("autoscaling of `{}`", pool.name);
        (path.field("autoscale"), what)
    });
    for (path, what) in parts.chain(autoscaled) {
        let message = format!("Kubernetes is required for {what}");
        found.push(
            Finding::error("needs-kubernetes", &path, message)
                .why("without `spec.kubernetes`, Quorate only connects machines with a mesh")
                .fix("add `spec.kubernetes`, or remove this"),
        );
    }
}

/// Parses `1.35.2` or `v1.35.2`, with or without a pre-release or build part (semver 2.0).
pub(super) fn version_parts(version: &str) -> Option<(u32, u32, u32)> {
    let bare = version.strip_prefix('v').unwrap_or(version);
    let core = bare.split(['-', '+']).next()?;
    let mut numbers = core.split('.').map(|part| {
        let digits = !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
        digits.then(|| part.parse().ok()).flatten()
    });
    let parts = (numbers.next()??, numbers.next()??, numbers.next()??);
    numbers.next().is_none().then_some(parts)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::version_parts;
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use crate::validate;
    use quorate_manifest::diagnostic::Severity;
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let path = "kubernetes/version";
        let archive = json!({"archive": {"url": "https://example.com/k.tar", "sha256": "AB12"}});
        let no_packages =
            |version: &str| case("kubernetes-version-without-packages", path, version);
        let key_id = json!({"repository": {"fingerprint": "234654DA9A296436"}});
        vec![
            case(
                "mirror-url-invalid",
                "kubernetes/packages",
                json!({"binaries": {"url": "mirror"}}),
            )
            .with_error(),
            case("checksum-malformed", "kubernetes/packages", archive).with_error(),
            case("checksum-malformed", "kubernetes/packages", key_id).with_error(),
            case("kubernetes-version-form", path, "1.35"),
            case("needs-kubernetes", "kubernetes", Value::Null)
                .with("roles-without-kubernetes")
                .with_error(),
            case("kubernetes-version-form", path, "latest"),
            no_packages("v1.35.2+k3s1"),
            no_packages("1.35.2-1.1"),
            no_packages("1.35.02"),
            RuleCase::clean(path, "1.36.0-rc.1")
                .and_set("kubernetes/packages", json!({"directory": "rc"})),
            case("kubernetes-version-unsupported", path, "1.34.9")
                .with("cluster-dns-on-one-node")
                .with_warning(),
            case("kubernetes-version-unsupported", path, "1.38.0").with_warning(),
            case("kubernetes-version-unsupported", path, "v2.0.0").with_error(),
        ]
    }

    #[test]
    fn advice_for_a_short_version_is_a_supported_one_of_that_minor() {
        let advised = ["1.35", "v1.36", "1.12", "latest"].map(super::suggest_version);
        assert_eq!(advised, ["1.35.12", "1.36.0", "1.35.12", "1.35.12"]);
    }

    #[test]
    fn kubernetes_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn unsupported_version_is_old_or_unknown() {
        for (version, message) in [
            ("1.34.9", "Kubernetes 1.34.9 is no longer supported"),
            ("1.38.0", "Kubernetes 1.38.0 is not known"),
        ] {
            let mut manifest = shipped_manifest("three-clouds.yaml");
            let kubernetes = manifest.spec.kubernetes.as_mut().expect("given");
            kubernetes.version = version.to_owned();
            assert_eq!(validate(&manifest)[0].message, message);
        }
    }

    #[test]
    fn supported_versions_have_no_finding() {
        for version in ["1.35.12", "v1.36.8", "1.37.3"] {
            assert_codes(vec![RuleCase::clean("kubernetes/version", version)]);
        }
    }

    #[test]
    fn version_parts_reads_three_numbers() {
        assert_eq!(version_parts("v1.35.2"), Some((1, 35, 2)));
        assert_eq!(version_parts("1.36.0-rc.1+build"), Some((1, 36, 0)));
        for wrong in ["1.35", "1.35.2.1", "1.x.2", "1..2", "+1.2.3", ""] {
            assert_eq!(version_parts(wrong), None, "{wrong}");
        }
    }

    /// A manifest with three locations that are joined by a mesh, without Kubernetes.
    fn mesh_only() -> Value {
        json!({
            "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "home"},
            "spec": {
                "providers": [
                    {"name": "attic", "type": "libvirt", "networkCidr": "10.41.0.0/16",
                     "endpoint": "qemu+ssh://root@attic.example.com/system"},
                    {"name": "cellar", "type": "libvirt", "networkCidr": "10.42.0.0/16"},
                    {"name": "rack", "type": "static"},
                ],
                "nodePools": [
                    {"name": "a", "provider": "attic", "region": "attic", "count": 2,
                     "machineType": "2-4096", "image": "ubuntu-24.04"},
                    {"name": "b", "provider": "cellar", "region": "cellar", "count": 1,
                     "machineType": "2-4096", "image": "ubuntu-24.04"},
                    {"name": "c", "provider": "rack", "hosts": [
                        {"address": "192.0.2.10"},
                        {"address": "192.0.2.11", "behindNat": true},
                    ]},
                ],
            },
        })
    }

    fn findings(document: Value) -> Vec<quorate_manifest::diagnostic::Finding> {
        validate(&serde_json::from_value(document).expect("a manifest"))
    }

    #[test]
    fn mesh_only_manifest_gives_only_notes() {
        let found = findings(mesh_only());
        let bad: Vec<_> = found
            .iter()
            .filter(|f| f.severity != Severity::Note)
            .collect();
        assert!(bad.is_empty(), "{bad:#?}");
    }

    #[test]
    fn parts_that_need_kubernetes_are_reported_once() {
        let balancer = json!([{"name": "web", "pools": ["a"], "roles": []}]);
        let dns = json!([{"provider": "names", "zone": "example.com", "hostname": "www",
                          "loadBalancer": "web"}]);
        let survive = json!({"survive": "provider", "rpo": "0s"});
        let storage = json!({"engine": "longhorn", "replicas": 9});
        let workload = json!([{"name": "shop", "replicas": 1,
                               "data": {"size": "1Gi"}, "requests": {"cpu": "900", "memory": "1Gi"}}]);
        let mut document = mesh_only();
        let spec = document["spec"].as_object_mut().expect("an object");
        let providers = spec["providers"].as_array_mut().expect("a list");
        providers.push(json!({"name": "names", "type": "builtin"}));
        spec.insert("loadBalancers".to_owned(), balancer);
        spec.insert("dns".to_owned(), dns);
        spec.insert("storage".to_owned(), storage);
        spec.insert("workloads".to_owned(), workload);
        let window = json!({"start": "02:00", "duration": "4h"});
        spec.insert("maintenance".to_owned(), json!({"window": window}));
        spec.insert("resilience".to_owned(), survive);
        let pool = document["spec"]["nodePools"][1].as_object_mut();
        let pool = pool.expect("an object");
        pool.remove("count");
        pool.insert("autoscale".to_owned(), json!({"min": 0, "max": 3}));
        let found = findings(document);
        let reported: Vec<_> = found
            .iter()
            .filter(|finding| finding.severity != Severity::Note)
            .map(|finding| (finding.code, finding.path.as_str()))
            .collect();
        let paths = [
            "spec.loadBalancers",
            "spec.dns",
            "spec.storage",
            "spec.workloads",
            "spec.maintenance",
            "spec.nodePools[1].autoscale",
        ];
        assert_eq!(
            reported,
            paths.map(|place| ("needs-kubernetes", place)),
            "{found:#?}"
        );
    }
}
