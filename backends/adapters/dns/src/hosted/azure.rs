//! Azure DNS, through Azure Resource Manager.
//!
//! Each record set has its own path, and its ETag identifies its version. A change is applied only if the record set
//! has not changed since it was read.

use super::{HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::azure::{AzureAccount, DIALECT, account};
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiTimeouts, FieldError, HttpRequest, typed, typed_field,
};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = AzureDns::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["AZURE_RESOURCE_MANAGER_ENDPOINT"],
};

const API_VERSION: &str = "2018-05-01";

/// The name of the record sets at the zone apex.
const APEX: &str = "@";

/// The maximum length of one string in a TXT record.
const STRING_CHARS: usize = 255;

/// The record types whose values we read, each with the field that holds its records and the field of a record's value.
const FIELDS: [(&str, &str, &str); 3] = [
    ("A", "ARecords", "ipv4Address"),
    ("AAAA", "AAAARecords", "ipv6Address"),
    ("TXT", "TXTRecords", "value"),
];

/// The zones of one subscription.
pub struct AzureDns {
    api: ApiClient,
    subscription: String,
}

impl AzureDns {
    /// Creates the client without sending any request.
    ///
    /// # Errors
    /// If credentials are missing or malformed, or the endpoint is not a URL.
    pub fn new(
        instance: &ProviderInstance,
        endpoint: Option<String>,
    ) -> Result<Self, PreflightProblem> {
        let mut instance = instance.clone();
        instance.provider.endpoint = endpoint;
        let timeouts = ApiTimeouts::default();
        let AzureAccount {
            subscription,
            endpoint,
            authorization,
        } = account(&instance, timeouts)?;
        Ok(Self {
            api: ApiClient::authorized(&endpoint, authorization, DIALECT, timeouts)?,
            subscription,
        })
    }

    async fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, ApiError> {
        let query = [("api-version", API_VERSION)];
        self.api.list(path, &query, "value").await
    }

    /// Changes a record set, with an optional precondition header.
    async fn change(
        &self,
        method: Method,
        path: &str,
        body: &Value,
        condition: Option<(&'static str, &str)>,
    ) -> Result<(), ApiError> {
        let query = [("api-version".to_owned(), API_VERSION.to_owned())];
        let request = HttpRequest {
            query: &query,
            headers: condition.as_slice(),
            body: match body {
                Value::Null => ApiBody::Empty,
                body => ApiBody::Json(body),
            },
            ..HttpRequest::change(method, path)
        };
        self.api.send(request).await.map(drop)
    }
}

/// Returns the precondition that a record set has not changed since it was read.
fn if_unchanged(set: &HostedRecordSet) -> Option<(&'static str, &str)> {
    let etag = set.ids.first()?;
    Some(("if-match", etag.as_str()))
}

/// Maps a failed precondition to `Busy`: someone else has changed the record set, and the next attempt rereads it.
fn conflict_as_busy(error: ApiError) -> ApiError {
    match error.class {
        ErrorClass::Exists => ApiError {
            class: ErrorClass::Busy,
            ..error
        },
        _ => error,
    }
}

fn path(zone: &HostedZone, set: &HostedRecordSet) -> String {
    let relative = set.name.strip_suffix(zone.name.as_str());
    let relative = relative.and_then(|relative| relative.strip_suffix('.'));
    format!("{}/{}/{}", zone.id, set.kind, relative.unwrap_or(APEX))
}

/// Returns the request body for a record set. Fails for a type that we do not write.
fn body(set: &HostedRecordSet) -> Result<Value, ApiError> {
    let Some((_, list_field, field)) = FIELDS.iter().find(|(kind, ..)| *kind == set.kind) else {
        let detail = format!(
            "{}: Quorate does not manage records of type {}",
            set.name, set.kind
        );
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    };
    let record = |value: &String| match set.kind.as_str() {
        "TXT" => json!({ *field: txt_strings(value) }),
        _ => json!({ *field: value }),
    };
    let all: Vec<_> = set.values.iter().map(record).collect();
    Ok(json!({"properties": {"TTL": set.ttl_s, *list_field: all}}))
}

/// Splits a text into strings that fit into a TXT record.
fn txt_strings(text: &str) -> Vec<String> {
    let chars: Vec<char> = text.chars().collect();
    let parts = chars.chunks(STRING_CHARS);
    parts.map(|part| part.iter().collect()).collect()
}

#[derive(Deserialize)]
struct Zone {
    id: String,
    name: String,
    properties: ZoneProperties,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ZoneProperties {
    zone_type: Option<String>,
}

#[derive(Deserialize)]
struct RecordSet {
    name: String,
    /// The resource type, such as `Microsoft.Network/dnszones/A`.
    #[serde(rename = "type")]
    kind: String,
    etag: Option<String>,
    /// The field that holds the records depends on the record type.
    properties: Value,
}

fn record_set(zone: &HostedZone, listed: RecordSet) -> Result<HostedRecordSet, FieldError> {
    let name = match listed.name.to_ascii_lowercase().as_str() {
        APEX => zone.name.clone(),
        relative => format!("{relative}.{}", zone.name),
    };
    let kind = listed.kind.rsplit('/').next().unwrap_or_default();
    let mut values = Vec::new();
    if let Some((_, list_field, field)) = FIELDS.iter().find(|(known, ..)| *known == kind) {
        // An alias has no records.
        for record in typed::<Option<Vec<Value>>>(&listed.properties[*list_field])?
            .iter()
            .flatten()
        {
            values.push(match kind {
                "TXT" => typed_field::<Vec<&str>>(record, field)?.concat(),
                _ => typed_field(record, field)?,
            });
        }
    }
    Ok(HostedRecordSet {
        name,
        kind: kind.to_owned(),
        ttl_s: typed_field(&listed.properties, "TTL")?,
        values,
        ids: Vec::from_iter(listed.etag),
    })
}

impl HostedZoneApi for AzureDns {
    const PROVIDER: &'static str = "Azure DNS";

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let subscription = &self.subscription;
        let all = format!("/subscriptions/{subscription}/providers/Microsoft.Network/dnszones");
        let mut found: Vec<Zone> = self.list(&all).await?;
        found.retain(|zone| {
            zone.name.eq_ignore_ascii_case(name)
                && zone.properties.zone_type.as_deref() != Some("Private")
        });
        let mut ids = found.iter().map(|zone| zone.id.as_str());
        let Some(id) = ids.next() else {
            return Ok(None);
        };
        // Each zone has different name servers, and only the delegation shows which zone is in use.
        if let Some(other) = ids.next() {
            let detail = format!("Azure DNS has two zones {name}: delete {id} or {other}");
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        }
        Ok(Some(HostedZone {
            id: id.to_owned(),
            name: name.to_owned(),
        }))
    }

