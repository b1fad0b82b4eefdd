//! The pods that a changed controller creates.

use super::ControllerKey;
use quorate_kubernetes::software::is_role_label;
use quorate_kubernetes::{Controller, Name, Objects, OwnerKind, OwnerReference, Pod, PodSpec};
use quorate_placement::{Labels, PodTemplate, ResourceList};
use std::mem::take;
use std::sync::Arc;

/// The maximum number of pods that Kubernetes supports in a cluster. More would only exhaust memory.
const MAX_PODS: u32 = 150_000;

/// A pod that has been added to the objects, but has no node yet.
pub(super) struct NewPod {
    pub(super) name: Name,
    pub(super) target: PodTarget,
}

/// Where a new pod should be placed.
pub(super) enum PodTarget {
    /// Wherever the scheduler places it.
    Anywhere,
    /// On the node of its predecessor if it fits, so that changing only an image moves no pod and changes no verdict.
    Stay(String),
    /// On the node that its template names.
    Pinned(String),
    /// On this node, if its DaemonSet selects and tolerates the node.
    Daemon(String),
}

/// Replaces a controller's `old` pods with the pods of `new`. `objects` must still have the old controller.
pub(super) fn replace(
    objects: &mut Objects,
    key: &ControllerKey,
    new: &Controller,
    old: &[Name],
) -> Vec<NewPod> {
    let mut old: Vec<(Name, Pod)> = old
        .iter()
        .filter_map(|it| objects.pods.remove_entry(it))
        .collect();
    old.sort_by_key(|(_, pod)| (pod.is_terminating, !pod.is_ready));
    let old_spec = objects.controllers.get(key).map(|it| Arc::clone(&it.pod));
    let can_stay = old_spec
        .as_ref()
        .is_some_and(|it| scoring_inputs(it) == scoring_inputs(&new.pod));
    let sample_pod = old.first().map(|it| &it.1);
    let spec = admitted_spec(objects, new, sample_pod, key);
    let uncertainty = new_unknown_rule(objects, old_spec.as_deref(), &new.pod);
    let suffixes = name_suffixes(objects, &key.0, new);
    let uncertainty = charge_quotas(objects, &spec, new.replicas, &old).or(uncertainty);
    let (shared, owner) = (Arc::new(spec), owner(objects, key, new));

    let mut created = Vec::new();
    for (at, suffix) in suffixes.into_iter().enumerate() {
        let name = key.1.sibling(&format!("{}-{suffix}", owner.name));
        let (mut spec, mut predecessor) = (Arc::clone(&shared), old.get(at).map(|it| &it.1));
        if key.0 == OwnerKind::StatefulSet {
            predecessor = old.iter().find(|it| it.0 == name).map(|it| &it.1);
            let own_spec = Arc::make_mut(&mut spec);
            inherit_role(own_spec, &new.pod, predecessor, old_spec.as_deref());
            own_spec.template.labels.insert(
                "statefulset.kubernetes.io/pod-name".to_owned(),
                name.name.clone(),
            );
            own_spec
                .template
                .labels
                .insert("apps.kubernetes.io/pod-index".to_owned(), suffix.clone());
            own_spec.claims.extend(claims(objects, new, &name));
        }
        let target = match (
            &spec.pinned_node,
            predecessor.and_then(|it| it.node.clone()),
        ) {
            _ if key.0 == OwnerKind::DaemonSet => PodTarget::Daemon(suffix),
            (Some(node), _) => PodTarget::Pinned(node.clone()),
            (None, Some(node)) if can_stay => PodTarget::Stay(node),
            _ => PodTarget::Anywhere,
        };
        // Longer probe delays are added to the observed startup time.
        let startup_time = predecessor.and_then(|it| {
            Some(
                it.startup_time?
                    + (spec.probe_delay.max(it.spec.probe_delay) - it.spec.probe_delay),
            )
        });
        let pod = Pod {
            line: new.line,
            owner: Some(owner.clone()),
            spec,
            startup_time,
            unplaced: uncertainty.clone(),
            ..Pod::default()
        };
        objects.pods.insert(name.clone(), pod);
        created.push(NewPod { name, target });
    }
    created
}

/// Returns the name suffix of each pod: its ordinal, or its node for a DaemonSet.
fn name_suffixes(objects: &Objects, kind: &OwnerKind, new: &Controller) -> Vec<String> {
    if *kind == OwnerKind::DaemonSet {
        let nodes = objects
            .nodes
            .iter()
            .filter(|it| it.1.is_ready && !it.1.is_fargate());
        return nodes.map(|it| it.0.clone()).collect();
    }
    (0..new.replicas.min(MAX_PODS))
        .map(|it| it.saturating_add(new.first_ordinal).to_string())
        .collect()
}

/// Returns the claims of a StatefulSet's pod, and creates those that do not exist.
fn claims(objects: &mut Objects, new: &Controller, pod: &Name) -> Vec<String> {
    let names = new.claim_templates.iter().map(|(prefix, template)| {
        let claim = format!("{prefix}-{}", pod.name);
        objects
            .claims
            .entry(pod.sibling(&claim))
            .or_insert_with(|| template.clone());
        claim
    });
    names.collect()
}

/// Returns a scheduling rule that only the new spec has and that is not understood. It may keep the pods pending.
fn new_unknown_rule(objects: &Objects, old: Option<&PodSpec>, new: &PodSpec) -> Option<String> {
    let old_rules = old
        .map(|it| objects.resolve(it).unknown_rules)
        .unwrap_or_default();
    objects
        .resolve(new)
        .unknown_rules
        .into_iter()
        .find(|it| !old_rules.contains(it))
}

