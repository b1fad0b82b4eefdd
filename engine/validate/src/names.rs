//! Validates names: their characters, length and uniqueness.
//!
//! `references` checks that referenced names exist, `dns_names` checks DNS names, and `labels` checks node labels.

use super::view::{ManifestView, error_or_warning, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

const CLUSTER_NAME_MAX: usize = 28;
const POOL_NAME_MAX: usize = 20;
const PROVIDER_NAME_MAX: usize = 15;
/// The maximum length of a DNS label (RFC 1035, section 2.3.4), and therefore of a node's name.
pub(super) const LABEL_MAX: usize = 63;

// A node's name consists of the cluster name, the pool name and a number, and must fit in a DNS label.
const _: () = assert!(CLUSTER_NAME_MAX + 1 + POOL_NAME_MAX + 1 + "4294967295".len() <= LABEL_MAX);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let path = Path::root().field("metadata").field("name");
    let name = &view.manifest.metadata.name;
    check_label(&path, "cluster", name, CLUSTER_NAME_MAX, found);
    let providers = view.providers().map(|(path, it)| (path, &it.name));
    check_names(providers, "provider", PROVIDER_NAME_MAX, found);
    let pools = view.pools().map(|(path, it)| (path, &it.name));
    check_names(pools, "pool", POOL_NAME_MAX, found);
    check_storage_classes(view, found);
    check_load_balancers(view, found);
    let workloads = view.workloads().map(|(path, it)| (path, &it.name));
    check_names(workloads, "workload", LABEL_MAX, found);
    check_hosts(view, found);
}

/// Two StorageClasses with one name would overwrite each other.
fn check_storage_classes(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let providers = view.spec.providers.iter();
    let defaults = providers.filter(|it| it.storage_class.is_none());
    let mut taken: BTreeSet<_> = defaults.map(|it| format!("longhorn-{}", it.name)).collect();
    taken.insert("longhorn".to_owned());
    for (path, provider) in view.providers() {
        let Some(name) = &provider.storage_class else {
            continue;
        };
        let path = path.field("storageClass");
        check_label(&path, "StorageClass", name, LABEL_MAX, found);
        if !taken.insert(name.clone()) {
            let message = format!("another StorageClass has the name `{name}`");
            let finding =
                Finding::error("duplicate-name", &path, message).why("one would replace the other");
            found.push(finding.fix("choose another `storageClass`"));
        }
    }
}

fn check_load_balancers(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let names = view.load_balancers().map(|(path, it)| (path, &it.name));
    check_names(names, "load balancer", LABEL_MAX, found);
    for (path, balancer) in view.load_balancers() {
        let listeners = || with_paths(path.field("roles"), &balancer.listeners);
        let names = listeners().map(|(path, it)| (path, &it.name));
        check_names(names, "listener", LABEL_MAX, found);
        let pools = with_paths(path.field("pools"), &balancer.pools);
        check_unique(pools, "pool", found);
        for (path, listener) in listeners() {
            let pools = with_paths(path.field("targetPools"), &listener.target_pools);
            check_unique(pools, "target pool", found);
        }
    }
}

/// Checks the syntax and the uniqueness of names. Each name comes with the path of the list entry that has it.
fn check_names<'a>(
    names: impl Iterator<Item = (Path, &'a String)>,
    what: &str,
    max_len: usize,
    found: &mut Vec<Finding>,
) {
    let names: Vec<_> = names.collect();
    for (path, name) in &names {
        check_label(&path.field("name"), what, name, max_len, found);
    }
    check_unique(names, what, found);
}

/// Whether `text` has the syntax of a DNS label. Does not check its length.
pub(super) fn is_label(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    !text.is_empty() && text.chars().all(allowed) && !text.starts_with('-') && !text.ends_with('-')
}

pub(super) fn check_label(
    path: &Path,
    what: &str,
    name: &str,
    max_len: usize,
    found: &mut Vec<Finding>,
) {
    if !is_label(name) {
        let message = format!("`{name}` cannot be the name of a {what}");
        found.push(
            Finding::error("name-not-a-dns-label", path, message)
                .why(
                    "names become parts of host names: use lower-case letters, digits, and hyphens \
                     between them",
                )
                .fix(match suggest_label(name) {
                    Some(better) => format!("write `{better}`"),
                    None => "write a name like `web-1`".to_owned(),
                }),
        );
    }
    let length = name.chars().count();
    if length > max_len {
        let message =
            format!("the {what} name `{name}` has {length} characters, {max_len} are allowed");
        found.push(
            Finding::error("name-too-long", path, message)
                .why("it becomes part of node names, which can have at most 63 characters")
                .fix(format!("shorten it by {}", length - max_len)),
        );
    }
}

/// The valid label that is closest to `text`, or `None` if no valid characters remain.
fn suggest_label(text: &str) -> Option<String> {
    let lowercase = text.to_ascii_lowercase();
    let cleaned = lowercase.replace(['_', ' ', '.', '/'], "-");
    let cleaned: String = cleaned
        .chars()
        .filter(|c| c.is_ascii_alphanumeric() || *c == '-')
        .collect();
    let cleaned = cleaned.trim_matches('-');
    is_label(cleaned).then(|| cleaned.to_owned())
}

