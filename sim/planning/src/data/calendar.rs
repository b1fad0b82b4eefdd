//! The dates of rows, and their age. This module has no clock: today's date is an argument.
//!
//! The calendar arithmetic is our own, because a date library reads the clock, which `ci/checks/purity` bans here.

use super::DataDate;

impl DataDate {
    /// Parses `2026`, `2026-08` or `2026-08-03`. Returns `None` if the date does not exist.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let date = Self(text.to_owned());
        date.last_day().map(|_| date)
    }

    /// Parses the date of a timestamp such as `2019-06-02T18:45:00Z`, or a plain date.
    pub(super) fn of_time(text: &str) -> Option<Self> {
        let (day, time) = text.split_once('T').unwrap_or((text, "00:00:00Z"));
        let matches_format = |(at, c): (usize, char)| match at {
            2 | 5 => c == ':',
            8 => c == 'Z',
            _ => c.is_ascii_digit(),
        };
        let is_valid = time.len() == 9 && time.char_indices().all(matches_format);
        is_valid.then(|| Self::parse(day)).flatten()
    }

    /// Days from the last possible day of this date until `today`, so a month starts to age when it is over. Negative
    /// for a future date; `None` if either date is invalid.
    #[must_use]
    pub fn age_days(&self, today: &Self) -> Option<i64> {
        Some(today.last_day()? - self.last_day()?)
    }

    /// The last day of this date's year, month or day, in days since 1970-01-01. `None` if the date is invalid.
    fn last_day(&self) -> Option<i64> {
        let parts: Vec<&str> = self.0.split('-').collect();
        let widths = [4, 2, 2];
        let is_well_formed = parts.iter().zip(widths).all(|(part, width)| {
            part.len() == width && part.bytes().all(|byte| byte.is_ascii_digit())
        });
        if !is_well_formed || parts.len() > 3 {
            return None;
        }
        let number = |at: usize| parts.get(at).and_then(|part| part.parse::<i64>().ok());
        let year = number(0)?;
        let month = number(1).unwrap_or(12);
        if !(1..=12).contains(&month) {
            return None;
        }
        let length = month_length(year, month);
        let day = number(2).unwrap_or(length);
        (1..=length)
            .contains(&day)
            .then(|| days_from_civil(year, month, day))
    }
}

/// Shifts a date by `days`, which must be -1, 0 or 1.
pub(super) fn shift_day(day: &str, days: i64) -> Option<String> {
    let parts: Option<Vec<i64>> = day.split('-').map(|part| part.parse().ok()).collect();
    let [year, month, day] = parts?[..] else {
        return None;
    };
    let (year, month, day) = match (month, day + days) {
        (1, 0) => (year - 1, 12, 31),
        (_, 0) => (year, month - 1, month_length(year, month - 1)),
        (12, 32) => (year + 1, 1, 1),
        (_, day) if day > month_length(year, month) => (year, month + 1, 1),
        (_, day) => (year, month, day),
    };
    Some(format!("{year:04}-{month:02}-{day:02}"))
}

fn month_length(year: i64, month: i64) -> i64 {
    let (next_year, next_month) = if month == 12 {
        (year + 1, 1)
    } else {
        (year, month + 1)
    };
    days_from_civil(next_year, next_month, 1) - days_from_civil(year, month, 1)
}

/// Days since 1970-01-01, using Howard Hinnant's `days_from_civil` (howardhinnant.github.io/date_algorithms.html), in
/// which years start in March.
fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_days_counts_from_the_last_possible_day() {
        let age = |date: &str, today: &str| DataDate(date.into()).age_days(&DataDate(today.into()));
        assert_eq!(age("2026-11-20", "2026-11-22"), Some(2));
        assert_eq!(age("2026-10", "2026-11-22"), Some(22));
        assert_eq!(age("2025", "2026-11-22"), Some(326));
        assert_eq!(age("2024-02", "2024-03-01"), Some(1), "2024 is a leap year");
        assert_eq!(age("2026", "2026-11-22"), Some(-39), "the year is not over");
        assert_eq!(age("1970-01-01", "1970-01-02"), Some(1));
    }

    #[test]
    fn parse_refuses_days_that_do_not_exist() {
        for good in ["2026", "2026-08", "2026-08-03", "2024-02-29"] {
            assert!(DataDate::parse(good).is_some(), "{good}");
        }
        for bad in [
            "",
            "26",
            "2026-13",
            "2026-00",
            "2025-02-29",
            "2026-8-3",
            "2026-08-03-1",
        ] {
            assert_eq!(DataDate::parse(bad), None, "{bad}");
        }
        let day = DataDate::of_time("2019-06-02T18:45:00Z");
        assert_eq!(day, Some(DataDate("2019-06-02".into())));
        assert_eq!(DataDate::of_time("2019-06-02T18:45"), None);
        assert_eq!(
            DataDate::of_time("2020-03-03"),
            Some(DataDate("2020-03-03".into()))
        );
    }
}
