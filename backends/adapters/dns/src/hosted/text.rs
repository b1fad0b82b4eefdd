//! Formats TXT values and zone-relative names as most providers expect them.

use super::HostedZone;

/// The maximum length of one string in a TXT record (RFC 1035, section 3.3).
const STRING_MAX: usize = 255;

/// Quotes a text, split into as many strings as needed: `"..." "..."`. The text must not contain quotes, backslashes or
/// non-ASCII characters.
#[must_use]
pub fn quoted(text: &str) -> String {
    let parts = text.as_bytes().chunks(STRING_MAX);
    let parts = parts.map(|part| format!("\"{}\"", String::from_utf8_lossy(part)));
    parts.collect::<Vec<_>>().join(" ")
}

/// The inverse of [`quoted`]. A value without quotes is returned unchanged.
#[must_use]
pub fn unquoted(value: &str) -> String {
    let inner = value.trim().strip_prefix('"');
    match inner.and_then(|inner| inner.strip_suffix('"')) {
        Some(inner) => inner.replace("\" \"", ""),
        None => value.to_owned(),
    }
}

/// Returns a name relative to its zone, such as `www`, or `@` for the zone apex.
pub(super) fn relative_name<'a>(name: &'a str, zone: &HostedZone) -> &'a str {
    let prefix = name.strip_suffix(zone.name.as_str());
    prefix.map_or(name, |prefix| match prefix.strip_suffix('.') {
        Some(relative) => relative,
        None => "@",
    })
}

/// Returns the fully qualified name, in lower case.
pub(super) fn absolute_name(relative: &str, zone: &HostedZone) -> String {
    match relative {
        "@" | "" => zone.name.clone(),
        _ => format!("{}.{}", relative.to_ascii_lowercase(), zone.name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_names_round_trip() {
        let zone = HostedZone {
            id: "1".to_owned(),
            name: "example.test".to_owned(),
        };
        let table = [
            ("example.test", "@"),
            ("www.example.test", "www"),
            ("*.shop.example.test", "*.shop"),
        ];
        for (whole, relative) in table {
            assert_eq!(relative_name(whole, &zone), relative);
            assert_eq!(absolute_name(relative, &zone), whole);
        }
    }

    #[test]
    fn quoted_texts_round_trip() {
        assert_eq!(quoted("a=b c=d"), "\"a=b c=d\"");
        let long = "a".repeat(600);
        assert_eq!(quoted(&long).matches('"').count(), 6);
        for text in ["a=b c=d", "a", &long] {
            assert_eq!(unquoted(&quoted(text)), text);
        }
        assert_eq!(unquoted("plain"), "plain");
    }
}
