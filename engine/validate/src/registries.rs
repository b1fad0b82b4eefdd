//! Validates image registries: containerd must be able to use their names and URLs, which must contain no secret.

use super::egress::is_made_of;
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{ImageRegistry, RegistryMirror};
use std::collections::{BTreeMap, BTreeSet};

const CODE: &str = "registry-invalid";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let list = view.spec_path("kubernetes").field("registries");
    let (mut names, mut logins) = (BTreeSet::new(), BTreeMap::new());
    for (path, registry) in with_paths(list, &kubernetes.registries) {
        found.extend(invalid_name(&path.field("name"), registry));
        if !names.insert(&registry.name) {
            found.push(listed_twice(&path, "registry"));
        }
        let mut urls = BTreeSet::new();
        for (path, mirror) in with_paths(path.field("mirrors"), &registry.mirrors) {
            found.extend(invalid_url(&path.field("url"), mirror));
            if !urls.insert(mirror.url.trim_end_matches('/')) {
                found.push(listed_twice(&path, "mirror"));
            }
        }
        for (host, credentials) in registry.logins().filter(|it| is_host(it.0)) {
            if *logins.entry(host).or_insert(credentials) != credentials {
                found.push(
                    Finding::error(CODE, &path, format!("`{host}` has two different logins"))
                        .why("containerd keeps one login for each host")
                        .fix("use the same `credentials` in both places"),
                );
            }
        }
    }
}

fn listed_twice(path: &Path, what: &str) -> Finding {
    Finding::error(CODE, path, format!("the {what} is listed twice"))
        .why("containerd accepts only one entry for it")
        .fix("merge the two entries")
}

fn invalid_name(path: &Path, registry: &ImageRegistry) -> Option<Finding> {
    let name = registry.name.as_str();
    let is_alias = ["index.docker.io", "hub.docker.com"].contains(&name);
    let is_registry = is_host(name) && (name.contains(['.', ':']) || name == "localhost");
    (is_alias || !is_registry).then(|| {
        Finding::error(CODE, path, "this is not the registry of an image name")
            .why("containerd looks up the part of an image name before the first slash")
            .fix("write a host without a scheme, path or wildcard, such as `docker.io` for Docker Hub")
    })
}

/// The messages do not repeat the URL, because it may contain a password.
fn invalid_url(path: &Path, mirror: &RegistryMirror) -> Option<Finding> {
    if mirror.url.contains('@') {
        return Some(
            Finding::error(CODE, path, "the mirror's URL contains credentials")
                .why("a manifest must not contain credentials")
                .fix("remove them, and refer to them with `credentials: { env: NAME }`"),
        );
    }
    let is_url = mirror.host().is_some_and(is_host) && is_made_of(&mirror.url, ".-_:/~");
    (!is_url).then(|| {
        Finding::error(CODE, path, "this is not the URL of a mirror")
            .why("containerd would ignore the mirrors of this registry")
            .fix("write scheme and host, like `https://mirror.example.com`")
    })
}

/// Whether a text is a hostname or an IPv4 address, with or without a port.
fn is_host(text: &str) -> bool {
    let (host, port) = text.split_once(':').unwrap_or((text, "443"));
    host.split('.').all(|label| is_made_of(label, "-"))
        && is_made_of(port, "")
        && port.parse::<u16>().is_ok()
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let at = "kubernetes/registries";
        let invalid = |registries| case(super::CODE, at, registries).with_error();
        let mirror = |url: &str| json!([{"name": "docker.io", "mirrors": [{"url": url}]}]);
        let login = json!({"url": "https://ghcr.io/v2/cache", "credentials": {"env": "A"}});
        vec![
            invalid(json!([{"name": "https://docker.io"}])),
            invalid(json!([{"name": ".."}])),
            invalid(json!([{"name": "*"}])),
            invalid(json!([{"name": "index.docker.io"}])),
            invalid(json!([{"name": "ghcr.io"}, {"name": "ghcr.io"}])),
            invalid(json!([{"name": "ghcr.io", "mirrors": [login, login]}])),
            invalid(json!([{"name": "ghcr.io", "mirrors": [login], "credentials": {"env": "B"}}])),
            invalid(mirror("mirror.example.com")),
            invalid(mirror("https://mirror.example.com/\"]")),
            invalid(mirror("https://ana:secret@mirror.example.com")),
            RuleCase::clean(at, mirror("http://192.0.2.1:5000/v2/hub/")),
        ]
    }

    #[test]
    fn registry_rules_report_their_codes() {
        assert_codes(cases());
    }
}
