//! Add-ons: applies them in order, and lists what is left behind in the cluster. No plan deletes an add-on.

mod consequences;

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use crate::plan::{BlockedResource, Step};
use quorate_manifest::manifest::{Builtin, Manifest};
use quorate_model::call::{ChartPreview, Verb};
use quorate_model::graph::{Desired, is_legacy_fingerprint};
use quorate_model::kubelet::requests_serving_certificates;
use quorate_model::observation::Observation;
use quorate_model::resource::{AddonSpec, Kind, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

const NEW_DIGEST_REASON: &str = "unchanged; records its digest without the files that Helm ignores";

impl PlanBuilder<'_> {
    /// Applies each add-on that has not become ready with its current spec.
    pub(super) fn plan_addons(&mut self, init: Option<StepRef>) {
        if !self.cluster_usable(init) {
            return;
        }
        for (id, addon) in addons_in_order(self.desired) {
            let (resource, fingerprint) = self.with_fingerprint(id);
            let summary = &addon.summary;
            let recorded = self.observed.addon(id).map(|it| it.fingerprint);
            let manifest = &self.desired.topology.manifest;
            let is_legacy = |it| is_legacy_fingerprint(manifest, &addon.name, it);
            let is_unchanged = recorded.flatten().is_some_and(is_legacy);
            let (verb, why) = match recorded {
                Some(Some(ready)) if ready == fingerprint => continue,
                _ if is_unchanged => (Verb::Update, NEW_DIGEST_REASON.to_owned()),
                Some(Some(_)) => (Verb::Update, format!("changed ({summary})")),
                Some(None) => (Verb::Update, format!("not ready yet ({summary})")),
                None => (Verb::Create, summary.clone()),
            };
            // An unreadable file may be unchanged, so the add-on is blocked instead of updated.
            let unreadable = unreadable_file(self.desired, addon).filter(|_| verb == Verb::Update);
            let cluster = self.observed.cluster().filter(|_| !is_unchanged);
            let preview = cluster.and_then(|it| it.addons.preview(addon));
            let obstacle = unreadable.or_else(|| self.addon_obstacle(id, fingerprint));
            if let Some(reason) = obstacle.or_else(|| preview?.refusal.clone()) {
                self.draft.block(id, reason);
                continue;
            }
            let mut why = vec![why];
            if let Some(cluster) = cluster {
                let declared = &self.desired.topology.manifest.spec.addons;
                why.extend(consequences::of(addon, declared, cluster));
            }
            let earlier = self.draft.steps().filter(|(_, it)| waits_for(addon, it));
            let earlier: Vec<_> = earlier.map(|(at, _)| at).collect();
            let step = self
                .draft
                .step(verb, &with_deletions(resource, preview), &why.join("; "));
            if preview.is_some_and(|it| !it.deletes.is_empty()) {
                self.draft.mark_irreversible(step);
            }
            for earlier in earlier {
                self.draft.after_end(step, earlier);
            }
            if let Some(init) = init {
                self.draft.after(step, init);
            }
            self.after_deps(step, id);
        }
    }

    fn addon_obstacle(&self, id: &ResourceId, fingerprint: u64) -> Option<String> {
        if let Some(cause) = self.cluster().and_then(|it| it.addons.unknown.as_ref()) {
            return Some(format!("the state of the add-on is unknown: {cause}"));
        }
        if !self.has_quorum() {
            return Some("etcd must have a quorum first".to_owned());
        }
        let failure = self.observed.history.failed_addons.get(id);
        if let Some(failure) = failure.filter(|it| it.fingerprint == fingerprint) {
            return Some(failure.reason.clone());
        }
        let deps = self.desired.dependencies(id);
        let mut blocked = self.draft.blocked.iter().map(|it| &it.resource);
        let name = blocked.find(|it| deps.contains(it))?.addon_name()?;
        Some(format!("the add-on {name} must be ready first"))
    }
}

/// If the file of a built-in add-on cannot be read, explains why it is unknown whether the add-on has changed.
fn unreadable_file(desired: &Desired, addon: &AddonSpec) -> Option<String> {
    let kubernetes = desired.topology.manifest.spec.kubernetes.as_ref()?;
    let settings = kubernetes.builtin(addon.builtin?)?;
    let file = settings.manifest.as_ref().filter(|_| settings.unreadable)?;
    Some(format!(
        "{file} cannot be read; relative paths start at the current directory"
    ))
}

/// The desired add-ons, each after its dependencies.
fn addons_in_order(desired: &Desired) -> Vec<(&ResourceId, &AddonSpec)> {
    let addons = desired.resources().filter_map(|it| match &it.spec {
        ResourceSpec::Addon(addon) => Some((&it.id, addon)),
        _ => None,
    });
    let mut addons: Vec<_> = addons.collect();
    addons.sort_by_cached_key(|(id, _)| desired.dependencies(id).len());
    addons
}

/// Whether an add-on waits for a step to finish. Built-in add-ons only need nodes with their registries and kubelet
/// settings, so they start while control plane nodes are still joining. The user's add-ons may need any service of the
/// cluster, and their admission webhooks could reject what the steps that install those services write.
fn waits_for(addon: &AddonSpec, step: &Step) -> bool {
    match (step.verb, step.kind) {
        (Verb::Create | Verb::Update, Kind::Worker)
        | (Verb::Update, Kind::Host | Kind::ControlPlane) => true,
        (
            _,
            Kind::Worker
            | Kind::ControlPlane
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::LoadBalancer
            | Kind::FailoverAgent,
        ) => addon.builtin.is_none(),
        _ => false,
    }
}

/// Returns the step's resource, extended so that the adapter may prune exactly the objects that the plan names.
fn with_deletions(resource: &Arc<Resource>, preview: Option<&ChartPreview>) -> Arc<Resource> {
    let mut resource = Arc::clone(resource);
    if let Some(preview) = preview
        && let ResourceSpec::Addon(addon) = &mut Arc::make_mut(&mut resource).spec
    {
        addon.deletes.clone_from(&preview.deletes);
    }
    resource
}

/// The add-ons and objects that are still in the cluster, but no longer in the manifest.
pub(super) fn left_in_cluster(desired: &Desired, observed: &Observation) -> Vec<BlockedResource> {
    let manifest = &desired.topology.manifest;
    let Some(addons) = observed.cluster().map(|it| &it.addons) else {
        return Vec::new();
    };
    let leftovers = addons.installed.keys().filter_map(|name| {
        let resource = ResourceId::addon(&manifest.metadata.name, name);
        let reason = match desired.get(&resource) {
            Some(_) => Vec::from_iter(addons.leftovers(name, &manifest.spec.addons)).join(", "),
            None => describe_leftover(manifest, name),
        };
        (!reason.is_empty()).then_some(BlockedResource::new(resource, reason))
    });
    leftovers.collect()
}

fn describe_leftover(manifest: &Manifest, name: &str) -> String {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let warning = match Builtin::named(name) {
        Some(Builtin::MetricsServer) if !kubernetes.is_some_and(requests_serving_certificates) => {
            ", which stops working unless `spec.kubernetes.kubelet` enables `serverTLSBootstrap`"
        }
        Some(Builtin::NetworkPolicy) => {
            ", whose rules now keep failover agents from resetting the idle connections of pods with an ingress policy"
        }
        _ => "",
    };
    format!(
        "the whole add-on{warning}; to stop listing it, run `kubectl -n kube-system delete \
         configmap quorate-addon-{name}`"
    )
}
