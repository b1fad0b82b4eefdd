//! Formats dates for display, in UTC.

use jiff::Timestamp;

/// Formats milliseconds since the Unix epoch to the minute, such as `2026-11-22 08:15 UTC`.
pub(crate) fn format_minute(ms: u64) -> String {
    timestamp(ms).strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// Returns today's date, such as `2026-11-22`.
pub(crate) fn today() -> String {
    Timestamp::now().strftime("%Y-%m-%d").to_string()
}

/// Converts milliseconds since the Unix epoch, saturating at the largest timestamp.
fn timestamp(ms: u64) -> Timestamp {
    i64::try_from(ms).map_or(Timestamp::MAX, |ms| {
        Timestamp::from_millisecond(ms).unwrap_or(Timestamp::MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected texts come from `date --utc --date=@SECONDS`.
    #[test]
    fn minute_matches_the_date_command() {
        for (seconds, text) in [
            (0, "1970-01-01 00:00 UTC"),
            (951_782_399, "2000-02-28 23:59 UTC"),
            (951_868_799, "2000-02-29 23:59 UTC"),
            (951_868_800, "2000-03-01 00:00 UTC"),
            (1_798_761_599, "2026-12-31 23:59 UTC"),
            (1_798_761_600, "2027-01-01 00:00 UTC"),
            (4_107_542_400, "2100-03-01 00:00 UTC"),
        ] {
            assert_eq!(format_minute(seconds * 1_000), text, "{seconds}");
        }
    }
}
