//! From a valid `InputManifest` to a Quorate manifest of one of its clusters.
//!
//! Sets the values that are fixed in Claudie: MTU and keepalive of the mesh, addresses of pods and
//! services, labels, taints and storage. Relies on the rules: every reference is valid.

use super::collector::FindingCollector;
use super::context::{ClusterTranslation, Origins, credentials};
use super::input::ClaudieCluster;
use super::load_balancers;
use super::names::as_label;
use super::pool_uses::PoolUse;
use super::pools::{labelled_place, node_pool};
use super::rules::{ClaudieIndex, ClaudiePool, clusters_path, providers_path};
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::{Path, TextSpan};
use quorate_manifest::manifest::{
    ApiVersion, Cluster, Cni, Domain, EtcdSettings, Kubernetes, Manifest, ManifestKind, Mesh,
    Metadata, Mtu, Provider, ProviderKind, Resilience, Role, Ssh, Storage, StorageEngine, Upgrade,
};
use quorate_manifest::time;
use quorate_manifest::units::{Cidr, Duration};
use quorate_manifest::yaml::{YamlNode, quote};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The MTU of Claudie's WireGuard interfaces, in bytes.
const MESH_MTU: u16 = 1_380;
/// WireGuard keepalive between machines that Claudie makes, in seconds.
const KEEPALIVE_S: u64 = 30;
/// Copies of each volume in Claudie's Longhorn.
const STORAGE_REPLICAS: u32 = 3;

/// Translates the cluster with this number.
pub(super) fn translate(
    index: &ClaudieIndex<'_>,
    number: usize,
    root: &YamlNode,
    report: &mut FindingCollector<'_>,
) -> (Manifest, BTreeMap<Path, TextSpan>) {
    let target = ClusterTranslation::new(index, number);
    let mut origins = Origins {
        root,
        spans: BTreeMap::new(),
    };
    let from = clusters_path().index(number);
    let spec = Path::root().field("spec");
    let kubernetes = spec.field("kubernetes");
    origins.record(Path::root(), &from);
    origins.record(
        Path::root().field("metadata").field("name"),
        &from.field("name"),
    );
    origins.record(kubernetes.field("version"), &from.field("version"));
    origins.record(spec.field("mesh"), &from.field("network"));
    origins.record(spec.field("nodePools"), &from.field("pools"));

    let pools = target.pool_uses.iter().enumerate().map(|(n, instance)| {
        node_pool(
            &target,
            instance,
            &spec.field("nodePools").index(n),
            &mut origins,
        )
    });
    let node_pools = pools.collect();
    let cluster = Cluster {
        orchestrator: None,
        protect: None,
        confirm: None,
        paused: false,
        kubernetes: Some(kubernetes_settings(target.cluster)),
        ssh: Ssh::default(),
        firewall: None,
        providers: providers(&target, &spec.field("providers"), &mut origins, report),
        node_pools,
        mesh: mesh(target.cluster),
        load_balancers: load_balancers::load_balancers(&target, &mut origins, report),
        dns: load_balancers::dns(&target, &mut origins, report),
        storage: storage(&target, &from, report),

        workloads: Vec::new(),
        addons: Vec::new(),
        workloads_from: Vec::new(),
        daemon_sets: Vec::new(),
        unknown: Vec::new(),
        resilience: Resilience::default(),
        distances: Vec::new(),
        maintenance: None,
        egress: quorate_manifest::manifest::Egress::default(),
        volumes: Default::default(),
        failover: None,
        standbys: None,
        migration: None,
        repair: Default::default(),
    };
    let manifest = Manifest {
        api_version: ApiVersion::V1,
        kind: ManifestKind::Cluster,
        metadata: Metadata {
            name: as_label(&target.cluster.name),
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
        cni: Cni::default(),
        network_policy: None,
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

fn mesh(cluster: &ClaudieCluster) -> Mesh {
    let Cidr(cidr) = cluster
        .network
        .parse()
        .expect("the rules have checked the network");
    Mesh {
        cidr,
        mtu: Mtu::Fixed(MESH_MTU),
        keepalive: Duration(time::Span::from_secs(KEEPALIVE_S)),
        ..Mesh::default()
    }
}

/// Claudie installs Longhorn on every cluster with workers. With more copies than workers every
/// volume would stay degraded, so the translation asks for no more copies than workers.
fn storage(
    target: &ClusterTranslation<'_>,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Option<Storage> {
    let workers = target
        .pool_uses
        .iter()
        .filter(|instance| instance.role == Role::Worker);
    let nodes: u32 = workers.map(PoolUse::nodes).sum();
    if nodes < STORAGE_REPLICAS && !target.cluster.pools.compute.is_empty() {
        let message = format!(
            "Claudie's Longhorn keeps {STORAGE_REPLICAS} replicas of each volume, but the \
             cluster starts with {nodes} worker nodes"
        );
        let then = if nodes == 0 {
            "there is no storage".to_owned()
        } else {
            format!("volumes have {nodes} replicas")
        };
        let fix = format!("use at least {STORAGE_REPLICAS} worker nodes; until then {then}");
        let place = path.field("pools").field("compute");
        report.warning("claudie-storage-copies", &place, message, fix);
    }
    (nodes > 0).then_some(Storage {
        engine: StorageEngine::Longhorn,
        replicas: nodes.min(STORAGE_REPLICAS),
        // Longhorn puts copies on different nodes, and guarantees no more than that.
        spread: Domain::Node,
        manifest: None,
    })
}

fn providers(
    target: &ClusterTranslation<'_>,
    base: &Path,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<Provider> {
    let mut out = Vec::new();
    let plain = |name: &str, kind| Provider {
        name: name.to_owned(),
        previous_name: None,
        kind,
        credentials: None,
        network_cidr: None,
        endpoint: None,
        name_servers: Vec::new(),
        nat: false,
        failure_groups: Vec::new(),
        avoid: false,
    };
    for (number, provider) in target.index.input.spec.providers.iter().enumerate() {
        let Some(name) = target.providers.get(provider.name.as_str()) else {
            continue;
        };
        let (ours, theirs) = (base.index(out.len()), providers_path().index(number));
        origins.record(ours.field("name"), &theirs.field("name"));
        origins.record(ours.field("type"), &theirs.field("providerType"));
        origins.record(ours.field("credentials"), &theirs.field("secretRef"));
        origins.record(ours, &theirs);
        out.push(Provider {
            credentials: Some(credentials(&provider.secret_ref)),
            ..plain(name, provider.provider_type.kind())
        });
    }
    let fixed = target
        .pool_uses
        .iter()
        .filter(|i| matches!(i.pool, ClaudiePool::Static(..)));
    let fixed: Vec<_> = fixed.collect();
    if let Some(first) = fixed.first() {
        origins.record(base.index(out.len()), first.pool.path());
        out.push(plain(&target.static_provider, ProviderKind::Static));
    }
    let mut unplaced = fixed.iter().filter(|instance| match &instance.pool {
        ClaudiePool::Static(pool, _) => labelled_place(pool)[0].is_none(),
        ClaudiePool::Dynamic(..) => false,
    });
    if let Some(second) = unplaced.nth(1) {
        let message = format!(
            "Quorate treats static pools without a region as one location, {}",
            quote(&target.static_provider)
        );
        let fix = "if there are several locations, give each pool a label \
                   `topology.kubernetes.io/region`";
        report.note("claudie-static-location", second.pool.path(), message, fix);
    }
    out
}
