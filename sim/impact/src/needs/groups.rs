//! Finds the workloads that serve together.

use super::group::{GROUP, Group};
use super::patterns::IgnorePatterns;
use super::peers::{self, Peers};
use crate::model::{Model, ModelWorkload, WorkloadKey, owners};
use crate::options::LossOptions;
use quorate_kubernetes::software::{self, Software};
use quorate_kubernetes::{Name, OwnerKind, Pod, PodSpec};
use std::collections::BTreeMap;

pub(super) struct Groups {
    pub(super) all: Vec<Group>,
    /// For each workload, the index of its group. A workload that runs several known programs is in several groups, and
    /// this is the first.
    pub(super) of_workload: Vec<usize>,
}

impl Groups {
    pub(super) fn of(model: &Model<'_>, options: &LossOptions, ignored: &IgnorePatterns) -> Self {
        let mut groups = Self {
            all: Vec::new(),
            of_workload: Vec::new(),
        };
        let (pending, peers) = (pending(model), peers::find(model));
        let (mut shared_groups, mut operators, no_pod) =
            (BTreeMap::new(), BTreeMap::new(), PodSpec::default());
        for (id, workload) in model.workloads.iter().enumerate() {
            let pending = pending.get(&(workload.kind.clone(), workload.name.clone()));
            let pending = pending.map_or(&[][..], Vec::as_slice);
            let running_spec = workload.pods.first().map(|it| model.spec(*it));
            let spec = running_spec
                .or(pending.first().map(|it| &*it.spec))
                .unwrap_or(&no_pod);
            let mut programs: Vec<_> = software::recognize(workload.kind.as_ref(), spec)
                .map(Some)
                .collect();
            programs.resize(programs.len().max(1), None);
            for program in programs {
                let mut group = Group::of(model, id, spec, options);
                group.software = program;
                group.members = member_count(model, workload, pending.len());
                group.unplaced = pending
                    .iter()
                    .filter_map(|it| it.unplaced.clone())
                    .collect();
                group.is_ignored = ignored.matches(&group.kind, &group.name);
                group.operator = program.filter(|it| !it.operator.is_empty()).map(|program| {
                    operators
                        .entry(program.name)
                        .or_insert_with(|| operator_pods(model, program))
                        .clone()
                });
                let mut group_index = groups.all.len();
                let peers = peers.get(&id).filter(|_| group.has_no_known_needs());
                if let Some((kind, name)) = shared_name(&group, spec, peers) {
                    group.kind = kind.to_owned();
                    group.name = name;
                    group.is_ignored |= ignored.matches(kind, &group.name);
                    group.declare(&options.requirements.of(kind, &group.name));
                    let role = program.map(|it| it.members);
                    group_index = *shared_groups
                        .entry((group.title(), role))
                        .or_insert(group_index);
                } else if let Some(Peers::Possible(others)) = peers {
                    group.peers.clone_from(others);
                }
                groups.of_workload.resize(id + 1, group_index);
                match groups.all.get_mut(group_index) {
                    Some(cluster) => cluster.join(group),
                    None => groups.all.push(group),
                }
            }
        }
        groups
    }

    /// Returns the kind and name of each group.
    pub(super) fn names(&self) -> Vec<(&str, &Name)> {
        self.all
            .iter()
            .map(|it| (it.kind.as_str(), &it.name))
            .collect()
    }
}

/// Returns the kind and name that a workload shares with the other workloads of its application.
fn shared_name(
    group: &Group,
    spec: &PodSpec,
    peers: Option<&Peers<'_>>,
) -> Option<(&'static str, Name)> {
    let cluster = || {
        let program = group.software?;
        Some((
            program.name,
            spec.template.labels.get(program.cluster_label?)?,
        ))
    };
    let (kind, name) = match (&group.declared.group, peers) {
        (Some(name), _) => (GROUP, name),
        (None, Some(Peers::Replicas(service))) => (GROUP, &service.name),
        _ => cluster()?,
    };
    Some((kind, group.name.sibling(name)))
}

/// Returns the pods without a node, by workload.
fn pending<'a>(model: &Model<'a>) -> BTreeMap<WorkloadKey, Vec<&'a Pod>> {
    let mut by_workload = BTreeMap::<_, Vec<_>>::new();
    for (name, pod) in &model.objects.pods {
        let has_node = pod
            .node
            .as_ref()
            .is_some_and(|it| model.objects.nodes.contains_key(it));
        if !has_node && !pod.is_finished {
            by_workload
                .entry(owners(model.objects, name, pod).1)
                .or_default()
                .push(pod);
        }
    }
    by_workload
}

fn member_count(model: &Model<'_>, workload: &ModelWorkload<'_>, pending: usize) -> usize {
    let is_stateful = workload.kind.as_ref().is_some_and(software::is_stateful);
    let is_counted = |id: &&usize| is_stateful || !model.pods[**id].object.is_terminating;
    let seen = workload.pods.iter().filter(is_counted).count() + pending;
    match workload.object.filter(|it| it.has_replicas) {
        Some(object) if is_stateful && object.replicas > 0 => seen.max(object.replicas as usize),
        Some(object) => object.replicas as usize,
        None => seen,
    }
}

fn operator_pods(model: &Model<'_>, software: &Software) -> Vec<usize> {
    let deployments = model
        .workloads
        .iter()
        .filter(|it| it.kind == Some(OwnerKind::Deployment));
    let own = deployments.filter(|it| {
        let spec = it.pods.first().map(|pod| model.spec(*pod));
        spec.is_some_and(|spec| software.is_operator(&it.name.name, spec))
    });
    own.flat_map(|it| model.serving_pods(&it.pods)).collect()
}
