//! Units as people write them in manifests and scenarios: `60s`, `512Mi`, `500m`, `50/s`, `99.95%`.
//!
//! Each unit is stored as an integer.

mod cidr;
mod clock;
mod money;
mod port_range;
#[cfg(test)]
mod tests;

pub use cidr::Cidr;
pub use clock::{ClockTime, Date, UtcOffset};
pub use money::{Money, MoneyCurrency};
pub use port_range::PortRange;

use crate::decimal::comma_fix;
use crate::time::Span;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

/// The error for text that cannot be parsed as a unit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}: {fix}")]
pub struct UnitError {
    /// What is wrong with the text.
    pub message: String,
    /// What to write instead.
    pub fix: String,
}

fn unit_error(text: &str, what: &str, example: &str) -> UnitError {
    let quoted = crate::yaml::quote(text);
    if let Some(fix) = comma_fix(text) {
        let message = format!("{quoted} has a comma, not a decimal point");
        return UnitError { message, fix };
    }
    UnitError {
        message: format!("{quoted} is not {what}"),
        fix: format!("write it like {example}"),
    }
}

/// Splits `12.5ms` into its number and its suffix.
fn split(text: &str) -> Option<(f64, &str)> {
    let at = text
        .find(|c: char| !(c.is_ascii_digit() || c == '.'))
        .unwrap_or(text.len());
    let number: f64 = text[..at].parse().ok()?;
    (number.is_finite()).then_some((number, text[at..].trim()))
}

/// Rounds to the nearest integer, because `4.1s` times a billion is slightly less than 4,100,000,000.
fn round(number: f64) -> u64 {
    libm::round(number) as u64
}

/// A length of time: `250ms`, `60s`, `5m`, `2h`, `1h30m`, or `0`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Duration(pub Span);

impl FromStr for Duration {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let fail = || unit_error(text, "a duration", "`250ms`, `60s`, `5m`, `1h30m`");
        let mut rest = text.trim();
        let mut total = 0u64;
        if rest.is_empty() {
            return Err(fail());
        }
        while !rest.is_empty() {
            let unit_start = rest.find(|c: char| !(c.is_ascii_digit() || c == '.'));
            let at = unit_start.unwrap_or(rest.len());
            let (number, unit) = rest.split_at(at);
            let end = unit
                .find(|c: char| c.is_ascii_digit())
                .unwrap_or(unit.len());
            let number: f64 = number.parse().map_err(|_| fail())?;
            let factor = match unit[..end].trim() {
                "ns" => 1.0,
                "us" => 1e3,
                "ms" => 1e6,
                "s" => 1e9,
                "m" => 60e9,
                "h" => 3_600e9,
                "d" => 86_400e9,
                "" if number == 0.0 => 1.0,
                _ => return Err(fail()),
            };
            total = total.saturating_add(round(number * factor));
            rest = &unit[end..];
        }
        Ok(Self(Span(total)))
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ns = self.0.0;
        let units = [
            (86_400_000_000_000, "d"),
            (3_600_000_000_000, "h"),
            (60_000_000_000, "m"),
        ];
        for (size, unit) in units
            .into_iter()
            .chain([(1_000_000_000, "s"), (1_000_000, "ms")])
        {
            if ns != 0 && ns.is_multiple_of(size) {
                return write!(f, "{}{unit}", ns / size);
            }
        }
        if ns == 0 {
            f.write_str("0s")
        } else {
            write!(f, "{ns}ns")
        }
    }
}

/// CPU in millicores: `500m`, `2`, `0.5`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Cpu(pub u64);

impl FromStr for Cpu {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        match split(text.trim()) {
            Some((n, "m")) => Ok(Self(round(n))),
            Some((n, "")) => Ok(Self(round(n * 1_000.0))),
            _ => Err(unit_error(text, "a CPU quantity", "`500m` or `2`")),
        }
    }
}

impl fmt::Display for Cpu {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_multiple_of(1_000) {
            write!(f, "{}", self.0 / 1_000)
        } else {
            write!(f, "{}m", self.0)
        }
    }
}

