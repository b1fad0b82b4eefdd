//! Pods that serve together: a workload, or all workloads with one role in a cluster of known software.

use super::outage::{Leader, Need, OutageRule};
use super::patterns::Ignored;
use crate::evaluator::{CauseKind, Fate};
use crate::model::{Model, ModelWorkload, WorkloadKey, owners};
use crate::options::LossOptions;
use quorate_kubernetes::software::{self, Declared, Needed, Software};
use quorate_kubernetes::{Name, OwnerKind, Pod, PodSpec};
use quorate_manifest::text::count_text;
use std::collections::BTreeMap;

pub(super) struct Group {
    kind: String,
    name: Name,
    line: usize,
    pub(super) software: Option<&'static Software>,
    pub(super) declared: Declared,
    pub(super) workloads: Vec<usize>,
    /// The pods that it should have, including those that are not ready.
    pub(super) members: usize,
    /// The ready pods of the operator that its failover needs.
    operator: Option<Vec<usize>>,
    /// Why each pod of an overlay that has no node did not get one.
    pub(super) unplaced: Vec<String>,
    pub(super) is_ignored: bool,
    pub(super) is_ephemeral: bool,
    /// It has to have ready pods even if nothing selects them.
    pub(super) is_needed: bool,
}

pub(super) struct Groups {
    pub(super) all: Vec<Group>,
    /// By workload, the group of its first role.
    pub(super) of_workload: Vec<usize>,
}

impl Groups {
    pub(super) fn of(model: &Model<'_>, options: &LossOptions, ignored: &Ignored) -> Self {
        let mut groups = Self {
            all: Vec::new(),
            of_workload: Vec::new(),
        };
        let pending = pending(model);
        let (mut clusters, mut operators, no_pod) =
            (BTreeMap::new(), BTreeMap::new(), PodSpec::default());
        for (id, workload) in model.workloads.iter().enumerate() {
            let pending = pending.get(&(workload.kind.clone(), workload.name.clone()));
            let pending = pending.map_or(&[][..], Vec::as_slice);
            let bound = workload.pods.first().map(|it| model.spec(*it));
            let spec = bound
                .or(pending.first().map(|it| &*it.spec))
                .unwrap_or(&no_pod);
            let mut rows: Vec<_> = software::recognize(workload.kind.as_ref(), spec)
                .map(Some)
                .collect();
            rows.resize(rows.len().max(1), None);
            for row in rows {
                let mut group = Group::of(model, id, spec, options);
                group.software = row;
                group.members = members(model, workload, pending.len());
                group.unplaced = pending
                    .iter()
                    .filter_map(|it| it.unplaced.clone())
                    .collect();
                group.is_ignored = ignored.matches(&group.kind, &group.name);
                group.operator = row.filter(|it| !it.operator.is_empty()).map(|row| {
                    operators
                        .entry(row.name)
                        .or_insert_with(|| operator(model, row))
                        .clone()
                });
                let mut at = groups.all.len();
                if let Some(row) = row
                    && let Some(cluster) = row
                        .cluster_label
                        .and_then(|it| spec.template.labels.get(it))
                {
                    group.kind = row.name.to_owned();
                    group.name = workload.name.sibling(cluster);
                    group.is_ignored |= ignored.matches(row.name, &group.name);
                    group.declare(&options.requirements.of(row.name, &group.name));
                    at = *clusters.entry((group.title(), row.members)).or_insert(at);
                }
                groups.of_workload.resize(id + 1, at);
                match groups.all.get_mut(at) {
                    Some(cluster) => cluster.join(group),
                    None => groups.all.push(group),
                }
            }
        }
        groups
    }

    /// The kind and the name of each.
    pub(super) fn names(&self) -> Vec<(&str, &Name)> {
        self.all
            .iter()
            .map(|it| (it.kind.as_str(), &it.name))
            .collect()
    }
}

