//! The value of a TXT record: plain text, or strings in quotes as in a zone file.

use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::{RData, RecordType};

/// The longest string in a TXT record (RFC 1035, section 3.3).
const STRING_MAX: usize = 255;

/// Why a text is not the value of a TXT record. The message is the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum TxtError {
    #[error("write a string, or `\"\"` for an empty one")]
    Empty,
    #[error("write the text without quotes, or put each of its strings between two quotes")]
    Quotes,
}

/// Parses a TXT value. Unquoted text is one string, although a zone file would split it at spaces and end it at a
/// semicolon. Readers of SPF and DKIM join strings without spaces, so a long string can be split safely.
pub(super) fn parse(text: &str) -> Result<RData, TxtError> {
    let lines: Vec<&str> = text.trim().lines().map(str::trim).collect();
    let line = lines.join(" ");
    let is_quoted = |word: &str| word.trim_start_matches('(').starts_with('"');
    let strings = if line.split_whitespace().any(is_quoted) {
        quoted_strings(text.trim())?
    } else if line.is_empty() {
        return Err(TxtError::Empty);
    } else {
        vec![line.into_bytes()]
    };
    let mut parts: Vec<&[u8]> = Vec::new();
    for string in &strings {
        if string.is_empty() {
            parts.push(string)
        } else {
            parts.extend(string.chunks(STRING_MAX))
        }
    }
    Ok(RData::TXT(TXT::from_bytes(parts)))
}

fn quoted_strings(text: &str) -> Result<Vec<Vec<u8>>, TxtError> {
    // Programs that generate DKIM keys print the strings in parentheses.
    let inner = text.strip_prefix('(').and_then(|it| it.strip_suffix(')'));
    match RData::try_from_str(RecordType::TXT, inner.unwrap_or(text)) {
        Ok(RData::TXT(txt)) if !txt.txt_data.is_empty() => {
            Ok(txt.txt_data.iter().map(|one| one.to_vec()).collect())
        }
        _ => Err(TxtError::Quotes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{from_lines, load};

    /// The strings that the server has for this value in a file.
    fn served(value: &str) -> Vec<String> {
        let mut file = from_lines("example.test", &[], &["t TXT x".to_owned()]).unwrap();
        file.zones[0].records[0].values = vec![value.to_owned()];
        let (_, zones) = load(&serde_json::to_vec(&file).unwrap()).unwrap();
        let mut nodes = zones.zones.values().flat_map(|zone| zone.nodes.values());
        let set = nodes.find_map(|node| node.sets.get(&RecordType::TXT));
        let RData::TXT(txt) = &set.unwrap().members[0].data else {
            panic!("the set has another type");
        };
        let strings = txt.txt_data.iter();
        strings
            .map(|one| String::from_utf8_lossy(one).into_owned())
            .collect()
    }

    #[test]
    fn text_without_quotes_is_served_as_it_is() {
        for text in [
            "v=spf1 include:_spf.example.net -all",
            "v=DMARC1; p=reject; rua=mailto:dmarc@example.test",
            "key=\"value\" (and more)",
        ] {
            assert_eq!(served(text), [text]);
        }
        assert_eq!(served("v=spf1 mx\n  -all\n"), ["v=spf1 mx -all"]);
    }

    #[test]
    fn quoted_strings_keep_their_meaning() {
        assert_eq!(served(r#""one two" "three""#), ["one two", "three"]);
        assert_eq!(served(r#"one "a \"b\"; c""#), ["one", "a \"b\"; c"]);
        assert_eq!(served(r#""""#), [""]);
        let printed = "( \"v=DKIM1; k=rsa; \"\n  \"p=MIIB\" )";
        assert_eq!(served(printed), ["v=DKIM1; k=rsa; ", "p=MIIB"]);
    }

    #[test]
    fn long_text_is_split() {
        let key = format!("v=DKIM1; k=rsa; p={}", "A".repeat(392));
        for value in [key.clone(), format!("\"{key}\"")] {
            assert_eq!(served(&value), [&key[..255], &key[255..]]);
        }
    }

    #[test]
    fn open_quote_and_empty_value_are_refused() {
        for text in ["\"v=spf1 -all", "", " \n"] {
            assert!(parse(text).is_err(), "{text:?}");
        }
    }
}
