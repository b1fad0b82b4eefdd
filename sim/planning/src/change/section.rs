//! The forecast of a change as a section of a report.

use super::cells::{count, duration, machines, members, minutes};
use super::{ChangeForecast, ForecastStep, SimulatedChange, prices};
use crate::failures::{duration_text, recovery_cell};
use crate::price::{missing_sentence, price_cell};
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};

/// The report shows this many steps from the start of the plan, and up to this many later steps that are irreversible.
const MAX_STEPS_SHOWN: usize = 60;

/// The index of the volume tolerance column in the table of steps, next to the column for etcd.
const VOLUMES_COLUMN: usize = 4;

impl ChangeForecast {
    /// Renders the forecast as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Table(self.figures_table())];
        blocks.extend(self.problems.iter().cloned().map(PageBlock::Caution));
        blocks.extend(self.prerequisite.clone().map(PageBlock::Caution));
        blocks.extend(self.data.cautions());
        blocks.push(PageBlock::Table(self.steps_table()));
        if let more @ 1.. = self.steps.len() - self.shown_steps().count() {
            blocks.push(PageBlock::Text(format!(
                "and {}; `quorate plan --full` shows all steps.",
                count_text(more, "further step")
            )));
        }
        for blocked in &self.blocked {
            blocks.push(PageBlock::Text(format!("Blocked: {blocked}.")));
        }
        if let Some(simulated) = &self.simulated {
            blocks.push(PageBlock::Heading("Simulation results".to_owned()));
            blocks.push(PageBlock::Table(simulated.table()));
        }
        PageSection::new("change", "The change", self.lead_text(), blocks)
    }

    fn shown_steps(&self) -> impl Iterator<Item = &ForecastStep> {
        let (first, later) = self.steps.split_at(MAX_STEPS_SHOWN.min(self.steps.len()));
        let irreversible = later.iter().filter(|step| step.is_irreversible());
        first.iter().chain(irreversible.take(MAX_STEPS_SHOWN))
    }

    fn lead_text(&self) -> String {
        if self.steps.is_empty() {
            return match (self.problems.is_empty(), self.blocked.is_empty()) {
                (false, _) => "This change is refused, see below.".to_owned(),
                (true, false) => {
                    let data = self.data.blocked_sentence().unwrap_or_default();
                    format!(
                        "No step can run, because every difference is blocked; see below.{data}"
                    )
                }
                (true, true) => "There is nothing to do.".to_owned(),
            };
        }
        let sentences: Vec<String> = self
            .simulation_problem()
            .into_iter()
            .chain(self.effects())
            .collect();
        sentences.join(" ")
    }

    /// Paragraphs about the steps: what they do, what that costs, and their duration and risk.
    pub(super) fn effects(&self) -> Vec<String> {
        let tolerance = match self.least_failure_tolerance {
            None => String::new(),
            Some(tolerance @ ..0) => {
                let members = count_text(tolerance.unsigned_abs() as usize, "member");
                format!("; meanwhile etcd lacks {members} for a quorum")
            }
            Some(0) => format!(
                "; for {} the loss of one more member would stop etcd",
                duration_text(self.zero_tolerance_minutes * 60.0)
            ),
            Some(tolerance) => {
                let members = count_text(tolerance.unsigned_abs() as usize, "more member");
                format!("; at every step etcd tolerates the loss of {members}")
            }
        };
        let clients = self.simulated.as_ref().map(SimulatedChange::requests_text);
        let ((old, new), unpriced) = (self.monthly, self.monthly_unpriced);
        let price = prices::sentence(Some((old, unpriced.0)), (new, unpriced.1), self.currency);
        let price = price + &missing_sentence(self.missing_prices.as_deref());
        let risk = format!(
            "The plan has {} and typically takes {}{tolerance}.{}{}",
            count_text(self.steps.len(), "step"),
            duration_text(self.expected_minutes * 60.0),
            self.data.lead_text(),
            clients.unwrap_or_default()
        );
        let mut paragraphs = vec![self.overview.join(" "), price, risk];
        paragraphs.retain(|text| !text.is_empty());
        paragraphs
    }

    fn figures_table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("what").shown_as("metric"),
            TableColumn::figures("figure").shown_as("value"),
        ];
        let mut table = PageTable::new("change", "Duration, risk and cost of the change", columns);
        let mut row = |what: &str, cell: TableCell| table.push(vec![metric(what), cell]);
        row("usual length", duration(self.expected_minutes * 60.0));
        match self.least_failure_tolerance {
            None => row(
                "lowest failure tolerance of etcd",
                TableCell::text("no etcd"),
            ),
            Some(tolerance) => {
                let tone = match tolerance {
                    ..0 => Tone::Bad,
                    0 => Tone::Warn,
                    _ => Tone::Good,
                };
                row(
                    "lowest failure tolerance of etcd",
                    members(tolerance).toned(tone),
                );
            }
        }
        let without_tolerance = duration(self.zero_tolerance_minutes * 60.0);
        row("time without failure tolerance", without_tolerance);
        let risk = match self.quorum_risk {
            0.0 => "none".to_owned(),
            risk => format!("1 in {:.0}", 1.0 / risk),
        };
        let risk = TableCell::figure(self.quorum_risk, risk).in_unit("probability");
        row("risk of losing the quorum meanwhile", risk);
        for (what, cell) in self.data.figures() {
            row(what, cell);
        }
        row("cost of running both meanwhile", self.double_running_cell());
        let month = |price: f64, unpriced: usize| {
            price_cell(price, self.currency).at_least_if(unpriced > 0)
        };
        let ((old, new), unpriced) = (self.monthly, self.monthly_unpriced);
        row("a month before", month(old, unpriced.0));
        row("a month after", month(new, unpriced.1));
        table
    }

    /// Shows "price unknown" instead of the meaningless `at least 0.00 EUR`.
    fn double_running_cell(&self) -> TableCell {
        match self.double_running {
            ..0.005 if !self.double_running_known => TableCell::unknown("price unknown"),
            cost => price_cell(cost, self.currency).at_least_if(!self.double_running_known),
        }
    }

    fn steps_table(&self) -> PageTable {
        let mut columns = vec![
            TableColumn::words("step"),
            TableColumn::figures("begins").shown_as("start"),
            TableColumn::figures("lasts").shown_as("duration"),
            TableColumn::figures("failure tolerance").shown_as("etcd failure tolerance"),
            TableColumn::words("can be taken back").shown_as("reversible"),
            TableColumn::words("why").shown_as("reason"),
        ];
        let has_volumes = self.data.tolerance.is_some();
        if has_volumes {
            columns.insert(
                VOLUMES_COLUMN,
                TableColumn::figures("tolerance of volumes").shown_as("volume failure tolerance"),
            );
        }
        let mut table = PageTable::new(
            "steps",
            "Steps that change something, in the order in which they begin",
            columns,
        );
        for step in self.shown_steps() {
            let etcd_tolerance = match step.failure_tolerance {
                None => TableCell::text("-"),
                Some(etcd_tolerance) => {
                    let tone = if etcd_tolerance <= 0 {
                        Tone::Warn
                    } else {
                        Tone::Plain
                    };
                    members(etcd_tolerance).toned(tone)
                }
            };
            let why = match step.loses.as_slice() {
                [] => TableCell::text(&step.reason),
                claims => {
                    let text =
                        format!("{}; the data of {} is lost", step.reason, claims.join(", "));
                    TableCell::text(text).toned(Tone::Bad)
                }
            };
            let mut cells = vec![
                TableCell::text(&step.title),
                minutes(step.start_minutes),
                minutes(step.duration_minutes),
                etcd_tolerance,
                TableCell::text(&step.reversible),
                why,
            ];
            if has_volumes {
                let tolerance = step.data_tolerance.as_ref();
                let cell = tolerance.map_or(TableCell::text("-"), |it| machines(it.writable));
                cells.insert(VOLUMES_COLUMN, cell);
            }
            table.push(cells);
        }
        table
    }
}

