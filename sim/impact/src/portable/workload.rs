//! Finds the workloads of a dump from its controllers and its pods.

use crate::model::{WorkloadKey, owners};
use quorate_kubernetes::software::{
    Software, is_ephemeral, is_stateful, recognize, replaces_like_stateful_set,
};
use quorate_kubernetes::{
    Controller, Name, Objects, OwnerKind, Pod, PodSpec, Unknown, UnknownReason,
};
use quorate_placement::{LabelSelector, ResourceList};
use serde_json::Value;
use std::collections::BTreeMap;

/// The items of a sanitized dump, by kind and name.
pub(super) struct DumpItems<'a>(pub(super) BTreeMap<(String, Name), &'a Value>);

impl<'a> DumpItems<'a> {
    pub(super) fn of(dump: &'a Value) -> Self {
        let items = dump["items"].as_array().into_iter().flatten();
        // Other API groups have kinds with the same names, such as Knative's Service.
        let modeled = items.filter_map(|item| {
            let kind = item["kind"].as_str()?;
            quorate_kubernetes::Kind::of(item["apiVersion"].as_str()?, kind)?;
            Some(((kind.to_owned(), name_in(&item["metadata"])), item))
        });
        Self(modeled.collect())
    }

    /// Returns null for an object that is missing.
    pub(super) fn get(&self, kind: &str, name: &Name) -> &'a Value {
        let kind = kind.split('.').next().unwrap_or_default();
        let found = self.0.get(&(kind.to_owned(), name.clone()));
        found.copied().unwrap_or(&Value::Null)
    }
}

/// Reads the name from metadata or from a reference.
pub(super) fn name_in(fields: &Value) -> Name {
    let text = |field: &str| fields[field].as_str().filter(|it| !it.is_empty());
    Name {
        namespace: text("namespace").unwrap_or("default").to_owned(),
        name: text("name")
            .or(text("generateName"))
            .unwrap_or_default()
            .to_owned(),
    }
}

/// The CPU and the memory that a pod requests.
pub(super) fn requests(spec: &PodSpec) -> (u64, u64) {
    let list = &spec.template.requests;
    (list.get(ResourceList::CPU), list.get(ResourceList::MEMORY))
}

/// A top-level controller, or pods whose controller is not in the dump.
pub(super) struct MovingWorkload<'a> {
    /// `None` for a pod without a controller.
    pub(super) kind: Option<OwnerKind>,
    pub(super) name: Name,
    pub(super) controller: Option<&'a Controller>,
    /// The running and pending pods, largest first.
    pub(super) pods: Vec<(&'a Name, &'a Pod)>,
    /// The spec of the largest pod, or the template if there is no pod.
    pub(super) spec: &'a PodSpec,
    pub(super) replicas: u32,
    /// Whether the workload's autoscaler allows more replicas.
    pub(super) can_grow: bool,
    /// Whether this is a StatefulSet that has to run as a Deployment.
    pub(super) becomes_deployment: bool,
}

