//! Numbers as some countries write them: with a decimal comma, or with a point as the thousands separator.
//!
//! Manifests use a decimal point and no thousands separator. The intended value is never guessed: the fix lists how to
//! write each interpretation.

use crate::yaml::quote;

/// Returns the suggested correction for a number with a comma, such as `1,5`. Returns `None` for all other text.
pub(crate) fn comma_fix(text: &str) -> Option<String> {
    let (whole, tail, unit) = split_number(text, ',')?;
    Some(fix(whole, tail, unit))
}

/// Returns the suggested correction for a number whose point may be a thousands separator, such as `1.000`. Only a
/// number with a trailing 0 is ambiguous; `1.125` is taken as a fraction.
pub(crate) fn thousands_fix(text: &str) -> Option<String> {
    let (whole, tail, unit) = split_number(text, '.')?;
    (may_be_thousands(whole, tail) && tail.ends_with('0')).then(|| fix(whole, tail, unit))
}

/// Returns the digits before (`whole`) and after (`tail`) a number's only separator, and its unit.
fn split_number(text: &str, separator: char) -> Option<(&str, &str, &str)> {
    let (whole, rest) = text.trim().split_once(separator)?;
    let end = rest.find(|c: char| !c.is_ascii_digit());
    let (tail, unit) = rest.split_at(end.unwrap_or(rest.len()));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    (digits(whole) && digits(tail) && !unit.contains(['.', ','])).then_some((whole, tail, unit))
}

fn may_be_thousands(whole: &str, tail: &str) -> bool {
    tail.len() == 3 && whole.len() <= 3 && !whole.starts_with('0')
}

fn fix(whole: &str, tail: &str, unit: &str) -> String {
    let digits = tail.trim_end_matches('0');
    let point = if digits.is_empty() { "" } else { "." };
    let fraction = quote(&format!("{whole}{point}{digits}{unit}"));
    if may_be_thousands(whole, tail) {
        let thousands = quote(&format!("{whole}{tail}{unit}"));
        format!("write {thousands}, or {fraction} if you mean that")
    } else {
        format!("write {fraction}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comma_fix_names_each_meaning() {
        for (text, fix) in [
            ("1,5", Some("write `1.5`")),
            ("0,250Gi", Some("write `0.25Gi`")),
            ("1,000/s", Some("write `1000/s`, or `1/s` if you mean that")),
            ("1,250", Some("write `1250`, or `1.25` if you mean that")),
            ("1.5", None),
            ("a,5", None),
            ("1,", None),
            ("1,000,000", None),
        ] {
            assert_eq!(comma_fix(text).as_deref(), fix, "{text}");
        }
    }

    #[test]
    fn thousands_fix_leaves_fractions_alone() {
        for (text, fix) in [
            ("1.000/s", Some("write `1000/s`, or `1/s` if you mean that")),
            ("12.500", Some("write `12500`, or `12.5` if you mean that")),
            ("1.125", None),
            ("0.500", None),
            ("1.50", None),
            ("1000.000", None),
            ("10.244.0.0/16", None),
        ] {
            assert_eq!(thousands_fix(text).as_deref(), fix, "{text}");
        }
    }
}
