//! The opening of a report's web page. Its answers come from the tables, which count the worst place of each pod;
//! runs only illustrate them.

use super::PlanningReport;
use crate::availability::minutes_text;
use crate::design::Design;
use crate::failures::impact::ImpactLevel;
use crate::failures::{LossRow, duration_text, loss_name, parts_down, shown_name};
use crate::objectives::{NoRecoveryTime, least_available, longest_recovery};
use crate::opening::{
    NOT_JUDGED, RecordedFailure, SURVIVES, about_steps, about_strips, cost_answer, doubted,
    first_steps, picture_runs, sentence, some_of, step,
};
use crate::suite_check::lost_domain;
use crate::unknowns;
use quorate_chaos::suite::{SuiteFailure, suite};
use quorate_manifest::manifest::{Domain, Manifest};
use quorate_model::domains::DomainKind;
use quorate_pages::{FirstStep, PageAnswer, PageOpening, TableCell, Tone};
use std::sync::Arc;

/// How the names of the suite's failures begin that lose one failure domain.
const LOSSES: [&str; 6] = ["provider-", "region-", "zone-", "group-", "names-", "node-"];

/// The work that all runs of a page may take. A run takes one for each node, and for ten requests a second.
const WORK: u64 = 400;

/// The failures of a suite that lose one failure domain.
#[derive(Debug, Clone)]
pub struct LossesToRecord {
    /// As many as take a few seconds: the required ones first, and of those the largest.
    pub chosen: Vec<SuiteFailure>,
    /// How many there are.
    pub all: usize,
}

impl PlanningReport {
    /// What the picture of its manifest shows. The scenarios name that by `path`.
    #[must_use]
    pub fn losses_to_record(&self, manifest: &Arc<Manifest>, path: &str) -> LossesToRecord {
        let mut chosen = suite(manifest, path).unwrap_or_default();
        chosen.retain(|it| LOSSES.iter().any(|kind| it.scenario.name.starts_with(kind)));
        chosen.retain(|it| it.scenario.phases[0].changes.is_empty());
        chosen.sort_by_key(|it| !it.demand.asked);
        let all = chosen.len();
        let nodes = Design::of(manifest).map_or(0, |design| design.nodes().len() as u64);
        let clients = chosen.iter().take(1).flat_map(|it| &it.scenario.clients);
        let thousandths: u64 = clients.map(|it| it.rate.0).sum();
        let most = WORK / (nodes + thousandths / 10_000).max(1);
        chosen.truncate(match self.failures.whole.level() {
            // Each run would wait in vain for a steady state, and show the same.
            ImpactLevel::Down => most.min(1) as usize,
            _ => most as usize,
        });
        LossesToRecord { chosen, all }
    }

    /// The opening, with runs of some of `all` losses.
    #[must_use]
    pub fn opening(
        &self,
        manifest: &Arc<Manifest>,
        mut failures: Vec<RecordedFailure<'_>>,
        all: usize,
    ) -> PageOpening {
        failures.sort_by_key(|failure| failure.impact.rank());
        let mut answers = self.answers().to_vec();
        let yearly = self.yearly_downtime();
        answers[1]
            .details
            .extend(yearly.map(|it| format!("The estimated downtime is {it}.")));
        let is_known = unknowns::without_verdict(manifest).is_none();
        let objectives = self.objectives.iter().map(|it| match (it.met, is_known) {
            (true, true) => TableCell::text(&it.asked).toned(Tone::Good),
            (true, false) => {
                TableCell::unknown(format!("{}: met, but unknown for some workloads", it.asked))
            }
            (false, _) => TableCell::text(format!("{}: missed", it.asked)).toned(Tone::Bad),
        });
        let steps = first_steps(manifest, &failures, self.advised_step(), self.missed_step());
        let design = Design::of(manifest).ok();
        let mut cautions = [self.causes(), unknowns::cautions(manifest), self.assumed()].concat();
        if failures.is_empty() && all > 0 {
            let why = "This cluster is too large for a quick simulation: `quorate chaos --html` draws its failures.";
            cautions.push(why.to_owned());
        }
        PageOpening {
            chains: Vec::new(),
            answers,
            objectives: objectives.collect(),
            cautions,
            is_calculated: false,
            about_steps: about_steps(steps.is_empty(), "report"),
            steps,
            runs: picture_runs(manifest, &failures, |it| self.doubt(design.as_ref()?, it)),
            about_runs: format!(
                "This page shows {} of {all} failures, with one run each. `quorate chaos --html` \
                 shows all of them and other kinds of failure, with many runs each. {}",
                failures.len(),
                about_strips()
            ),
        }
    }

