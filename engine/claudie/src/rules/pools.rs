//! Validates providers and node pools.

use super::super::collector::FindingCollector;
use super::super::input::{ClaudieTaint, DynamicPool, InputManifest, ProviderType, StaticPool};
use super::super::names;
use super::{ClaudieIndex, providers_path, spec_path};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::yaml::quote;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The maximum length of a provider's name in Claudie.
const PROVIDER_NAME_MAX: usize = 15;
/// The maximum length of a pool's name in Claudie.
const POOL_NAME_MAX: usize = 14;
/// The maximum number of nodes in a pool.
const NODES_MAX: i32 = 255;
/// The minimum size of an additional disk, in GB.
const DISK_GB_MIN: i32 = 50;
/// The maximum total size of a node's annotations.
const ANNOTATION_BYTES_MAX: usize = 262_144;

pub(super) fn check_providers(input: &InputManifest, report: &mut FindingCollector<'_>) {
    let base = providers_path();
    for (index, provider) in input.spec.providers.iter().enumerate() {
        let path = base.index(index);
        report.validate_short_name(&path.field("name"), &provider.name, PROVIDER_NAME_MAX, 32);
        let secret = path.field("secretRef");
        report.require_text(&secret.field("name"), &provider.secret_ref.name);
        report.require_text(&secret.field("namespace"), &provider.secret_ref.namespace);
        if let Some(templates) = &provider.templates_ref {
            report.require_text(&path.field("templatesRef").field("name"), &templates.name);
        }
    }
    let names = input.spec.providers.iter().enumerate();
    report.check_unique(
        "provider",
        names.map(|(n, p)| (p.name.as_str(), base.index(n).field("name"))),
    );
}

pub(super) fn check_pools(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    let base = spec_path("nodePools");
    let spec = &index.input.spec;
    let dynamic = spec.node_pools.dynamic.iter().enumerate();
    let statics = spec.node_pools.fixed.iter().enumerate();
    let names = dynamic.map(|(n, pool)| (pool.name.as_str(), base.field("dynamic").index(n)));
    let names = names.chain(statics.map(|(n, p)| (p.name.as_str(), base.field("static").index(n))));
    let names: Vec<_> = names
        .map(|(name, path)| (name, path.field("name")))
        .collect();
    let clusters = spec.kubernetes.clusters.iter();
    let balancers = spec.load_balancers.clusters.iter();
    let used_pools: BTreeSet<&str> = clusters
        .flat_map(|cluster| cluster.pools.control.iter().chain(&cluster.pools.compute))
        .chain(balancers.flat_map(|balancer| &balancer.pools))
        .map(String::as_str)
        .collect();
    for (name, path) in &names {
        report.validate_short_name(path, name, POOL_NAME_MAX, 20);
        if !used_pools.contains(name) {
            let message = format!("the node pool {} is not used", quote(name));
            let fix = "use it in a cluster or a load balancer, or remove it";
            report.error("claudie-unused-pool", path, message, fix);
        }
    }
    report.check_unique("node pool", names);
    for (position, pool) in spec.node_pools.dynamic.iter().enumerate() {
        check_dynamic_pool(index, pool, &base.field("dynamic").index(position), report);
    }
    let mut addresses = BTreeMap::new();
    for (position, pool) in spec.node_pools.fixed.iter().enumerate() {
        let path = base.field("static").index(position);
        check_static_pool(pool, &path, &mut addresses, report);
    }
}

fn check_dynamic_pool(
    index: &ClaudieIndex<'_>,
    pool: &DynamicPool,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let spec = path.field("providerSpec");
    let providers = &index.input.spec.providers;
    let provider = providers.iter().find(|p| p.name == pool.provider_spec.name);
    if provider.is_none() {
        let known = providers.iter().map(|p| p.name.as_str());
        let name = &pool.provider_spec.name;
        report.undefined("provider", &spec.field("name"), name, known);
    }
    let kind = provider.map(|provider| provider.provider_type);
    report.require_text(&spec.field("region"), &pool.provider_spec.region);
    report.require_text(&path.field("serverType"), &pool.server_type);
    report.require_text(&path.field("image"), &pool.image);
    check_size(pool, path, report);
    if pool
        .storage_disk_size
        .is_some_and(|gb| gb != 0 && gb < DISK_GB_MIN)
    {
        let message = format!("a disk must have at least {DISK_GB_MIN} GB");
        let fix = format!("write 0 for no disk, or at least {DISK_GB_MIN}");
        report.error("claudie-disk", &path.field("storageDiskSize"), message, fix);
    }
    check_machine_spec(pool, kind, path, report);
    if let Some(kind) = kind {
        check_provider_support(index, pool, kind, path, report);
    }
    check_labels_and_taints(&pool.labels, &pool.taints, path, report);
}

