//! Overlays the rendered objects of a change on a dump, as `kubectl apply` and the controllers would apply them.

mod place;
mod pods;
mod unknowns;
mod volumes;

#[cfg(test)]
mod tests;

use crate::model::owners;
use crate::notes::short_list;
use crate::result::{Assessment, LossVerdict, NotUnderstood};
use quorate_kubernetes::{Controller, Name, Objects, OwnerKind};
use quorate_manifest::text::count_text;
use std::collections::{BTreeMap, BTreeSet};

/// The kind and the name of a controller.
pub(crate) type ControllerKey = (OwnerKind, Name);

/// A summary of what an overlay has changed, and of what it could not evaluate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overlaid {
    sentences: Vec<String>,
    unknowns: Vec<NotUnderstood>,
}

impl Overlaid {
    /// Adds the summary to the assessment of the changed dump.
    pub fn add_to(&self, assessment: &mut Assessment) {
        assessment.cautions.extend_from_slice(&self.sentences);
        assessment.unknowns.extend_from_slice(&self.unknowns);
        assessment.unknowns.sort_by_key(|it| !it.changes_verdict);
        if self.unknowns.iter().any(|it| it.changes_verdict) {
            assessment.verdict = assessment.verdict.max(LossVerdict::Unknown);
        }
    }
}

/// Applies a change to a dump.
pub fn overlay(dump: &mut Objects, mut change: Objects) -> Overlaid {
    let unknowns = unknowns::of(dump, &change);
    let (mut changed, jobs): (BTreeMap<_, _>, BTreeMap<_, _>) =
        std::mem::take(&mut change.controllers)
            .into_iter()
            .partition(|((kind, _), _)| !matches!(kind, OwnerKind::Job | OwnerKind::CronJob));
    let pods = std::mem::take(&mut change.pods)
        .into_iter()
        .filter(|it| it.1.spec.runs_once);
    let tasks: Vec<String> = jobs
        .into_keys()
        .map(|(kind, name)| format!("{kind} {name}"))
        .chain(pods.map(|it| format!("Pod {}", it.0)))
        .collect();
    for (name, autoscaler) in &change.autoscalers {
        let key = (
            autoscaler.target.kind.clone(),
            name.sibling(&autoscaler.target.name),
        );
        if let Some(target) = dump.controllers.get(&key) {
            changed.entry(key).or_insert_with(|| target.clone());
        }
    }
    follow_workload_refs(dump, &mut changed);
    let running: BTreeSet<_> = dump
        .pods
        .iter()
        .map(|(name, pod)| owners(dump, name, pod).1)
        .collect();
    let exists = |key: &ControllerKey| {
        dump.controllers.contains_key(key)
            || running.contains(&(Some(key.0.clone()), key.1.clone()))
    };
    let new_count = changed.keys().filter(|it| !exists(it)).count();
    let mut sentences = vec![format!(
        "The overlay adds {} and updates {}.",
        count_text(new_count, "workload"),
        changed.len() - new_count
    )];
    keep_live_fields(dump, &mut change);
    // Add the new namespaces, unless the dump has no Namespaces at all: their labels must then stay unknown.
    if !dump.namespaces.is_empty() {
        for (_, name) in changed.keys() {
            dump.namespaces.entry(name.namespace.clone()).or_default();
        }
    }
    dump.merge(change);
    let added = roll_out(dump, changed);
    if added > 0 {
        sentences.push(format!(
            "The overlay's pods fit only if an autoscaler adds {}.",
            count_text(added, "node")
        ));
    }
    if !tasks.is_empty() {
        let names = short_list(tasks.iter().map(String::as_str), 3);
        sentences.push(format!("The overlay's tasks are not evaluated: {names}."));
    }
    Overlaid {
        sentences,
        unknowns,
    }
}

