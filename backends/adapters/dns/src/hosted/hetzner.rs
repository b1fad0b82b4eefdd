//! Hetzner DNS, whose zones are part of the Hetzner Cloud API.
//!
//! Hetzner stores whole record sets. A change runs as an asynchronous action. Until that action finishes, the record
//! set is locked, and a list may show its old state. Source: the vendor's OpenAPI document.

use super::text::{absolute_name, relative_name};
use super::{
    HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter, quoted, unquoted,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::hetzner::{DIALECT, ENDPOINT, failed_action};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, Identified, token_client, unless_missing};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

/// A zone's default TTL, for record sets that do not specify one. Our record sets always do.
const ZONE_TTL_S: u32 = 3_600;

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = HetznerDns::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["HCLOUD_ENDPOINT"],
};

/// The zones of one project.
#[derive(Debug)]
pub struct HetznerDns {
    api: ApiClient,
}

#[derive(Deserialize)]
struct HetznerRecordSet {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    ttl: Option<u32>,
    records: Vec<HetznerRecord>,
}

#[derive(Deserialize)]
struct HetznerRecord {
    value: String,
}

impl HetznerDns {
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

    async fn change(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(), ApiError> {
        let response = self.api.change(method, path, body).await?;
        match failed_action(&response) {
            Some((command, why)) => Err(self.api.action_error(&why, &command)),
            None => Ok(()),
        }
    }
}

fn path_of(zone: &HostedZone, set: &HostedRecordSet) -> String {
    let name = relative_name(&set.name, zone);
    format!("/zones/{}/rrsets/{name}/{}", zone.id, set.kind)
}

fn records_of(set: &HostedRecordSet) -> Value {
    let record = |value: &String| match set.kind.as_str() {
        "TXT" => json!({ "value": quoted(value) }),
        _ => json!({ "value": value }),
    };
    set.values.iter().map(record).collect()
}

impl HostedZoneApi for HetznerDns {
    const PROVIDER: &'static str = "Hetzner";
    const CREATES_ZONES: bool = true;

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let zone = unless_missing(
            self.api
                .get_as(&format!("/zones/{name}"), &[], Some("zone"))
                .await,
        )?;
        Ok(zone.map(|Identified::<u64> { id }| HostedZone {
            id: id.to_string(),
            name: name.to_owned(),
        }))
    }

    async fn create_zone(&self, name: &str) -> Result<(), ApiError> {
        let body = json!({"name": name, "mode": "primary"});
        self.change(Method::POST, "/zones", Some(&body)).await
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let path = format!("/zones/{}/rrsets", zone.id);
        let mut query = vec![("per_page", "50")];
        query.extend(name.map(|name| ("name", relative_name(name, zone))));
        let sets: Vec<HetznerRecordSet> = self.api.list(&path, &query, "rrsets").await?;
        let sets = sets.into_iter().map(|set| HostedRecordSet {
            name: absolute_name(&set.name, zone),
            ttl_s: set.ttl.unwrap_or(ZONE_TTL_S),
            values: set
                .records
                .into_iter()
                .map(|it| unquoted(&it.value))
                .collect(),
            kind: set.kind,
            ids: Vec::new(),
        });
        Ok(sets.collect())
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        let body = json!({
            "name": relative_name(&set.name, zone),
            "type": set.kind,
            "ttl": set.ttl_s,
            "records": records_of(set),
        });
        let path = format!("/zones/{}/rrsets", zone.id);
        self.change(Method::POST, &path, Some(&body)).await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let path = path_of(zone, new);
        if old.values != new.values {
            let path = format!("{path}/actions/set_records");
            let body = json!({ "records": records_of(new) });
            self.change(Method::POST, &path, Some(&body)).await?;
        }
        if old.ttl_s != new.ttl_s {
            let path = format!("{path}/actions/change_ttl");
            let body = json!({ "ttl": new.ttl_s });
            self.change(Method::POST, &path, Some(&body)).await?;
        }
        Ok(())
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.change(Method::DELETE, &path_of(zone, set), None).await
    }
}
