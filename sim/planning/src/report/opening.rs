//! The opening of a report's web page. Its headline figures come from the tables, which assume the worst placement of
//! each pod; simulated runs only illustrate them.

use super::PlanningReport;
use crate::availability::minutes_text;
use crate::design::Design;
use crate::failures::impact::ImpactLevel;
use crate::failures::{LossRow, display_name, duration_text, loss_name, parts_down};
use crate::objectives::{NoRecoveryTime, least_available, longest_recovery};
use crate::opening::{
    RecordedFailure, SURVIVES, UNKNOWN, advice_sentence, cost_answer, first_steps, picture_runs,
    sentence, short_list, step, success_bars_sentence, with_uncertainty,
};
use crate::suite_check::lost_domain;
use crate::unknowns;
use quorate_chaos::suite::{SuiteFailure, suite};
use quorate_manifest::manifest::{Domain, Manifest};
use quorate_model::domains::DomainKind;
use quorate_pages::{FirstStep, PageAnswer, PageOpening, TableCell, Tone};
use std::sync::Arc;

/// The name prefixes of the standard suite's failures that lose one failure domain.
const LOSS_PREFIXES: [&str; 6] = ["provider-", "region-", "zone-", "group-", "names-", "node-"];

/// The work budget for all runs of a page. A run costs one unit per node and one per ten requests a second.
const WORK_BUDGET: u64 = 400;

/// The failures of a suite that lose one failure domain.
#[derive(Debug, Clone)]
pub struct LossesToRecord {
    /// As many failures as can be simulated in a few seconds: required failures first, and the largest first among
    /// those.
    pub chosen: Vec<SuiteFailure>,
    /// The number of such failures in the suite.
    pub total: usize,
}

impl PlanningReport {
    /// Chooses the losses that the page's picture shows. The scenarios refer to the manifest by `path`.
    #[must_use]
    pub fn losses_to_record(&self, manifest: &Arc<Manifest>, path: &str) -> LossesToRecord {
        let mut chosen = suite(manifest, path).unwrap_or_default();
        chosen.retain(|it| {
            LOSS_PREFIXES
                .iter()
                .any(|kind| it.scenario.name.starts_with(kind))
        });
        chosen.retain(|it| it.scenario.phases[0].changes.is_empty());
        chosen.sort_by_key(|it| !it.demand.must_survive);
        let total = chosen.len();
        let nodes = Design::of(manifest).map_or(0, |design| design.nodes().len() as u64);
        let clients = chosen.iter().take(1).flat_map(|it| &it.scenario.clients);
        let milli_rps: u64 = clients.map(|it| it.rate.0).sum();
        let limit = WORK_BUDGET / (nodes + milli_rps / 10_000).max(1);
        chosen.truncate(match self.failures.intact.level() {
            // The cluster is down even without a loss, so every run would wait in vain for a steady state and show the
            // same result.
            ImpactLevel::Down => limit.min(1) as usize,
            _ => limit as usize,
        });
        LossesToRecord { chosen, total }
    }

