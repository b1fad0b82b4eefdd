//! Times of day, UTC offsets and dates.

use super::{UnitError, unit_error};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

/// A time of day in minutes since midnight: `02:30`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct ClockTime(pub u32);

impl FromStr for ClockTime {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let minutes = minutes(text).map(Self);
        minutes.ok_or_else(|| unit_error(text, "a time of day", "`02:30`"))
    }
}

impl fmt::Display for ClockTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}:{:02}", self.0 / 60, self.0 % 60)
    }
}

/// How far clocks are ahead of UTC, in minutes: `+02:00`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct UtcOffset(pub i32);

impl FromStr for UtcOffset {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let (sign, rest) = match text.split_at_checked(1) {
            Some(("+", rest)) => (1, rest),
            Some(("-", rest)) => (-1, rest),
            _ => (0, text),
        };
        // Clocks are at most 14 hours ahead of UTC, and 12 behind.
        let offset = minutes(rest).map(|minutes| sign * minutes as i32);
        let offset = offset.filter(|offset| sign != 0 && (-720..=840).contains(offset));
        offset
            .map(Self)
            .ok_or_else(|| unit_error(text, "a UTC offset", "`+02:00`"))
    }
}

impl fmt::Display for UtcOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { '-' } else { '+' };
        write!(f, "{sign}{}", ClockTime(self.0.unsigned_abs()))
    }
}

/// Parses `HH:MM` into minutes since midnight.
fn minutes(text: &str) -> Option<u32> {
    let (hours, minutes) = text.split_once(':')?;
    let hours = digits(hours, 2).filter(|hours| *hours < 24)?;
    let minutes = digits(minutes, 2).filter(|minutes| *minutes < 60)?;
    Some(hours * 60 + minutes)
}

/// Parses a number with exactly `count` digits.
fn digits(text: &str, count: usize) -> Option<u32> {
    let is_valid = text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_valid)
}

/// A date and time in UTC, in seconds since the Unix epoch: `2027-03-14T09:30Z`, or `2027-03-14` for the start of that
/// day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Date(pub u64);

impl FromStr for Date {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let examples = "`2027-03-14` or `2027-03-14T09:30Z`";
        let seconds = parse_date(text).map(Self);
        seconds.ok_or_else(|| unit_error(text, "a date", examples))
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut days = self.0 / DAY_S;
        let (mut year, mut month) = (EPOCH_YEAR, 1);
        while days >= days_of_year(year) {
            days -= days_of_year(year);
            year += 1;
        }
        while days >= days_of_month(year, month) {
            days -= days_of_month(year, month);
            month += 1;
        }
        write!(f, "{year:04}-{month:02}-{:02}", days + 1)?;
        match self.0 % DAY_S / 60 {
            0 => Ok(()),
            minutes => write!(f, "T{}Z", ClockTime(minutes as u32)),
        }
    }
}

const DAY_S: u64 = 86_400;
const EPOCH_YEAR: u32 = 1970;

fn parse_date(text: &str) -> Option<u64> {
    let (date, minutes) = match text.split_once('T') {
        Some((date, time)) => (date, minutes(time.strip_suffix('Z')?)?),
        None => (text, 0),
    };
    let (year, rest) = date.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    let year = digits(year, 4).filter(|year| *year >= EPOCH_YEAR)?;
    let month = digits(month, 2).filter(|month| (1..=12).contains(month))?;
    let day = u64::from(digits(day, 2)?);
    if !(1..=days_of_month(year, month)).contains(&day) {
        return None;
    }
    let year_days: u64 = (EPOCH_YEAR..year).map(days_of_year).sum();
    let month_days: u64 = (1..month).map(|month| days_of_month(year, month)).sum();
    Some((year_days + month_days + day - 1) * DAY_S + u64::from(minutes) * 60)
}

fn days_of_year(year: u32) -> u64 {
    (1..=12).map(|month| days_of_month(year, month)).sum()
}

fn days_of_month(year: u32, month: u32) -> u64 {
    let leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    match month {
        2 if leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

macro_rules! clock_unit {
    ($type:ident, $name:literal, $example:literal, $pattern:literal) => {
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = String::deserialize(deserializer)?;
                text.parse().map_err(de::Error::custom)
            }
        }
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                $name.into()
            }
            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", "pattern": $pattern, "examples": [$example] })
            }
        }
    };
}

clock_unit!(
    ClockTime,
    "ClockTime",
    "02:30",
    r"^([01][0-9]|2[0-3]):[0-5][0-9]$"
);
clock_unit!(
    UtcOffset,
    "UtcOffset",
    "+02:00",
    r"^[+-](0[0-9]|1[0-4]):[0-5][0-9]$"
);
clock_unit!(
    Date,
    "Date",
    "2027-03-14",
    r"^[0-9]{4}-[0-9]{2}-[0-9]{2}(T([01][0-9]|2[0-3]):[0-5][0-9]Z)?$"
);
