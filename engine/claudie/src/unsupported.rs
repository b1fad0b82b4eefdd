//! Reports the parts of an `InputManifest` that Quorate ignores, each as a note or a warning.

use super::annotation::annotation;
use super::collector::FindingCollector;
use super::context::load_balancers_of;
use super::hardware::can_have_gpus;
use super::input::{DynamicPool, InputManifest, LbCluster, ProviderType};
use super::pools::LOCATION_LABELS;
use super::rules::{ClaudieIndex, ClaudiePool, providers_path, roles_path};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::yaml::quote;
use std::collections::BTreeSet;

/// The templates that Claudie uses by default.
const DEFAULT_TEMPLATES: &str = "claudie-default-templates";

/// Reports everything that Quorate ignores in the cluster at `position` in the input's list of clusters.
pub(super) fn report_unsupported(
    index: &ClaudieIndex<'_>,
    position: usize,
    report: &mut FindingCollector<'_>,
) {
    let cluster = &index.input.spec.kubernetes.clusters[position];
    report_document(index.input, report);
    let balancers = load_balancers_of(index, cluster);
    let control: BTreeSet<&str> = cluster.pools.control.iter().map(String::as_str).collect();
    let compute: BTreeSet<&str> = cluster.pools.compute.iter().map(String::as_str).collect();
    let lb_pools = balancers.iter().flat_map(|(balancer, _)| &balancer.pools);
    let lb_pools: BTreeSet<&str> = lb_pools.map(String::as_str).collect();
    for (name, pool) in &index.pools {
        let is_node = control.contains(name) || compute.contains(name);
        if !is_node && !lb_pools.contains(name) {
            continue;
        }
        if !is_node {
            report_unused_labels(pool, report);
        }
        report_taints(pool, report);
        if let ClaudiePool::Dynamic(pool, path) = pool {
            let vendor = index.input.spec.provider_type(&pool.provider_spec.name);
            report_dynamic(pool, vendor, path, compute.contains(name), report);
        }
    }
    report_providers(index, report);
    if let Some((_, first)) = balancers.first() {
        let message = "Quorate's load balancers check their backends; Claudie's Envoy does not";
        let fix = "no change is needed; a Quorate manifest can set `healthCheck`";
        report.note("claudie-backend-checks", first, message, fix);
    }
    let balancers = &index.input.spec.load_balancers;
    for (position, role) in balancers.roles.iter().enumerate() {
        let path = roles_path().index(position);
        let has_role = |balancer: &LbCluster| balancer.roles.contains(&role.name);
        if !balancers.clusters.iter().any(has_role) {
            let message = format!("the role {} is not used", quote(&role.name));
            let fix = "name it in a load balancer, or remove it";
            report.note("claudie-unused-role", &path, message, fix);
        }
        if !role.is_forwarded() {
            let message = format!(
                "the role {} is ignored: API servers need TCP",
                quote(&role.name)
            );
            let fix = "write `protocol: tcp`";
            let path = path.field("protocol");
            report.warning("claudie-ignored-udp", &path, message, fix);
        } else if role.is_api() && role.settings.is_some_and(|it| it.proxy_protocol) {
            let message = "API servers do not support the PROXY protocol, so `proxyProtocol` is \
                           ignored";
            let fix = "write `proxyProtocol: false`";
            let path = path.field("settings").field("proxyProtocol");
            report.warning("claudie-ignored-proxy-protocol", &path, message, fix);
        }
    }
}

fn report_document(input: &InputManifest, report: &mut FindingCollector<'_>) {
    let metadata = Path::root().field("metadata");
    for field in ["namespace", "labels", "annotations"] {
        let is_read = field == "annotations" && annotation(input).is_some();
        if input.metadata.contains_key(field) && !is_read {
            let message = format!("Quorate ignores `{field}` of the document");
            let fix = "no change is needed; it describes the resource, not the cluster";
            let path = metadata.field(field);
            report.note("claudie-ignored-metadata", &path, message, fix);
        }
    }
    if input.status.is_some() {
        let message = "Quorate ignores `status`, which Claudie writes";
        let fix = "remove it";
        let path = Path::root().field("status");
        report.note("claudie-ignored-status", &path, message, fix);
    }
}

