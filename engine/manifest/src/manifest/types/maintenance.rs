//! Reboots and security updates of machines, and the weekly window in which they start.
//!
//! This module reads no clock: times are passed in as seconds since the Unix epoch.

use crate::time::Span;
use crate::units::{ClockTime, Duration, UtcOffset};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

const DAY_S: u64 = 86_400;
const WEEK_S: u64 = 7 * DAY_S;

/// Reboots the machines that require it, one at a time. Each node is drained first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Maintenance {
    /// The window in which the maintenance of a machine may begin.
    pub window: MaintenanceWindow,
    /// The updates that machines install before they reboot.
    #[serde(default)]
    pub updates: SystemUpdates,
}

/// The updates that machines install before they reboot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SystemUpdates {
    /// No updates. Machines reboot when another tool, such as `unattended-upgrades`, has installed
    /// updates that require a reboot.
    #[default]
    None,
    /// The security updates of Debian and Ubuntu. A machine with pending security updates is
    /// scheduled for maintenance.
    Security,
}

/// A maintenance window that repeats every week.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MaintenanceWindow {
    /// The days on which the window opens, such as `[sat, sun]`. Defaults to every day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub days: Vec<Weekday>,
    /// The time at which the window opens, such as `02:00`.
    pub start: ClockTime,
    /// How long the window stays open, such as `4h`. Maintenance that has begun on a machine is
    /// finished even if the window closes.
    pub duration: Duration,
    /// The UTC offset of `start`, such as `+02:00`. Defaults to UTC.
    #[serde(default, skip_serializing_if = "is_utc")]
    pub utc_offset: UtcOffset,
}

fn is_utc(offset: &UtcOffset) -> bool {
    *offset == UtcOffset::default()
}

/// A day of the week.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Weekday {
    /// Monday.
    Mon,
    /// Tuesday.
    Tue,
    /// Wednesday.
    Wed,
    /// Thursday.
    Thu,
    /// Friday.
    Fri,
    /// Saturday.
    Sat,
    /// Sunday.
    Sun,
}

impl Weekday {
    /// All days, in the order of the week.
    pub const ALL: [Self; 7] = [
        Self::Mon,
        Self::Tue,
        Self::Wed,
        Self::Thu,
        Self::Fri,
        Self::Sat,
        Self::Sun,
    ];
}

impl fmt::Display for Weekday {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Mon => "Monday",
            Self::Tue => "Tuesday",
            Self::Wed => "Wednesday",
            Self::Thu => "Thursday",
            Self::Fri => "Friday",
            Self::Sat => "Saturday",
            Self::Sun => "Sunday",
        })
    }
}

impl MaintenanceWindow {
    /// The maximum duration of a window.
    pub const MAX_DURATION: Span = Span::from_secs(WEEK_S);

    /// The Unix time at which the window next opens, or `None` if it is open now.
    #[must_use]
    pub fn next_opening_s(&self, now_s: u64) -> Option<u64> {
        let now = self.second_of_week(now_s);
        let days = match self.days.as_slice() {
            [] => &Weekday::ALL[..],
            days => days,
        };
        let starts = days.iter().map(|day| *day as u64 * DAY_S + self.start_s());
        // The seconds since the last opening on each of these days.
        let since = starts.map(|start| (now + WEEK_S - start) % WEEK_S);
        let is_open = since.clone().any(|since| since < self.duration.0.as_secs());
        let wait = since.map(|since| WEEK_S - since).min();
        wait.filter(|_| !is_open).map(|wait| now_s + wait)
    }

    /// Formats the time at which the window opens: `on Saturday at 02:00 UTC`.
    #[must_use]
    pub fn format_opening(&self, opens_s: u64) -> String {
        let day = Weekday::ALL[(self.second_of_week(opens_s) / DAY_S) as usize];
        let (start, offset) = (self.start, self.utc_offset);
        if is_utc(&offset) {
            format!("on {day} at {start} UTC")
        } else {
            format!("on {day} at {start} (UTC{offset})")
        }
    }

    fn start_s(&self) -> u64 {
        u64::from(self.start.0) * 60
    }

    /// Seconds since Monday, 00:00, in the window's time zone.
    fn second_of_week(&self, now_s: u64) -> u64 {
        // The Unix epoch was a Thursday.
        let since_monday = now_s % WEEK_S + 3 * DAY_S;
        let offset_s = i64::from(self.utc_offset.0) * 60;
        (since_monday + WEEK_S).wrapping_add_signed(offset_s) % WEEK_S
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(days: &[Weekday], start: &str, duration: &str, offset: &str) -> MaintenanceWindow {
        MaintenanceWindow {
            days: days.to_vec(),
            start: start.parse().unwrap(),
            duration: duration.parse().unwrap(),
            utc_offset: offset.parse().unwrap(),
        }
    }

    /// Saturday, 2026-11-21, 00:00 UTC.
    const SATURDAY: u64 = 1_795_219_200;
    const HOUR: u64 = 3_600;

    #[test]
    fn window_opens_on_its_days() {
        let weekly = window(&[Weekday::Sat], "02:00", "4h", "+00:00");
        for (hour, opens) in [
            (0, Some(2)),
            (2, None),
            (5, None),
            (6, Some(7 * 24 + 2)),
            (7 * 24 + 3, None),
        ] {
            let found = weekly.next_opening_s(SATURDAY + hour * HOUR);
            assert_eq!(found, opens.map(|at| SATURDAY + at * HOUR), "{hour}");
        }
        assert_eq!(
            weekly.format_opening(SATURDAY + 2 * HOUR),
            "on Saturday at 02:00 UTC"
        );

        // A daily window that spans midnight.
        let daily = window(&[], "22:00", "3h", "+00:00");
        assert_eq!(daily.next_opening_s(SATURDAY), None);
        let evening = SATURDAY + 22 * HOUR;
        assert_eq!(daily.next_opening_s(SATURDAY + HOUR), Some(evening));
    }

    #[test]
    fn window_uses_its_utc_offset() {
        // 01:00 on Saturday in India is 19:30 on Friday in UTC.
        let india = window(&[Weekday::Sat], "01:00", "1h", "+05:30");
        let opens = SATURDAY - 9 * HOUR / 2;
        assert_eq!(india.next_opening_s(opens - 1), Some(opens));
        assert_eq!(india.next_opening_s(opens), None);
        assert_eq!(
            india.format_opening(opens),
            "on Saturday at 01:00 (UTC+05:30)"
        );
        let west = window(&[Weekday::Fri], "20:00", "1h", "-08:00");
        assert_eq!(west.next_opening_s(SATURDAY), Some(SATURDAY + 4 * HOUR));
    }
}
