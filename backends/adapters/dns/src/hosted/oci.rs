//! OCI DNS, which lists individual records but changes whole record sets.

use super::single_records::{SingleRecord, record_sets};
use super::{
    HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter, quoted, unquoted,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_vendor_http::http::{ApiResult, ApiTimeouts, typed_field};
use quorate_vendor_http::oci::{OciAccount, OciService};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, url, zones| {
        Ok(hosted_adapter(OciDns::new(instance, url)?, instance, zones))
    }),
    endpoint_vars: &["OCI_ENDPOINT"],
};

/// The public zones of one compartment.
#[derive(Debug)]
pub struct OciDns(OciService);

#[derive(Deserialize)]
struct OciRecord {
    domain: String,
    rtype: String,
    rdata: String,
    ttl: u32,
}

impl OciDns {
    /// Checks the credentials without a request.
    ///
    /// # Errors
    /// The credentials are incomplete, or the endpoint is not a URL.
    pub fn new(instance: &ProviderInstance, url: Option<String>) -> Result<Self, PreflightProblem> {
        let account = OciAccount::new(instance, url, ApiTimeouts::default())?;
        account.open("dns", None).map(Self)
    }
}

fn path_of(zone: &HostedZone, set: &HostedRecordSet) -> String {
    format!("/zones/{}/records/{}/{}", zone.id, set.name, set.kind)
}

impl HostedZoneApi for OciDns {
    const PROVIDER: &'static str = "OCI";
    const CREATES_ZONES: bool = true;

    async fn zone(&self, name: &str) -> ApiResult<Option<HostedZone>> {
        let query = [("name", name), ("scope", "GLOBAL")];
        let zone = self.0.list("/zones", &query).await?.pop();
        let id = zone.map(|it| typed_field::<String>(&it, "id"));
        let name = name.to_owned();
        Ok(id.transpose()?.map(|id| HostedZone { id, name }))
    }

    async fn create_zone(&self, name: &str) -> ApiResult<()> {
        let body =
            json!({"name": name, "zoneType": "PRIMARY", "compartmentId": self.0.compartment});
        self.0.send(Method::POST, "/zones", &body).await.map(drop)
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> ApiResult<Vec<HostedRecordSet>> {
        let path = format!("/zones/{}/records", zone.id);
        let mut query = vec![("limit", "100")];
        query.extend(name.map(|name| ("domain", name)));
        let records: Vec<OciRecord> = self.0.pages(&path, &query, "items").await?;
        Ok(record_sets(records.into_iter().map(|it| SingleRecord {
            id: String::new(),
            name: it.domain,
            kind: it.rtype,
            ttl_s: it.ttl,
            value: unquoted(&it.rdata),
        })))
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> ApiResult<()> {
        let items = set.values.iter().map(|value| {
            let text = (set.kind == "TXT").then(|| quoted(value));
            let data = text.as_ref().unwrap_or(value);
            json!({"domain": set.name, "rtype": set.kind, "ttl": set.ttl_s, "rdata": data})
        });
        let body = json!({"items": Value::from_iter(items)});
        let path = path_of(zone, set);
        self.0.send(Method::PUT, &path, &body).await.map(drop)
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        _: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> ApiResult<()> {
        self.create(zone, new).await
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> ApiResult<()> {
        let path = path_of(zone, set);
        self.0.send(Method::DELETE, &path, &Value::Null).await?;
        Ok(())
    }
}