fn report_providers(index: &ClaudieIndex<'_>, report: &mut FindingCollector<'_>) {
    let spec = &index.input.spec;
    for (position, provider) in spec.providers.iter().enumerate() {
        let path = providers_path().index(position);
        if let Some(templates) = &provider.templates_ref
            && templates.name != DEFAULT_TEMPLATES
        {
            let name = quote(&templates.name);
            let message = format!("Quorate ignores the templates {name}");
            let fix = "check what they change: Quorate creates machines without templates";
            let path = path.field("templatesRef");
            report.warning("claudie-ignored-templates", &path, message, fix);
        }
        if !spec.uses_provider(&provider.name) {
            let message = format!("the provider {} is not used", quote(&provider.name));
            let fix = "use it, or remove it";
            report.note("claudie-unused-provider", &path, message, fix);
        }
    }
}

fn report_dynamic(
    pool: &DynamicPool,
    vendor: Option<ProviderType>,
    path: &Path,
    is_worker: bool,
    report: &mut FindingCollector<'_>,
) {
    if !is_worker && pool.storage_disk_size.is_some_and(|gb| gb > 0) {
        let message = "the size has no effect, because only worker nodes get an additional disk";
        let fix = "remove `storageDiskSize`";
        let path = path.field("storageDiskSize");
        report.warning("claudie-ignored-disk", &path, message, fix);
    }
    if pool.provider_spec.external_network_name.is_some() {
        let path = path.field("providerSpec").field("externalNetworkName");
        let message = "Quorate ignores `externalNetworkName`";
        let fix = "make sure that the project has one network with public addresses, or set its name in OS_EXTERNAL_NETWORK";
        report.warning("claudie-ignored-external-network", &path, message, fix);
    }
    let wants_gpus = pool.machine_spec.as_ref().is_some_and(|it| it.gpus() > 0);
    if wants_gpus && vendor.is_some_and(|it| !can_have_gpus(it, &pool.server_type)) {
        let message = format!("GPUs cannot be attached to {}", quote(&pool.server_type));
        let fix = "choose a server type that has the GPU, or an N1 type";
        let path = path.field("machineSpec");
        report.warning("claudie-ignored-gpu", &path, message, fix);
    }
}

fn report_taints(pool: &ClaudiePool<'_>, report: &mut FindingCollector<'_>) {
    let (taints, path) = match pool {
        ClaudiePool::Dynamic(pool, path) => (&pool.taints, path),
        ClaudiePool::Static(pool, path) => (&pool.taints, path),
    };
    for (position, taint) in taints.iter().enumerate() {
        if taint.time_added.is_some() {
            let path = path.field("taints").index(position).field("timeAdded");
            let message = "Quorate ignores `timeAdded`, which Kubernetes sets";
            report.warning("claudie-ignored-time", &path, message, "remove it");
        }
    }
}

/// Reports labels, annotations and taints on machines that are not Kubernetes nodes.
fn report_unused_labels(pool: &ClaudiePool<'_>, report: &mut FindingCollector<'_>) {
    let (labels, annotations, taints) = match pool {
        ClaudiePool::Dynamic(p, _) => (p.labels.len(), p.annotations.len(), p.taints.len()),
        ClaudiePool::Static(p, _) => {
            let keys = p.labels.keys();
            let labels = keys.filter(|key| !LOCATION_LABELS.contains(&key.as_str()));
            (labels.count(), p.annotations.len(), p.taints.len())
        }
    };
    for (field, count) in [
        ("labels", labels),
        ("annotations", annotations),
        ("taints", taints),
    ] {
        if count > 0 {
            let message =
                format!("`{field}` have no effect: these machines are not Kubernetes nodes");
            let fix = format!("remove `{field}`, or use the pool in a cluster");
            let path = pool.path().field(field);
            report.warning("claudie-ignored-marks", &path, message, fix);
        }
    }
}
