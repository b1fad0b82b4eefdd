//! Finds a patch for each *subject* (a workload, Service or budget) that does not survive a loss, and keeps only the
//! patches that pass a trial: a new evaluation of the patched dump.
//!
//! Patches are tried in batches on top of those that have already passed, so all of them work together.

mod candidates;
mod node;
mod patch;
mod subjects;
mod template;
mod trial;
mod workload;
mod yaml;

#[cfg(test)]
mod tests;

pub use patch::Patch;

use crate::evaluator::CauseKind;
use crate::options::LossOptions;
use crate::result::{Assessment, LossVerdict};
use candidates::CandidateFinder;
use quorate_kubernetes::Objects;
use serde::Serialize;
use std::collections::VecDeque;
use trial::{FixTrials, Trial};
use workload::Candidate;

/// The total number of pods that all trials may evaluate, which bounds their running time.
const POD_BUDGET: usize = 50_000;
const MIN_TRIALS: usize = 2;
const MAX_TRIALS: usize = 60;

/// If the budget allows fewer trials than this, only patches for the subjects that fail are tried: no additional node,
/// and no patches for subjects that recover in time.
const AMPLE_TRIALS: usize = 10;

/// The maximum number of node kinds to try as an additional node.
const NODE_TRIALS: usize = 3;

/// A change that makes a workload survive all required failures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Fix {
    /// The subject whose outages the fix addresses, such as `Deployment shop/web`.
    pub subject: String,
    /// What the patches do, or why there are none, in whole sentences.
    pub summary: String,
    /// Empty if no patch has passed a trial, or if the fix is an additional node.
    pub patches: Vec<Patch>,
    /// The longest downtime with the patches.
    pub back_after_seconds: Option<u64>,
}

/// A subject, and its candidate patches that have not failed a trial yet.
struct PendingFix {
    fix: Fix,
    candidates: VecDeque<Candidate>,
    /// Whether the subject already recovers in time, but must stay up because others depend on it.
    has_dependents: bool,
    /// Whether the subject fails because its replacement pods fit on no node.
    needs_capacity: bool,
}

/// Returns one fix for each subject that does not survive a required loss, and patches that prevent even a short outage
/// of the subjects on which others depend. `assessment` must be that of these objects with these options.
#[must_use]
pub fn fixes(objects: &Objects, options: &LossOptions, assessment: &Assessment) -> Vec<Fix> {
    let max_trials = (POD_BUDGET / assessment.pods.max(1)).clamp(MIN_TRIALS, MAX_TRIALS);
    let failing = subjects::hits_to_fix(assessment, max_trials >= AMPLE_TRIALS);
    if failing.is_empty() {
        return Vec::new();
    }
    let finder = CandidateFinder::new(objects, options, assessment);
    let pending = failing.into_iter().map(|hit| {
        let candidates = VecDeque::from(finder.candidates(hit));
        let summary = finder.advice(hit, !candidates.is_empty());
        PendingFix {
            fix: Fix {
                subject: hit.subject.clone(),
                summary,
                patches: Vec::new(),
                back_after_seconds: None,
            },
            candidates,
            has_dependents: hit.verdict == LossVerdict::Survives,
            needs_capacity: hit.cause_kind == CauseKind::Unschedulable,
        }
    });
    let mut pending: Vec<PendingFix> = pending.collect();
    let tries_node = max_trials >= AMPLE_TRIALS && pending.iter().any(|it| it.needs_capacity);
    if tries_node || pending.iter().any(|it| !it.candidates.is_empty()) {
        let mut trials = FixTrials::new(objects, options, assessment);
        if tries_node {
            add_node(&mut pending, &mut trials, objects);
        }
        search(&mut pending, trials, max_trials);
    }
    pending.retain(|it| !it.has_dependents || !it.fix.patches.is_empty());
    for untried in pending.iter_mut().filter(|it| !it.candidates.is_empty()) {
        untried.fix.summary = "The search for a patch reached its limit. Fix or ignore other workloads, and run the check again.".to_owned();
    }
    pending.into_iter().map(|it| it.fix).collect()
}