/// Charges ResourceQuotas for the new pods instead of the old ones. Returns a reason if a quota is exceeded.
fn charge_quotas(
    objects: &mut Objects,
    spec: &PodSpec,
    replicas: u32,
    old: &[(Name, Pod)],
) -> Option<String> {
    let mut uncertainty = None;
    for (name, quota) in objects
        .quotas
        .iter_mut()
        .filter(|it| it.0.namespace == spec.template.namespace)
    {
        for (resource, hard_limit) in &quota.hard.0 {
            let usage = |it: &PodSpec| {
                it.template
                    .requests
                    .get(resource)
                    .max((resource == ResourceList::PODS).into())
            };
            let before = quota.used.get(resource);
            let other_usage = old
                .iter()
                .fold(before, |sum, it| sum.saturating_sub(usage(&it.1.spec)));
            let after = other_usage.saturating_add(usage(spec).saturating_mul(replicas.into()));
            quota.used.0.insert(resource.clone(), after);
            if after > before.max(*hard_limit) {
                uncertainty = Some(format!("its pods exceed the ResourceQuota {name}"));
            }
        }
    }
    uncertainty
}

/// Returns the parts of a spec that decide which of the fitting nodes the scheduler prefers.
fn scoring_inputs(spec: &PodSpec) -> PodTemplate {
    PodTemplate {
        labels: Labels::new(),
        tolerations: Vec::new(),
        ..spec.template.clone()
    }
}

/// Returns the direct owner of the new pods. A Deployment or a Rollout gets a new ReplicaSet.
fn owner(objects: &mut Objects, (kind, name): &ControllerKey, new: &Controller) -> OwnerReference {
    let controller = OwnerReference {
        kind: kind.clone(),
        name: name.name.clone(),
    };
    if !matches!(kind, OwnerKind::Deployment | OwnerKind::Other(_)) {
        return controller;
    }
    // No real object has a space in its name.
    let name = name.sibling(&format!("{} of {kind}", name.name));
    let mut replica_set = new.clone();
    replica_set.owner = Some(controller);
    objects
        .controllers
        .insert((OwnerKind::ReplicaSet, name.clone()), replica_set);
    OwnerReference {
        kind: OwnerKind::ReplicaSet,
        name: name.name,
    }
}

/// Returns the new template with what admission has added to a running pod, such as a sidecar's requests.
fn admitted_spec(
    objects: &Objects,
    new: &Controller,
    running: Option<&Pod>,
    key: &ControllerKey,
) -> PodSpec {
    let mut spec = PodSpec::clone(&new.pod);
    // Volumes are resolved later, when they exist.
    let volumes = (take(&mut spec.claims), take(&mut spec.ephemeral_classes));
    spec = objects.resolve(&spec);
    (spec.claims, spec.ephemeral_classes) = volumes;
    if key.0 == OwnerKind::DaemonSet {
        spec.template = spec.template.of_daemon_set();
    }
    let Some(running) = running else {
        return spec;
    };
    let owner_key = running
        .owner
        .as_ref()
        .map(|it| (it.kind.clone(), key.1.sibling(&it.name)));
    let creator = owner_key.and_then(|it| objects.controllers.get(&it));
    let Some(creator) = creator.or(objects.controllers.get(key)) else {
        return spec;
    };
    let (original, observed) = (
        objects.resolve(&creator.pod).template,
        &running.spec.template,
    );
    let declared = objects
        .controllers
        .get(key)
        .map_or(&original, |it| &it.pod.template);
    let template = &mut spec.template;
    add_missing(&mut template.labels, &observed.labels, |key| {
        !declared.labels.contains_key(key)
    });
    add_missing(
        &mut template.node_selector,
        &observed.node_selector,
        |key| !original.node_selector.contains_key(key),
    );
    template.tolerations.extend(
        observed
            .tolerations
            .iter()
            .filter(|it| !original.tolerations.contains(it))
            .cloned(),
    );
    if original.node_affinity.is_none()
        && template.node_affinity.is_none()
        && key.0 != OwnerKind::DaemonSet
    {
        template.node_affinity.clone_from(&observed.node_affinity);
    }
    for (resource, amount) in &observed.requests.0 {
        let request = template.requests.0.entry(resource.clone()).or_default();
        *request = request.saturating_add(amount.saturating_sub(original.requests.get(resource)));
    }
    spec
}

/// Gives a StatefulSet member the role labels of its predecessor. A new member has no role.
fn inherit_role(
    spec: &mut PodSpec,
    new_spec: &PodSpec,
    predecessor: Option<&Pod>,
    old_spec: Option<&PodSpec>,
) {
    let labels = &mut spec.template.labels;
    labels.clone_from(&new_spec.template.labels);
    if let Some(pod) = predecessor {
        let is_added = |key: &str| {
            old_spec.map_or(is_role_label(key), |it| {
                !it.template.labels.contains_key(key)
            })
        };
        add_missing(labels, &pod.spec.template.labels, is_added);
    }
}

fn add_missing(labels: &mut Labels, observed: &Labels, is_added: impl Fn(&str) -> bool) {
    for (key, value) in observed.iter().filter(|it| is_added(it.0)) {
        labels.entry(key.clone()).or_insert_with(|| value.clone());
    }
}
