//! Times as databases and logs write them: `2018-05-24 09:30:00Z`, `2018-05-24T11:30+02:00`.

use super::DataDate;
use super::calendar::shift_day;

/// Returns the date as written, and the time in UTC, such as `2018-05-24T09:30:00Z`. A time without a zone is taken as
/// UTC. `None` if the text is not a date with a time.
pub(super) fn day_and_utc(text: &str) -> Option<(String, String)> {
    let (day, time) = text.split_once(['T', 't', ' '])?;
    DataDate::parse(day).filter(|_| day.len() == 10)?;
    let time = time.trim_start();
    let end = time.find(|c: char| !c.is_ascii_digit() && c != ':' && c != '.');
    let (clock, zone) = time.split_at(end.unwrap_or(time.len()));
    let whole = clock.split_once('.').map_or(clock, |(whole, _)| whole);
    let parts: Vec<&str> = whole.split(':').collect();
    let (hour, minute, second) = match parts[..] {
        [hour, minute] => (hour, minute, "00"),
        [hour, minute, second] => (hour, minute, second),
        _ => return None,
    };
    let minutes =
        parse_below(hour, 24)? * 60 + parse_below(minute, 60)? - offset_minutes(zone.trim())?;
    let second = parse_below(second, 61)?;
    let utc_day = shift_day(day, minutes.div_euclid(1_440))?;
    let minutes = minutes.rem_euclid(1_440);
    let utc = format!(
        "{utc_day}T{:02}:{:02}:{second:02}Z",
        minutes / 60,
        minutes % 60
    );
    Some((day.to_owned(), utc))
}

/// Parses `Z`, `UTC`, `+02`, `+0200` or `-05:30`. Rejects names such as `CST`, which stand for several zones.
fn offset_minutes(zone: &str) -> Option<i64> {
    let zone = zone.to_ascii_uppercase();
    let zone = ["Z", "UTC", "GMT"]
        .iter()
        .fold(zone.as_str(), |rest, name| {
            rest.trim_start_matches(name).trim_end_matches(name).trim()
        });
    let (sign, digits) = match zone.split_at_checked(1) {
        None if zone.is_empty() => return Some(0),
        Some(("+", digits)) => (1, digits),
        Some(("-", digits)) => (-1, digits),
        _ => return None,
    };
    let (hours, minutes) = match digits.split_once(':') {
        Some(both) => both,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    Some(sign * (parse_below(hours, 24)? * 60 + parse_below(minutes, 60)?))
}

/// Parses a number of one or two digits that is less than `limit`.
fn parse_below(digits: &str, limit: i64) -> Option<i64> {
    let is_digits = digits.len() <= 2 && digits.bytes().all(|byte| byte.is_ascii_digit());
    digits
        .parse()
        .ok()
        .filter(|number| is_digits && *number < limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_become_utc() {
        for (text, utc) in [
            ("2018-05-24 09:30:00Z", "2018-05-24T09:30:00Z"),
            ("2018-05-24T09:30:00+00:00", "2018-05-24T09:30:00Z"),
            ("2018-05-24 09:30:00.123456+00", "2018-05-24T09:30:00Z"),
            ("2018-05-24 9:30", "2018-05-24T09:30:00Z"),
            ("2018-05-24 09:30:07 UTC", "2018-05-24T09:30:07Z"),
            ("2018-05-24 09:30:00 +0000 UTC", "2018-05-24T09:30:00Z"),
            ("2018-05-24 15:00:00 +0530", "2018-05-24T09:30:00Z"),
            ("2024-03-01T01:30:00+02:00", "2024-02-29T23:30:00Z"),
            ("2025-12-31 17:00:00-08:00", "2026-01-01T01:00:00Z"),
        ] {
            let expected = (text[..10].to_owned(), utc.to_owned());
            assert_eq!(day_and_utc(text), Some(expected), "{text}");
        }
        for other in [
            "2018-05-24",
            "2018-05 09:30",
            "2018-05-24 25:00",
            "2018-05-24 09:30 CST",
            "2018-05-24 9:30 PM",
            "2018-05-24 09:30 é",
        ] {
            assert_eq!(day_and_utc(other), None, "{other}");
        }
    }
}
