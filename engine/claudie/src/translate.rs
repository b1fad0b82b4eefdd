//! Translates one cluster of a valid `InputManifest` to a Quorate manifest.
//!
//! Sets the values that Claudie hard-codes: the mesh's keepalive, the pod and service ranges, labels, taints and
//! storage. Assumes that `rules` has checked every reference.

use super::annotation::with_annotation;
use super::collector::FindingCollector;
use super::context::{ClusterTranslation, Origins};
use super::input::ClaudieCluster;
use super::load_balancers;
use super::names::as_label;
use super::pools::node_pool;
use super::providers::providers;
use super::proxy::egress;
use super::rules::{ClaudieIndex, clusters_path};
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::{Path, TextSpan};
use quorate_manifest::manifest::{
    ApiVersion, BuiltinSettings, Cluster, Cni, CniName, Domain, EtcdSettings, Kubernetes, Manifest,
    ManifestKind, Mesh, Metadata, NodePool, Resilience, Ssh, Storage, StorageEngine, Upgrade,
};
use quorate_manifest::time;
use quorate_manifest::units::{Cidr, Duration};
use quorate_manifest::yaml::YamlNode;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The WireGuard keepalive between machines that Claudie creates, in seconds.
const KEEPALIVE_S: u64 = 30;
/// The number of replicas of each volume in Claudie's Longhorn.
const STORAGE_REPLICAS: u32 = 3;

/// Translates the cluster at `position` in the input's list of clusters.
pub(super) fn translate(
    index: &ClaudieIndex<'_>,
    position: usize,
    root: &YamlNode,
    report: &mut FindingCollector<'_>,
) -> (Manifest, BTreeMap<Path, TextSpan>) {
    let context = ClusterTranslation::new(index, position);
    let mut origins = Origins {
        root,
        spans: BTreeMap::new(),
    };
    let source = clusters_path().index(position);
    let spec = Path::root().field("spec");
    let kubernetes = spec.field("kubernetes");
    let name = Path::root().field("metadata").field("name");
    origins.record(Path::root(), &source);
    origins.record(name, &source.field("name"));
    origins.record(kubernetes.field("version"), &source.field("version"));
    origins.record(spec.field("mesh"), &source.field("network"));
    origins.record(spec.field("nodePools"), &source.field("pools"));
    let proxy = source.field("installationProxy");
    origins.record(spec.field("egress"), &proxy);

    let pools = context.pool_uses.iter().enumerate().map(|(n, pool_use)| {
        let path = spec.field("nodePools").index(n);
        node_pool(&context, pool_use, &path, &mut origins)
    });
    let node_pools: Vec<_> = pools.collect();
    let storage = storage(&context, &node_pools, &source, report);
    let settings = with_annotation(kubernetes_settings(context.cluster), index.input, report);
    let cluster = Cluster {
        orchestrator: None,
        protect: None,
        confirm: None,
        paused: false,
        mesh: mesh(context.cluster, &settings, &source, report),
        kubernetes: Some(settings),
        ssh: Ssh::default(),
        firewall: None,
        providers: providers(&context, &spec.field("providers"), &mut origins, report),
        node_pools,
        load_balancers: load_balancers::load_balancers(&context, &mut origins, report),
        dns: load_balancers::dns(&context, &mut origins, report),
        storage,
        workloads: Vec::new(),
        addons: Vec::new(),
        workloads_from: Vec::new(),
        daemon_sets: Vec::new(),
        unknown: Vec::new(),
        assumptions: Vec::new(),
        resilience: Resilience::default(),
        distances: Vec::new(),
        maintenance: None,
        egress: egress(&context, &proxy, report),
        volumes: Default::default(),
        volume_backups: None,
        failover: None,
        traffic_distribution: None,
        standbys: None,
        migration: None,
        repair: Default::default(),
    };
    let manifest = Manifest {
        api_version: ApiVersion::V1,
        kind: ManifestKind::Cluster,
        metadata: Metadata {
            name: as_label(&context.cluster.name),
            previous_name: None,
        },
        spec: cluster,
    };
    (manifest, origins.spans)
}

