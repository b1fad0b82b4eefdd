//! Evaluates changed designs (variants of the manifest), compares them, and verifies the best.

use super::changed_part::change_texts;
use super::moves::{ManifestChange, possible_changes};
use super::patch::without_superseded;
use super::trial::{SuiteTrial, run_sequentially};
use super::{DesignFigures, Proposal, SearchLimits, apply};
use crate::availability::{self, Availability, SubjectKind, availability};
use crate::change;
use crate::data::PlanningData;
use crate::design::Design;
use crate::failures::failure_table_for_search;
use crate::objectives::{self, ObjectiveResult};
use crate::price::{MonthPrice, PriceOptions, normal_month};
use crate::progress::ReportProgress;
use crate::recovery::Elections;
use crate::simulated_losses::{IntactCluster, SimulatedLoss, simulate_loss};
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{Domain, Manifest, Resilience};
use quorate_manifest::text::count_text;
use quorate_model::domains::DomainKind;
use quorate_model::random::{Seed, hash_name};
use quorate_validate::validate;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of greedy steps after the beam search.
const MAX_GREEDY_STEPS: usize = 12;

/// The maximum number of proposals in a report.
const MAX_PROPOSALS: usize = 3;
/// The maximum number of designs that are simulated to find the proposals.
const MAX_VERIFIED: usize = 8;

/// The number of runs of each failure that test a proposal.
const TRIAL_SEEDS: u64 = 2;

/// A design that the search has evaluated.
#[derive(Debug, Clone)]
pub(super) struct CandidateDesign {
    /// The changes that lead from the user's manifest to this design.
    pub(super) moves: Vec<ManifestChange>,
    pub(super) manifest: Arc<Manifest>,
    pub(super) figures: DesignFigures,
    pub(super) objectives: Vec<ObjectiveResult>,
    /// The sum over all objectives of how far each is missed.
    pub(super) shortfall: f64,
}

/// The sort key of a candidate: closest to the objectives first, then cheapest, then most available. Among equally
/// close candidates, those with an unknown price come last.
pub(super) fn rank(candidate: &CandidateDesign) -> (usize, f64, f64, f64) {
    let figures = &candidate.figures;
    (
        figures.missed,
        candidate.shortfall,
        figures.extra_cost.unwrap_or(f64::INFINITY),
        figures.minutes_per_year,
    )
}

pub(super) fn by_rank(a: &CandidateDesign, b: &CandidateDesign) -> Ordering {
    rank(a).partial_cmp(&rank(b)).expect("finite figures")
}

pub(super) struct DesignSearch<'a> {
    data: &'a PlanningData,
    seed: u64,
    pub(super) options: PriceOptions,
    /// The price of the unchanged manifest, which is evaluated first.
    current_price: Option<MonthPrice>,
    elections: Elections,
    /// Fingerprints of manifests that were evaluated.
    seen: BTreeSet<u64>,
    pub(super) candidates: Vec<CandidateDesign>,
}

impl<'a> DesignSearch<'a> {
    pub(super) fn new(data: &'a PlanningData, seed: u64) -> Self {
        Self {
            data,
            seed,
            options: PriceOptions::of(data),
            current_price: None,
            elections: Elections::default(),
            seen: BTreeSet::new(),
            candidates: Vec::new(),
        }
    }

    /// Runs the beam search, and then expands only the best design for as long as that brings it closer to its
    /// objectives.
    pub(super) fn explore(
        &mut self,
        start: &CandidateDesign,
        limits: SearchLimits,
        progress: &mut ReportProgress<'_>,
    ) {
        self.candidates.push(start.clone());
        let mut beam = vec![start.clone()];
        for _ in 0..limits.depth {
            beam = self.successors(&beam, limits.designs, progress);
            beam.truncate(limits.width);
        }
        let best = self.candidates.iter().min_by(|a, b| by_rank(a, b));
        let mut best = best.unwrap_or(start).clone();
        for _ in 0..MAX_GREEDY_STEPS {
            if best.figures.missed == 0 {
                return self.try_without_each_step(start, &best);
            }
            let next = self.successors(std::slice::from_ref(&best), limits.designs * 2, progress);
            match next.into_iter().next() {
                Some(next) if is_better(&next, &best) => best = next,
                _ => return,
            }
        }
    }

    /// Evaluates `best` without each of its steps, because later steps may have made an earlier one unnecessary.
    fn try_without_each_step(&mut self, start: &CandidateDesign, best: &CandidateDesign) {
        for left_out in 0..best.moves.len() {
            let mut moves = best.moves.clone();
            moves.remove(left_out);
            let patch: Vec<_> = moves.iter().flat_map(|it| it.patch.clone()).collect();
            let manifest = apply(&start.manifest, &patch).filter(is_valid);
            let tried = manifest.and_then(|it| self.evaluate(moves, Arc::new(it)));
            self.candidates.extend(tried);
        }
    }

