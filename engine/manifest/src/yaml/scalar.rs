//! The core schema of YAML 1.2 (section 10.3.2): which plain scalars are numbers, booleans or null.

use super::YamlStyle;

/// A typed scalar.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum YamlScalar<'t> {
    /// `null`, `~` or no text at all.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A whole number: decimal, octal (`0o17`) or hexadecimal (`0x1f`).
    Integer(i128),
    /// Any other number, including an integer beyond 128 bits.
    Float(f64),
    /// Everything else.
    Text(&'t str),
}

impl<'t> YamlScalar<'t> {
    /// Determines the type of `text` from its content and style.
    #[must_use]
    pub fn of(text: &'t str, style: YamlStyle) -> Self {
        if style == YamlStyle::Quoted {
            return Self::Text(text);
        }
        match text {
            "" | "~" | "null" | "Null" | "NULL" => return Self::Null,
            "true" | "True" | "TRUE" => return Self::Bool(true),
            "false" | "False" | "FALSE" => return Self::Bool(false),
            ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => {
                return Self::Float(f64::INFINITY);
            }
            "-.inf" | "-.Inf" | "-.INF" => return Self::Float(f64::NEG_INFINITY),
            ".nan" | ".NaN" | ".NAN" => return Self::Float(f64::NAN),
            _ => {}
        }
        integer(text)
            .or_else(|| float(text))
            .unwrap_or(Self::Text(text))
    }
}

/// How Helm and kubectl, which follow YAML 1.1, read an unquoted word, or `None` if the core schema agrees.
#[must_use]
pub fn in_yaml_1_1(text: &str) -> Option<YamlScalar<'static>> {
    match text {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            return Some(YamlScalar::Bool(true));
        }
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            return Some(YamlScalar::Bool(false));
        }
        _ => {}
    }
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if !unsigned.starts_with(|c: char| c.is_ascii_digit()) || unsigned.contains(['-', '+']) {
        return None;
    }
    let digits = unsigned.replace('_', "").to_ascii_lowercase();
    let (digits, radix) = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)]
        .into_iter()
        .find_map(|(prefix, radix)| Some((digits.strip_prefix(prefix)?, radix)))?;
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let number = YamlScalar::Integer(sign * i128::from(u64::from_str_radix(digits, radix).ok()?));
    (integer(text) != Some(number)).then_some(number)
}

fn integer(text: &str) -> Option<YamlScalar<'static>> {
    let parse = |digits: &str, base| {
        let valid = !digits.is_empty() && digits.chars().all(|c| c.is_digit(base));
        valid
            .then(|| i128::from_str_radix(digits, base).ok())
            .flatten()
    };
    if let Some(digits) = text.strip_prefix("0o") {
        return parse(digits, 8).map(YamlScalar::Integer);
    }
    if let Some(digits) = text.strip_prefix("0x") {
        return parse(digits, 16).map(YamlScalar::Integer);
    }
    let (negative, digits) = match text.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let number = parse(digits, 10)?;
    Some(YamlScalar::Integer(if negative { -number } else { number }))
}

/// `[-+]? ( \. [0-9]+ | [0-9]+ ( \. [0-9]* )? ) ( [eE] [-+]? [0-9]+ )?`
fn float(text: &str) -> Option<YamlScalar<'static>> {
    let is_digits = |t: &str| t.bytes().all(|b| b.is_ascii_digit());
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (unsigned, None),
    };
    if let Some(exponent) = exponent {
        let exponent = exponent.strip_prefix(['-', '+']).unwrap_or(exponent);
        if exponent.is_empty() || !is_digits(exponent) {
            return None;
        }
    }
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if !is_digits(whole) || !is_digits(fraction) || (whole.is_empty() && fraction.is_empty()) {
        return None;
    }
    text.parse().ok().map(YamlScalar::Float)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_words_follow_the_core_schema() {
        let plain = |text| YamlScalar::of(text, YamlStyle::Plain);
        for (text, number) in [("0", 0), ("-17", -17), ("+3", 3), ("010", 10), ("0o17", 15)] {
            assert_eq!(plain(text), YamlScalar::Integer(number), "{text}");
        }
        assert_eq!(plain("0x1F"), YamlScalar::Integer(31));
        for (text, number) in [("1.35", 1.35), (".5", 0.5), ("2.", 2.0), ("-1e3", -1000.0)] {
            assert_eq!(plain(text), YamlScalar::Float(number), "{text}");
        }
        for text in [
            "on", "off", "yes", "no", "y", "1.35.2", "0x", ".", "e3", "1_000", "-",
        ] {
            assert_eq!(plain(text), YamlScalar::Text(text));
        }
        for text in ["", "~", "null", "NULL"] {
            assert_eq!(plain(text), YamlScalar::Null);
        }
        assert_eq!(plain("True"), YamlScalar::Bool(true));
        assert_eq!(plain("-.inf"), YamlScalar::Float(f64::NEG_INFINITY));
    }

    #[test]
    fn yaml_1_1_has_more_booleans_and_numbers() {
        assert_eq!(in_yaml_1_1("Off"), Some(YamlScalar::Bool(false)));
        for (text, number) in [("0644", 420), ("1_000", 1000), ("0b11", 3), ("-0x1f", -31)] {
            assert_eq!(in_yaml_1_1(text), Some(YamlScalar::Integer(number)));
        }
        for text in ["oFF", "true", "0", "007", "08", "12", "0o17", "0-5", "1:30"] {
            assert_eq!(in_yaml_1_1(text), None, "{text}");
        }
    }

    #[test]
    fn quoted_scalars_are_text() {
        for text in ["1", "true", "", "~", "1.5"] {
            assert_eq!(
                YamlScalar::of(text, YamlStyle::Quoted),
                YamlScalar::Text(text)
            );
        }
    }
}