/// An amount of memory or disk in bytes: `512Mi`, `100Gi`, `1T`, `4096`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Bytes(pub u64);

const BYTE_UNITS: [(&str, u64); 9] = [
    ("Ti", 1 << 40),
    ("T", 1_000_000_000_000),
    ("Gi", 1 << 30),
    ("G", 1_000_000_000),
    ("Mi", 1 << 20),
    ("M", 1_000_000),
    ("Ki", 1 << 10),
    ("k", 1_000),
    ("", 1),
];

impl FromStr for Bytes {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let fail = || unit_error(text, "an amount of bytes", "`512Mi` or `100Gi`");
        let (n, unit) = split(text.trim()).ok_or_else(fail)?;
        let (_, size) = BYTE_UNITS
            .iter()
            .find(|(name, _)| *name == unit)
            .ok_or_else(fail)?;
        Ok(Self(round(n * *size as f64)))
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fits = |(_, size): &&(&str, u64)| self.0 != 0 && self.0.is_multiple_of(*size);
        let (unit, size) = BYTE_UNITS.iter().find(fits).unwrap_or(&("", 1));
        write!(f, "{}{unit}", self.0 / size)
    }
}

/// A rate in thousandths per second: `50/s`, `3/m`, `0.5/s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Rate(pub u64);

impl FromStr for Rate {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        let thousandths = match split(text.trim()) {
            Some((n, "/s")) => n * 1_000.0,
            Some((n, "/m")) => n * 1_000.0 / 60.0,
            Some((n, "/h")) => n * 1_000.0 / 3_600.0,
            _ => return Err(unit_error(text, "a rate", "`50/s` or `3/m`")),
        };
        Ok(Self(round(thousandths)))
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", self.0 as f64 / 1_000.0)
    }
}

/// A share in millionths: `99.95%` is 999,500.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Percent(pub u64);

impl Percent {
    /// Returns the share as a number from 0 to 1.
    #[must_use]
    pub fn fraction(self) -> f64 {
        self.0 as f64 / 1e6
    }
}

impl FromStr for Percent {
    type Err = UnitError;
    fn from_str(text: &str) -> Result<Self, UnitError> {
        match split(text.trim()) {
            Some((n, "%")) if n <= 100.0 => Ok(Self(round(n * 10_000.0))),
            _ => Err(unit_error(text, "a percentage up to 100%", "`99.95%`")),
        }
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0 as f64 / 10_000.0)
    }
}

/// A scalar that YAML may provide as text or as a bare number.
#[derive(Deserialize)]
#[serde(untagged)]
enum Scalar {
    Text(String),
    Whole(u64),
    Float(f64),
}

macro_rules! unit {
    ($type:ident, $name:literal, $example:literal, $pattern:literal, $types:tt) => {
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = match Scalar::deserialize(deserializer)? {
                    Scalar::Text(text) => text,
                    Scalar::Whole(n) => n.to_string(),
                    Scalar::Float(n) => n.to_string(),
                };
                text.parse().map_err(de::Error::custom)
            }
        }
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                $name.into()
            }
            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": $types, "pattern": $pattern, "examples": [$example] })
            }
        }
    };
}

unit!(
    Duration,
    "Duration",
    "60s",
    r"^(0|([0-9.]+(ns|us|ms|s|m|h|d))+)$",
    ["string", "integer"]
);
unit!(Cpu, "Cpu", "500m", r"^[0-9.]+m?$", ["string", "number"]);
unit!(
    Bytes,
    "Bytes",
    "100Gi",
    r"^[0-9.]+([KMGT]i|[kMGT])?$",
    ["string", "integer"]
);
unit!(Rate, "Rate", "50/s", r"^[0-9.]+/[smh]$", "string");
unit!(Percent, "Percent", "99.95%", r"^[0-9.]+%$", "string");
unit!(Money, "Money", "50 EUR", r"^[0-9.]+ ?(EUR|USD)$", "string");
