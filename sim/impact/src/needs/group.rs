//! Pods that serve together: a workload, or all workloads with one role in an application.

use super::data::{self, Storage};
use super::outage::{Leader, Need, OutageRule};
use crate::evaluator::{CauseKind, PodOutcome};
use crate::model::{Model, ModelWorkload};
use crate::options::LossOptions;
use quorate_kubernetes::software::{self, Declared, Needed, Software};
use quorate_kubernetes::{Name, OwnerKind, PodSpec};
use quorate_manifest::text::count_text;

/// The kind in the title of a group that is not in the table of known software.
pub(super) const GROUP: &str = "Group";

pub(super) struct Group {
    pub(super) kind: String,
    pub(super) name: Name,
    line: usize,
    /// The group's entry in the table of known software.
    pub(super) software: Option<&'static Software>,
    /// The user's declarations, from annotations and from the requirements file.
    pub(super) declared: Declared,
    pub(super) workloads: Vec<usize>,
    /// The other workloads that may have the same data.
    pub(super) peers: Vec<usize>,
    /// The desired number of pods, including those that are not ready.
    pub(super) members: usize,
    /// The ready pods of the operator that performs the group's failover.
    pub(super) operator: Option<Vec<usize>>,
    /// For each pod of a proposed change (`--overlay`) that could not be scheduled, the reason.
    pub(super) unplaced: Vec<String>,
    pub(super) is_ignored: bool,
    /// Whether the pods are meant to disappear, as those of a CronJob are, so that losing them is not an outage.
    pub(super) is_ephemeral: bool,
    /// Whether the group must have ready pods even if nothing selects them.
    pub(super) is_needed: bool,
}