/// Adds the node that fixes the most subjects, if any does.
fn add_node(pending: &mut [PendingFix], trials: &mut FixTrials<'_>, objects: &Objects) {
    let samples = node::samples(objects).into_iter().take(NODE_TRIALS);
    let results = samples.map(|sample| {
        let trial = trials.run_with_node(sample);
        (
            pending
                .iter()
                .filter(|it| it.downtime(&trial).is_some())
                .count(),
            sample,
            trial,
        )
    });
    let helpful = results.filter(|it| it.0 > 0 && it.2.is_harmless);
    if let Some((_, sample, trial)) = helpful.min_by_key(|it| std::cmp::Reverse(it.0)) {
        let candidate = Candidate {
            summary: node::summary(sample),
            patches: Vec::new(),
        };
        for one in pending {
            if let Some(seconds) = one.downtime(&trial) {
                one.resolve(Some(candidate.clone()), seconds, false);
            }
        }
        trials.accept(trial);
    }
}

/// Tries the candidates of the pending fixes in batches. A batch that harms other subjects is split in half.
fn search(pending: &mut [PendingFix], mut trials: FixTrials<'_>, mut trials_left: usize) {
    let all = Vec::from_iter(0..pending.len());
    let is_affordable = pending.iter().map(|it| it.candidates.len()).sum::<usize>() <= trials_left;
    let size = if is_affordable { 1 } else { all.len() };
    let mut batches: VecDeque<Vec<usize>> = all.chunks(size).map(<[usize]>::to_vec).collect();
    while let Some(mut batch) = batches.pop_front().filter(|_| trials_left > 0) {
        batch.retain(|it| !pending[*it].candidates.is_empty());
        if batch.is_empty() {
            continue;
        }
        trials_left -= 1;
        let patches = batch
            .iter()
            .flat_map(|it| pending[*it].candidates[0].patches.clone());
        let trial = trials.run(patches.collect());
        let (helped, failed): (Vec<usize>, Vec<usize>) = batch
            .iter()
            .partition(|it| pending[**it].downtime(&trial).is_some());
        if failed.is_empty() && trial.is_harmless {
            let sole_candidate =
                (batch.len() == 1).then(|| pending[batch[0]].candidates[0].clone());
            for (at, one) in pending.iter_mut().enumerate() {
                // A patch can also fix other subjects, for example if it keeps up a webhook that they wait for.
                let candidate = if batch.contains(&at) {
                    one.candidates.pop_front()
                } else {
                    sole_candidate.clone()
                };
                if let Some(seconds) = one.downtime(&trial) {
                    one.resolve(candidate, seconds, trial.adds_nodes);
                }
            }
            trials.accept(trial);
        } else if failed.is_empty() && batch.len() > 1 {
            batches.push_front(batch.split_off(batch.len() / 2));
            batches.push_front(batch);
        } else {
            let (rejected, retried) = if failed.is_empty() {
                (helped, failed)
            } else {
                (failed, helped)
            };
            for at in &rejected {
                pending[*at].candidates.pop_front();
            }
            batches.push_front(rejected);
            batches.push_front(retried);
        }
    }
}

impl PendingFix {
    /// Returns the subject's longest downtime in a trial, if the trial has fixed it.
    fn downtime(&self, trial: &Trial) -> Option<u64> {
        trial
            .downtime(&self.fix.subject)
            .filter(|it| !self.has_dependents || *it == 0)
    }

    /// Ends the search for this subject, and records the fix unless it has one. `candidate` is `None` if the patches of
    /// other subjects have fixed it.
    fn resolve(&mut self, candidate: Option<Candidate>, seconds: u64, adds_nodes: bool) {
        self.candidates.clear();
        if self.fix.back_after_seconds.replace(seconds).is_some() {
            return;
        }
        let Some(candidate) = candidate else {
            self.fix.summary = "The patches of the other workloads also fix this one.".to_owned();
            return;
        };
        let growth = if adds_nodes {
            " An autoscaler may have to add nodes for it."
        } else {
            ""
        };
        self.fix.summary = candidate.summary + growth;
        self.fix.patches = candidate.patches;
    }
}
