//! DigitalOcean DNS, through its v2 API.
//!
//! DigitalOcean stores individual records, and each change is a separate request. Source: the vendor's OpenAPI
//! document.

use super::single_records::{RecordChanges, SingleRecord, record_sets};
use super::text::{absolute_name, relative_name};
use super::{HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter, unquoted};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::digitalocean::{DIALECT, ENDPOINT};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, token_client, unless_missing};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

/// The TTL that the vendor uses for records without one.
const DEFAULT_TTL_S: u32 = 1_800;

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = DigitalOceanDns::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["DIGITALOCEAN_API_URL"],
};

/// The domains of one account.
#[derive(Debug)]
pub struct DigitalOceanDns {
    api: ApiClient,
}

#[derive(Deserialize)]
struct DigitalOceanRecord {
    id: u64,
    #[serde(rename = "type")]
    kind: String,
    name: String,
    data: String,
    #[serde(default)]
    ttl: Option<u32>,
}

impl DigitalOceanDns {
    /// Creates the client without sending any request.
    ///
    /// # Errors
    /// If the token is missing or malformed, or the endpoint is not a URL.
    pub fn new(
        instance: &ProviderInstance,
        endpoint: Option<String>,
    ) -> Result<Self, PreflightProblem> {
        let timeouts = ApiTimeouts::default();
        let api = token_client(instance, endpoint, ENDPOINT, DIALECT, timeouts)?;
        Ok(Self { api })
    }

    async fn add(
        &self,
        zone: &HostedZone,
        set: &HostedRecordSet,
        value: &str,
    ) -> Result<(), ApiError> {
        let mut body = record_body(set, value);
        body["name"] = json!(relative_name(&set.name, zone));
        let path = records_path(zone);
        let created = self.api.change(Method::POST, &path, Some(&body)).await;
        created.map(drop)
    }

    /// Deletes one record. A missing record counts as removed.
    async fn remove(&self, zone: &HostedZone, id: &str) -> Result<(), ApiError> {
        let path = format!("{}/{id}", records_path(zone));
        let removed = unless_missing(self.api.change(Method::DELETE, &path, None).await);
        removed.map(drop)
    }
}

fn records_path(zone: &HostedZone) -> String {
    format!("/v2/domains/{}/records", zone.id)
}

/// Returns the request body for one record. TXT values are sent without quotes, even if they have more than 255
/// characters.
fn record_body(set: &HostedRecordSet, value: &str) -> Value {
    json!({"type": set.kind, "data": value, "ttl": set.ttl_s})
}

impl HostedZoneApi for DigitalOceanDns {
    const PROVIDER: &'static str = "DigitalOcean";
    /// The vendor's limit includes the quotes that it adds.
    const TEXT_MAX: usize = 500;
    const CREATES_ZONES: bool = true;

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let found = unless_missing(self.api.get(&format!("/v2/domains/{name}"), &[]).await)?;
        Ok(found.map(|_| HostedZone {
            id: name.to_owned(),
            name: name.to_owned(),
        }))
    }

    async fn create_zone(&self, name: &str) -> Result<(), ApiError> {
        let body = json!({ "name": name });
        let created = self
            .api
            .change(Method::POST, "/v2/domains", Some(&body))
            .await;
        created.map(drop)
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let mut query = vec![("per_page", "200")];
        query.extend(name.map(|name| ("name", name)));
        let path = records_path(zone);
        let records: Vec<DigitalOceanRecord> =
            self.api.list(&path, &query, "domain_records").await?;
        let records = records.into_iter().map(|record| SingleRecord {
            id: record.id.to_string(),
            name: absolute_name(&record.name, zone),
            ttl_s: record.ttl.unwrap_or(DEFAULT_TTL_S),
            value: match record.kind.as_str() {
                "TXT" => unquoted(&record.data),
                _ => record.data,
            },
            kind: record.kind,
        });
        Ok(record_sets(records))
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        for value in &set.values {
            self.add(zone, set, value).await?;
        }
        Ok(())
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let changes = RecordChanges::between(old, new);
        for (id, value) in changes.changed {
            let path = format!("{}/{id}", records_path(zone));
            let body = record_body(new, value);
            self.api.change(Method::PATCH, &path, Some(&body)).await?;
        }
        for value in changes.added {
            self.add(zone, new, value).await?;
        }
        for id in changes.removed {
            self.remove(zone, id).await?;
        }
        Ok(())
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        for id in &set.ids {
            self.remove(zone, id).await?;
        }
        Ok(())
    }
}
