//! The summary that precedes a plan's steps: affected machines, affected data, and irreversible steps.

use super::{Plan, Reversibility, Step};
use quorate_manifest::text::{bytes_text, list_names};
use quorate_model::call::{Verb, VolumeGroupView};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The consequences of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct PlanOverview {
    /// Machines that the plan creates.
    pub created: Vec<MachineGroup>,
    /// Machines that the plan deletes, with their disks.
    pub deleted: Vec<MachineGroup>,
    /// Existing hosts from which the plan removes the cluster.
    pub reset: BTreeSet<String>,
    /// Machines whose volume replicas move to other machines.
    pub evacuated: BTreeSet<String>,
    /// Machines that are drained for a new NoExecute taint.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub tainted: BTreeSet<String>,
    /// Machines whose database replicas are retired: removed, and replaced by new ones elsewhere.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub retired: BTreeSet<String>,
    /// A sentence for each group of local volumes that moves.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moved: Vec<String>,
    /// Claims that lose their data.
    pub lost: BTreeSet<String>,
    /// Claims that are temporarily not writable.
    pub interrupted: BTreeSet<String>,
    /// The steps that cannot be undone.
    pub irreversible: BTreeSet<String>,
    /// The losses and outages that the steps can cause.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Machines of the same pool and type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MachineGroup {
    /// The name of the pool.
    pub pool: String,
    /// The machine type; `None` if no known manifest describes the machines.
    pub machine_type: Option<String>,
    /// The number of machines.
    pub count: usize,
}

impl PlanOverview {
    /// Summarises a plan. The types of deleted machines are looked up in the `earlier` desired states.
    #[must_use]
    pub fn of(plan: &Plan, earlier: &[Desired], observed: &Observation) -> Self {
        let steps = |verb, kind| {
            plan.steps
                .iter()
                .filter(move |it| (it.verb, it.kind) == (verb, kind))
        };
        let machines = |verb, kind| steps(verb, kind).map(|it| it.resource.machine().to_string());
        let new_type = |step: &Step| machine_type(&step.desired.as_ref()?.spec);
        let listed: BTreeMap<_, _> = observed
            .listed()
            .map(|(_, it)| (&it.id, it.fingerprint))
            .collect();
        let old_type = |step: &Step| {
            let mut specs = earlier
                .iter()
                .filter_map(|it| it.with_fingerprint(&step.resource));
            let (old, _) = specs.find(|(_, spec)| listed.get(&step.resource) == Some(spec))?;
            machine_type(&old.spec)
        };
        let effects = || plan.steps.iter().filter_map(|step| step.data.as_deref());
        let drains = plan.steps.iter().filter(|step| step.verb == Verb::Drain);
        let tainted = drains.filter(|step| step.desired.is_some());
        let all = plan.steps.iter();
        let irreversible = all.filter(|step| step.reversible == Reversibility::Irreversible);
        Self {
            created: groups(
                steps(Verb::Create, Kind::Machine).map(|it| (&it.resource, new_type(it))),
            ),
            deleted: groups(
                steps(Verb::Delete, Kind::Machine).map(|it| (&it.resource, old_type(it))),
            ),
            reset: machines(Verb::Delete, Kind::Host).collect(),
            evacuated: steps(Verb::Evacuate, Kind::StorageNode)
                .filter(|it| !it.moves_volumes())
                .map(|it| it.resource.machine().to_string())
                .collect(),
            moved: (plan.steps.iter().filter(|it| it.moves_volumes()))
                .filter_map(|it| plan.volume_move(&it.resource))
                .map(|it| describe_move(&it.group))
                .collect(),
            tainted: tainted
                .map(|it| it.resource.machine().to_string())
                .collect(),
            retired: machines(Verb::Retire, Kind::StorageNode).collect(),
            lost: effects().flat_map(|it| it.lost.clone()).collect(),
            interrupted: effects().flat_map(|it| it.interrupted.clone()).collect(),
            irreversible: irreversible.map(Step::title).collect(),
            warnings: plan.warnings.clone(),
        }
    }

