//! Needs: how many of which pods each workload, replicated system (such as a database), Service and budget requires.

mod data;
mod dependencies;
mod group;
mod groups;
mod missing;
mod outage;
mod patterns;
mod peers;
mod selection;
mod stable;

#[cfg(test)]
mod data_tests;
#[cfg(test)]
mod group_tests;
#[cfg(test)]
mod openshift_tests;
#[cfg(test)]
mod production_tests;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use dependencies::Graph;
pub(crate) use outage::Need;
pub(crate) use selection::budget_demand;

use crate::model::Model;
use crate::notes::short_list;
use crate::options::LossOptions;
use crate::result::NotUnderstood;
use groups::Groups;
use outage::OutageRule;
use patterns::{IgnorePatterns, UnmatchedPatterns};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of workloads that a note names.
const MAX_NAMED: usize = 5;

/// All needs of a cluster, with its dependency graph and the notes that result from finding them.
#[derive(Default)]
pub(crate) struct Needs {
    pub(crate) all: Vec<Need>,
    /// For each pod, the indexes of the needs that include it.
    pub(crate) of_pod: Vec<Vec<usize>>,
    /// The needs that are unmet even if no pod is lost.
    pub(crate) always_unmet: Vec<usize>,
    /// Workloads without a ready pod.
    pub(crate) down_already: Vec<String>,
    /// Warnings about patterns that match nothing.
    pub(crate) cautions: Vec<String>,
    /// The unmatched patterns that are requirements, which can fail a check.
    pub(crate) unknowns: Vec<NotUnderstood>,
    /// Maps the title of a workload to its stable name in a baseline file, if the two differ.
    pub(crate) stable_subjects: BTreeMap<String, String>,
    /// The assumptions about the workloads.
    pub(crate) notes: Vec<String>,
    pub(crate) graph: Graph,
}

impl Needs {
    pub(crate) fn of(model: &Model<'_>, options: &LossOptions) -> Self {
        let ignored = IgnorePatterns::of(options);
        let groups = Groups::of(model, options, &ignored);
        let unmatched =
            UnmatchedPatterns::of(model, groups.names(), &options.requirements, &ignored);
        let mut needs = Self {
            of_pod: vec![Vec::new(); model.pods.len()],
            cautions: unmatched.cautions,
            unknowns: unmatched.requirements,
            stable_subjects: stable::subjects(model, &groups),
            notes: notes(model, &groups, options),
            ..Self::default()
        };
        let mut covered = BTreeSet::new();
        for group in groups.all.iter().filter(|it| !it.is_ignored) {
            if let Some(need) = group.declaration_error() {
                needs.add(need);
            }
            if !group.is_needed {
                continue;
            }
            let need = group.need(model, options);
            if !need.pods.is_empty() {
                covered.extend([1, need.needed].map(|it| (need.pods.clone(), it)));
                needs.add(need);
            } else if group.members > 0 {
                needs.down_already.push(need.subject);
            }
        }
        for need in selection::needs(model, &groups, options, &ignored) {
            if need.pods.is_empty() || covered.insert((need.pods.clone(), need.needed)) {
                needs.add(need);
            }
        }
        let missing = missing::find(model, &groups, &ignored);
        needs.down_already.extend(missing.down);
        for need in missing.needs {
            needs.down_already.retain(|it| *it != need.subject);
            needs.add(need);
        }
        needs.down_already.dedup();
        let (graph, added) = dependencies::build(model, &groups, options, &ignored, &needs.all);
        needs.graph = graph;
        for need in added {
            needs.add(need);
        }
        needs
    }

    fn add(&mut self, need: Need) {
        if matches!(need.rule, OutageRule::Unmet(_)) {
            self.always_unmet.push(self.all.len());
        }
        for pod in &need.pods {
            self.of_pod[*pod].push(self.all.len());
        }
        self.all.push(need);
    }
}

fn notes(model: &Model<'_>, groups: &Groups, options: &LossOptions) -> Vec<String> {
    let evaluated = || groups.all.iter().filter(|it| !it.is_ignored);
    let assumed = evaluated().filter_map(|it| Some((it.software?.name, it.software?.assumes?)));
    let assumed = BTreeSet::from_iter(assumed).into_iter();
    let mut notes: Vec<String> = assumed
        .map(|(name, assumption)| format!("For {name}, Quorate assumes that {assumption}."))
        .collect();
    if evaluated().any(|it| it.is_replicated_system()) {
        notes.push("Clients of replicated software do not depend on a Service that selects only standbys or one particular member.".to_owned());
    }
    let names: Vec<String> = evaluated()
        .filter(|it| it.is_ephemeral)
        .map(|it| it.title())
        .collect();
    if !names.is_empty() {
        notes.push(format!(
            "The loss of these ephemeral workloads is not an outage: {}.",
            short_list(names.iter().map(String::as_str), MAX_NAMED)
        ));
    }
    if !options.strict_budgets && !model.objects.budgets.is_empty() {
        notes.push("A PodDisruptionBudget that a failure exceeds blocks drains until its pods recover. Without `--strict-budgets`, that is an outage only for a `minAvailable` of your own workload.".to_owned());
    }
    notes
}