    /// Builds the opening. `failures` has the recorded runs for some of the `total` losses.
    #[must_use]
    pub fn opening(
        &self,
        manifest: &Arc<Manifest>,
        mut failures: Vec<RecordedFailure<'_>>,
        total: usize,
    ) -> PageOpening {
        failures.sort_by_key(|failure| failure.impact.rank());
        let mut answers = self.headline_figures().to_vec();
        let yearly = self.yearly_downtime();
        answers[1]
            .details
            .extend(yearly.map(|it| format!("The estimated downtime is {it}.")));
        let is_known = unknowns::without_verdict(manifest).is_none();
        let objectives = self.objectives.iter().map(|it| match (it.met, is_known) {
            (true, true) => TableCell::text(&it.objective).toned(Tone::Good),
            (true, false) => TableCell::unknown(format!(
                "{}: met, but unknown for some workloads",
                it.objective
            )),
            (false, _) => TableCell::text(format!("{}: missed", it.objective)).toned(Tone::Bad),
        });
        let steps = first_steps(manifest, &failures, self.advised_step(), self.missed_step());
        let design = Design::of(manifest).ok();
        let mut cautions = [
            self.causes(),
            unknowns::cautions(manifest),
            self.assumption_sentences(),
        ]
        .concat();
        if failures.is_empty() && total > 0 {
            let why = "This cluster is too large for a quick simulation: `quorate chaos --html` draws its failures.";
            cautions.push(why.to_owned());
        }
        PageOpening {
            chains: Vec::new(),
            answers,
            objectives: objectives.collect(),
            cautions,
            is_calculated: false,
            about_steps: advice_sentence(steps.is_empty(), "report"),
            steps,
            runs: picture_runs(manifest, &failures, |it| {
                self.worst_case_caveat(design.as_ref()?, it)
            }),
            about_runs: format!(
                "This page shows {} of {total} failures, with one run each. `quorate chaos --html` \
                 shows all of them and other kinds of failure, with many runs each. {}",
                failures.len(),
                success_bars_sentence()
            ),
        }
    }

    /// Returns what the design survives, how soon it recovers, and what it costs.
    pub(crate) fn headline_figures(&self) -> [PageAnswer; 3] {
        let survive = self.manifest.spec.resilience.survive;
        let required = DomainKind::from(survive.unwrap_or(Domain::Node));
        [
            with_uncertainty(self.survival_answer(required), &self.manifest),
            with_uncertainty(self.recovery_answer(required), &self.manifest),
            cost_answer(Some((&self.price, &self.data))),
        ]
    }

    /// Replaces the names of losses in `text` with their short names.
    pub(super) fn with_short_names(&self, text: &str) -> String {
        let rows = self.failures.domains.iter();
        let rows = rows.filter(|row| !row.domains[0].same.is_empty());
        rows.fold(text.to_owned(), |text, row| {
            text.replace(&loss_name(&row.domains), &short_name(row))
        })
    }

    /// Reports the largest kind of failure domain whose loss the design always survives.
    fn survival_answer(&self, required: DomainKind) -> PageAnswer {
        let table = &self.failures;
        let is_fatal = |row: &&LossRow| row.impact.level() == ImpactLevel::Down;
        let kinds = [
            DomainKind::Provider,
            DomainKind::Region,
            DomainKind::Zone,
            DomainKind::Node,
        ];
        let is_survived = |kind: &DomainKind| !table.rows_of(|it| it >= *kind).iter().any(is_fatal);
        let fatal = table.domains.iter().filter(is_fatal);
        let fatal: Vec<String> = fatal.map(short_name).collect();
        let mut details = vec![if fatal.is_empty() {
            "No single failure causes a lasting outage.".to_owned()
        } else {
            format!("Not survived: {}.", short_list(&fatal))
        }];
        let (figure, tone) = match kinds.into_iter().find(is_survived) {
            _ if table.intact.etcd.is_none() => {
                details = vec!["The manifest has no Kubernetes.".to_owned()];
                (UNKNOWN.to_owned(), Tone::Unknown)
            }
            _ if table.intact.level() == ImpactLevel::Down => {
                details = vec![format!(
                    "Down even without a loss: {}.",
                    parts_down(&table.intact).join(", ")
                )];
                ("Nothing".to_owned(), Tone::Bad)
            }
            None => ("Losing one node can cause an outage".to_owned(), Tone::Bad),
            Some(kind) if kind > required => {
                details.push(format!(
                    "The objective is to survive the loss of any one {}.",
                    required.word()
                ));
                (
                    format!(
                        "Loss of a {}, but not of a {}",
                        kind.word(),
                        required.word()
                    ),
                    Tone::Bad,
                )
            }
            Some(kind) => (format!("Loss of any {}", kind.word()), Tone::Good),
        };
        PageAnswer {
            question: SURVIVES.to_owned(),
            figure,
            tone,
            details,
        }
    }