    /// What it survives, how soon it recovers, and what it costs.
    pub(crate) fn answers(&self) -> [PageAnswer; 3] {
        let survive = self.manifest.spec.resilience.survive;
        let asked = DomainKind::from(survive.unwrap_or(Domain::Node));
        [
            doubted(self.survival(asked), &self.manifest),
            doubted(self.downtime(asked), &self.manifest),
            cost_answer(Some((&self.price, &self.data))),
        ]
    }

    /// A text in which losses have their short names.
    pub(super) fn with_short_names(&self, text: &str) -> String {
        let rows = self.failures.domains.iter();
        let rows = rows.filter(|row| !row.of[0].same.is_empty());
        rows.fold(text.to_owned(), |text, row| {
            text.replace(&loss_name(&row.of), &short_name(row))
        })
    }

    /// The largest kind of domain of which any one may be lost.
    fn survival(&self, asked: DomainKind) -> PageAnswer {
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
            format!("Not survived: {}.", some_of(&fatal))
        }];
        let (figure, tone) = match kinds.into_iter().find(is_survived) {
            _ if table.whole.etcd.is_none() => {
                details = vec!["The manifest has no Kubernetes.".to_owned()];
                (NOT_JUDGED.to_owned(), Tone::Unknown)
            }
            _ if table.whole.level() == ImpactLevel::Down => {
                details = vec![format!(
                    "Down even without a loss: {}.",
                    parts_down(&table.whole).join(", ")
                )];
                ("Nothing".to_owned(), Tone::Bad)
            }
            None => ("Losing one node can cause an outage".to_owned(), Tone::Bad),
            Some(kind) if kind > asked => {
                details.push(format!(
                    "The objective is to survive the loss of any one {}.",
                    asked.word()
                ));
                (
                    format!("Loss of a {}, but not of a {}", kind.word(), asked.word()),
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

    /// The longest recovery from a loss that has to be survived.
    fn downtime(&self, asked: DomainKind) -> PageAnswer {
        let rows = self.failures.rows_of(|kind| kind >= asked);
        let (takes, given) = longest_recovery(&rows);
        let given = self.with_short_names(&given);
        let rto = self.manifest.spec.resilience.rto;
        let (figure, tone) = match (takes, rto) {
            (Err(NoRecoveryTime::Unknown), _) => (NOT_JUDGED.to_owned(), Tone::Unknown),
            (Err(NoRecoveryTime::Never), _) => ("Does not recover".to_owned(), Tone::Bad),
            (Ok((takes, percentile)), rto) => {
                let is_met = rto.map(|rto| takes <= rto.0.0 as f64 / 1e9);
                let tone = is_met.map_or(Tone::Plain, |it| if it { Tone::Good } else { Tone::Bad });
                (format!("{} (p{percentile})", duration_text(takes)), tone)
            }
        };
        let stale = rows.iter().filter_map(|row| row.recovery.names);
        let stale = stale.map(|times| times.p99).reduce(f64::max);
        let stale = stale.filter(|p99| takes.is_ok_and(|(takes, _)| takes < *p99));
        let stale = stale.map(|p99| {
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
            details: [sentence(&given)]
                .into_iter()
                .chain(stale)
                .chain(objective)
                .collect(),
        }
    }

    /// Of the least available entry point or workload.
    pub(crate) fn yearly_downtime(&self) -> Option<String> {
        let minutes = least_available(&self.availability)?.minutes_per_year;
        Some(format!("{} per year (mean)", minutes_text(minutes)))
    }

    /// What the table knows of a loss that one run may have missed.
    fn doubt(&self, design: &Design, failure: &RecordedFailure<'_>) -> Option<String> {
        let seen = failure.recorded.diagnosis.aftermath.as_deref()?;
        let row = self.failures.row_of(lost_domain(design, seen)?)?;
        let worst = match longest_recovery(&[row]) {
            (Ok((takes, _)), _) if takes * 1e3 <= failure.impact.within_ms as f64 => return None,
            _ if row.impact.level() == ImpactLevel::Down => {
                format!("these stay down: {}", parts_down(&row.impact).join(", "))
            }
            (_, given) => given,
        };
        Some(format!(
            "The cluster survives this run, but in the worst case {worst}."
        ))
    }

    fn advised_step(&self) -> Option<FirstStep> {
        let advice = self.advice.as_ref()?;
        let point = &advice.proposals.first()?.point;
        let price = point.more_text(advice.currency);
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
            missed.asked
        );
        Some(FirstStep {
            place: "spec.resilience".to_owned(),
            ..step(&what, sentence(&missed.given))
        })
    }
}

/// Without the smaller domains that have the same nodes.
pub(super) fn short_name(row: &LossRow) -> String {
    shown_name(&format!("{} {}", row.of[0].kind.word(), row.of[0].name))
}
