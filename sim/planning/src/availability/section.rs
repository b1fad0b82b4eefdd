//! Availability as a section of a report.

mod downtime;
mod figures;
mod sensitivity;

use super::{Availability, AvailabilitySubject, SubjectKind};
pub(crate) use figures::minutes;
use quorate_pages::{PageBlock, PageSection};
use sensitivity::{sensitivity_table, tornado_chart};
use std::collections::BTreeSet;

impl AvailabilitySubject {
    /// The subject's kind and name, such as `ingress web/https`.
    #[must_use]
    pub fn title(&self) -> String {
        match self.kind {
            SubjectKind::Quorum | SubjectKind::Api => self.name.clone(),
            SubjectKind::Ingress => format!("ingress {}", self.name),
            SubjectKind::Workload => format!("workload {}", self.name),
            SubjectKind::Volume => format!("volume of {}", self.name),
        }
    }

    /// Describes the largest causes of the subject's downtime in a sentence. `None` if no cause is known.
    #[must_use]
    pub fn explanation(&self) -> Option<String> {
        let first = self.causes.first()?;
        let percent = |share: f64| format!("{:.0} %", 100.0 * share);
        let mut text = format!(
            "{} of the downtime is caused by {}",
            percent(first.share),
            first.name
        );
        if let Some(second) = self.causes.get(1).filter(|cause| cause.share >= 0.01) {
            text += &format!(", and {} by {}", percent(second.share), second.name);
        }
        Some(crate::failures::display_name(&text))
    }
}

impl Availability {
    /// Renders the availability as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Table(self.subjects_table())];
        let sentences = self.subjects.iter().filter_map(|subject| {
            let words = subject.explanation()?;
            Some(format!("{}: {words}.", subject.title()))
        });
        blocks.extend(sentences.map(PageBlock::Text));
        blocks.push(PageBlock::Chart(self.causes_chart()));
        blocks.push(PageBlock::Heading(
            "Smallest combinations of failures".to_owned(),
        ));
        blocks.push(PageBlock::Table(self.sets_table()));
        if let Some(subject) = self.headline() {
            blocks.push(PageBlock::Heading(
                "Assumptions that matter most".to_owned(),
            ));
            blocks.push(PageBlock::Table(sensitivity_table(subject)));
            blocks.push(PageBlock::Chart(tornado_chart(subject)));
        }
        blocks.push(PageBlock::Text(self.rule.clone()));
        blocks.extend(self.cautions().into_iter().map(PageBlock::Caution));
        PageSection::new("availability", "Availability", self.lead_text(), blocks)
    }

    /// The component that users notice most: the worst ingress, or else the worst workload, the API or any other.
    fn headline(&self) -> Option<&AvailabilitySubject> {
        let by_downtime = |a: &&AvailabilitySubject, b: &&AvailabilitySubject| {
            a.unavailability.total_cmp(&b.unavailability)
        };
        let worst_of = |kind| {
            self.subjects
                .iter()
                .filter(move |s| s.kind == kind)
                .max_by(by_downtime)
        };
        let kinds = [
            SubjectKind::Ingress,
            SubjectKind::Workload,
            SubjectKind::Api,
        ];
        let found = kinds.into_iter().find_map(worst_of);
        found.or_else(|| self.subjects.iter().max_by(by_downtime))
    }

    fn lead_text(&self) -> String {
        let Some(subject) = self.headline() else {
            return "The manifest has nothing that clients could use.".to_owned();
        };
        let (title, claim) = (subject.title(), &subject.claim);
        let claim = match claim.at_least {
            Some(_) => format!("{title} is available {} of the time", claim.words),
            None => format!("{title} may be available less than 90 % of the time"),
        };
        let mut lead = format!(
            "{claim}. Its mean downtime is {} per year",
            minutes(subject.minutes_per_year)
        );
        if let Some(range) = subject.range {
            let ends = [minutes(range.p5), minutes(range.p95)];
            lead += &format!(
                " (5th to 95th percentile of the estimate: {} to {})",
                ends[0], ends[1]
            );
        }
        lead += ".";
        if let Some(words) = subject.explanation() {
            lead += &format!(" {words}.");
        }
        lead
    }

    fn cautions(&self) -> Vec<String> {
        let mut cautions = vec![
            "Not included: human errors, failed upgrades, software bugs, the time until clients \
             switch to another address, failures of networks between providers and of relay \
             nodes between NATs, and periods when `quorate run` is not running."
                .to_owned(),
            "Published outages are weighted by their impact: the weight is the probability \
             that the outage affects your machines there."
                .to_owned(),
        ];
        for subject in &self.subjects {
            let title = subject.title();
            cautions.extend(subject.note.iter().map(|note| format!("{title}: {note}.")));
            if let Some(interval) = subject.interval {
                let year = crate::reliability::YEAR_MINUTES;
                cautions.push(format!(
                    "{title}: the model is too large to solve exactly; the downtime is between \
                     {} and {} per year.",
                    minutes(interval.low * year),
                    minutes(interval.high * year)
                ));
            }
        }
        let capped = self
            .subjects
            .iter()
            .filter(|subject| subject.claim.is_capped);
        let capped: BTreeSet<String> = capped.map(AvailabilitySubject::title).collect();
        if !capped.is_empty() {
            let capped: Vec<String> = capped.into_iter().collect();
            cautions.push(format!(
                "The stated availability of these components is lower than calculated, because \
                 the record of published outages is too short to confirm a higher figure: {}.",
                capped.join(", ")
            ));
        }
        cautions
    }
}
