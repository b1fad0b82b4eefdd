//! Translates node pools, with the labels and taints that Claudie sets.

use super::context::{ClusterTranslation, Origins, credentials};
use super::hardware::set_hardware;
use super::input::{ClaudieTaint, DynamicPool, ProviderType, StaticPool};
use super::names::as_value;
use super::pool_uses::PoolUse;
use super::rules::ClaudiePool;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Autoscale, NodePool, Role, StaticHost, Taint, TaintEffect};

/// The labels that give the region and the zone of a static pool.
pub(super) const LOCATION_LABELS: [&str; 2] = [
    "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone",
];

/// The region and the zone of a static pool, if its labels give them.
pub(super) fn labelled_location(pool: &StaticPool) -> [Option<String>; 2] {
    LOCATION_LABELS.map(|key| {
        let value = pool.labels.get(key);
        value.filter(|value| !value.is_empty()).cloned()
    })
}

/// Translates one use of a Claudie pool to the Quorate pool at `path`.
pub(super) fn node_pool(
    context: &ClusterTranslation<'_>,
    pool_use: &PoolUse<'_>,
    path: &Path,
    origins: &mut Origins<'_>,
) -> NodePool {
    let source_path = pool_use.pool.path();
    origins.record(path.clone(), source_path);
    origins.record(path.field("roles"), &pool_use.reference);
    for field in ["name", "labels", "annotations", "taints"] {
        origins.record(path.field(field), &source_path.field(field));
    }
    let mut pool = NodePool {
        name: pool_use.name.clone(),
        provider: context.pool_provider_name(&pool_use.pool),
        roles: vec![pool_use.role],
        ..NodePool::default()
    };
    match &pool_use.pool {
        ClaudiePool::Dynamic(input, input_path) => {
            let vendor = context.provider_type(input);
            fill_dynamic(&mut pool, input, vendor);
            set_hardware(&mut pool, input, vendor, pool_use.role);
            if pool_use.role == Role::LoadBalancer && input.autoscaler.is_some() {
                // The autoscaler adds nodes for pending pods, and no pods run on load balancers, so the size is fixed.
                pool.autoscale = None;
                pool.count = Some(pool_use.nodes());
            }
            let spec = input_path.field("providerSpec");
            origins.record(path.field("provider"), &spec.field("name"));
            for (target_field, source) in [
                ("region", spec.field("region")),
                ("zone", spec.field("zone")),
                ("machineType", input_path.field("serverType")),
                ("image", input_path.field("image")),
                ("count", input_path.field("count")),
                ("autoscale", input_path.field("autoscaler")),
                ("spot", input_path.field("spot")),
                ("disks", input_path.field("storageDiskSize")),
                ("capacity", input_path.field("machineSpec")),
                ("gpus", input_path.field("machineSpec")),
            ] {
                origins.record(path.field(target_field), &source);
            }
        }
        ClaudiePool::Static(input, input_path) => {
            pool.hosts = hosts(input);
            [pool.region, pool.zone] = labelled_location(input);
            for field in ["region", "zone"] {
                origins.record(path.field(field), &input_path.field("labels"));
            }
            for position in 0..input.nodes.len() {
                let source = input_path.field("nodes").index(position);
                origins.record(
                    path.field("hosts").index(position),
                    &source.field("endpoint"),
                );
            }
        }
    }
    if pool_use.role != Role::LoadBalancer {
        set_labels(&mut pool, pool_use, context);
    }
    pool
}

fn fill_dynamic(pool: &mut NodePool, source: &DynamicPool, vendor: ProviderType) {
    let node_count = |number: i32| u32::try_from(number).expect("the rules have checked the size");
    let region = &source.provider_spec.region;
    pool.region = Some(match vendor {
        // Claudie uses display names such as `North Europe`.
        ProviderType::Azure => region.replace(' ', "").to_ascii_lowercase(),
        _ => region.clone(),
    });
    pool.zone = source
        .provider_spec
        .zone
        .clone()
        .filter(|zone| !zone.is_empty());
    pool.machine_type = Some(source.server_type.clone());
    pool.image = Some(source.image.clone());
    pool.count = source.count.filter(|count| *count != 0).map(node_count);
    pool.autoscale = source.autoscaler.map(|scale| Autoscale {
        min: node_count(scale.min),
        max: node_count(scale.max),
    });
    pool.spot = source.spot;
}

fn hosts(source: &StaticPool) -> Vec<StaticHost> {
    let port = source.ssh_port.unwrap_or(22);
    let host = |node: &super::input::StaticNode| StaticHost {
        address: node.endpoint.clone(),
        number: None,
        ssh_user: node.username.clone().unwrap_or_else(|| "root".to_owned()),
        ssh_port: u16::try_from(port).expect("the rules have checked the port"),
        behind_nat: false,
        credentials: Some(credentials(&node.secret_ref)),
        host_key: None,
    };
    source.nodes.iter().map(host).collect()
}

/// Sets labels, annotations and taints: first Claudie's own, then the user's.
fn set_labels(pool: &mut NodePool, pool_use: &PoolUse<'_>, context: &ClusterTranslation<'_>) {
    let is_control = pool_use.role == Role::ControlPlane;
    let kind = if is_control { "control" } else { "compute" };
    let (labels, annotations, taints) = match &pool_use.pool {
        ClaudiePool::Dynamic(input, _) => (&input.labels, &input.annotations, &input.taints),
        ClaudiePool::Static(input, _) => (&input.labels, &input.annotations, &input.taints),
    };
    let mut set = |key: &str, value: &str| {
        pool.labels.insert(key.to_owned(), as_value(value));
    };
    set("claudie.io/nodepool", pool_use.claudie_name);
    set("claudie.io/node-type", kind);
    set("kubernetes.io/os", "linux");
    set("v1.kubeone.io/operating-system", "ubuntu");
    match &pool_use.pool {
        ClaudiePool::Dynamic(input, _) => {
            let kind = context.provider_type(input).kind();
            set("claudie.io/provider", &kind.to_string());
            set("claudie.io/provider-instance", &input.provider_spec.name);
            if input.spot {
                set("claudie.io/spot", "true");
            }
        }
        ClaudiePool::Static(..) => {
            set("claudie.io/provider", "static");
            set("claudie.io/provider-instance", "static");
        }
    }
    pool.labels.extend(labels.clone());
    pool.annotations.extend(annotations.clone());
    let no_schedule = |key: &str, value: &str| Taint {
        key: key.to_owned(),
        value: value.to_owned(),
        effect: TaintEffect::NoSchedule,
    };
    if is_control {
        pool.taints
            .push(no_schedule("node-role.kubernetes.io/control-plane", ""));
    }
    if pool.spot {
        pool.taints.push(no_schedule("claudie.io/spot", "true"));
    }
    let convert = |taint: &ClaudieTaint| Taint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint.effect,
    };
    for taint in taints.iter().map(convert) {
        if !pool.taints.contains(&taint) {
            pool.taints.push(taint);
        }
    }
}