    /// Returns all record sets of the zone, because the API cannot search by name.
    async fn record_sets(
        &self,
        zone: &HostedZone,
        _: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let found = self.list(&format!("{}/recordsets", zone.id)).await?;
        let sets = found.into_iter().map(|listed| record_set(zone, listed));
        let sets = sets.collect::<Result<_, _>>();
        Ok(sets.map_err(|error| {
            error.within(&format!("a record set of {} at Azure DNS", zone.name))
        })?)
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        let if_absent = Some(("if-none-match", "*"));
        self.change(Method::PUT, &path(zone, set), &body(set)?, if_absent)
            .await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let (path, body) = (path(zone, old), body(new)?);
        let changed = self.change(Method::PUT, &path, &body, if_unchanged(old));
        changed.await.map_err(conflict_as_busy)
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        let path = path(zone, set);
        let deleted = self.change(Method::DELETE, &path, &Value::Null, if_unchanged(set));
        deleted.await.map_err(conflict_as_busy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_sets_are_read_as_they_were_written() {
        let zone = HostedZone {
            id: "/s/dnszones/example.test".to_owned(),
            name: "example.test".to_owned(),
        };
        let long = "a=b ".repeat(150);
        for (name, kind, values, inner) in [
            (
                "www.example.test",
                "A",
                vec!["192.0.2.1", "192.0.2.2"],
                "www",
            ),
            ("example.test", "A", vec!["192.0.2.1"], "@"),
            (
                "_quorate.www.example.test",
                "TXT",
                vec![&*long],
                "_quorate.www",
            ),
        ] {
            let set = HostedRecordSet {
                name: name.to_owned(),
                kind: kind.to_owned(),
                ttl_s: 30,
                values: values.into_iter().map(str::to_owned).collect(),
                ids: vec!["7".to_owned()],
            };
            let path = path(&zone, &set);
            assert_eq!(path, format!("/s/dnszones/example.test/{kind}/{inner}"));
            let mut listed = body(&set).unwrap();
            listed["name"] = json!(inner);
            listed["type"] = json!(format!("Microsoft.Network/dnszones/{kind}"));
            listed["etag"] = json!("7");
            assert_eq!(record_set(&zone, typed(&listed).unwrap()).unwrap(), set);
        }
    }
}