impl Group {
    fn of(model: &Model<'_>, id: usize, spec: &PodSpec, options: &LossOptions) -> Self {
        let workload = &model.workloads[id];
        let kind = workload.title.split(' ').next().unwrap_or_default();
        let owner = workload.object.and_then(|it| it.owner.as_ref());
        let is_ephemeral = owner.is_some_and(|it| it.kind == OwnerKind::CronJob)
            || software::is_ephemeral(workload.kind.as_ref(), spec);
        let mut group = Self {
            kind: kind.to_owned(),
            name: workload.name.clone(),
            line: workload.line,
            software: None,
            declared: Declared::default(),
            workloads: vec![id],
            members: 0,
            operator: None,
            unplaced: Vec::new(),
            is_ignored: false,
            is_ephemeral,
            is_needed: !is_ephemeral && !is_agent(workload, spec),
        };
        let key = workload.kind.clone().map(|it| (it, workload.name.clone()));
        let custom = key.and_then(|it| model.objects.custom.get(&it));
        let annotations = [
            Some(&spec.annotations),
            workload.object.map(|it| &it.pod.annotations),
            workload.object.map(|it| &it.annotations),
            custom.map(|it| &it.annotations),
        ];
        for annotations in annotations.into_iter().flatten() {
            group.declare(&Declared::of(annotations));
        }
        group.declare(&options.requirements.of(kind, &workload.name));
        group
    }

    /// Adds what a source of higher precedence says.
    fn declare(&mut self, stronger: &Declared) {
        self.declared = stronger.or(&self.declared);
        if let Some(is_ephemeral) = self.declared.ephemeral {
            (self.is_ephemeral, self.is_needed) = (is_ephemeral, !is_ephemeral);
        } else if self.declared.needs.is_some() {
            self.is_needed = !self.is_ephemeral;
        }
    }

    fn join(&mut self, other: Self) {
        self.declared = self.declared.or(&other.declared);
        self.workloads.extend(other.workloads);
        self.members += other.members;
        self.unplaced.extend(other.unplaced);
        self.is_ignored &= other.is_ignored;
        self.is_ephemeral &= other.is_ephemeral;
        self.is_needed |= other.is_needed;
    }

    pub(super) fn title(&self) -> String {
        format!("{} {}", self.kind, self.name)
    }

    fn needs(&self) -> Option<Needed> {
        self.declared
            .needs
            .or(self.software.and_then(|it| it.needs))
    }

    /// What is declared, completed from the table.
    pub(super) fn traits(&self) -> Declared {
        Declared {
            needs: self
                .needs()
                .or(self.is_cluster().then_some(Needed::Pods(1))),
            ephemeral: Some(self.is_ephemeral),
            ..self.declared.clone()
        }
    }

    /// Whether its members are known to stand in for each other.
    pub(super) fn is_cluster(&self) -> bool {
        self.needs() == Some(Needed::Majority)
            || self.declared.failover.is_some()
            || self
                .software
                .is_some_and(|it| it.failover.is_some() || it.cluster_label.is_some())
    }

    pub(super) fn unmet(&self, what: String, fate: Fate) -> Need {
        Need::unmet(self.title(), self.line, what, fate)
    }

    pub(super) fn mistake(&self) -> Option<Need> {
        Some(Need::invalid(
            self.title(),
            self.line,
            self.declared.mistakes.first()?.clone(),
        ))
    }