fn check_provider_support(
    index: &ClaudieIndex<'_>,
    pool: &DynamicPool,
    vendor: ProviderType,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let spec = path.field("providerSpec");
    if !vendor.kind().has_machines() {
        let message = format!(
            "`{}` hosts DNS zones only and has no machines",
            vendor.kind()
        );
        let fix = "name a provider that has machines";
        report.error("claudie-dns-only", &spec.field("name"), message, fix);
    }
    if vendor == ProviderType::Openstack && pool.provider_spec.external_network_name.is_none() {
        let message = "`externalNetworkName` is missing, which OpenStack needs for Claudie";
        let fix = "name the network that has public addresses";
        report.warning("claudie-external-network", &spec, message, fix);
    }
    if !pool.spot {
        return;
    }
    if !vendor.has_spot() {
        let message = format!("there are no spot machines at `{}`", vendor.kind());
        let fix = "remove `spot`, or choose gcp, verda, aws, azure or oci";
        report.error("claudie-spot", &path.field("spot"), message, fix);
    }
    if index.control_pools.contains(pool.name.as_str()) {
        let message = "a control plane pool cannot use `spot`";
        let fix = "remove `spot`, or use the pool for workers only";
        report.error("claudie-spot", &path.field("spot"), message, fix);
    }
}

/// Requires exactly one of `count` and `autoscaler`. A count of zero is treated as missing.
fn check_size(pool: &DynamicPool, path: &Path, report: &mut FindingCollector<'_>) {
    let count = pool.count.filter(|count| *count != 0);
    match (count, pool.autoscaler) {
        (Some(_), Some(_)) => {
            let message = "both `count` and `autoscaler` are given";
            report.error("claudie-size", path, message, "keep one of the two");
        }
        (None, None) => {
            let message = "neither `count` nor `autoscaler` says how many nodes there are";
            let fix = "add `count:` with at least 1";
            report.error("claudie-size", path, message, fix);
        }
        (Some(count), None) if !(1..=NODES_MAX).contains(&count) => {
            let message = format!("a pool cannot have {count} nodes");
            let fix = format!("write 1 to {NODES_MAX}");
            report.error("claudie-size", &path.field("count"), message, fix);
        }
        (None, Some(scale)) => {
            if scale.min < 0 || scale.max < scale.min || !(1..=NODES_MAX).contains(&scale.max) {
                let message = format!(
                    "a pool cannot grow from {} to {} nodes",
                    scale.min, scale.max
                );
                let fix = format!("write a `min` from 0, and a `max` from `min` to {NODES_MAX}");
                report.error("claudie-size", &path.field("autoscaler"), message, fix);
            }
        }
        (Some(_), None) => {}
    }
}

fn check_machine_spec(
    pool: &DynamicPool,
    kind: Option<ProviderType>,
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let Some(spec) = &pool.machine_spec else {
        return;
    };
    let path = path.field("machineSpec");
    let nonzero = |number: Option<i32>| number.filter(|n| *n != 0);
    if nonzero(spec.cpu_count).is_some() != nonzero(spec.memory).is_some() {
        let message = "`cpuCount` and `memory` must be given together";
        let fix = "give both, or neither";
        report.error("claudie-machine-spec", &path, message, fix);
    }
    for (name, number) in [
        ("cpuCount", spec.cpu_count),
        ("memory", spec.memory),
        ("nvidiaGpuCount", spec.nvidia_gpu_count),
        ("nvidiaGpu", spec.nvidia_gpu),
    ] {
        if number.is_some_and(|number| number < 0) {
            let message = format!("`{name}` cannot be negative");
            let fix = "write 0 or more";
            report.error("claudie-machine-spec", &path.field(name), message, fix);
        }
    }
    let has_type = spec
        .nvidia_gpu_type
        .as_ref()
        .is_some_and(|kind| !kind.is_empty());
    if kind == Some(ProviderType::Gcp) && spec.gpus() > 0 && !has_type {
        let message = "`nvidiaGpuType` is missing, which gcp needs";
        let fix = "add `nvidiaGpuType:` with the accelerator's name";
        report.error("claudie-machine-spec", &path, message, fix);
    }
}