impl SimulatedChange {
    /// The share of failed requests, as a sentence with a leading space.
    fn requests_text(&self) -> String {
        let sum = |of: fn(&(String, u64, u64)) -> u64| self.failed.iter().map(of).sum::<u64>();
        let (failed, total) = (sum(|one| one.1), sum(|one| one.2));
        let percent = failed as f64 * 100.0 / total as f64;
        let share = match percent {
            _ if total == 0 => return String::new(),
            0.0 => "none".to_owned(),
            ..0.01 => "less than 0.01 %".to_owned(),
            ..10.0 => format!("{percent:.2} %"),
            _ => format!("{percent:.0} %"),
        };
        let when = if self.replicas_move {
            "during the change"
        } else {
            "within two hours of the start"
        };
        format!(" In the simulated runs, {share} of the requests failed {when}.")
    }

    fn table(&self) -> PageTable {
        let columns = vec![
            TableColumn::words("what").shown_as("metric"),
            TableColumn::figures("figure").shown_as("value"),
        ];
        let caption = format!("{} simulated runs with live traffic", self.runs);
        let mut table = PageTable::new("played", caption, columns);
        let mut row = |what: String, cell: TableCell| table.push(vec![metric(&what), cell]);
        let all_finished = self.done == self.runs;
        let tone = if all_finished { Tone::Good } else { Tone::Bad };
        let done = count(self.done, format!("{} of {}", self.done, self.runs), "runs");
        row("finished".to_owned(), done.toned(tone));
        if !all_finished {
            row("time allowed".to_owned(), minutes(self.limit_minutes));
        }
        if self.unsafe_runs > 0 {
            let runs = count(self.unsafe_runs, self.unsafe_runs.to_string(), "runs");
            row(
                "runs that broke a safety rule".to_owned(),
                runs.toned(Tone::Bad),
            );
        }
        for (what, times) in [
            ("it took", self.took),
            ("without a leader", self.leaderless),
        ] {
            if times.is_some() {
                let what = format!("{what} (median / 90 % / 99 %)");
                row(what, recovery_cell(times, "-"));
            }
        }
        for (name, bad, total) in &self.failed {
            let tone = if *bad == 0 { Tone::Good } else { Tone::Warn };
            let failed = count(*bad, format!("{bad} of {total}"), "requests");
            row(
                format!("failed requests through {name}"),
                failed.toned(tone),
            );
        }
        let lost = self.lost_writes;
        let tone = if lost == 0 { Tone::Good } else { Tone::Bad };
        let lost = count(lost, lost.to_string(), "writes");
        row("lost writes".to_owned(), lost.toned(tone));
        table
    }
}

/// Maps a row's key in CSV files to its display name.
fn metric(key: &str) -> TableCell {
    TableCell::text(key).shown_as(match key {
        "usual length" => "typical duration",
        "risk of losing the quorum meanwhile" => "risk of quorum loss during the change",
        "cost of running both meanwhile" => "extra cost while old and new machines both run",
        "a month before" => "monthly cost before",
        "a month after" => "monthly cost after",
        "time that copies need to move" => "time to move volume replicas",
        "claims that lose their data" => "PersistentVolumeClaims that lose their data",
        "claims whose writes stop" => "PersistentVolumeClaims whose writes stop",
        "machines held for their data" => "machines blocked by the data guard",
        "it took (median / 90 % / 99 %)" => "duration (p50 / p90 / p99)",
        "without a leader (median / 90 % / 99 %)" => {
            "time without an etcd leader (p50 / p90 / p99)"
        }
        other => other,
    })
}