    /// Applies each possible change to each design, until `limit` designs have been evaluated. Returns the best first.
    fn successors(
        &mut self,
        designs: &[CandidateDesign],
        limit: usize,
        progress: &mut ReportProgress<'_>,
    ) -> Vec<CandidateDesign> {
        let first_new = self.candidates.len();
        for parent in designs {
            for step in possible_changes(&parent.manifest, self.data) {
                if self.candidates.len() < limit {
                    progress("advice", self.candidates.len(), limit);
                    let tried = self.try_change(parent, step);
                    self.candidates.extend(tried);
                }
            }
        }
        let mut next = self.candidates[first_new..].to_vec();
        next.sort_by(by_rank);
        next
    }

    /// Evaluates `parent` with one more change. Returns `None` if the patch does not apply, or if the resulting
    /// manifest is invalid or was evaluated before.
    pub(super) fn try_change(
        &mut self,
        parent: &CandidateDesign,
        step: ManifestChange,
    ) -> Option<CandidateDesign> {
        let manifest = Arc::new(apply(&parent.manifest, &step.patch).filter(is_valid)?);
        let mut moves = parent.moves.clone();
        moves.push(step);
        self.evaluate(moves, manifest)
    }

    /// Evaluates the manifest that results from `moves`. Returns `None` if it was evaluated before, or if its mesh has
    /// too few addresses.
    pub(super) fn evaluate(
        &mut self,
        moves: Vec<ManifestChange>,
        manifest: Arc<Manifest>,
    ) -> Option<CandidateDesign> {
        let text = serde_json::to_string(manifest.as_ref()).expect("a manifest is plain data");
        if !self.seen.insert(hash_name(&text)) {
            return None;
        }
        let design = Design::of(&manifest).ok()?;
        let (objectives, minutes_per_year) = self.assess(&design);
        let month = normal_month(&design, self.data, self.options.currency);
        let current = self.current_price.get_or_insert_with(|| month.clone());
        let figures = DesignFigures {
            changes: change_texts(moves.iter().flat_map(|step| &step.parts)),
            monthly: month.total,
            extra_cost: month.max_extra_cost(current),
            unpriced: month.unknown.len(),
            missing: month.missing(),
            missing_in_more: month.missing_in_difference(current),
            minutes_per_year,
            missed: objectives.iter().filter(|objective| !objective.met).count(),
        };
        Some(CandidateDesign {
            moves,
            manifest,
            figures,
            shortfall: objectives.iter().map(|objective| objective.shortfall).sum(),
            objectives,
        })
    }

    /// Returns the results of a design's objectives, and its minutes of downtime per year.
    fn assess(&mut self, design: &Design) -> (Vec<ObjectiveResult>, f64) {
        let seed = Seed(self.seed);
        let table = failure_table_for_search(design, seed, &mut self.elections, &mut |_, _| ());
        let options = availability::AvailabilityOptions {
            seed: self.seed,
            samples: 0,
            outages: 0,
            sensitivity: false,
            workload_losses: availability::workload_losses(design, &table),
            ..availability::AvailabilityOptions::default()
        };
        let availability = availability(design, self.data, &options);
        let mut objectives = objectives::loss_objectives(design, &table);
        objectives.extend(objectives::availability_objective(design, &availability));
        (objectives, worst_downtime(&availability))
    }

    /// The three best candidates that pass verification: the cheapest that meets all objectives,
    /// and up to two that are clearly more available.
    pub(super) fn proposals(
        &mut self,
        start: &CandidateDesign,
        progress: &mut ReportProgress<'_>,
    ) -> Vec<Proposal> {
        let mut better: Vec<CandidateDesign> = self
            .candidates
            .iter()
            .filter(|t| is_better(t, start))
            .cloned()
            .collect();
        better.sort_by(by_rank);
        let seeds: Vec<u64> = (0..TRIAL_SEEDS)
            .map(|it| self.seed.wrapping_add(it))
            .collect();
        let mut current = SuiteTrial::new(&start.manifest, &seeds);
        let (mut chosen, mut verified) = (Vec::<Proposal>::new(), 0);
        for candidate in &better {
            let improves_on = |proposal: &Proposal| {
                candidate.figures.missed <= proposal.point.missed
                    && candidate.figures.minutes_per_year < proposal.point.minutes_per_year * 0.8
            };
            if chosen.len() < MAX_PROPOSALS
                && verified < MAX_VERIFIED
                && chosen.iter().all(improves_on)
            {
                progress("proofs", chosen.len(), MAX_PROPOSALS);
                verified += 1;
                let mut changed = SuiteTrial::new(&candidate.manifest, &seeds);
                if current
                    .find_regression(&mut changed, &run_sequentially)
                    .is_none()
                {
                    chosen.extend(self.verify(start, candidate));
                }
            }
        }
        chosen
    }