/// Updates each Rollout that takes its template from a Deployment (`workloadRef`), if either of the two has changed.
fn follow_workload_refs(dump: &Objects, changed: &mut BTreeMap<ControllerKey, Controller>) {
    let rollouts = dump
        .controllers
        .iter()
        .chain(changed.iter())
        .filter_map(|(key, rollout)| {
            let source = changed.get(key).unwrap_or(rollout).workload_ref.as_ref()?;
            let source = (source.kind.clone(), key.1.sibling(&source.name));
            let unchanged = dump
                .controllers
                .get(&source)
                .filter(|_| changed.contains_key(key));
            let mut rollout = rollout.clone();
            rollout
                .pod
                .clone_from(&changed.get(&source).or(unchanged)?.pod);
            Some((key.clone(), rollout))
        });
    let rollouts = Vec::from_iter(rollouts);
    changed.extend(rollouts);
}

/// Keeps the fields that controllers have written, as `kubectl apply` does.
fn keep_live_fields(dump: &Objects, change: &mut Objects) {
    change
        .claims
        .retain(|name, _| !dump.claims.contains_key(name));
    for (name, labels) in &mut change.namespaces {
        for (key, value) in dump.namespaces.get(name).into_iter().flatten() {
            labels.entry(key.clone()).or_insert_with(|| value.clone());
        }
    }
}

/// Replaces controllers, and their pods where that is necessary. Returns the number of added nodes.
pub(crate) fn roll_out(
    objects: &mut Objects,
    changed: BTreeMap<ControllerKey, Controller>,
) -> usize {
    let namespaces: BTreeSet<String> = changed.keys().map(|it| it.1.namespace.clone()).collect();
    let mut old_pods = BTreeMap::<_, Vec<Name>>::new();
    for (name, pod) in &objects.pods {
        if !pod.is_finished && namespaces.contains(&name.namespace) {
            old_pods
                .entry(owners(objects, name, pod).1)
                .or_default()
                .push(name.clone());
        }
    }
    let mut created = Vec::new();
    for (key, mut controller) in changed {
        let old = old_pods
            .remove(&(Some(key.0.clone()), key.1.clone()))
            .unwrap_or_default();
        controller.replicas = replicas(objects, &key, &controller, old.len());
        controller.has_replicas = key.0 != OwnerKind::DaemonSet;
        controller.is_live = true;
        let is_same = objects
            .controllers
            .get(&key)
            .is_some_and(|it| it.pod == controller.pod && it.replicas == controller.replicas);
        if !is_same || old.is_empty() {
            created.extend(pods::replace(objects, &key, &controller, &old));
            let budgets = objects
                .budgets
                .iter_mut()
                .filter(|it| it.0.namespace == key.1.namespace);
            for (_, budget) in budgets {
                let selects = budget
                    .selector
                    .as_ref()
                    .is_some_and(|it| it.matches(&controller.pod.template.labels));
                budget.expected = budget.expected.filter(|_| !selects);
            }
        }
        objects.controllers.insert(key, controller);
    }
    if created.is_empty() {
        return 0;
    }
    let added = place::place(objects, &created);
    for pod in &created {
        volumes::provision(objects, &pod.name);
    }
    added
}

/// Returns the name of the autoscaler that sets the replicas of a workload.
pub(crate) fn autoscaler_of<'a>(
    objects: &'a Objects,
    (kind, name): &ControllerKey,
) -> Option<&'a Name> {
    let autoscalers = objects.autoscalers.range(name.sibling("")..);
    let mut autoscalers = autoscalers.take_while(|it| it.0.namespace == name.namespace);
    autoscalers
        .find(|(_, it)| it.target.kind == *kind && it.target.name == name.name)
        .map(|it| it.0)
}

/// Returns the replica count of a workload after the change, within the limits of its autoscaler.
fn replicas(objects: &Objects, key: &ControllerKey, new: &Controller, pod_count: usize) -> u32 {
    let counted = u32::try_from(pod_count)
        .ok()
        .filter(|it| *it > 0 && key.0 != OwnerKind::DaemonSet);
    let current = objects
        .controllers
        .get(key)
        .map(|it| it.replicas)
        .or(counted);
    let current = current.unwrap_or(new.replicas);
    match autoscaler_of(objects, key).map(|it| &objects.autoscalers[it]) {
        Some(autoscaler) if new.replicas > 0 => current.min(autoscaler.max).max(autoscaler.min),
        _ if new.has_replicas => new.replicas,
        _ => current,
    }
}