impl<'a> MovingWorkload<'a> {
    pub(super) fn all(objects: &'a Objects, at_maximum: bool) -> Vec<Self> {
        let mut by_workload = BTreeMap::<WorkloadKey, Vec<(&Name, &Pod)>>::new();
        for ((kind, name), controller) in &objects.controllers {
            let is_revision = kind.is_like_replica_set() && controller.owner.is_some();
            if !is_revision && *kind != OwnerKind::Job {
                by_workload.insert((Some(kind.clone()), name.clone()), Vec::new());
            }
        }
        for (name, pod) in objects
            .pods
            .iter()
            .filter(|(_, it)| !it.is_finished && !it.is_terminating)
        {
            let (controller, key) = owners(objects, name, pod);
            let key = match controller.and_then(|it| it.owner.as_ref()) {
                Some(top) if top.kind == OwnerKind::CronJob => {
                    (Some(OwnerKind::CronJob), name.sibling(&top.name))
                }
                _ => key,
            };
            by_workload.entry(key).or_default().push((name, pod));
        }
        let all = by_workload
            .into_iter()
            .filter_map(|((kind, name), mut pods)| {
                pods.sort_by_key(|(_, pod)| std::cmp::Reverse(requests(&pod.spec)));
                let controller = kind
                    .clone()
                    .and_then(|it| objects.controllers.get(&(it, name.clone())));
                let largest = pods.first().map(|&(_, pod)| &*pod.spec);
                let current = match (controller, &kind) {
                    (_, Some(OwnerKind::DaemonSet)) => 1,
                    (Some(it), Some(OwnerKind::CronJob)) => it.replicas.max(pods.len() as u32),
                    (None, _) | (_, Some(OwnerKind::Job)) => pods.len() as u32,
                    (Some(it), _) => it.replicas,
                };
                let autoscaler = objects.autoscalers.iter().find(|(own, it)| {
                    Some(&it.target.kind) == kind.as_ref()
                        && own.namespace == name.namespace
                        && it.target.name == name.name
                });
                let (min, max) = autoscaler.map_or((0, 0), |(_, it)| (it.min.max(1), it.max));
                let replicas = current.max(if at_maximum { max } else { min });
                Some(Self {
                    spec: largest.or(controller.map(|it| &*it.pod))?,
                    can_grow: max > replicas,
                    becomes_deployment: false,
                    kind,
                    name,
                    controller,
                    pods,
                    replicas,
                })
            });
        all.collect()
    }

    /// Returns the spec with the scheduling rules as the workload's author wrote them.
    pub(super) fn declared_spec(&self) -> &'a PodSpec {
        self.controller.map_or(self.spec, |it| &*it.pod)
    }

    /// Returns the matching rows of the table of known software.
    pub(super) fn software(&self) -> Vec<&'static Software> {
        recognize(self.kind.as_ref(), self.spec).collect()
    }

    /// Whether the workload's pods are meant to run to completion.
    pub(super) fn is_task(&self) -> bool {
        matches!(self.kind, Some(OwnerKind::Job | OwnerKind::CronJob))
            || (self.controller.is_none() && is_ephemeral(self.kind.as_ref(), self.spec))
    }

    pub(super) fn has_claims(&self) -> bool {
        !self.is_task()
            && (!self.spec.claims.is_empty()
                || self
                    .controller
                    .is_some_and(|it| !it.claim_templates.is_empty()))
    }

    /// Returns the kind of the object that represents the workload in the new cluster.
    pub(super) fn new_kind(&self) -> &'static str {
        match &self.kind {
            _ if self.becomes_deployment => "Deployment",
            Some(OwnerKind::DaemonSet) => "DaemonSet",
            Some(kind) if is_stateful(kind) && !self.is_task() => "StatefulSet",
            _ => "Deployment",
        }
    }

    /// Whether the selector of the object `owner` matches the workload's template or one of its pods.
    pub(super) fn is_selected(&self, owner: &Name, selector: &LabelSelector) -> bool {
        let mut specs = self
            .pods
            .iter()
            .map(|(_, pod)| &*pod.spec)
            .chain([self.declared_spec()]);
        owner.namespace == self.name.namespace
            && specs.any(|it| selector.matches(&it.template.labels))
    }

    /// Reports a workload whose lost pods may not be replaced. It is exported as a Deployment or StatefulSet, which
    /// does replace them, so the simulation would be too optimistic.
    pub(super) fn missing_controller(&self) -> Option<Unknown> {
        let is_replaced = match &self.kind {
            None | Some(OwnerKind::Node) => false,
            Some(kind @ OwnerKind::Other(_)) => {
                !is_stateful(kind) || replaces_like_stateful_set(kind)
            }
            Some(_) => true,
        };
        let subject = format!("a known controller that replaces the pods of {}", self.name);
        (!is_replaced && !self.is_task())
            .then(|| Unknown::new(UnknownReason::Missing, &subject, ""))
    }
}
