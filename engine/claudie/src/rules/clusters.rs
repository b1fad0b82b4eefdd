//! Validates Kubernetes clusters, and that static pools are not shared.

use super::super::collector::FindingCollector;
use super::super::input::ClaudieCluster;
use super::{ClaudieIndex, ClaudiePool, clusters_path, load_balancers_path};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::units::Cidr;
use quorate_manifest::yaml::quote;
use std::collections::BTreeMap;

/// The maximum length of a cluster's name.
const NAME_MAX: usize = 28;
/// The maximum number of clusters in a document.
const CLUSTERS_MAX: usize = 100;
/// The Kubernetes versions that Claudie v0.16 supports.
const SUPPORTED_MINORS: std::ops::RangeInclusive<u32> = 34..=36;

pub(super) fn check_clusters(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    let base = clusters_path();
    let clusters = &index.input.spec.kubernetes.clusters;
    if clusters.len() > CLUSTERS_MAX {
        let message = format!(
            "there are {} clusters, and {CLUSTERS_MAX} are allowed",
            clusters.len()
        );
        report.error("claudie-clusters", &base, message, "split the document");
    }
    let names = || {
        clusters
            .iter()
            .enumerate()
            .map(|(n, c)| (&*c.name, base.index(n).field("name")))
    };
    report.check_unique("cluster", names());
    let mut by_lowercase: BTreeMap<String, &str> = BTreeMap::new();
    for (name, path) in names() {
        let first = by_lowercase.entry(name.to_lowercase()).or_insert(name);
        if *first != name {
            let message = format!("{} differs from {} only in case", quote(name), quote(first));
            let fix = "rename one: Claudie builds both under one name, in lower case";
            report.warning("claudie-name-case", &path, message, fix);
        }
    }
    for (position, cluster) in clusters.iter().enumerate() {
        validate_cluster(index, cluster, &base.index(position), report);
    }
}

fn validate_cluster(
    index: &ClaudieIndex<'_>,
    cluster: &ClaudieCluster,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    report.validate_name(&path.field("name"), &cluster.name, NAME_MAX);
    check_version(&cluster.version, &path.field("version"), report);
    if let Err(error) = cluster.network.parse::<Cidr>() {
        let (message, fix) = (error.message.as_str(), error.fix.as_str());
        report.error("claudie-network", &path.field("network"), message, fix);
    }
    let pools = path.field("pools");
    if cluster.pools.control.is_empty() {
        let message = "the cluster has no control plane nodes";
        let fix = "name at least one pool";
        report.error("claudie-pools", &pools.field("control"), message, fix);
    }
    for (name, list) in [
        ("control", &cluster.pools.control),
        ("compute", &cluster.pools.compute),
    ] {
        index.validate_references(report, &pools.field(name), list);
    }
}

/// Checks a version such as `v1.35.2-rc.1+build`. The leading `v`, the pre-release and the build are optional.
fn check_version(text: &str, path: &Path, report: &mut FindingCollector<'_>) {
    let without_prefix = text.strip_prefix('v').unwrap_or(text);
    let numbers = without_prefix.split(['-', '+']).next().unwrap_or_default();
    let parts: Vec<Option<u32>> = numbers.split('.').map(|part| part.parse().ok()).collect();
    match parts[..] {
        [Some(1), Some(minor), Some(_)] => {
            if !SUPPORTED_MINORS.contains(&minor) {
                let message = format!(
                    "Claudie supports Kubernetes 1.34 to 1.36, not {}",
                    quote(text)
                );
                let fix = "choose a version that both support, or use this manifest with Quorate \
                           only";
                report.warning("claudie-version", path, message, fix);
            }
        }
        _ => {
            let message = format!("{} is not a version of Kubernetes", quote(text));
            let fix = "write three numbers, like `1.35.2`";
            report.error("claudie-version", path, message, fix);
        }
    }
}

/// What a static pool is used for. Existing machines can serve only one purpose.
enum StaticPoolUser {
    Kubernetes,
    LoadBalancer,
}

pub(super) fn check_shared_static_pools(
    index: &ClaudieIndex<'_>,
    report: &mut FindingCollector<'_>,
) {
    let spec = &index.input.spec;
    let mut uses = Vec::new();
    for (position, cluster) in spec.kubernetes.clusters.iter().enumerate() {
        let pools = clusters_path().index(position).field("pools");
        let lists = [
            ("control", &cluster.pools.control),
            ("compute", &cluster.pools.compute),
        ];
        for (name, list) in lists {
            let entries = list.iter().enumerate();
            uses.extend(
                entries.map(|(n, p)| (p, pools.field(name).index(n), StaticPoolUser::Kubernetes)),
            );
        }
    }
    for (position, balancer) in spec.load_balancers.clusters.iter().enumerate() {
        let pools = load_balancers_path().index(position).field("pools");
        let entries = balancer.pools.iter().enumerate();
        uses.extend(entries.map(|(n, p)| (p, pools.index(n), StaticPoolUser::LoadBalancer)));
    }
    let mut first_use: BTreeMap<&str, (Path, StaticPoolUser)> = BTreeMap::new();
    for (name, path, user) in uses {
        if !matches!(
            index.pools.get(name.as_str()),
            Some(ClaudiePool::Static(..))
        ) {
            continue;
        }
        match (first_use.get(name.as_str()), user) {
            (None, user) => {
                first_use.insert(name, (path, user));
            }
            (Some((other, StaticPoolUser::LoadBalancer)), StaticPoolUser::LoadBalancer) => {
                let (name, line) = (quote(name), report.line_of(other));
                let message =
                    format!("the load balancer at line {line} already uses the machines of {name}");
                let fix = "give each load balancer its own machines, or give all roles to one";
                report.warning("claudie-static-shared", &path, message, fix);
            }
            (Some((other, _)), _) => {
                let (name, line) = (quote(name), report.line_of(other));
                let message = format!("the machines of {name} are already in use at line {line}");
                let fix = "a static pool can be used only once: split it into two pools";
                report.error("claudie-static-shared", &path, message, fix);
            }
        }
    }
}
