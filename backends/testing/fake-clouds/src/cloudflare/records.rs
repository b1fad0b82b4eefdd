//! The DNS records of a zone: single requests, and atomic batches.

use super::responses::{CloudflareRefusal, CloudflareResult, paginate, success};
use super::{DnsZone, FakeCloudflare, format_id, parse_id};
use crate::wire::{VendorRequest, VendorResponse};
use quorate_manifest::time::Time;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The default page size of a list of records.
const RECORDS_PER_PAGE: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DnsRecord {
    /// The fully qualified name.
    pub(super) name: String,
    kind: String,
    content: String,
    ttl: u64,
    comment: Value,
    created_on: String,
    modified_on: String,
}

impl DnsRecord {
    /// Builds a record from a request's fields; missing fields come from `old`. `now` is formatted as in responses.
    fn read(zone: &str, now: &str, fields: &Value, old: Option<&Self>) -> CloudflareResult<Self> {
        let text = |field: &str, previous: Option<&String>| {
            let given = fields[field].as_str().map(str::to_owned);
            let why = format!("DNS Validation Error: {field} is required.");
            let found = given.or_else(|| previous.cloned());
            found.ok_or_else(|| CloudflareRefusal::new(400, 1004, why))
        };
        let mut name = text("name", old.map(|old| &old.name))?.to_ascii_lowercase();
        if name == "@" {
            zone.clone_into(&mut name);
        } else if name != zone && !name.ends_with(&format!(".{zone}")) {
            name = format!("{name}.{zone}");
        }
        let ttl = fields["ttl"].as_u64();
        let comment = fields.get("comment").or(old.map(|old| &old.comment));
        let record = Self {
            name,
            kind: text("type", old.map(|old| &old.kind))?,
            content: text("content", old.map(|old| &old.content))?,
            ttl: ttl.unwrap_or_else(|| old.map_or(1, |old| old.ttl)),
            comment: comment.cloned().unwrap_or_default(),
            created_on: now.to_owned(),
            modified_on: now.to_owned(),
        };
        let is_valid = match record.kind.as_str() {
            "A" => record.content.parse::<std::net::Ipv4Addr>().is_ok(),
            "AAAA" => record.content.parse::<std::net::Ipv6Addr>().is_ok(),
            _ => !record.content.is_empty(),
        };
        if !is_valid {
            let why = format!("Content for {} record is invalid.", record.kind);
            return Err(CloudflareRefusal::new(400, 9005, why));
        }
        // A TTL of 1 means "automatic".
        if record.ttl != 1 && !(60..=86_400).contains(&record.ttl) {
            let why = "TTL must be between 60 and 86400 seconds, or 1 for Automatic.";
            return Err(CloudflareRefusal::new(400, 9021, why));
        }
        Ok(record)
    }

    fn to_json(&self, id: u64) -> Value {
        let proxiable = ["A", "AAAA", "CNAME"].contains(&self.kind.as_str());
        json!({
            "id": format_id(id),
            "name": self.name,
            "type": self.kind,
            "content": self.content,
            "ttl": self.ttl,
            "proxied": false,
            "proxiable": proxiable,
            "comment": self.comment,
            "tags": [],
            "settings": {},
            "meta": {},
            "created_on": self.created_on,
            "modified_on": self.modified_on,
        })
    }

    fn is_duplicate_of(&self, other: &Self) -> bool {
        (&self.name, &self.kind, &self.content) == (&other.name, &other.kind, &other.content)
    }
}

/// Changes to one zone, which are committed only if all of them succeed.
struct ZoneChanges<'a> {
    zone: &'a str,
    now: String,
    records: BTreeMap<u64, DnsRecord>,
    last_id: u64,
    /// The names of the new records.
    created_names: Vec<String>,
}

