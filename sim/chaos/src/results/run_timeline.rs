//! A run over time as a chart: phases, faults, etcd's leader and voters, and clients.

use crate::outcome::{MeasureUnit, RunSeries, SuccessSeries, TimelineBar, value_text};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Time;
use quorate_pages::{ChartBar, ChartColor, ChartLevel, ChartRow, ChartTimeline, ChartTrack};

/// The number of faults that get their own row; the others share one.
const FAULT_ROWS: usize = 10;

const LEGEND: &str = "Time is in minutes:seconds since the start of the run. Leader: striped while there is no \
     leader. Voters: the area shows healthy voters, the dotted line all voters, and the dashed \
     line the quorum. Clients: the share of requests that succeeded; failed requests are drawn \
     from the top.";

/// The chart of a run. Empty series get no row.
pub(super) fn run_timeline(series: &RunSeries) -> ChartTimeline {
    let end = seconds(series.span.1);
    let mut rows = Vec::new();
    if !series.phases.is_empty() {
        rows.push(bars("phase", &series.phases, ChartColor::Neutral));
    }
    rows.extend(fault_rows(&series.faults));
    rows.extend(leader_row(&series.leader, end));
    rows.extend(voters_row(&series.quorum));
    let populations = series.success.iter().filter(|one| !one.counts.is_empty());
    rows.extend(populations.map(success_row));
    ChartTimeline {
        span: (seconds(series.span.0), end),
        edges: series
            .phases
            .iter()
            .skip(1)
            .map(|phase| seconds(phase.from))
            .collect(),
        rows,
        legend: LEGEND.to_owned(),
    }
}

fn seconds(time: Time) -> f64 {
    time.0 as f64 / 1e9
}

fn row(name: &str, note: String, track: ChartTrack) -> ChartRow {
    ChartRow {
        name: name.to_owned(),
        note,
        track,
    }
}

fn bars(name: &str, intervals: &[TimelineBar], color: ChartColor) -> ChartRow {
    let bar = |bar: &TimelineBar| ChartBar {
        span: (seconds(bar.from), seconds(bar.to)),
        label: bar.label.clone(),
        color,
    };
    let note = match (color, intervals.len()) {
        (ChartColor::Bad, times @ 2..) => format!("{times} times"),
        _ => String::new(),
    };
    row(
        name,
        note,
        ChartTrack::Bars(intervals.iter().map(bar).collect()),
    )
}

/// A row for each fault label, in order of first appearance. Faults beyond `FAULT_ROWS` share the last row.
fn fault_rows(intervals: &[TimelineBar]) -> Vec<ChartRow> {
    let mut rows: Vec<(String, Vec<TimelineBar>)> = Vec::new();
    for fault in intervals {
        let known = rows.iter().any(|(name, _)| *name == fault.label);
        let name = if known || rows.len() < FAULT_ROWS {
            fault.label.as_str()
        } else {
            "other faults"
        };
        match rows.iter_mut().find(|(known, _)| known == name) {
            Some((_, bars)) => bars.push(fault.clone()),
            None => rows.push((name.to_owned(), vec![fault.clone()])),
        }
    }
    let rows = rows.iter();
    rows.map(|(name, intervals)| bars(name, intervals, ChartColor::Bad))
        .collect()
}

fn leader_row(changes: &[(Time, Option<String>)], end: f64) -> Option<ChartRow> {
    changes.first()?;
    let mut leader_names: Vec<&str> = Vec::new();
    let ends = changes
        .iter()
        .skip(1)
        .map(|next| seconds(next.0))
        .chain([end]);
    let mut bars = Vec::new();
    for ((from, leader), to) in changes.iter().zip(ends) {
        let color = leader.as_deref().map_or(ChartColor::Missing, |name| {
            let known = leader_names.iter().position(|known| *known == name);
            ChartColor::Series(known.unwrap_or_else(|| {
                leader_names.push(name);
                leader_names.len() - 1
            }))
        });
        bars.push(ChartBar {
            span: (seconds(*from), to),
            label: leader.clone().unwrap_or_else(|| "no leader".to_owned()),
            color,
        });
    }
    Some(row("etcd leader", String::new(), ChartTrack::Bars(bars)))
}

fn voters_row(changes: &[(Time, u32, u32)]) -> Option<ChartRow> {
    let fewest_healthy = changes.iter().map(|(_, _, healthy)| *healthy).min()?;
    let voters = changes.last().map_or(0, |(_, voters, _)| *voters);
    let level = |name: &str, value: fn(u32, u32) -> u32| ChartLevel {
        name: name.to_owned(),
        steps: changes
            .iter()
            .map(|(at, voters, healthy)| (seconds(*at), value(*voters, *healthy)))
            .collect(),
    };
    let levels = vec![
        level("healthy voters", |_, healthy| healthy),
        level("voters", |voters, _| voters),
        level("needed for a quorum", |voters, _| quorum(voters)),
    ];
    let note = format!("of {voters}; at least {fewest_healthy}");
    Some(row("healthy voters", note, ChartTrack::Levels(levels)))
}

fn success_row(series: &SuccessSeries) -> ChartRow {
    let bucket = series.bucket.0 as f64 / 1e9;
    let note = format!("{} succeeded", success_share(series));
    row(
        &series.name,
        note,
        ChartTrack::Successes(bucket, series.counts.clone()),
    )
}

fn success_share(series: &SuccessSeries) -> String {
    let sum = |pick: fn(&(u32, u32)) -> u32| series.counts.iter().map(|c| u64::from(pick(c))).sum();
    let (succeeded, failed): (u64, u64) = (sum(|c| c.0), sum(|c| c.1));
    match succeeded
        .saturating_mul(1_000_000)
        .checked_div(succeeded + failed)
    {
        Some(millionths) => value_text(millionths, MeasureUnit::Share),
        None => "no requests, none".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_with_one_name_share_a_row_and_rows_are_limited() {
        let bar = |n: usize| TimelineBar {
            label: format!("f{n}"),
            from: Time::ZERO,
            to: Time::ZERO,
        };
        let bars: Vec<TimelineBar> = (0..30).chain(0..30).map(bar).collect();
        let rows = fault_rows(&bars);
        let count = |row: &ChartRow| match &row.track {
            ChartTrack::Bars(bars) => bars.len(),
            other => panic!("{other:?}"),
        };
        assert_eq!(rows.len(), FAULT_ROWS + 1);
        assert_eq!((count(&rows[0]), count(&rows[FAULT_ROWS])), (2, 40));
    }

    #[test]
    fn leaders_keep_their_colour() {
        let led = |at: u64, name: &str| (Time(at * 1_000_000_000), Some(name.to_owned()));
        let changes = [
            led(0, "a"),
            led(1, "b"),
            led(2, "a"),
            (Time(3_000_000_000), None),
        ];
        let Some(ChartRow {
            track: ChartTrack::Bars(bars),
            ..
        }) = leader_row(&changes, 4.0)
        else {
            panic!("there are leaders");
        };
        let colours: Vec<ChartColor> = bars.iter().map(|bar| bar.color).collect();
        use ChartColor::{Missing, Series};
        assert_eq!(colours, [Series(0), Series(1), Series(0), Missing]);
        assert_eq!(bars[3].span, (3.0, 4.0));
    }
}