    /// Builds a proposal. `None` if the plan check rejects the change, or if the data guard blocks a machine.
    fn verify(&mut self, start: &CandidateDesign, candidate: &CandidateDesign) -> Option<Proposal> {
        let change = change::forecast_change(
            &start.manifest,
            &candidate.manifest,
            self.data,
            0,
            &mut |_, _, _| (),
        );
        let change = change.ok().filter(|change| {
            change.problems.is_empty() && change.data.blocked_machines.is_empty()
        })?;
        let design = Design::of(&candidate.manifest).ok()?;
        let table = crate::failures::failure_table(&design, Seed(self.seed), &mut |_, _| ());
        let level = design
            .manifest
            .spec
            .resilience
            .survive
            .unwrap_or(Domain::Provider);
        let domains_of_kind = design
            .domains
            .iter()
            .filter(|d| d.kind == DomainKind::from(level));
        let mut cluster = IntactCluster::with_seed(self.seed);
        let losses: Vec<SimulatedLoss> = domains_of_kind
            .filter_map(|domain| {
                let row = table.row_of(domain)?;
                Some(simulate_loss(&design.manifest, domain, row, &mut cluster))
            })
            .collect();
        let warnings = validate(&candidate.manifest);
        let mut proposal = Proposal {
            point: candidate.figures.clone(),
            patch: without_superseded(candidate.moves.iter().flat_map(|step| &step.patch)),
            diff: None,
            objectives: candidate.objectives.clone(),
            only_for_new_cluster: None,
            warnings: warnings
                .into_iter()
                .map(|finding| finding.message)
                .collect(),
            steps: change.steps.len(),
            minutes: change.expected_minutes,
            simulated_losses: losses,
        };
        let before = Design::of(&start.manifest).ok()?;
        let after = change::design_after(&before, &candidate.manifest).ok()?;
        if !after.kept_volumes.pods.is_empty() {
            self.assess_in_place(&mut proposal, &after);
        }
        Some(proposal)
    }

    /// Replaces a proposal's figures with those of the running cluster, if that cluster misses more objectives than a
    /// new cluster would. `after` is the running cluster after the change.
    fn assess_in_place(&mut self, proposal: &mut Proposal, after: &Design) {
        let (objectives, minutes_per_year) = self.assess(after);
        let missed = objectives.iter().filter(|it| !it.met).count();
        if missed <= proposal.point.missed {
            return;
        }
        let why = change::kept_volumes_sentence(after);
        proposal.only_for_new_cluster = Some(format!(
            "This applies only to a new cluster: a running cluster misses {} after this change. {}",
            count_text(missed, "objective"),
            why.as_deref()
                .unwrap_or("Its local volumes stay on their machines."),
        ));
        (proposal.point.missed, proposal.point.minutes_per_year) = (missed, minutes_per_year);
        proposal.objectives = objectives;
    }
}

fn is_valid(manifest: &Manifest) -> bool {
    // Validate without the objectives, because the search has to consider designs that miss them.
    let mut without_objectives = manifest.clone();
    without_objectives.spec.resilience = Resilience::default();
    let found = validate(&without_objectives);
    found.iter().all(|it| it.severity != Severity::Error)
}

/// Whether `tried` is closer to the objectives than `start` or, if both meet them, cheaper or more available.
pub(super) fn is_better(tried: &CandidateDesign, start: &CandidateDesign) -> bool {
    if tried.figures.missed != start.figures.missed {
        return tried.figures.missed < start.figures.missed;
    }
    let nearer = tried.shortfall < start.shortfall - 1e-9;
    let (new, old) = (&tried.figures, &start.figures);
    let cheaper = new.extra_cost.is_some_and(|more| more < -0.01);
    let more_available = new.minutes_per_year < old.minutes_per_year * 0.8;
    nearer || (start.figures.missed == 0 && (cheaper || more_available))
}

fn worst_downtime(availability: &Availability) -> f64 {
    let user_facing = availability
        .subjects
        .iter()
        .filter(|subject| match subject.kind {
            SubjectKind::Api | SubjectKind::Ingress | SubjectKind::Workload => true,
            SubjectKind::Quorum | SubjectKind::Volume => false,
        });
    user_facing
        .map(|subject| subject.minutes_per_year)
        .fold(0.0, f64::max)
}