fn check_static_pool<'i>(
    pool: &'i StaticPool,
    path: &Path,
    seen_addresses: &mut BTreeMap<&'i str, Path>,
    report: &mut FindingCollector<'_>,
) {
    if pool.nodes.is_empty() || pool.nodes.len() > NODES_MAX as usize {
        let message = format!("a pool cannot have {} nodes", pool.nodes.len());
        let fix = format!("list 1 to {NODES_MAX} nodes");
        report.error("claudie-size", &path.field("nodes"), message, fix);
    }
    for (position, node) in pool.nodes.iter().enumerate() {
        let path = path.field("nodes").index(position);
        let endpoint = path.field("endpoint");
        if !matches!(node.endpoint.parse(), Ok(IpAddr::V4(_))) {
            let message = format!("{} is not an IPv4 address", quote(&node.endpoint));
            let fix = "write the address at which the machine accepts SSH connections";
            report.error("claudie-address", &endpoint, message, fix);
        }
        if let Some(first) = seen_addresses.get(node.endpoint.as_str()) {
            let message = format!(
                "{} is given twice: first at line {}",
                quote(&node.endpoint),
                report.line_of(first)
            );
            let fix = "list each machine once";
            report.error("claudie-address", &endpoint, message, fix);
        } else {
            seen_addresses.insert(&node.endpoint, endpoint);
        }
        let secret = path.field("secretRef");
        report.require_text(&secret.field("name"), &node.secret_ref.name);
        report.require_text(&secret.field("namespace"), &node.secret_ref.namespace);
    }
    if pool
        .ssh_port
        .is_some_and(|port| !(1..=65_535).contains(&port))
    {
        let message = "a port is a number from 1 to 65535";
        let fix = "write 22, or the port that sshd listens on";
        report.error("claudie-port", &path.field("sshPort"), message, fix);
    }
    check_labels_and_taints(&pool.labels, &pool.taints, path, report);
    let at = path.field("annotations");
    for key in pool.annotations.keys() {
        if let Some(error) = names::key_error(&key.to_lowercase()) {
            let message = format!(
                "{} is not a valid key of an annotation: {error}",
                quote(key)
            );
            let fix = "rename the annotation";
            report.error("claudie-label", &at.field(key), message, fix);
        }
    }
    let size: usize = pool
        .annotations
        .iter()
        .map(|(key, value)| key.len() + value.len())
        .sum();
    if size > ANNOTATION_BYTES_MAX {
        let message =
            format!("the annotations have {size} bytes, and {ANNOTATION_BYTES_MAX} are allowed");
        report.error("claudie-label", &at, message, "shorten the annotations");
    }
}

fn check_labels_and_taints(
    labels: &BTreeMap<String, String>,
    taints: &[ClaudieTaint],
    path: &Path,
    report: &mut FindingCollector<'_>,
) {
    let syntax = "use at most 63 letters, digits, `-`, `_` and `.`, with a letter or digit at both \
                  ends";
    let keys = labels
        .iter()
        .map(|(key, value)| (key, value, path.field("labels").field(key)));
    let taints = taints.iter().enumerate();
    let entries = keys
        .chain(taints.map(|(n, taint)| (&taint.key, &taint.value, path.field("taints").index(n))));
    for (key, value, at) in entries {
        if let Some(error) = names::key_error(key) {
            let message = format!("{} is not a valid key: {error}", quote(key));
            report.error("claudie-label", &at, message, syntax);
        }
        if !names::is_value(value) {
            let message = format!("{} is not a valid value of a label or taint", quote(value));
            report.error("claudie-label", &at, message, syntax);
        }
    }
}
