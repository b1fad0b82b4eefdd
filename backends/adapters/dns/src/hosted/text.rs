//! Texts of TXT records and names in a zone, as most providers write them.

use super::HostedZone;

/// The longest string in a TXT record (RFC 1035, section 3.3).
const STRING_MAX: usize = 255;

/// A text in quotes, in as many strings as it needs: `"..." "..."`. For texts without quotes,
/// backslashes and letters beyond ASCII.
#[must_use]
pub fn quoted(text: &str) -> String {
    let parts = text.as_bytes().chunks(STRING_MAX);
    let parts = parts.map(|part| format!("\"{}\"", String::from_utf8_lossy(part)));
    parts.collect::<Vec<_>>().join(" ")
}

/// The text of such strings; the value itself if it has no quotes.
#[must_use]
pub fn unquoted(value: &str) -> String {
    let inner = value.trim().strip_prefix('"');
    match inner.and_then(|inner| inner.strip_suffix('"')) {
        Some(inner) => inner.replace("\" \"", ""),
        None => value.to_owned(),
    }
}

/// A whole name as one of its zone: `www`, and `@` for the zone itself.
pub(super) fn relative_name<'a>(name: &'a str, zone: &HostedZone) -> &'a str {
    let above = name.strip_suffix(zone.name.as_str());
    above.map_or(name, |above| match above.strip_suffix('.') {
        Some(relative) => relative,
        None => "@",
    })
}

/// The whole name, in lower case.
pub(super) fn whole_name(relative: &str, zone: &HostedZone) -> String {
    match relative {
        "@" | "" => zone.name.clone(),
        _ => format!("{}.{}", relative.to_ascii_lowercase(), zone.name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_survive_their_zone() {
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
            assert_eq!(whole_name(relative, &zone), whole);
        }
    }

    #[test]
    fn texts_survive_their_quotes() {
        assert_eq!(quoted("a=b c=d"), "\"a=b c=d\"");
        let long = "a".repeat(600);
        assert_eq!(quoted(&long).matches('"').count(), 6);
        for text in ["a=b c=d", "a", &long] {
            assert_eq!(unquoted(&quoted(text)), text);
        }
        assert_eq!(unquoted("plain"), "plain");
    }
}
