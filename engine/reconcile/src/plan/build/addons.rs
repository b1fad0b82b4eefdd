//! Add-ons: applies them in order, and names what stays in the cluster. No plan deletes an add-on.

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use crate::plan::{BlockedResource, Step};
use quorate_manifest::manifest::{Builtin, Manifest};
use quorate_model::call::{AddonView, Verb};
use quorate_model::graph::Desired;
use quorate_model::kubelet::requests_serving_certificates;
use quorate_model::observation::Observation;
use quorate_model::resource::{AddonSpec, Kind, ResourceId, ResourceSpec};
use std::collections::BTreeSet;

impl PlanBuilder<'_> {
    /// Applies each add-on that has not become ready with its current spec.
    pub(super) fn addons(&mut self, init: Option<StepRef>) {
        if !self.cluster_usable(init) {
            return;
        }
        for (id, addon) in addons_in_order(self.desired) {
            let (resource, fingerprint) = self.with_fingerprint(id);
            let summary = &addon.summary;
            let (verb, why) = match self.observed.addon(id).map(|it| it.fingerprint) {
                Some(Some(ready)) if ready == fingerprint => continue,
                Some(Some(_)) => (Verb::Update, format!("changed ({summary})")),
                Some(None) => (Verb::Update, format!("not ready yet ({summary})")),
                None => (Verb::Create, summary.clone()),
            };
            // The file may be unchanged, so the plan shows no update.
            let unreadable = unreadable_file(self.desired, addon).filter(|_| verb == Verb::Update);
            if let Some(reason) = unreadable.or_else(|| self.addon_obstacle(id, fingerprint)) {
                self.draft.block(id, reason);
                continue;
            }
            let why = match removal_rule(self.desired, addon) {
                Some(rule) if verb == Verb::Update => format!("{why}; {rule}"),
                _ => why,
            };
            let earlier = self.draft.steps().filter(|(_, it)| waits_for(addon, it));
            let earlier: Vec<_> = earlier.map(|(at, _)| at).collect();
            let step = self.draft.step(verb, resource, &why);
            for earlier in earlier {
                self.draft.after_end(step, earlier);
            }
            if let Some(init) = init {
                self.draft.after(step, init);
            }
            self.after_needs(step, id);
        }
    }

    /// Why an add-on is not applied now.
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
        let needs = self.desired.needs(id);
        let mut blocked = self.draft.held.iter().map(|it| &it.resource);
        let name = blocked.find(|it| needs.contains(it))?.addon_name()?;
        Some(format!("the add-on {name} must be ready first"))
    }
}

/// Why it is unknown whether the file of a built-in add-on has changed.
fn unreadable_file(desired: &Desired, addon: &AddonSpec) -> Option<String> {
    let kubernetes = desired.topology.manifest.spec.kubernetes.as_ref()?;
    let settings = kubernetes.builtin(addon.builtin?)?;
    let file = settings.manifest.as_ref().filter(|_| settings.unreadable)?;
    Some(format!(
        "{file} cannot be read; relative paths start at the current directory"
    ))
}

/// The desired add-ons, each after those that it needs.
fn addons_in_order(desired: &Desired) -> Vec<(&ResourceId, &AddonSpec)> {
    let addons = desired.resources().filter_map(|it| match &it.spec {
        ResourceSpec::Addon(addon) => Some((&it.id, addon)),
        _ => None,
    });
    let mut addons: Vec<_> = addons.collect();
    addons.sort_by_cached_key(|(id, _)| desired.needs(id).len());
    addons
}

/// Whether an add-on waits for the end of a step. Built-in add-ons only need nodes with their registries and kubelet
/// settings, so they start while control plane nodes still join. Those of the user may need any service of the
/// cluster, and their admission webhooks could reject what those steps write.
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

/// What an update does to objects that leave an add-on of the user, if the plan cannot name them.
fn removal_rule(desired: &Desired, addon: &AddonSpec) -> Option<&'static str> {
    let mut declared = desired.topology.manifest.spec.addons.iter();
    if declared.find(|it| it.name == addon.name)?.prune {
        return Some(
            "objects that it no longer has are DELETED (`prune`), unless they can hold data",
        );
    }
    let stay = "objects that it no longer has stay in the cluster";
    addon.objects.is_empty().then_some(stay)
}

/// The add-ons and the objects that are in the cluster, and no longer in the manifest.
pub(super) fn left_in_cluster(desired: &Desired, observed: &Observation) -> Vec<BlockedResource> {
    let cluster = &desired.topology.manifest.metadata.name;
    let views = observed.cluster().into_iter();
    let installed = views.flat_map(|view| &view.addons.installed);
    let left = installed.filter_map(|(name, view)| {
        let resource = ResourceId::addon(cluster, name);
        let reason = match desired.get(&resource).map(|it| &it.spec) {
            Some(ResourceSpec::Addon(addon)) => left_objects(addon, view)?,
            _ => left_addon(&desired.topology.manifest, name),
        };
        Some(BlockedResource { resource, reason })
    });
    left.collect()
}

fn left_addon(manifest: &Manifest, name: &str) -> String {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let breaks = name == Builtin::MetricsServer.name()
        && !kubernetes.is_some_and(requests_serving_certificates);
    let warning = match breaks {
        true => {
            ", which stops working unless `spec.kubernetes.kubelet` enables `serverTLSBootstrap`"
        }
        false => "",
    };
    format!(
        "the whole add-on{warning}; to stop listing it, run `kubectl -n kube-system delete \
         configmap quorate-addon-{name}`"
    )
}

fn left_objects(addon: &AddonSpec, view: &AddonView) -> Option<String> {
    let mut left: BTreeSet<&str> = view.objects.iter().map(String::as_str).collect();
    for object in &addon.objects {
        left.remove(object.as_str());
    }
    (!addon.objects.is_empty() && !left.is_empty()).then(|| Vec::from_iter(left).join(", "))
}
