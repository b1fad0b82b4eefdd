//! Converts to and from Route 53's record sets. Route 53 stores each health-checked address as a separate multivalue
//! record set; this module presents them as one set.

use crate::hosted::{HostedRecordSet, quoted, unquoted};
use quorate_vendor_http::http::{from_text, or_empty};
use quorate_vendor_http::xml::{XmlElement, element};
use serde::Deserialize;

/// The prefix of our multivalue record sets' identifiers. The ID of the health check follows it.
const IDENTIFIER_PREFIX: &str = "quorate-";

/// Converts one of our record sets to Route 53's record sets.
pub(super) fn to_elements(set: &HostedRecordSet) -> Vec<XmlElement> {
    if set.ids.is_empty() {
        return vec![to_element(set, &set.values, None)];
    }
    let checked = set.values.chunks(1).zip(&set.ids);
    checked
        .map(|(value, id)| to_element(set, value, Some(id)))
        .collect()
}

fn to_element(set: &HostedRecordSet, values: &[String], check_id: Option<&str>) -> XmlElement {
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
            check_id
                .map(|id| element("SetIdentifier").with_text(format!("{IDENTIFIER_PREFIX}{id}"))),
        )
        .with_children(check_id.map(|_| element("MultiValueAnswer").with_text(true)))
        .with_children([
            element("TTL").with_text(set.ttl_s),
            element("ResourceRecords").with_children(records),
        ])
        .with_children(check_id.map(|id| element("HealthCheckId").with_text(id)))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct RecordSet {
    name: String,
    #[serde(rename = "Type")]
    kind: String,
    set_identifier: Option<String>,
    /// An alias has neither a TTL nor records.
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

/// Converts a list from Route 53, which is sorted by name and type, to our record sets.
pub(super) fn read_all(listed: &[RecordSet]) -> Vec<HostedRecordSet> {
    let mut sets: Vec<HostedRecordSet> = Vec::new();
    for body in listed {
        let mut set = read(body);
        let identifier = body.set_identifier.as_deref();
        let check_id = identifier.and_then(|text| text.strip_prefix(IDENTIFIER_PREFIX));
        set.ids.extend(check_id.map(str::to_owned));
        let is_part_of = |last: &&mut HostedRecordSet| {
            check_id.is_some()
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

fn read(body: &RecordSet) -> HostedRecordSet {
    let values = body
        .resource_records
        .iter()
        .map(|Record { value }| match body.kind.as_str() {
            "TXT" => unquoted(value),
            _ => value.clone(),
        });
    HostedRecordSet {
        name: normalize_name(&body.name),
        kind: body.kind.clone(),
        ttl_s: body.ttl,
        values: values.collect(),
        ids: Vec::new(),
    }
}

/// Converts a name to lower case without a trailing dot. Route 53 writes an asterisk as `\052`.
pub(super) fn normalize_name(name: &str) -> String {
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