    /// Renders the overview as sentences about machines, data and irreversible steps.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        let machines = |verb: &str, groups: &[MachineGroup]| {
            let count = pluralize(groups.iter().map(|group| group.count).sum(), "machine");
            let named: Vec<_> = groups.iter().map(MachineGroup::text).collect();
            (!named.is_empty()).then(|| format!("{verb} {count}: {}.", named.join(", ")))
        };
        let sentence = |names: &BTreeSet<String>, prefix: &str, suffix: &str| {
            (!names.is_empty()).then(|| format!("{prefix}{}{suffix}.", list_names(names)))
        };
        let has_machines = !(self.created.is_empty() && self.deleted.is_empty());
        let data = [
            &self.lost,
            &self.interrupted,
            &self.evacuated,
            &self.retired,
        ];
        let has_data = !self.moved.is_empty() || data.iter().any(|names| !names.is_empty());
        let irreversible = format!(
            "{} cannot be undone: ",
            pluralize(self.irreversible.len(), "step")
        );
        let sentences = [
            machines("Creates", &self.created),
            machines("Deletes", &self.deleted),
            (!has_machines).then(|| "No machines are created or deleted.".to_owned()),
            sentence(
                &self.reset,
                "Removes the cluster from the existing hosts ",
                "",
            ),
            sentence(
                &self.tainted,
                "Drains ",
                " of the pods that do not tolerate a new NoExecute taint",
            ),
            sentence(&self.lost, "The data of ", " will be lost"),
            sentence(
                &self.interrupted,
                "Writes are temporarily interrupted for ",
                "",
            ),
            sentence(&self.evacuated, "Volume replicas move away from ", ""),
            sentence(
                &self.retired,
                "The database replicas on ",
                " are replaced one at a time, and meanwhile each database has one replica fewer",
            ),
            (!has_data && !self.deleted.is_empty())
                .then(|| "All data on their disks is deleted with them.".to_owned()),
            sentence(&self.irreversible, &irreversible, ""),
            self.irreversible
                .is_empty()
                .then(|| "No step is irreversible.".to_owned()),
        ];
        let warnings = self.warnings.iter().map(|it| format!("Warning: {it}"));
        let sentences = warnings.chain(sentences.into_iter().flatten());
        sentences.chain(self.moved.clone()).collect()
    }
}

fn describe_move(group: &VolumeGroupView) -> String {
    let (bytes, pause) = (bytes_text(group.bytes()), group.expected_pause());
    let (size, pause) = match group.usage {
        Some(usage) => (
            format!("{bytes} in {}", pluralize(usage.files as usize, "file")),
            format!("about {pause}"),
        ),
        None => (
            format!("usage unknown, capacity {bytes}"),
            format!("{pause} or more"),
        ),
    };
    format!(
        "Moves {} from {} ({size}); its pods stop for {pause}.",
        group.names(),
        group.machine
    )
}

impl MachineGroup {
    /// Formats the group, such as `2 cx43 in workers`.
    fn text(&self) -> String {
        let Self { pool, count, .. } = self;
        match &self.machine_type {
            Some(machine_type) => format!("{count} {machine_type} in {pool}"),
            None => format!("{count} in {pool}"),
        }
    }
}

fn groups<'a>(
    machines: impl Iterator<Item = (&'a ResourceId, Option<String>)>,
) -> Vec<MachineGroup> {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for (machine, machine_type) in machines {
        let pool = machine.pool();
        *counts.entry((pool, machine_type)).or_default() += 1;
    }
    let group = |((pool, machine_type), count): ((&str, _), _)| MachineGroup {
        pool: pool.to_owned(),
        machine_type,
        count,
    };
    counts.into_iter().map(group).collect()
}

fn machine_type(spec: &ResourceSpec) -> Option<String> {
    match spec {
        ResourceSpec::Machine { machine_type, .. } => Some(machine_type.clone()),
        _ => None,
    }
}

fn pluralize(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
