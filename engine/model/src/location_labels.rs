//! The labels by which pods and volume replicas are spread.

use quorate_manifest::manifest::{Domain, Manifest, StorageEngine};
use quorate_placement::Labels;
use quorate_placement::label::{HOSTNAME, REGION, ZONE};

/// The label with the provider of a node.
pub const PROVIDER: &str = "quorate.dev/provider";
/// The label of nodes that run workloads.
pub const WORKER: &str = "node-role.kubernetes.io/worker";
/// The label that identifies the pods of a workload; recommended by Kubernetes
/// (<https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/>).
pub const NAME: &str = "app.kubernetes.io/name";
/// The older zone label. Kubernetes prefers it when it decides on evictions (`GetZoneKey`), and Longhorn does not read
/// it.
pub const EVICTION_ZONE: &str = "failure-domain.beta.kubernetes.io/zone";

/// The label with a node's real region, if the standard label is overridden for the storage system.
const REAL_REGION: &str = "quorate.dev/region";
/// The label with a node's real zone, if the standard label is overridden for the storage system.
const REAL_ZONE: &str = "quorate.dev/zone";

fn standard_key(domain: Domain) -> &'static str {
    match domain {
        Domain::Node => HOSTNAME,
        Domain::Zone => ZONE,
        Domain::Region => REGION,
        Domain::Provider => PROVIDER,
    }
}

/// Returns the key of the label that has a node's real location at this level.
#[must_use]
pub fn spread_key(manifest: &Manifest, across: Domain) -> &'static str {
    match (across, replaced_label(manifest)) {
        (Domain::Zone, Some((ZONE, _))) => REAL_ZONE,
        (Domain::Region, Some((REGION, _))) => REAL_REGION,
        _ => standard_key(across),
    }
}

/// Returns the key of the label by which a storage system spreads replicas.
#[must_use]
pub fn storage_key(engine: StorageEngine, spread: Domain) -> &'static str {
    match (engine, spread) {
        (_, Domain::Node | Domain::Zone) => standard_key(spread),
        (StorageEngine::Longhorn, Domain::Region | Domain::Provider) => ZONE,
        (StorageEngine::RookCeph, Domain::Region | Domain::Provider) => REGION,
    }
}

/// Returns the standard label that is overridden for the storage system, and the label that supplies its value.
fn replaced_label(manifest: &Manifest) -> Option<(&'static str, &'static str)> {
    let storage = manifest.spec.storage.as_ref()?;
    let key = storage_key(storage.engine, storage.spread);
    Some((key, standard_key(storage.spread))).filter(|(key, source)| key != source)
}

/// Adjusts a node's labels for replicated storage. Longhorn spreads replicas only by zone, and Ceph by at most a
/// region. Both read the standard label from the node, so to spread by a larger domain, that label is set to the
/// domain's name. If a workload is spread by the overridden label, a separate label keeps the real value.
#[must_use]
pub fn with_storage_labels(manifest: &Manifest, mut labels: Labels) -> Labels {
    let replaced = replaced_label(manifest);
    let replaced = replaced.and_then(|(key, source)| Some((key, labels.get(source)?.clone())));
    let overridden =
        replaced.and_then(|(key, value)| Some((key, labels.insert(key.to_owned(), value)?)));
    let Some((key, real_value)) = overridden else {
        return labels;
    };
    let declared_workloads = manifest
        .spec
        .workloads
        .iter()
        .filter(|it| it.object.is_none());
    let mut spreads = declared_workloads.filter_map(|it| it.spread);
    if let Some(spread) = spreads.find(|spread| standard_key(spread.across) == key) {
        labels.insert(
            spread_key(manifest, spread.across).to_owned(),
            real_value.clone(),
        );
    }
    if key == ZONE {
        // Without this label, Kubernetes would treat the loss of a real zone as a partial loss of the larger zone, and
        // could stop evicting pods there.
        labels.insert(EVICTION_ZONE.to_owned(), real_value);
    }
    labels
}