    pub(super) fn need(&self, model: &Model<'_>, options: &LossOptions) -> Need {
        let workloads = self.workloads.iter().map(|it| &model.workloads[*it]);
        let mut pods: Vec<usize> = workloads.flat_map(|it| model.serving(&it.pods)).collect();
        pods.sort_unstable();
        let own = self.needs().map_or(1, |it| it.of(self.members)).max(1);
        if own > pods.len() {
            let what = format!("needs {}", count_text(own, "ready pod"));
            let why = format!("it has only {} even before the failure", pods.len());
            return Need {
                pods,
                ..self.unmet(what, Fate::Never(CauseKind::NotReplaced, why))
            };
        }
        let kind = model.workloads[self.workloads[0]].kind.as_ref();
        // No pod of a DaemonSet is replaced on another node.
        let share = options
            .min_available
            .filter(|_| self.declared.needs.is_none() && kind != Some(&OwnerKind::DaemonSet));
        let needed = share
            .map_or(0, |it| Needed::Percent(it).of(pods.len()))
            .max(own);
        let owner = model.pods[pods[0]].object.owner.as_ref();
        let is_set = self.members > 1 && owner.is_some_and(|it| software::is_stateful(&it.kind));
        let rule = match self.needs() {
            Some(Needed::Majority) if needed == own => {
                let members = self
                    .software
                    .map(|it| format!("{} {}", it.name, it.members));
                OutageRule::Majority(format!(
                    "{} {}",
                    self.members,
                    members.as_deref().unwrap_or("members")
                ))
            }
            None if is_set => OutageRule::MaybeMajority {
                members: self.members,
                rto: self.declared.rto.unwrap_or(options.rto),
            },
            _ => OutageRule::Count,
        };
        Need {
            subject: self.title(),
            line: self.line,
            leader: self.leader(model, &pods),
            pods,
            needed,
            rto: self.declared.rto,
            rule,
        }
    }

    fn leader(&self, model: &Model<'_>, pods: &[usize]) -> Option<Leader> {
        let failover = self
            .declared
            .failover
            .or(self.software.and_then(|it| it.failover))?;
        let mut candidates = pods.to_vec();
        candidates.retain(|pod| {
            self.software
                .is_some_and(|it| it.is_leader(model.spec(*pod)))
        });
        if candidates.is_empty() {
            candidates = pods.to_vec();
        }
        // A single pod has no failover, but its operator still has to create it again.
        (pods.len() > 1 || self.operator.is_some()).then(|| Leader {
            candidates,
            failover,
            operator: self.operator.clone(),
        })
    }
}

/// The pods without a node, by workload.
fn pending<'a>(model: &Model<'a>) -> BTreeMap<WorkloadKey, Vec<&'a Pod>> {
    let mut found = BTreeMap::<_, Vec<_>>::new();
    for (name, pod) in &model.objects.pods {
        let has_node = pod
            .node
            .as_ref()
            .is_some_and(|it| model.objects.nodes.contains_key(it));
        if !has_node && !pod.has_ended {
            found
                .entry(owners(model.objects, name, pod).1)
                .or_default()
                .push(pod);
        }
    }
    found
}

fn members(model: &Model<'_>, workload: &ModelWorkload<'_>, pending: usize) -> usize {
    let is_stateful = workload.kind.as_ref().is_some_and(software::is_stateful);
    let counts = |id: &&usize| is_stateful || !model.pods[**id].object.is_terminating;
    let seen = workload.pods.iter().filter(counts).count() + pending;
    match workload.object.filter(|it| it.has_replicas) {
        Some(object) if is_stateful && object.replicas > 0 => seen.max(object.replicas as usize),
        Some(object) => object.replicas as usize,
        None => seen,
    }
}

/// Whether its pods serve only their own nodes. Host ports suggest that they take traffic.
fn is_agent(workload: &ModelWorkload<'_>, spec: &PodSpec) -> bool {
    let mut ports = spec.template.host_ports.iter();
    let takes_traffic = ports.any(|it| workload.pods.len() > 1 || matches!(it.port, 80 | 443));
    match workload.kind {
        Some(OwnerKind::Node) => true,
        Some(OwnerKind::DaemonSet) => !takes_traffic,
        _ => false,
    }
}

fn operator(model: &Model<'_>, software: &Software) -> Vec<usize> {
    let deployments = model
        .workloads
        .iter()
        .filter(|it| it.kind == Some(OwnerKind::Deployment));
    let own = deployments.filter(|it| {
        let spec = it.pods.first().map(|pod| model.spec(*pod));
        spec.is_some_and(|spec| software.is_operator(&it.name.name, spec))
    });
    own.flat_map(|it| model.serving(&it.pods)).collect()
}
