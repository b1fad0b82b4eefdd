//! Human-readable numbers: few digits, thousands separators, and powers of ten for very large or small values.

/// Formats four significant digits, but keeps all integer digits: `0.9987`, `12.5`, `1,234`, `2.5×10⁻⁷`.
pub(crate) fn number(value: f64) -> String {
    let magnitude = value.abs();
    if !value.is_finite() {
        return if value.is_nan() {
            "?"
        } else if value > 0.0 {
            "∞"
        } else {
            "−∞"
        }
        .to_owned();
    }
    if magnitude == 0.0 {
        return "0".to_owned();
    }
    if !(1e-4..1e12).contains(&magnitude) {
        return scientific(value);
    }
    let exponent = libm::floor(libm::log10(magnitude)) as i32;
    let decimals = usize::try_from(3 - exponent).unwrap_or_default();
    let text = format!("{magnitude:.decimals$}");
    let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
    let fraction = fraction.trim_end_matches('0');
    let sign = if value < 0.0 { "−" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{}{point}{fraction}", group_thousands(whole))
}

/// Formats the length of a bar, such as minutes or euros. A negligible amount becomes `< 0.001`.
pub(crate) fn amount(value: f64) -> String {
    if value > 0.0 && value < 1e-3 {
        "< 0.001".to_owned()
    } else {
        number(value)
    }
}

/// Formats `1234567` as `1,234,567`.
fn group_thousands(whole: &str) -> String {
    let mut out = String::new();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Formats a value as `2.5×10⁻⁷`, or as `10⁻⁷` if it is a power of ten.
fn scientific(value: f64) -> String {
    let text = format!("{value:.3e}").replace('-', "−");
    let (mantissa, exponent) = text.split_once('e').expect("scientific notation has an e");
    let mantissa = mantissa.trim_end_matches('0').trim_end_matches('.');
    let superscript_exponent: String = exponent.chars().map(superscript).collect();
    match mantissa {
        "1" => format!("10{superscript_exponent}"),
        "−1" => format!("−10{superscript_exponent}"),
        mantissa => format!("{mantissa}×10{superscript_exponent}"),
    }
}

fn superscript(c: char) -> char {
    match c {
        '1' => '¹',
        '2' => '²',
        '3' => '³',
        '−' => '⁻',
        digit => {
            let offset = digit
                .to_digit(10)
                .expect("an exponent has digits and a sign");
            char::from_u32(u32::from('⁰') + offset).expect("superscripts follow each other")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negligible_amount_has_no_power_of_ten() {
        assert_eq!([0.0, 2.275e-14, 0.5].map(amount), ["0", "< 0.001", "0.5"]);
    }

    #[test]
    fn number_has_four_digits_or_is_whole() {
        let cases = [
            (0.0, "0"),
            (1.0, "1"),
            (12.5, "12.5"),
            (0.998_74, "0.9987"),
            (1_234.0, "1,234"),
            (1_234_567.8, "1,234,568"),
            (-0.25, "−0.25"),
            (0.000_000_25, "2.5×10⁻⁷"),
            (1e-5, "10⁻⁵"),
            (3e14, "3×10¹⁴"),
            (-1e-9, "−10⁻⁹"),
            (999_999.96, "1,000,000"),
            (f64::INFINITY, "∞"),
            (f64::NAN, "?"),
        ];
        for (value, text) in cases {
            assert_eq!(number(value), text);
        }
    }
}