impl ZoneChanges<'_> {
    fn find(&self, id: &Value) -> CloudflareResult<u64> {
        let id = id.as_str().and_then(parse_id);
        let known = id.filter(|id| self.records.contains_key(id));
        known.ok_or_else(|| CloudflareRefusal::new(404, 81_044, "Record does not exist."))
    }

    fn delete(&mut self, id: &Value) -> CloudflareResult<Value> {
        let id = self.find(id)?;
        self.records.remove(&id);
        Ok(json!({"id": format_id(id)}))
    }

    /// Updates a record. With `replace` (PUT), omitted fields are not copied from the existing record.
    fn change(&mut self, id: &Value, fields: &Value, replace: bool) -> CloudflareResult<Value> {
        let id = self.find(id)?;
        let old = &self.records[&id];
        let base = Some(old).filter(|_| !replace);
        let mut record = DnsRecord::read(self.zone, &self.now, fields, base)?;
        record.created_on.clone_from(&old.created_on);
        self.put(id, record)
    }

    fn add(&mut self, fields: &Value) -> CloudflareResult<Value> {
        let record = DnsRecord::read(self.zone, &self.now, fields, None)?;
        self.last_id += 1;
        self.created_names.push(record.name.clone());
        self.put(self.last_id, record)
    }

    fn put(&mut self, id: u64, record: DnsRecord) -> CloudflareResult<Value> {
        let mut others = self.records.iter().filter(|(other, _)| **other != id);
        if others.any(|(_, other)| other.is_duplicate_of(&record)) {
            let why = "An identical record already exists.";
            return Err(CloudflareRefusal::new(400, 81_058, why));
        }
        let body = record.to_json(id);
        self.records.insert(id, record);
        Ok(body)
    }

    /// Applies a batch in the vendor's order: deletions, changes, then new records.
    fn batch(&mut self, body: &Value) -> CloudflareResult<Value> {
        let list = |name: &str| body[name].as_array().cloned().unwrap_or_default();
        let deletes: CloudflareResult<Vec<_>> = list("deletes")
            .iter()
            .map(|entry| self.delete(&entry["id"]))
            .collect();
        let patches: CloudflareResult<Vec<_>> = list("patches")
            .iter()
            .map(|entry| self.change(&entry["id"], entry, false))
            .collect();
        let puts: CloudflareResult<Vec<_>> = list("puts")
            .iter()
            .map(|entry| self.change(&entry["id"], entry, true))
            .collect();
        let posts: CloudflareResult<Vec<_>> =
            list("posts").iter().map(|entry| self.add(entry)).collect();
        Ok(json!({"deletes": deletes?, "patches": patches?, "puts": puts?, "posts": posts?}))
    }
}

impl FakeCloudflare {
    pub(super) fn handle_records(
        &mut self,
        now: Time,
        request: &VendorRequest,
        zone_id: u64,
        segments: &[&str],
    ) -> CloudflareResult<VendorResponse> {
        let zone = &self.zones[&zone_id];
        if let ("GET", []) = (request.method.as_str(), segments) {
            return paginate(request, RECORDS_PER_PAGE, zone.matching(request));
        }
        let body: Value = match request.body.as_slice() {
            [] => Value::Null,
            bytes => serde_json::from_slice(bytes)
                .map_err(|_| CloudflareRefusal::new(400, 9207, "Failed to parse request body."))?,
        };
        let mut changes = ZoneChanges {
            zone: &zone.name,
            now: self.account.calendar.timestamp(now),
            records: zone.records.clone(),
            last_id: self.last_id,
            created_names: Vec::new(),
        };
        let result = match (request.method.as_str(), segments) {
            ("POST", []) => changes.add(&body)?,
            ("POST", ["batch"]) => changes.batch(&body)?,
            ("GET", [id]) => {
                let id = changes.find(&json!(id))?;
                changes.records[&id].to_json(id)
            }
            ("PUT", [id]) => changes.change(&json!(id), &body, true)?,
            ("PATCH", [id]) => changes.change(&json!(id), &body, false)?,
            ("DELETE", [id]) => changes.delete(&json!(id))?,
            (_, _) => return Err(CloudflareRefusal::no_route()),
        };
        let ZoneChanges {
            records,
            last_id,
            created_names,
            ..
        } = changes;
        self.last_id = last_id;
        for name in created_names {
            self.account.count_creation("dns_record", &name);
        }
        let zone = self.zones.get_mut(&zone_id).expect("it was found");
        zone.records = records;
        Ok(success(&result))
    }
}

impl DnsZone {
    /// Returns the records that match a request's filters.
    fn matching(&self, request: &VendorRequest) -> Vec<Value> {
        let matches = |(_, record): &(&u64, &DnsRecord)| {
            let comment = record.comment.as_str().unwrap_or_default();
            passes_filters(request, "name", &record.name)
                && passes_filters(request, "type", &record.kind)
                && passes_filters(request, "content", &record.content)
                && passes_filters(request, "comment", comment)
        };
        let records = self.records.iter().filter(matches);
        records.map(|(id, record)| record.to_json(*id)).collect()
    }
}

/// Returns whether `text` passes a request's filters for a field, such as `name` or `name.exact`.
fn passes_filters(request: &VendorRequest, field: &str, text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["", ".exact", ".contains", ".startswith", ".endswith"]
        .iter()
        .all(|suffix| {
            let Some(pattern) = request.parameter(&format!("{field}{suffix}")) else {
                return true;
            };
            let pattern = pattern.to_ascii_lowercase();
            match *suffix {
                ".contains" => text.contains(&pattern),
                ".startswith" => text.starts_with(&pattern),
                ".endswith" => text.ends_with(&pattern),
                _ => text == pattern,
            }
        })
}
