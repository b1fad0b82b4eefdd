//! Google Cloud DNS, through its v1 API. One request changes all records of a name atomically, and only if they have
//! not changed since they were read.

use super::{
    HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter, quoted, unquoted,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_vendor_http::google::{self, GoogleAccount};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = CloudDns::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["CLOUDSDK_API_ENDPOINT_OVERRIDES_DNS"],
};

const ENDPOINT: &str = "https://dns.googleapis.com";

/// The zones of a project at Google Cloud DNS.
pub struct CloudDns {
    api: ApiClient,
}

impl CloudDns {
    /// Creates the client without sending any request.
    ///
    /// # Errors
    /// If the credentials are missing or incomplete, or the endpoint is not a URL.
    pub fn new(
        instance: &ProviderInstance,
        endpoint: Option<String>,
    ) -> Result<Self, PreflightProblem> {
        let timeouts = ApiTimeouts::default();
        let GoogleAccount {
            project,
            authorization,
        } = google::account(instance, endpoint.as_deref(), timeouts)?;
        let endpoint = endpoint.unwrap_or_else(|| ENDPOINT.to_owned());
        let host = google::host(&endpoint);
        let base_url = format!("{host}/dns/v1/projects/{project}");
        let api = ApiClient::authorized(&base_url, authorization, google::DIALECT, timeouts)?;
        Ok(Self { api })
    }

    /// Deletes and adds record sets atomically.
    async fn change(
        &self,
        zone: &HostedZone,
        deleted: &[&HostedRecordSet],
        added: &[&HostedRecordSet],
    ) -> Result<(), ApiError> {
        let bodies = |sets: &[&HostedRecordSet]| sets.iter().map(|set| set_body(set)).collect();
        let [deletions, additions]: [Vec<Value>; 2] = [bodies(deleted), bodies(added)];
        let change = json!({"deletions": deletions, "additions": additions});
        let path = format!("/managedZones/{}/changes", zone.id);
        self.api.change(Method::POST, &path, Some(&change)).await?;
        Ok(())
    }
}

fn set_body(set: &HostedRecordSet) -> Value {
    let values = set.values.iter().map(|value| match set.kind.as_str() {
        "TXT" => quoted(value),
        _ => value.clone(),
    });
    json!({
        "name": format!("{}.", set.name),
        "type": set.kind,
        "ttl": set.ttl_s,
        "rrdatas": values.collect::<Vec<_>>(),
    })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ManagedZone {
    name: String,
    dns_name: String,
    visibility: Option<String>,
}

#[derive(Deserialize)]
struct RecordSet {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    /// Google omits a zero value, and a record set with a routing policy has no values.
    #[serde(default)]
    ttl: u32,
    #[serde(default)]
    rrdatas: Vec<String>,
}

fn record_set(rrset: RecordSet) -> HostedRecordSet {
    let values = rrset
        .rrdatas
        .into_iter()
        .map(|value| match rrset.kind.as_str() {
            "TXT" => unquoted(&value),
            _ => value,
        });
    HostedRecordSet {
        name: normalize_name(&rrset.name),
        values: values.collect(),
        kind: rrset.kind,
        ttl_s: rrset.ttl,
        ids: Vec::new(),
    }
}

/// Converts a name to lower case without a trailing dot.
fn normalize_name(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

impl HostedZoneApi for CloudDns {
    const PROVIDER: &'static str = "Google Cloud DNS";

    /// Skips private zones, which a network may have under the same name.
    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let query = [("dnsName".to_owned(), format!("{name}."))];
        let zones = google::list(&self.api, "/managedZones", &query, "managedZones").await?;
        let is_public = |zone: &ManagedZone| {
            zone.visibility.as_deref() != Some("private") && normalize_name(&zone.dns_name) == name
        };
        Ok(zones.into_iter().find(is_public).map(|zone| HostedZone {
            id: zone.name,
            name: name.to_owned(),
        }))
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let query: Vec<_> = name
            .iter()
            .map(|name| ("name".to_owned(), format!("{name}.")))
            .collect();
        let path = format!("/managedZones/{}/rrsets", zone.id);
        let sets = google::list(&self.api, &path, &query, "rrsets").await?;
        Ok(sets.into_iter().map(record_set).collect())
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.change(zone, &[], &[set]).await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        self.change(zone, &[old], &[new]).await
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.change(zone, &[set], &[]).await
    }
}
