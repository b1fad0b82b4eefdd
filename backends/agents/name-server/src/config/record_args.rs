//! Records in command line arguments: `www A 192.0.2.1 300`.

use super::{DnsConfig, RecordKind, RecordSetConfig, ZoneConfig};
use quorate_manifest::units::Duration;
use std::collections::BTreeMap;

const FORM: &str = "write it like `www A 192.0.2.1` or `www A 192.0.2.1 300`";

/// A `--record` argument that is not a valid record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("--record '{text}': {reason}")]
pub struct RecordArgumentError {
    text: String,
    reason: InvalidRecord,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum InvalidRecord {
    /// The record has fewer than three words.
    #[error("{FORM}")]
    Incomplete,
    #[error("`{0}` is not a supported record type; {FORM}")]
    Type(String),
    #[error("`{0}` is not a TTL; {FORM}")]
    Ttl(String),
}

/// Builds the configuration of one zone. Records with the same name and type become one record set with the lowest TTL.
///
/// # Errors
/// Returns the first error, with the expected form.
pub fn from_lines(
    zone: &str,
    servers: &[String],
    records: &[String],
) -> Result<DnsConfig, RecordArgumentError> {
    let mut sets: Vec<RecordSetConfig> = Vec::new();
    for text in records {
        let record = parse_record(text).map_err(|reason| RecordArgumentError {
            text: text.clone(),
            reason,
        })?;
        let same = |set: &&mut RecordSetConfig| {
            set.kind == record.kind && set.name.eq_ignore_ascii_case(&record.name)
        };
        match sets.iter_mut().find(same) {
            Some(set) => {
                set.ttl = [set.ttl, record.ttl].into_iter().flatten().min();
                set.values.extend(record.values);
            }
            None => sets.push(record),
        }
    }
    let zone = ZoneConfig {
        zone: zone.to_owned(),
        name_servers: servers.to_vec(),
        records: sets,
        ..ZoneConfig::default()
    };
    Ok(DnsConfig {
        zones: vec![zone],
        ..DnsConfig::default()
    })
}

fn parse_record(text: &str) -> Result<RecordSetConfig, InvalidRecord> {
    let (name, rest) = text
        .trim()
        .split_once(char::is_whitespace)
        .ok_or(InvalidRecord::Incomplete)?;
    let (kind, rest) = rest
        .trim()
        .split_once(char::is_whitespace)
        .ok_or(InvalidRecord::Incomplete)?;
    let kind: RecordKind = serde_json::from_value(kind.to_ascii_uppercase().into())
        .map_err(|_| InvalidRecord::Type(kind.to_owned()))?;
    let (value, ttl) = split_ttl(kind, rest.trim());
    let ttl = match ttl {
        None => None,
        Some(ttl) => Some(parse_ttl(ttl).ok_or_else(|| InvalidRecord::Ttl(ttl.to_owned()))?),
    };
    Ok(RecordSetConfig {
        name: name.to_owned(),
        kind,
        ttl,
        values: vec![value.to_owned()],
        check: None,
        labels: BTreeMap::new(),
    })
}

/// Splits the text into the value and the TTL that follows it.
fn split_ttl(kind: RecordKind, text: &str) -> (&str, Option<&str>) {
    let words = match kind {
        RecordKind::A | RecordKind::Aaaa | RecordKind::Cname => 1,
        RecordKind::Mx => 2,
        RecordKind::Caa => 3,
        RecordKind::Srv => 4,
        RecordKind::Txt => return split_quoted_text(text),
    };
    let ends = text
        .char_indices()
        .filter(|(at, c)| c.is_whitespace() && !text[..*at].ends_with(char::is_whitespace));
    match ends.map(|(at, _)| at).nth(words - 1) {
        Some(at) => (&text[..at], Some(text[at..].trim())),
        None => (text, None),
    }
}

/// Splits a TXT record into its value and the TTL after the last quote. Without quotes, the whole text is the value.
fn split_quoted_text(text: &str) -> (&str, Option<&str>) {
    match text.rfind('"') {
        Some(at) if !text[at + 1..].trim().is_empty() => {
            (&text[..=at], Some(text[at + 1..].trim()))
        }
        Some(_) | None => (text, None),
    }
}

/// Parses seconds, or a duration with a unit.
fn parse_ttl(text: &str) -> Option<Duration> {
    let is_seconds = text.bytes().all(|byte| byte.is_ascii_digit());
    let text = if is_seconds {
        format!("{text}s")
    } else {
        text.to_owned()
    };
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn from_lines_groups_values_into_record_sets() {
        let lines = [
            "www A 192.0.2.1",
            "WWW a   192.0.2.2   300",
            "www AAAA 2001:db8::1 5m",
            "@ MX 10 mail.example.test 60",
            "t TXT \"one two\" \"three\" 7",
            "_s._tcp SRV 0 5 443 www",
        ];
        let lines: Vec<_> = lines.iter().map(|&line| line.to_owned()).collect();
        let file = from_lines("example.test", &["ns1.example.test".to_owned()], &lines).unwrap();
        let sets = &file.zones[0].records;
        let shown: Vec<_> = sets
            .iter()
            .map(|set| {
                (
                    set.name.as_str(),
                    set.values.join(" | "),
                    set.ttl.map(|t| t.to_string()),
                )
            })
            .collect();
        let shown: Vec<_> = shown
            .iter()
            .map(|(n, v, t)| (*n, v.as_str(), t.as_deref()))
            .collect();
        let expected = [
            ("www", "192.0.2.1 | 192.0.2.2", Some("5m")),
            ("www", "2001:db8::1", Some("5m")),
            ("@", "10 mail.example.test", Some("1m")),
            ("t", "\"one two\" \"three\"", Some("7s")),
            ("_s._tcp", "0 5 443 www", None),
        ];
        assert_eq!(shown, expected);
        assert!(super::super::build(&file).is_ok());
    }

    #[test]
    fn from_lines_names_the_wrong_record() {
        let cases = [
            ("www", "write it like"),
            ("www NS ns1", "`NS` is not a supported record type"),
            ("www A 192.0.2.1 soon", "`soon` is not a TTL"),
        ];
        for (line, expected) in cases {
            let refused = from_lines("example.test", &[], &[line.to_owned()]).unwrap_err();
            let refused = refused.to_string();
            assert!(
                refused.contains(expected) && refused.contains(line),
                "{refused}"
            );
        }
    }
}
