//! Evaluates patched objects, and compares the result with the result before the patches.

use super::node::add_like;
use super::patch::{Patch, apply};
use crate::assess::assess_in;
use crate::assessor::Detail;
use crate::domain::LossKind;
use crate::options::LossOptions;
use crate::result::{Assessment, LossVerdict};
use quorate_kubernetes::{Node, Objects};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The cluster with the patches that have passed.
pub(super) struct FixTrials<'a> {
    objects: Cow<'a, Objects>,
    patches: BTreeSet<Patch>,
    /// The options, with `only` set to the names of the required losses.
    options: LossOptions,
    state: LossEffects,
}

/// The cluster with further patches or an additional node, and the result of evaluating it.
pub(super) struct Trial {
    objects: Objects,
    patches: BTreeSet<Patch>,
    state: LossEffects,
    /// Whether no verdict is worse, no additional drain is blocked, and no additional pod is pending.
    pub(super) is_harmless: bool,
    pub(super) adds_nodes: bool,
}

/// The effects of the required losses.
struct LossEffects {
    /// The worst verdict and downtime in seconds, by subject (such as `Deployment shop/web`) and kind of loss.
    worst: BTreeMap<String, BTreeMap<LossKind, (LossVerdict, u64)>>,
    blocking_budgets: BTreeSet<String>,
}

impl<'a> FixTrials<'a> {
    pub(super) fn new(
        objects: &'a Objects,
        options: &LossOptions,
        assessment: &Assessment,
    ) -> Self {
        let mut trial_options = LossOptions {
            only: Vec::new(),
            ..options.clone()
        };
        // A patch for one failure must not make the other failures worse.
        let full_assessment =
            (!options.only.is_empty()).then(|| assess_in(Detail::Hits, objects, &trial_options));
        let assessment = full_assessment.as_ref().unwrap_or(assessment);
        trial_options.only.extend(
            assessment
                .losses
                .iter()
                .filter(|it| it.required)
                .map(|it| it.name.clone()),
        );
        Self {
            objects: Cow::Borrowed(objects),
            patches: BTreeSet::new(),
            options: trial_options,
            state: LossEffects::of(assessment),
        }
    }

    pub(super) fn run(&mut self, patches: BTreeSet<Patch>) -> Trial {
        self.run_on(Objects::clone(&self.objects), patches)
    }

    pub(super) fn run_with_node(&mut self, sample: &Node) -> Trial {
        let mut objects = Objects::clone(&self.objects);
        add_like(&mut objects, sample);
        self.run_on(objects, BTreeSet::new())
    }

    fn run_on(&mut self, mut objects: Objects, patches: BTreeSet<Patch>) -> Trial {
        let is_applied = apply(&mut objects, patches.difference(&self.patches)).is_some();
        let adds_nodes = objects.nodes.len() > self.objects.nodes.len();
        if adds_nodes {
            // The new nodes add losses that are not in `only`.
            self.options.only.clear();
        }
        let state = LossEffects::of(&assess_in(Detail::Hits, &objects, &self.options));
        let patches = &patches | &self.patches;
        // Two patches for one field would work only in the order in which they were tried.
        let targets: BTreeSet<_> = patches.iter().map(Patch::target).collect();
        let pending = |it: &Objects| it.pods.values().filter(|it| it.unplaced.is_some()).count();
        let is_harmless = is_applied
            && targets.len() == patches.len()
            && pending(&objects) <= pending(&self.objects)
            && !state.is_worse_than(&self.state);
        Trial {
            objects,
            patches,
            state,
            is_harmless,
            adds_nodes,
        }
    }

    pub(super) fn accept(&mut self, trial: Trial) {
        (self.objects, self.patches, self.state) =
            (Cow::Owned(trial.objects), trial.patches, trial.state);
    }
}

impl Trial {
    /// Returns the longest downtime of a subject in seconds, if it survives all required losses.
    pub(super) fn downtime(&self, subject: &str) -> Option<u64> {
        let worst = self
            .state
            .worst
            .get(subject)
            .and_then(|it| it.values().max());
        worst.map_or(Some(0), |(verdict, seconds)| {
            (*verdict == LossVerdict::Survives).then_some(*seconds)
        })
    }
}

impl LossEffects {
    fn of(assessment: &Assessment) -> Self {
        let mut worst = BTreeMap::<String, BTreeMap<_, _>>::new();
        for loss in assessment.losses.iter().filter(|it| it.required) {
            for hit in &loss.hits {
                let impact = (hit.verdict, hit.seconds());
                let current = worst
                    .entry(hit.subject.clone())
                    .or_default()
                    .entry(loss.kind)
                    .or_insert(impact);
                *current = impact.max(*current);
            }
        }
        Self {
            worst,
            blocking_budgets: assessment
                .blocked_drains
                .iter()
                .map(|it| it.budget.clone())
                .collect(),
        }
    }

    fn is_worse_than(&self, before: &Self) -> bool {
        let is_worse = self.worst.iter().any(|(subject, kinds)| {
            let mut failing = kinds
                .iter()
                .filter(|(_, impact)| impact.0 != LossVerdict::Survives);
            failing.any(|(kind, impact)| {
                before.worst.get(subject).and_then(|it| it.get(kind)) < Some(impact)
            })
        });
        is_worse || !self.blocking_budgets.is_subset(&before.blocking_budgets)
    }
}
