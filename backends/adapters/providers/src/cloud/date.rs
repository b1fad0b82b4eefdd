//! Checks whether a date from a vendor is in the past.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

/// Returns whether the day of an RFC 3339 date has passed in UTC. Returns false for a malformed date.
#[must_use]
pub fn is_past(date: &str) -> bool {
    let day = date.get(..10).and_then(|day| day.parse::<Date>().ok());
    day.is_some_and(|day| day < Timestamp::now().to_zoned(TimeZone::UTC).date())
}

#[cfg(test)]
mod tests {
    use super::is_past;

    #[test]
    fn is_past_reads_rfc_3339() {
        assert!(is_past("2024-02-29T12:00:00+00:00") && is_past("2024-02-29"));
        assert!(!is_past("9999-01-01T00:00:00Z"));
        assert!(!is_past("soon") && !is_past("2023-02-29"));
    }
}
