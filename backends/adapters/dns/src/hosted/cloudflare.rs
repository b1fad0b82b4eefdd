//! Cloudflare DNS, through its v4 API.
//!
//! Cloudflare stores individual records. All changes to a record set are sent in one request, which is applied
//! atomically. Source: the vendor's OpenAPI document and its page on batches of changes.

use super::single_records::{RecordChanges, SingleRecord, record_sets};
use super::{
    HostedAccess, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter, quoted, unquoted,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiTimeouts, Identified, QueryPairs, RateLimitReset,
    RefusalMeaning, ResponseFormat, token_client,
};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

const ENDPOINT: &str = "https://api.cloudflare.com/client/v4";

/// The TTL value that means "automatic", and the seconds that it stands for.
const AUTOMATIC_TTL: (u32, u32) = (1, 300);

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = CloudflareDns::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["CLOUDFLARE_BASE_URL"],
};

const DIALECT: ApiDialect = ApiDialect {
    vendor: "Cloudflare",
    token_fix: "create an API token with the permissions Zone Read and DNS Write for the zone (My \
         Profile, API Tokens), and set it in the provider's `credentials` or, without that \
         field, in CLOUDFLARE_API_TOKEN",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::BucketFull,
};

/// Parses the first error, and appends the causes that the vendor lists below it.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body["errors"].get(0)?;
    let mut message = error["message"].as_str().unwrap_or_default().to_owned();
    let reasons = error["error_chain"].as_array().into_iter().flatten();
    for reason in reasons.filter_map(|reason| reason["message"].as_str()) {
        message.push_str(": ");
        message.push_str(reason);
    }
    Some(ApiRefusal {
        code: error["code"].as_u64()?.to_string(),
        message,
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let class = match refusal.code.as_str() {
        // Cloudflare responds with 400 to a header that cannot be a token.
        "6003" | "6111" | "9109" | "10000" => ErrorClass::Auth,
        "1001" | "1002" | "81044" => ErrorClass::NotFound,
        "81045" => ErrorClass::Quota,
        "1061" | "81053" | "81054" | "81057" | "81058" => ErrorClass::Exists,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

fn next_page(body: &Value) -> Option<QueryPairs> {
    let pages = &body["result_info"];
    let (page, last) = (pages["page"].as_u64()?, pages["total_pages"].as_u64()?);
    (page < last).then(|| vec![("page".to_owned(), (page + 1).to_string())])
}

/// The zones that a token can access.
#[derive(Debug)]
pub struct CloudflareDns {
    api: ApiClient,
}

#[derive(Deserialize)]
struct CloudflareZone {
    id: String,
    name: String,
    status: Option<String>,
}

#[derive(Deserialize)]
struct Delegation {
    name_servers: Vec<String>,
}

#[derive(Deserialize)]
struct CloudflareRecord {
    id: String,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    content: String,
    ttl: u32,
}

impl CloudflareDns {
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

    async fn batch(&self, zone: &HostedZone, changes: &Value) -> Result<(), ApiError> {
        let path = format!("/zones/{}/dns_records/batch", zone.id);
        let sent = self.api.change(Method::POST, &path, Some(changes)).await;
        sent.map(drop)
    }
}

fn record_body(set: &HostedRecordSet, value: &str) -> Value {
    let content = match set.kind.as_str() {
        "TXT" => quoted(value),
        _ => value.to_owned(),
    };
    json!({"name": set.name, "type": set.kind, "content": content, "ttl": set.ttl_s})
}

impl HostedZoneApi for CloudflareDns {
    const PROVIDER: &'static str = "Cloudflare";
    const CREATES_ZONES: bool = true;

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        let query = [("name", name), ("per_page", "50")];
        let mut zones: Vec<CloudflareZone> = self.api.list("/zones", &query, "result").await?;
        zones.retain(|zone| zone.name == name);
        // Prefer the active zone: a zone in another account may be waiting for a delegation that never comes.
        let zone = zones
            .into_iter()
            .max_by_key(|zone| zone.status.as_deref() == Some("active"));
        Ok(zone.map(|zone| HostedZone {
            id: zone.id,
            name: name.to_owned(),
        }))
    }

    async fn create_zone(&self, name: &str) -> Result<(), ApiError> {
        let query = [("per_page", "5")];
        let accounts: Vec<Identified> = self.api.list("/accounts", &query, "result").await?;
        let [account] = accounts.as_slice() else {
            let text = format!(
                "the token has access to {} accounts at Cloudflare: create the zone {name} in \
                 one of them",
                accounts.len()
            );
            return Err(ApiError::new(ErrorClass::Invalid, text));
        };
        let account = json!({"id": account.id});
        let body = json!({"name": name, "account": account, "type": "full"});
        let created = self.api.change(Method::POST, "/zones", Some(&body)).await;
        created.map(drop)
    }

    /// Cloudflare does not list the zone's NS records with its other records.
    async fn name_servers(&self, zone: &HostedZone) -> Result<Vec<String>, ApiError> {
        let zone: Delegation = self
            .api
            .get_as(&format!("/zones/{}", zone.id), &[], Some("result"))
            .await?;
        Ok(zone
            .name_servers
            .iter()
            .map(|name| name.to_ascii_lowercase())
            .collect())
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let path = format!("/zones/{}/dns_records", zone.id);
        let mut query = vec![("per_page", "1000")];
        query.extend(name.map(|name| ("name", name)));
        let records: Vec<CloudflareRecord> = self.api.list(&path, &query, "result").await?;
        let (automatic, seconds) = AUTOMATIC_TTL;
        let records = records.into_iter().map(|record| SingleRecord {
            value: match record.kind.as_str() {
                "TXT" => unquoted(&record.content),
                _ => record.content,
            },
            id: record.id,
            name: record.name,
            kind: record.kind,
            ttl_s: if record.ttl == automatic {
                seconds
            } else {
                record.ttl
            },
        });
        Ok(record_sets(records))
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        let posts = set.values.iter().map(|value| record_body(set, value));
        let posts: Vec<_> = posts.collect();
        self.batch(zone, &json!({ "posts": posts })).await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let changes = RecordChanges::between(old, new);
        let changed = changes.changed.iter().map(|(id, value)| {
            let mut body = record_body(new, value);
            body["id"] = json!(id);
            body
        });
        let added = changes.added.iter().map(|value| record_body(new, value));
        let removed = changes.removed.iter().map(|id| json!({ "id": id }));
        let body = json!({
            "deletes": removed.collect::<Vec<_>>(),
            "patches": changed.collect::<Vec<_>>(),
            "posts": added.collect::<Vec<_>>(),
        });
        self.batch(zone, &body).await
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        let deletes: Vec<_> = set.ids.iter().map(|id| json!({ "id": id })).collect();
        self.batch(zone, &json!({ "deletes": deletes })).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_have_their_class_and_all_reasons() {
        let body = json!({"errors": [{"code": 1004, "message": "DNS Validation Error",
            "error_chain": [{"code": 9011, "message": "Length of content is invalid"}]}]});
        let read = refusal(&body).unwrap();
        assert_eq!(
            read.message,
            "DNS Validation Error: Length of content is invalid"
        );
        assert_eq!(meaning(&read), None);
        let taken =
            json!({"errors": [{"code": 81058, "message": "An identical record already exists."}]});
        let class = refusal(&taken).and_then(|refusal| meaning(&refusal));
        assert_eq!(class, Some(RefusalMeaning::Class(ErrorClass::Exists)));
    }

    #[test]
    fn next_page_ends_with_the_last_one() {
        let page = |page: u32| json!({"result_info": {"page": page, "total_pages": 2}});
        let second = vec![("page".to_owned(), "2".to_owned())];
        assert_eq!(next_page(&page(1)), Some(second));
        assert_eq!(next_page(&page(2)), None);
    }
}