impl Group {
    pub(super) fn of(model: &Model<'_>, id: usize, spec: &PodSpec, options: &LossOptions) -> Self {
        let workload = &model.workloads[id];
        let owner = workload.object.and_then(|it| it.owner.as_ref());
        let is_ephemeral = owner.is_some_and(|it| it.kind == OwnerKind::CronJob)
            || software::is_ephemeral(workload.kind.as_ref(), spec);
        let mut group = Self {
            kind: workload.kind_name.clone(),
            name: workload.name.clone(),
            line: workload.line,
            software: None,
            declared: Declared::default(),
            workloads: vec![id],
            peers: Vec::new(),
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
        group.declare(&options.requirements.of(&workload.kind_name, &workload.name));
        group
    }

    /// Merges in declarations from a source of higher precedence.
    pub(super) fn declare(&mut self, overrides: &Declared) {
        self.declared = overrides.or(&self.declared);
        if let Some(is_ephemeral) = self.declared.ephemeral {
            (self.is_ephemeral, self.is_needed) = (is_ephemeral, !is_ephemeral);
        } else if self.declared.needs.is_some() {
            self.is_needed = !self.is_ephemeral;
        }
    }

    pub(super) fn join(&mut self, other: Self) {
        let objectives = [self.declared.rto, other.declared.rto];
        self.declared = self.declared.or(&other.declared);
        self.declared.rto = objectives.into_iter().flatten().min();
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

    /// Whether neither the table of known software nor the user says how many pods the group needs.
    pub(super) fn has_no_known_needs(&self) -> bool {
        self.software.is_none() && self.declared.needs.is_none() && !self.is_ephemeral
    }

    fn needs(&self) -> Option<Needed> {
        self.declared
            .needs
            .or(self.software.and_then(|it| it.needs))
    }

    /// Returns the declarations, completed from the table of known software.
    pub(super) fn effective_declarations(&self) -> Declared {
        let is_known = self.is_replicated_system() || self.workloads.len() > 1;
        Declared {
            needs: self.needs().or(is_known.then_some(Needed::Pods(1))),
            ephemeral: Some(self.is_ephemeral),
            ..self.declared.clone()
        }
    }

    /// Whether the members are known to take over from each other, as the replicas of a database do.
    pub(super) fn is_replicated_system(&self) -> bool {
        self.needs() == Some(Needed::Majority)
            || self.declared.failover.is_some()
            || self.declared.group.is_some()
            || self
                .software
                .is_some_and(|it| it.failover.is_some() || it.cluster_label.is_some())
    }

    pub(super) fn unmet(&self, what: String, outcome: PodOutcome) -> Need {
        Need::unmet(self.title(), self.line, what, outcome)
    }

    pub(super) fn declaration_error(&self) -> Option<Need> {
        Some(Need::invalid(
            self.title(),
            self.line,
            self.declared.errors.first()?.clone(),
        ))
    }

    pub(super) fn need(&self, model: &Model<'_>, options: &LossOptions) -> Need {
        let workloads = self.workloads.iter().map(|it| &model.workloads[*it]);
        let mut pods: Vec<usize> = workloads
            .flat_map(|it| model.serving_pods(&it.pods))
            .collect();
        pods.sort_unstable();
        let minimum = self.needs().map_or(1, |it| it.of(self.members)).max(1);
        if minimum > pods.len() {
            let what = format!("needs {}", count_text(minimum, "ready pod"));
            let why = format!("it has only {} even before the failure", pods.len());
            return Need {
                pods,
                ..self.unmet(what, PodOutcome::Never(CauseKind::NotReplaced, why))
            };
        }
        let kind = model.workloads[self.workloads[0]].kind.as_ref();
        // `--min-available` does not apply to a DaemonSet, whose pods are never replaced on another node.
        let share = options
            .min_available
            .filter(|_| self.declared.needs.is_none() && kind != Some(&OwnerKind::DaemonSet));
        let needed = share
            .map_or(0, |it| Needed::Percent(it).of(pods.len()))
            .max(minimum);
        let is_replicated = self.needs().is_some() || self.is_replicated_system();
        let peers = self.peers.iter().map(|it| &model.workloads[*it].pods);
        Need {
            subject: self.title(),
            line: self.line,
            leader: self.leader(model, &pods),
            rule: self.rule(model, &pods, needed == minimum, options),
            storage: Storage::of(model, &pods, self.declared.data_required, is_replicated),
            peers: peers.flat_map(|it| model.serving_pods(it)).collect(),
            pods,
            needed,
            rto: self.declared.rto,
            is_hidden: false,
        }
    }

    /// Returns the rule that decides whether the group is down. `is_minimum` is true unless `--min-available` requires
    /// more than the group needs.
    fn rule(
        &self,
        model: &Model<'_>,
        pods: &[usize],
        is_minimum: bool,
        options: &LossOptions,
    ) -> OutageRule {
        match self.needs() {
            Some(Needed::Majority) if is_minimum => {
                let members = self
                    .software
                    .map(|it| format!("{} {}", it.name, it.members));
                let members = members.as_deref().unwrap_or("members");
                return OutageRule::Majority(format!("{} {members}", self.members));
            }
            Some(_) => return OutageRule::Count,
            None => {}
        }
        let (members, rto) = (self.members, self.declared.rto.unwrap_or(options.rto));
        if let Some(shards) = self.software.and_then(|it| it.shards)
            && let Some(shards) = data::ShardLocations::of(model, pods, members, shards)
        {
            return OutageRule::MaybeShard { shards, rto };
        }
        let is_stateful = match self.workloads[..] {
            [_] => model.pods[pods[0]]
                .owner_kind()
                .is_some_and(software::is_stateful),
            _ => pods.iter().any(|it| data::may_have_data(model, *it)),
        };
        if is_stateful && members > 1 {
            OutageRule::MaybeMajority { members, rto }
        } else {
            OutageRule::Count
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

/// Whether the workload's pods serve only their own nodes. A DaemonSet with host ports is assumed to receive traffic
/// from elsewhere, if it has several pods or uses port 80 or 443.
fn is_agent(workload: &ModelWorkload<'_>, spec: &PodSpec) -> bool {
    let mut ports = spec.template.host_ports.iter();
    let takes_traffic = ports.any(|it| workload.pods.len() > 1 || matches!(it.port, 80 | 443));
    match workload.kind {
        Some(OwnerKind::Node) => true,
        Some(OwnerKind::DaemonSet) => !takes_traffic,
        _ => false,
    }
}
