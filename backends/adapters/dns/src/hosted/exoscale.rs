//! Exoscale's DNS, which has one object for each record. Source: the vendor's OpenAPI document.

use super::single_records::{RecordChanges, SingleRecord, record_sets};
use super::text::{absolute_name, quoted, relative_name, unquoted};
use super::{HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::exoscale::{connect, run_operation};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, typed_field, unless_missing};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, url, zones| {
        let api = ExoscaleDns::new(instance, url)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["EXOSCALE_API_ENDPOINT"],
};

/// The domains of one organization.
#[derive(Debug)]
pub struct ExoscaleDns(ApiClient);

#[derive(Deserialize)]
struct Record {
    id: String,
    r#type: String,
    /// Empty at the apex.
    #[serde(default)]
    name: String,
    content: String,
    #[serde(default)]
    ttl: u32,
}

impl ExoscaleDns {
    /// Creates the client without sending a request.
    ///
    /// # Errors
    /// The credentials are missing or malformed, or the endpoint is not a URL.
    pub fn new(instance: &ProviderInstance, url: Option<String>) -> Result<Self, PreflightProblem> {
        Ok(Self(connect(instance, url, ApiTimeouts::default())?.1))
    }
}

fn without_records(set: &HostedRecordSet) -> HostedRecordSet {
    HostedRecordSet {
        values: Vec::new(),
        ids: Vec::new(),
        ..set.clone()
    }
}

impl HostedZoneApi for ExoscaleDns {
    const PROVIDER: &'static str = "Exoscale";
    const CREATES_ZONES: bool = true;

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let domains: Vec<Value> = self.0.list("/dns-domain", &[], "dns-domains").await?;
        for domain in &domains {
            if typed_field::<&str>(domain, "unicode-name")?.eq_ignore_ascii_case(name) {
                let (id, name) = (typed_field(domain, "id")?, name.to_owned());
                return Ok(Some(HostedZone { id, name }));
            }
        }
        Ok(None)
    }

    async fn create_zone(&self, name: &str) -> Result<(), ApiError> {
        let body = json!({"unicode-name": name});
        run_operation(&self.0, Method::POST, "/dns-domain", &body).await?;
        Ok(())
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        _: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let path = format!("/dns-domain/{}/record", zone.id);
        let records: Vec<Record> = self.0.list(&path, &[], "dns-domain-records").await?;
        Ok(record_sets(records.into_iter().map(|it| SingleRecord {
            id: it.id,
            name: absolute_name(&it.name, zone),
            kind: it.r#type,
            ttl_s: it.ttl,
            value: unquoted(&it.content),
        })))
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.replace(zone, &without_records(set), set).await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let path = format!("/dns-domain/{}/record", zone.id);
        let content = |value: &str| match value.len() {
            0..=255 => json!({"content": value, "ttl": new.ttl_s}),
            _ => json!({"content": quoted(value), "ttl": new.ttl_s}),
        };
        let changes = RecordChanges::between(old, new);
        for (id, value) in changes.changed {
            let path = format!("{path}/{id}");
            run_operation(&self.0, Method::PUT, &path, &content(value)).await?;
        }
        for value in changes.added {
            let mut body = content(value);
            body["name"] = json!(relative_name(&new.name, zone).trim_start_matches('@'));
            body["type"] = json!(new.kind);
            run_operation(&self.0, Method::POST, &path, &body).await?;
        }
        for id in changes.removed {
            let path = format!("{path}/{id}");
            unless_missing(run_operation(&self.0, Method::DELETE, &path, &Value::Null).await)?;
        }
        Ok(())
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.replace(zone, set, &without_records(set)).await
    }
}
