//! Placement of pods and of copies of data: near their data if possible, and never all in one
//! place.

use quorate_engine::manifest::{
    Domain, Kubernetes, Manifest, Spread, StorageEngine, WhenUnsatisfiable, Workload,
};
use serde_json::{Value, json};

/// The label with the provider of a node.
pub const PROVIDER: &str = "quorate.dev/provider";
/// Kubernetes' label for the region of a node
/// (<https://kubernetes.io/docs/reference/labels-annotations-taints/>).
pub(crate) const REGION: &str = "topology.kubernetes.io/region";
/// The same for the zone.
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";

/// The label that identifies the pods of a workload; recommended by Kubernetes
/// (<https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/>).
pub(crate) const NAME: &str = "app.kubernetes.io/name";

/// The real region of a node, if Kubernetes' label has another value for the storage system.
const OWN_REGION: &str = "quorate.dev/region";
/// The same for the zone.
const OWN_ZONE: &str = "quorate.dev/zone";

/// The minor release since which Kubernetes uses `nodeTaintsPolicy`.
const TAINTS_POLICY: u32 = 26;
/// The same for `matchLabelKeys`.
const MATCH_LABEL_KEYS: u32 = 27;

/// An even spread over providers, if possible.
pub(super) const EVENLY: Spread = Spread {
    across: Domain::Provider,
    max_skew: 1,
    when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
};

/// Affinity and spread for the pod template of a workload. They are preferences, unless the
/// manifest demands more: after the loss of a provider, its pods have to start at the others.
#[must_use]
pub fn affinity(manifest: &Manifest, workload: &Workload) -> Value {
    let mut fields = json!({});
    if let Some(preference) = &workload.prefer {
        fields["affinity"]["nodeAffinity"] = json!({
            "preferredDuringSchedulingIgnoredDuringExecution": [{
                "weight": 100,
                "preference": {"matchExpressions": [{
                    "key": PROVIDER, "operator": "In", "values": [preference.provider],
                }]},
            }],
        });
    }
    let spreads = [workload.spread, usual_spread(manifest, workload)];
    let constraints = spreads.into_iter().flatten();
    let constraints: Vec<_> = constraints
        .map(|spread| {
            constraint(
                manifest,
                spread,
                &selector(workload),
                workload.is_stateful(),
            )
        })
        .collect();
    if !constraints.is_empty() {
        fields["topologySpreadConstraints"] = json!(constraints);
    }
    fields
}

/// The spread over providers if the manifest names none: pods with a preferred provider have one
/// elsewhere, and others are spread evenly if possible.
fn usual_spread(manifest: &Manifest, workload: &Workload) -> Option<Spread> {
    let own = workload.spread.map(|spread| spread.across);
    if workload.replicas < 2 || own == Some(Domain::Provider) {
        return None;
    }
    let mut usual = workload.one_elsewhere().unwrap_or(EVENLY);
    if !has_minor(manifest, TAINTS_POLICY) {
        // A strict rule would block pods after the loss of a provider. The schedulers of these
        // releases follow the preference.
        usual.when_unsatisfiable = WhenUnsatisfiable::ScheduleAnyway;
    }
    Some(usual)
}

/// Whether the cluster has this minor release of Kubernetes or a later one.
pub(super) fn has_minor(manifest: &Manifest, first: u32) -> bool {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor);
    minor.is_none_or(|minor| minor >= first)
}

fn selector(workload: &Workload) -> Value {
    json!({"matchLabels": {NAME: workload.name}})
}

/// A topology spread constraint (kubernetes.io, "Pod Topology Spread Constraints") for the pods that
/// `selector` finds. `stateful`: they belong to a StatefulSet, and not to a Deployment.
pub(super) fn constraint(
    manifest: &Manifest,
    spread: Spread,
    selector: &Value,
    stateful: bool,
) -> Value {
    let mut fields = json!({
        "maxSkew": spread.max_skew,
        "topologyKey": spread_key(manifest, spread.across),
        "whenUnsatisfiable": spread.when_unsatisfiable,
        "labelSelector": selector,
    });
    if has_minor(manifest, TAINTS_POLICY) {
        // Without this, cordoned nodes and those of a lost place count as places without pods, and
        // block all others.
        fields["nodeTaintsPolicy"] = json!("Honor");
    }
    if has_minor(manifest, MATCH_LABEL_KEYS) && !stateful {
        // Without this, old pods count during a rollout, and all new ones could get into one place.
        // A StatefulSet deletes an old pod before it creates the new one.
        fields["matchLabelKeys"] = json!(["pod-template-hash"]);
    }
    fields
}

/// The label that has the place of a node at this level.
pub(super) fn spread_key(manifest: &Manifest, across: Domain) -> &'static str {
    let usual = match across {
        Domain::Node => "kubernetes.io/hostname",
        Domain::Zone => ZONE,
        Domain::Region => REGION,
        Domain::Provider => PROVIDER,
    };
    match (across, storage_label(manifest)) {
        (Domain::Zone, Some(ZONE)) => OWN_ZONE,
        (Domain::Region, Some(REGION)) => OWN_REGION,
        _ => usual,
    }
}

/// Kubernetes' label that has another value for the storage system, if there is one.
fn storage_label(manifest: &Manifest) -> Option<&'static str> {
    let storage = manifest.spec.storage.as_ref()?;
    match (storage.engine, storage.spread) {
        (_, Domain::Node | Domain::Zone) => None,
        (StorageEngine::RookCeph, Domain::Region) => None,
        (engine, spread) => Some(spread_label(engine, spread)),
    }
}

/// The PodDisruptionBudget of a workload: the number in the manifest, else all pods but one. None
/// if that is zero. Its API version is v1 since Kubernetes 1.21, v1beta1 before
/// (<https://kubernetes.io/docs/reference/using-api/deprecation-guide/>).
#[must_use]
pub fn disruption_budget(manifest: &Manifest, workload: &Workload) -> Option<Value> {
    let kubernetes = manifest.spec.kubernetes.as_ref()?;
    let kept = workload.disruption_budget();
    (kept > 0).then(|| {
        let version = match kubernetes.minor() {
            Some(..=20) => "policy/v1beta1",
            _ => "policy/v1",
        };
        json!({
            "apiVersion": version, "kind": "PodDisruptionBudget",
            "metadata": {"name": workload.name},
            "spec": {"minAvailable": kept, "selector": selector(workload)},
        })
    })
}

/// The label by which a storage system spreads copies.
pub(crate) fn spread_label(engine: StorageEngine, spread: Domain) -> &'static str {
    match (engine, spread) {
        (_, Domain::Node) => "kubernetes.io/hostname",
        (_, Domain::Zone) => ZONE,
        (StorageEngine::Longhorn, Domain::Region | Domain::Provider) => ZONE,
        (StorageEngine::RookCeph, Domain::Region | Domain::Provider) => REGION,
    }
}
