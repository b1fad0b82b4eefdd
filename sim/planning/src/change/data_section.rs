//! The parts of a change's report section that describe its impact on data.

use super::DataForecast;
use super::cells::{machines, minutes};
use crate::failures::duration_text;
use quorate_manifest::text::{count_text, list_names};
use quorate_pages::{PageBlock, TableCell, Tone};

impl DataForecast {
    /// Sentences for the section's opening paragraph, worst first, each preceded by a space.
    pub(super) fn lead_text(&self) -> String {
        let mut lead = String::new();
        lead.extend(self.blocked_sentence());
        lead.extend(self.kept.iter().map(|kept| format!(" {kept}")));
        if self.copy_minutes > 0.0 {
            let duration = duration_text(self.copy_minutes * 60.0);
            lead += &format!(" Moving volume replicas takes {duration}.");
        }
        lead.extend(self.least_tolerance.iter().map(|least| {
            let weakest = &least.weakest;
            match least.writable {
                ..0 => format!(" For a while nothing can be written to {weakest}."),
                0 => format!(" At times the loss of one more machine would stop {weakest}."),
                more => format!(
                    " At every step volumes tolerate the loss of {}.",
                    count_text(more.unsigned_abs() as usize, "more machine")
                ),
            }
        }));
        lead
    }

    /// The sentence that lists the machines blocked by the data guard.
    pub(super) fn blocked_sentence(&self) -> Option<String> {
        let machines = short_list(&self.blocked_machines);
        (!machines.is_empty()).then(|| format!(" Blocked by the data guard: {machines}."))
    }

    /// Rows for the table of figures; none if the change concerns no data.
    pub(super) fn figures(&self) -> Vec<(&'static str, TableCell)> {
        let mut rows = Vec::new();
        if let Some(least) = &self.least_tolerance {
            let (writable, durable) = (machines(least.writable), machines(least.durable));
            rows.push(("lowest failure tolerance of writes to volumes", writable));
            rows.push(("lowest failure tolerance of the data in volumes", durable));
        }
        if self.copy_minutes > 0.0 {
            rows.push(("time that copies need to move", minutes(self.copy_minutes)));
        }
        for (metric, names, unit, tone) in [
            (
                "claims that lose their data",
                &self.lost,
                "claims",
                Tone::Bad,
            ),
            (
                "claims whose writes stop",
                &self.interrupted,
                "claims",
                Tone::Warn,
            ),
            (
                "machines held for their data",
                &self.blocked_machines,
                "machines",
                Tone::Warn,
            ),
        ] {
            let count = TableCell::figure(names.len() as f64, names.len().to_string());
            rows.extend((!names.is_empty()).then(|| (metric, count.in_unit(unit).toned(tone))));
        }
        rows
    }

    /// Cautions that list every claim that the manifest allows to be lost or interrupted.
    pub(super) fn cautions(&self) -> impl Iterator<Item = PageBlock> {
        let impacts = [
            ("lose their data", &self.lost),
            ("temporarily accept no writes", &self.interrupted),
        ];
        let impacts = impacts.into_iter().filter(|(_, claims)| !claims.is_empty());
        impacts.map(|(impact, claims)| {
            let claims = claims.join(", ");
            PageBlock::Caution(format!(
                "As `spec.volumes` allows, these PersistentVolumeClaims {impact}: {claims}."
            ))
        })
    }
}

fn short_list(names: &[String]) -> String {
    list_names(&names.iter().cloned().collect())
}
