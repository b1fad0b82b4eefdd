//! Record sets as Route 53 has them. Addresses with health checks are one multivalue record set each, and count as
//! one record set here.

use crate::hosted::{HostedRecordSet, quoted, unquoted};
use quorate_vendor_http::http::{from_text, or_empty};
use quorate_vendor_http::xml::{XmlElement, element};
use serde::Deserialize;

/// How the identifiers of our multivalue record sets begin. The id of the health check follows.
const IDENTIFIER: &str = "quorate-";

/// The record sets of Route 53 for one of ours.
pub(super) fn record_sets(set: &HostedRecordSet) -> Vec<XmlElement> {
    if set.ids.is_empty() {
        return vec![record_set(set, &set.values, None)];
    }
    let checked = set.values.chunks(1).zip(&set.ids);
    checked
        .map(|(value, id)| record_set(set, value, Some(id)))
        .collect()
}

fn record_set(set: &HostedRecordSet, values: &[String], check: Option<&str>) -> XmlElement {
    let records = values.iter().map(|value| {
        let value = match set.kind.as_str() {
            "TXT" => quoted(value),
            _ => value.clone(),
        };
        element("ResourceRecord").with_children([element("Value").with_text(value)])
    });
    element("ResourceRecordSet")
        .with_children([
            element("Name").with_text(&set.name),
            element("Type").with_text(&set.kind),
        ])
        .with_children(
            check.map(|id| element("SetIdentifier").with_text(format!("{IDENTIFIER}{id}"))),
        )
        .with_children(check.map(|_| element("MultiValueAnswer").with_text(true)))
        .with_children([
            element("TTL").with_text(set.ttl_s),
            element("ResourceRecords").with_children(records),
        ])
        .with_children(check.map(|id| element("HealthCheckId").with_text(id)))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct RecordSet {
    name: String,
    #[serde(rename = "Type")]
    kind: String,
    set_identifier: Option<String>,
    /// An alias has neither this nor records.
    #[serde(rename = "TTL", default, deserialize_with = "from_text")]
    ttl: u32,
    #[serde(default, deserialize_with = "or_empty")]
    resource_records: Vec<Record>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Record {
    value: String,
}

/// The record sets of a list, which is sorted by name and type.
pub(super) fn read_all(found: &[RecordSet]) -> Vec<HostedRecordSet> {
    let mut sets: Vec<HostedRecordSet> = Vec::new();
    for body in found {
        let mut set = read(body);
        let identifier = body.set_identifier.as_deref();
        let check = identifier.and_then(|text| text.strip_prefix(IDENTIFIER));
        set.ids.extend(check.map(str::to_owned));
        let is_part_of = |last: &&mut HostedRecordSet| {
            check.is_some()
                && !last.ids.is_empty()
                && (&last.name, &last.kind) == (&set.name, &set.kind)
        };
        match sets.last_mut().filter(is_part_of) {
            Some(last) => {
                last.values.extend(set.values);
                last.ids.extend(set.ids);
            }
            None => sets.push(set),
        }
    }
    sets
}

fn read(shown: &RecordSet) -> HostedRecordSet {
    let values = shown
        .resource_records
        .iter()
        .map(|Record { value }| match shown.kind.as_str() {
            "TXT" => unquoted(value),
            _ => value.clone(),
        });
    HostedRecordSet {
        name: plain_name(&shown.name),
        kind: shown.kind.clone(),
        ttl_s: shown.ttl,
        values: values.collect(),
        ids: Vec::new(),
    }
}

/// In lower case, without a last dot. Route 53 writes an asterisk as `\052`.
pub(super) fn plain_name(name: &str) -> String {
    let name = name.trim_end_matches('.').replace("\\052", "*");
    name.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_vendor_http::http::typed;
    use serde_json::json;

    #[test]
    fn read_takes_names_and_texts_as_they_are_meant() {
        let record = json!({"Value": "\"a=b\" \"c\""});
        let body = json!({"Name": "\\052.Example.com.", "Type": "TXT", "TTL": "60",
            "ResourceRecords": [record]});
        let set = read(&typed(&body).unwrap());
        assert_eq!((set.name.as_str(), set.ttl_s), ("*.example.com", 60));
        assert_eq!(set.values, ["a=bc"]);
        let alias = json!({"Name": "a.", "Type": "A", "AliasTarget": {"DNSName": "b."}});
        assert_eq!(read(&typed(&alias).unwrap()).values, Vec::<String>::new());
    }
}