pub(super) fn check_unique<'a>(
    names: impl IntoIterator<Item = (Path, &'a String)>,
    what: &str,
    found: &mut Vec<Finding>,
) {
    let mut seen = BTreeSet::new();
    for (path, name) in names {
        if !seen.insert(name) {
            let message = format!("the {what} `{name}` is listed twice");
            found.push(
                Finding::error("duplicate-name", &path, message)
                    .why("references by name must be unambiguous")
                    .fix("rename or remove one of the two"),
            );
        }
    }
}

/// Whether `text` is an IPv4 address or a host name. All-numeric text must be an address, and a range like
/// `10.0.0.11-13` is neither.
pub(super) fn is_host(text: &str) -> bool {
    let is_numeric = |part: &str| part.bytes().all(|b| b.is_ascii_digit());
    if text.split('.').all(is_numeric) {
        return text.parse::<Ipv4Addr>().is_ok();
    }
    let range_start = text.split('-').next().unwrap_or_default();
    if range_start.parse::<Ipv4Addr>().is_ok() && text.split(['.', '-']).all(is_numeric) {
        return false;
    }
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let part =
        |part: &str| !part.is_empty() && part.len() <= LABEL_MAX && part.chars().all(is_name_char);
    text.len() <= 253 && text.split('.').all(part)
}

fn check_hosts(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let (mut logins, mut addresses) = (BTreeSet::new(), BTreeSet::new());
    for (path, pool) in view.pools() {
        let mut numbers = BTreeSet::new();
        let numbered = pool.numbered_hosts().map(|(number, _)| number);
        for ((path, host), number) in with_paths(path.field("hosts"), &pool.hosts).zip(numbered) {
            if !is_host(&host.address) {
                let message = format!(
                    "`{}` is neither an IPv4 address nor a host name",
                    host.address
                );
                found.push(
                    Finding::error("bad-host-address", &path.field("address"), message)
                        .fix("write one host, like `203.0.113.11` or `rack-1.example.com`"),
                );
            }
            let is_same_login = !logins.insert((host.address.as_str(), host.ssh_port));
            let address = host.address.parse::<Ipv4Addr>();
            if address.is_ok_and(|it| !addresses.insert(it)) || is_same_login {
                let message = format!("the host {} is in the cluster twice", host.address);
                // A duplicate address with a different port is only a warning, because the plan then blocks only this
                // host and still manages the rest of the cluster.
                let path = path.field("address");
                found.push(
                    error_or_warning(is_same_login, "duplicate-host", &path, message)
                        .why(
                            "Quorate and the mesh identify a host by its address; for an IP \
                             address, a different sshPort is not enough",
                        )
                        .fix("remove one of the two, or correct its address"),
                );
            }
            if !numbers.insert(number) {
                let message = format!("`{}` has two hosts with the number {number}", pool.name);
                found.push(
                    Finding::error("duplicate-host-number", &path, message)
                        .why("a host without `number` has the number of its position in the list")
                        .fix("give each host in this list the number that `quorate status` shows"),
                );
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let long = "a".repeat(64);
        let address = "nodePools/3/hosts/1/address";
        vec![
            case("name-not-a-dns-label", "/metadata/name", "My_Shop"),
            case("name-not-a-dns-label", "workloads/1/name", "-x"),
            case("duplicate-name", "providers/0/storageClass", "longhorn"),
            case("name-too-long", "/metadata/name", "a".repeat(29)),
            case("name-too-long", "nodePools/0/name", "a".repeat(21)),
            case("name-too-long", "workloads/0/name", long),
            case("duplicate-name", "nodePools/0/name", "rack"),
            case("duplicate-name", "loadBalancers/0/pools/1", "lb-htz"),
            case("duplicate-host", address, "203.0.113.11").with_error(),
            case("duplicate-host", address, "203.0.113.11")
                .and_set("nodePools/3/hosts/1/sshPort", 2222)
                .with_warning(),
            case("duplicate-host-number", "nodePools/3/hosts/0/number", 2),
            RuleCase::clean("nodePools/3/hosts/0/number", 3),
            case("bad-host-address", address, "203.0.113.300"),
            case("bad-host-address", address, "rack 1"),
            case("bad-host-address", address, "10.0.0.11-13"),
            case("bad-host-address", address, "10.0.0.11-10.0.0.13"),
            RuleCase::clean(address, "10.0.0.11-a.example.com"),
            case("bad-host-address", address, ""),
        ]
    }

    #[test]
    fn name_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn static_hosts_accept_names_and_addresses() {
        let host = "nodePools/3/hosts/0/address";
        assert_codes(vec![
            RuleCase::clean(host, "rack-1.lan_2.Example"),
            RuleCase::clean(host, "10.9.8.7"),
        ]);
    }

    #[test]
    fn suggestion_gives_a_dns_label() {
        assert_eq!(super::suggest_label("My_Shop "), Some("my-shop".to_owned()));
        assert_eq!(super::suggest_label("__"), None);
    }
}