    /// Reports the longest recovery from a loss that the design must survive.
    fn recovery_answer(&self, required: DomainKind) -> PageAnswer {
        let rows = self.failures.rows_of(|kind| kind >= required);
        let (recovery_time, description) = longest_recovery(&rows);
        let description = self.with_short_names(&description);
        let rto = self.manifest.spec.resilience.rto;
        let (figure, tone) = match (recovery_time, rto) {
            (Err(NoRecoveryTime::Unknown), _) => (UNKNOWN.to_owned(), Tone::Unknown),
            (Err(NoRecoveryTime::Never), _) => ("Does not recover".to_owned(), Tone::Bad),
            (Ok((recovery_time, percentile)), rto) => {
                let is_met = rto.map(|rto| recovery_time <= rto.0.0 as f64 / 1e9);
                let tone = is_met.map_or(Tone::Plain, |it| if it { Tone::Good } else { Tone::Bad });
                (
                    format!("{} (p{percentile})", duration_text(recovery_time)),
                    tone,
                )
            }
        };
        let dns_delay = rows.iter().filter_map(|row| row.recovery.names);
        let dns_delay = dns_delay.map(|times| times.p99).reduce(f64::max);
        let dns_delay = dns_delay
            .filter(|p99| recovery_time.is_ok_and(|(recovery_time, _)| recovery_time < *p99));
        let dns_delay = dns_delay.map(|p99| {
            format!(
                "DNS failover takes {} at p99, because some resolvers ignore the TTL.",
                duration_text(p99)
            )
        });
        let objective = rto.map(|rto| format!("The objective is {rto}."));
        PageAnswer {
            question: "Recovery time".to_owned(),
            figure,
            tone,
            details: [sentence(&description)]
                .into_iter()
                .chain(dns_delay)
                .chain(objective)
                .collect(),
        }
    }

    /// Describes the yearly downtime of the least available entry point or workload.
    pub(crate) fn yearly_downtime(&self) -> Option<String> {
        let minutes = least_available(&self.availability)?.minutes_per_year;
        Some(format!("{} per year (mean)", minutes_text(minutes)))
    }

    /// Describes the worst case in the failure table, if the recorded run did not hit it.
    fn worst_case_caveat(&self, design: &Design, failure: &RecordedFailure<'_>) -> Option<String> {
        let aftermath = failure.recorded_run.diagnosis.aftermath.as_deref()?;
        let row = self.failures.row_of(lost_domain(design, aftermath)?)?;
        let worst = match longest_recovery(&[row]) {
            (Ok((seconds, _)), _) if seconds * 1e3 <= failure.impact.within_ms as f64 => {
                return None;
            }
            _ if row.impact.level() == ImpactLevel::Down => {
                format!("these stay down: {}", parts_down(&row.impact).join(", "))
            }
            (_, description) => description,
        };
        Some(format!(
            "The cluster survives this run, but in the worst case {worst}."
        ))
    }

    fn advised_step(&self) -> Option<FirstStep> {
        let advice = self.advice.as_ref()?;
        let point = &advice.proposals.first()?.point;
        let price = point.extra_cost_text(advice.currency);
        let why = match point.missed {
            0 => format!("This change meets every objective: {price}."),
            _ => format!("This change comes closest to the objectives: {price}."),
        };
        Some(step(&point.changes.join(", and "), why))
    }

    fn missed_step(&self) -> Option<FirstStep> {
        let missed = self.objectives.iter().find(|it| !it.met)?;
        let what = format!(
            "change the design, or relax the objective \"{}\"",
            missed.objective
        );
        Some(FirstStep {
            position: "spec.resilience".to_owned(),
            ..step(&what, sentence(&missed.achieved))
        })
    }
}

/// Returns the name of a loss without the smaller domains that have the same nodes.
pub(super) fn short_name(row: &LossRow) -> String {
    display_name(&format!(
        "{} {}",
        row.domains[0].kind.word(),
        row.domains[0].name
    ))
}