fn kubernetes_settings(cluster: &ClaudieCluster) -> Kubernetes {
    let version = cluster
        .version
        .strip_prefix('v')
        .unwrap_or(&cluster.version);
    Kubernetes {
        version: version.to_owned(),
        // Claudie installs Cilium, but Cilium publishes no manifest that Quorate could download, so use `bridge`.
        cni: Cni {
            name: CniName::Bridge,
            ..Cni::default()
        },
        network_policy: Some(BuiltinSettings::default()),
        local_storage: None,
        metrics_server: None,
        pod_cidr: Ipv4Net::new_assert(Ipv4Addr::new(10, 244, 0, 0), 16),
        service_cidr: Ipv4Net::new_assert(Ipv4Addr::new(10, 96, 0, 0), 12),
        etcd: EtcdSettings::default(),
        packages: None,
        image_repository: None,
        registries: Vec::new(),
        cert_sans: Vec::new(),
        ca_issued_after: None,
        api_server: Default::default(),
        controller_manager: Default::default(),
        scheduler: Default::default(),
        kubelet: BTreeMap::new(),
        kube_proxy: BTreeMap::new(),
        ignore_preflight_errors: Vec::new(),
        upgrade: Upgrade::default(),
    }
}

fn mesh(
    cluster: &ClaudieCluster,
    settings: &Kubernetes,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Mesh {
    let Cidr(mut cidr) = cluster
        .network
        .parse()
        .expect("the rules have checked the network");
    // The `bridge` network plugin needs a /24 of the pod range for each mesh address. Shrink the mesh range if it has
    // more addresses than the pod range has /24 networks.
    let min_prefix = (settings.pod_cidr.prefix_len() + 8).min(32);
    if settings.cni.name == CniName::Bridge && cidr.prefix_len() < min_prefix {
        cidr = Ipv4Net::new_assert(cidr.network(), min_prefix);
        let message = format!("nodes use only {cidr}, because each address needs a pod network");
        let fix = "for more machines, set a larger `podCidr` in the annotation `quorate.dev/kubernetes` before you create the cluster";
        report.note("claudie-network", &path.field("network"), message, fix);
    }
    Mesh {
        cidr,
        keepalive: Duration(time::Span::from_secs(KEEPALIVE_S)),
        ..Mesh::default()
    }
}

/// Claudie installs Longhorn on every cluster with workers. With more replicas than workers, every volume would stay
/// degraded, so the translation limits the replicas to the number of workers. Tainted nodes do not count, because
/// Longhorn does not run on them.
fn storage(
    context: &ClusterTranslation<'_>,
    pools: &[NodePool],
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Option<Storage> {
    let workers = context
        .pool_uses
        .iter()
        .zip(pools)
        .filter(|(_, pool)| pool.takes_pods());
    let nodes: u32 = workers.map(|(pool_use, _)| pool_use.nodes()).sum();
    if nodes < STORAGE_REPLICAS && !context.cluster.pools.compute.is_empty() {
        let message = format!(
            "Claudie's Longhorn keeps {STORAGE_REPLICAS} replicas of each volume, but the \
             cluster starts with {nodes} worker nodes without taints"
        );
        let effect = if nodes == 0 {
            "Longhorn is not installed, and the data disks stay unused".to_owned()
        } else {
            format!("volumes have {nodes} replicas")
        };
        let fix = format!(
            "use at least {STORAGE_REPLICAS} worker nodes without taints; until then {effect}"
        );
        let path = path.field("pools").field("compute");
        report.warning("claudie-storage-copies", &path, message, fix);
    }
    (nodes > 0).then_some(Storage {
        engine: StorageEngine::Longhorn,
        replicas: nodes.min(STORAGE_REPLICAS),
        // Longhorn guarantees only that replicas are on different nodes.
        spread: Domain::Node,
        manifest: None,
    })
}
