//! One run as a transcript, for replays and for golden files.

mod compact;

pub(super) use compact::lines;

use crate::outcome::{MeasureUnit, RunOutcome, value_text};
use quorate_manifest::text::plain;
use quorate_world::timeline::format_span;
use quorate_world::world::MEASURED_PREFIX;
use std::fmt::Write as _;

/// The maximum number of timeline lines in a golden transcript, which then has about 80 lines in total.
pub const GOLDEN_LINES: usize = 60;

/// The transcript of a run, with at most `max_lines` timeline lines and a trailing newline.
#[must_use]
pub fn timeline(run: &RunOutcome, max_lines: usize) -> String {
    let mut out = String::new();
    let _ = writeln!(out, "scenario  {}", plain(&run.scenario));
    let _ = writeln!(out, "seed      {}", run.seed);
    let _ = writeln!(out, "verdict   {}", run.verdict);
    if let Some(cause) = &run.diagnosis.cause {
        let _ = writeln!(out, "cause     {}", plain(&cause.text));
    }
    let _ = writeln!(out, "trace     {}", plain(&run.trace_hash));
    let _ = writeln!(
        out,
        "events    {} in {} of simulated time",
        run.events,
        format_span(run.simulated)
    );
    // Measured round-trip times are listed, because other values give a different run for the same seed.
    for (name, value) in &run.parameters {
        if let Some(regions) = name.strip_prefix(MEASURED_PREFIX) {
            let _ = writeln!(out, "measured  {}: {}", plain(regions), plain(value));
        }
    }
    out.push('\n');
    for line in self::lines(&run.notes, max_lines) {
        let _ = writeln!(out, "{line}");
    }
    if !run.expectations.is_empty() {
        out.push('\n');
    }
    for outcome in &run.expectations {
        let measured = match (outcome.detail.as_str(), outcome.value, outcome.unit) {
            (detail, None, _) | (detail, _, MeasureUnit::None) => detail.to_owned(),
            ("", Some(value), unit) => value_text(value, unit),
            (detail, Some(_), _) => detail.to_owned(),
        };
        let line = format!("{:<22}{}", outcome.verdict, plain(&outcome.name));
        let _ = match measured.as_str() {
            "" => writeln!(out, "{line}"),
            measured => writeln!(out, "{line}: {}", plain(measured)),
        };
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Verdict;
    use crate::results::sample;

    #[test]
    fn short_run_is_printed_whole() {
        insta::assert_snapshot!(timeline(
            &sample::outage(3, Verdict::FailLiveness),
            GOLDEN_LINES
        ));
    }

    #[test]
    fn timeline_keeps_a_note_on_one_line() {
        let run = &sample::hostile().suites[0].runs[0];
        let text = timeline(run, GOLDEN_LINES);
        assert!(!text.contains("\nsecond line"), "{text}");
    }
}
