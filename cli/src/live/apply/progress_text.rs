//! Describes progress as text: how much of the plan is done, which calls are running, and why steps are waiting.
//!
//! The text depends only on the progress and a time. This module does not access the terminal.

use quorate_driver::{OverdueStep, PlanProgress, StepProgress, is_read_step};
use quorate_manifest::text::plain;
use quorate_manifest::time::{Span, Time};
use std::fmt::Write as _;

/// The maximum number of running calls to list. The rest are only counted.
const CALLS_SHOWN: usize = 6;

/// The maximum number of waiting steps to list, starting with the first.
const WAITING_SHOWN: usize = 3;

/// Renders a line for the plan, followed by a line for each running call and for each of the next steps.
pub(super) fn progress_lines(progress: &PlanProgress, now: Time, indent: usize) -> String {
    let mut text = plan_progress(progress, now);
    for step in progress.overdue(now).take(WAITING_SHOWN) {
        let _ = write!(text, "\n{:indent$}{}", "", plain(&overdue_text(&step)));
    }
    let mut rows: Vec<(String, String)> = Vec::new();
    for call in progress.calls().iter().take(CALLS_SHOWN) {
        let elapsed = Span::from_secs(now.since(call.since).as_secs());
        let timing = format!("{elapsed} of about {}", call.expected);
        rows.push((call.title(), timing));
    }
    let more = progress.calls().len().saturating_sub(CALLS_SHOWN);
    if more > 0 {
        rows.push((format!("and {more} more"), String::new()));
    }
    let waits = progress.data_waits().take(WAITING_SHOWN);
    rows.extend(waits.map(|(title, why)| (title, format!("waits: {why}"))));
    rows.extend(waiting_steps(progress, now));
    let lengths = rows.iter().map(|(title, _)| title.chars().count());
    let width = lengths.max().unwrap_or_default();
    for (title, detail) in rows {
        let line = format!("{:indent$}{title:<width$}  {detail}", "");
        let _ = write!(text, "\n{}", plain(line.trim_end()));
    }
    text
}

/// Renders the progress on one line, for logs.
pub(super) fn progress_line(progress: &PlanProgress, now: Time) -> String {
    let (calls, mut text) = (progress.calls(), plan_progress(progress, now));
    for (nth, call) in calls.iter().take(WAITING_SHOWN).enumerate() {
        let separator = if nth == 0 { "; running: " } else { ", " };
        let _ = write!(text, "{separator}{}", call.title());
    }
    if calls.len() > WAITING_SHOWN {
        let _ = write!(text, " and {} more", calls.len() - WAITING_SHOWN);
    }
    if let Some(step) = progress.overdue(now).next() {
        let _ = write!(text, "; {}", overdue_text(&step));
    } else if let Some((title, why)) = progress.data_waits().next() {
        let _ = write!(text, "; {title} waits: {why}");
    }
    text
}

fn overdue_text(step: &OverdueStep) -> String {
    let spent = Span::from_secs(step.spent.as_secs());
    let mut text = format!(
        "{} is overdue ({spent}, usually {}) and waits for {}",
        step.title, step.expected, step.waits_for
    );
    if let Some(error) = &step.last_error {
        let _ = write!(text, "; its last error: {error}");
    }
    text
}

/// Renders a line such as `12 of 40 steps done, about 3m left`. Omits the estimate while a step is overdue.
fn plan_progress(progress: &PlanProgress, now: Time) -> String {
    let rows = progress.rows();
    if rows.is_empty() {
        return "observing the cluster".to_owned();
    }
    let done = |stage: &StepProgress| matches!(stage, StepProgress::Done { .. });
    let done = rows.iter().filter(|row| done(&row.stage)).count();
    let mut text = format!("{done} of {} steps done", rows.len());
    let left = progress.remaining(now);
    if left > Span::ZERO && progress.overdue(now).next().is_none() {
        let _ = write!(text, ", about {} left", round_up(left));
    }
    text
}

/// Rounds an estimate up, so that it does not change every second.
fn round_up(span: Span) -> Span {
    let seconds = span.as_secs().max(1);
    let step = if seconds > 90 { 60 } else { 10 };
    Span::from_secs(seconds.div_ceil(step) * step)
}

/// Returns the titles of the first waiting steps, each with the reason that it waits.
fn waiting_steps(progress: &PlanProgress, now: Time) -> Vec<(String, String)> {
    let rows = progress.rows().into_iter();
    let changes = rows.filter(|row| !is_read_step(&row.title));
    let waiting = changes.filter_map(|row| match row.stage {
        StepProgress::Retrying { at, .. } => {
            let left = Span::from_secs(at.since(now).as_secs());
            Some((row.title, format!("is retried in {left}")))
        }
        StepProgress::Waiting(titles) => {
            let first = titles.first()?;
            let more = match titles.len() {
                1 => String::new(),
                all => format!(" and {} more", all - 1),
            };
            Some((row.title, format!("waits for {first}{more}")))
        }
        _ => None,
    });
    waiting.take(WAITING_SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_driver::{RunEvent, RunObserver as _, RunningCall};
    use quorate_manifest::manifest::load;
    use quorate_model::call::{ApiError, Call, CallId, ErrorClass, IdempotencyKey};
    use quorate_model::mesh::PeerTable;
    use quorate_model::observation::Observation;
    use quorate_model::topology::TopologyInputs;
    use quorate_reconcile::engine::resolve_desired;
    use quorate_reconcile::plan::plan;
    use quorate_reconcile::seam::Notice;
    use std::sync::Arc;

    const MANIFEST: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  providers: [{name: lab, type: static}]
  nodePools:
    - name: w
      provider: lab
      hosts: [{address: 192.0.2.1}, {address: 192.0.2.2}]
";

    fn at(seconds: u64) -> Time {
        Time(0) + Span::from_secs(seconds)
    }

    /// Returns the progress of a plan whose first step has just made its call, and the title of that step.
    fn started_plan() -> (PlanProgress, String) {
        let manifest = Arc::new(load(MANIFEST.as_bytes(), None).manifest.unwrap());
        let seen = Observation::default();
        let plan = plan(
            &resolve_desired(&manifest, TopologyInputs::default(), &seen).unwrap(),
            &seen,
        );
        let mut progress = PlanProgress::default();
        assert_eq!(progress_lines(&progress, at(0), 4), "observing the cluster");

        progress.notify(at(0), RunEvent::Plan(&plan));
        let first = &plan.steps[0];
        let (step, index) = (first.title(), 0);
        progress.notify(at(0), RunEvent::Notice(&Notice::Started { step, index }));
        let call = RunningCall {
            id: CallId(1),
            call: Arc::new(Call {
                adapter: first.adapter.clone(),
                verb: first.verb,
                target: first.resource.clone(),
                kind: first.kind,
                resource: None,
                key: IdempotencyKey(1),
                addresses: Vec::new(),
                peers: PeerTable::default(),
                serial: None,
            }),
            since: at(0),
            deadline: at(600),
            expected: first.expected,
        };
        progress.notify(at(0), RunEvent::InFlight(&[&call]));
        (progress, first.title())
    }

    #[test]
    fn overdue_step_says_what_it_waits_for_in_place_of_an_estimate() {
        let (mut progress, step) = started_plan();
        let retrying = Notice::Retrying {
            step,
            index: 0,
            error: ApiError::new(ErrorClass::Busy, "cloud-init is still running"),
            after: Span::from_secs(5),
        };
        progress.notify(at(20), RunEvent::Notice(&retrying));
        assert!(progress_line(&progress, at(180)).contains(" left"));
        let overdue = "create shop/w/1/host is overdue (8m, usually 1m30s) and waits for a response from \
                       the machine; its last error: busy: cloud-init is still running";
        assert_eq!(
            progress_line(&progress, at(480)),
            format!("0 of 6 steps done; running: create shop/w/1/host; {overdue}")
        );
        assert_eq!(
            progress_lines(&progress, at(480), 0).lines().nth(1),
            Some(overdue)
        );
        progress.notify(at(480), RunEvent::InFlight(&[]));
        assert!(progress_line(&progress, at(480)).contains("waits for its next attempt; its last"));
    }

    #[test]
    fn progress_shows_running_and_waiting_steps_and_the_time_left() {
        let (mut progress, step) = started_plan();
        assert_eq!(
            progress_lines(&progress, at(5), 4),
            "0 of 6 steps done, about 2m left\n    \
             create shop/w/1/host   5s of about 1m30s\n    \
             create shop/w/1/peer   waits for create shop/w/1/host\n    \
             create shop/w/2/peer   waits for create shop/w/2/host\n    \
             create shop/w/1/links  waits for create shop/w/1/peer"
        );
        assert_eq!(
            progress_line(&progress, at(5)),
            "0 of 6 steps done, about 2m left; running: create shop/w/1/host"
        );

        let (index, reason) = (0, "2 GiB left to copy".to_owned());
        progress.notify(
            at(6),
            RunEvent::Notice(&Notice::Waiting {
                step,
                index,
                reason,
            }),
        );
        assert!(progress_line(&progress, at(60)).ends_with("/host waits: 2 GiB left to copy"));
    }

    #[test]
    fn estimates_are_rounded_up() {
        for (exact, expected) in [
            (0, "10s"),
            (41, "50s"),
            (90, "1m30s"),
            (91, "2m"),
            (300, "5m"),
        ] {
            assert_eq!(round_up(Span::from_secs(exact)).to_string(), expected);
        }
    }
}
