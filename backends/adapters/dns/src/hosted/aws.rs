//! DNS records at Route 53, through its 2013-04-01 API.
//!
//! A request applies all of its changes or none, so a record set is replaced in one request. Other owners' record sets
//! with a routing policy, and aliases of AWS resources, are only read: their names count as taken.

mod health_checks;
mod records;

use super::{
    HostedAccess, HostedCheck, HostedRecordSet, HostedZone, HostedZoneApi, hosted_adapter,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_name_server::check::CheckTarget;
use quorate_vendor_http::aws::{self, AwsSignature};
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiTimeouts, FieldError,
    HttpRequest, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat, from_text,
    typed_field,
};
use quorate_vendor_http::xml::{XmlElement, element};
use records::{RecordSet, normalize_name, read_all, to_elements};
use reqwest::Method;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

pub(super) const ACCESS: HostedAccess = HostedAccess {
    open: Some(|instance, endpoint, zones| {
        let api = Route53::new(instance, endpoint)?;
        Ok(hosted_adapter(api, instance, zones))
    }),
    endpoint_vars: &["AWS_ENDPOINT_URL_ROUTE_53", "AWS_ENDPOINT_URL"],
};

const ENDPOINT: &str = "https://route53.amazonaws.com";

/// The region in all request signatures. Route 53 has no other region.
const REGION: &str = "us-east-1";

const NAMESPACE: &str = "https://route53.amazonaws.com/doc/2013-04-01/";

/// An account may send five requests per second. A cluster needs so few requests that they are sent without delay, and
/// are limited to that rate only after a request was throttled.
const LIMIT: ApiRequestLimit<'static> = ApiRequestLimit {
    bucket: "requests",
    burst: 1_000,
    interval: Duration::from_millis(200),
    pause: Span::from_secs(1),
};

const POLICY_FIX: &str = "set the provider's `profile` to a login that may manage the zone, or ask the \
     organization's administrators to exempt this login from the policy";

const DIALECT: ApiDialect = ApiDialect {
    vendor: "Route 53",
    token_fix: "set an access key that can list and change the zone's records in the provider's \
         `credentials` or, without that field, in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    response_format: ResponseFormat::Xml {
        items: &[
            "HostedZone",
            "ResourceRecordSet",
            "ResourceRecord",
            "HealthCheck",
        ],
    },
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::BucketFull,
};

fn refusal(body: &Value) -> Option<ApiRefusal> {
    // Errors in a change batch have their own format.
    let message = body.pointer("/Messages/Message").and_then(Value::as_str);
    if let Some(message) = message {
        return Some(ApiRefusal {
            code: "InvalidChangeBatch".to_owned(),
            message: message.to_owned(),
        });
    }
    let error = body.get("Error")?;
    let message = error["Message"].as_str().unwrap_or_default();
    Some(aws::refusal_of(error["Code"].as_str()?, message))
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    if aws::is_policy_denial(refusal) {
        return Some(RefusalMeaning::Fix(ErrorClass::Policy, POLICY_FIX));
    }
    let mentions = |words: &str| refusal.message.contains(words);
    let class = match refusal.code.as_str() {
        "Throttling" | "ThrottlingException" => return Some(RefusalMeaning::Throttled),
        "PriorRequestNotComplete" => ErrorClass::Busy,
        "TooManyHealthChecks" => ErrorClass::Quota,
        "NoSuchHealthCheck" => ErrorClass::NotFound,
        "InvalidChangeBatch" if mentions("already exists") => ErrorClass::Exists,
        "InvalidChangeBatch" if mentions("not found") => ErrorClass::NotFound,
        // Someone has changed the record set since it was read.
        "InvalidChangeBatch" if mentions("do not match") => ErrorClass::Busy,
        "AccessDenied" | "InvalidClientTokenId" | "SignatureDoesNotMatch" => ErrorClass::Auth,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

/// Each page identifies the first record set or health check of the next page.
fn next_page(body: &Value) -> Option<QueryPairs> {
    if body["IsTruncated"] != "true" {
        return None;
    }
    let fields = [
        ("name", "NextRecordName"),
        ("type", "NextRecordType"),
        ("identifier", "NextRecordIdentifier"),
        ("marker", "NextMarker"),
    ];
    let pairs = fields.iter().filter_map(|(parameter, field)| {
        let value = body[field].as_str()?;
        Some(((*parameter).to_owned(), value.to_owned()))
    });
    Some(pairs.collect())
}

/// An account's zones at Route 53.
#[derive(Debug)]
pub struct Route53 {
    api: ApiClient,
}

impl Route53 {
    /// Creates the client without sending any request.
    ///
    /// # Errors
    /// If the instance has no access key, or the endpoint is not a URL.
    pub fn new(
        instance: &ProviderInstance,
        endpoint: Option<String>,
    ) -> Result<Self, PreflightProblem> {
        let signature = AwsSignature {
            key: aws::key(instance)?,
            region: REGION.to_owned(),
            service: "route53",
        };
        let endpoint = endpoint.unwrap_or_else(|| ENDPOINT.to_owned());
        let timeouts = ApiTimeouts::default();
        let api = ApiClient::authorized(&endpoint, Arc::new(signature), DIALECT, timeouts)?;
        let api = api.with_rate_limit(|_| Some(LIMIT));
        Ok(Self { api })
    }

    /// Sends a batch of changes, which is applied atomically.
    async fn change(
        &self,
        zone: &HostedZone,
        deleted: Vec<XmlElement>,
        created: Vec<XmlElement>,
    ) -> Result<(), ApiError> {
        let deleted = deleted.into_iter().map(|set| ("DELETE", set));
        let changes = deleted.chain(created.into_iter().map(|set| ("CREATE", set)));
        let changes = changes.map(|(action, set)| {
            element("Change").with_children([element("Action").with_text(action), set])
        });
        let batch =
            element("ChangeBatch").with_children([element("Changes").with_children(changes)]);
        let request = element("ChangeResourceRecordSetsRequest")
            .with_attribute("xmlns", NAMESPACE)
            .with_children([batch]);
        let (path, document) = (format!("{}/", records_path(zone)), request.write());
        let request = HttpRequest {
            body: ApiBody::Xml(&document),
            action: Some("ChangeResourceRecordSets"),
            ..HttpRequest::change(Method::POST, &path)
        };
        self.api.send(request).await?;
        Ok(())
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Zone {
    id: String,
    name: String,
    config: Option<ZoneConfig>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ZoneConfig {
    #[serde(default, deserialize_with = "from_text")]
    private_zone: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HealthCheck {
    id: String,
    caller_reference: String,
}

fn records_path(zone: &HostedZone) -> String {
    format!("/2013-04-01/hostedzone/{}/rrset", zone.id)
}

impl HostedZoneApi for Route53 {
    const PROVIDER: &'static str = "Route 53";

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        // The list starts at this name, which any number of private zones may share.
        let path = "/2013-04-01/hostedzonesbyname";
        let is_public = |zone: &Zone| {
            normalize_name(&zone.name) == name
                && zone.config.as_ref().is_none_or(|it| !it.private_zone)
        };
        let mut cursor = None::<String>;
        loop {
            let mut query = vec![("dnsname", name), ("maxitems", "100")];
            query.extend(cursor.as_deref().map(|id| ("hostedzoneid", id)));
            let page: Value = self.api.get_as(path, &query, None).await?;
            let zones: Option<Vec<Zone>> = typed_field(&page, "HostedZones")?;
            if let Some(zone) = zones.into_iter().flatten().find(is_public) {
                return Ok(Some(HostedZone {
                    id: zone.id.trim_start_matches("/hostedzone/").to_owned(),
                    name: name.to_owned(),
                }));
            }
            let continues = page["NextDNSName"]
                .as_str()
                .is_some_and(|it| normalize_name(it) == name);
            let next_cursor = page["NextHostedZoneId"].as_str().map(str::to_owned);
            if !continues || next_cursor.is_none() || next_cursor == cursor {
                return Ok(None);
            }
            cursor = next_cursor;
        }
    }

    async fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        let path = records_path(zone);
        let found: Vec<RecordSet> = match name {
            None => self.api.list(&path, &[], "ResourceRecordSets").await?,
            Some(name) => {
                // Our names have fewer than `maxitems` record sets, even with one set for each address. For other
                // owners' names, the first sets are enough.
                let query = [("name", name), ("maxitems", "100")];
                let found: Option<_> = self
                    .api
                    .get_as(&path, &query, Some("ResourceRecordSets"))
                    .await?;
                found.unwrap_or_default()
            }
        };
        Ok(read_all(&found))
    }

    async fn create(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.change(zone, Vec::new(), to_elements(set)).await
    }

    async fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        // This fails if someone has changed the record set since it was read.
        let (old, new) = (to_elements(old), to_elements(new));
        let difference = |sets: &[XmlElement], others: &[XmlElement]| {
            sets.iter()
                .filter(|set| !others.contains(set))
                .cloned()
                .collect()
        };
        self.change(zone, difference(&old, &new), difference(&new, &old))
            .await
    }

    async fn delete(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        self.change(zone, to_elements(set), Vec::new()).await
    }

    const HAS_CHECKS: bool = true;

    async fn health_checks(&self) -> Result<Vec<HostedCheck>, ApiError> {
        let found: Vec<HealthCheck> = self
            .api
            .list(health_checks::PATH, &[], "HealthChecks")
            .await?;
        let read = |check: HealthCheck| HostedCheck {
            id: check.id,
            reference: check.caller_reference,
        };
        Ok(found.into_iter().map(read).collect())
    }

    async fn create_health_check(
        &self,
        reference: &str,
        target: &CheckTarget,
    ) -> Result<String, ApiError> {
        let document = health_checks::create_request(reference, target).write();
        let request = HttpRequest {
            body: ApiBody::Xml(&document),
            action: Some("CreateHealthCheck"),
            ..HttpRequest::change(Method::POST, health_checks::PATH)
        };
        let response = self.api.send(request).await?.body;
        let check: HealthCheck =
            typed_field(&response, "HealthCheck").map_err(FieldError::after_change)?;
        Ok(check.id)
    }

    async fn delete_health_check(&self, id: &str) -> Result<(), ApiError> {
        let path = format!("{}/{id}", health_checks::PATH);
        let request = HttpRequest {
            action: Some("DeleteHealthCheck"),
            ..HttpRequest::change(Method::DELETE, &path)
        };
        self.api.send(request).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn denial_by_a_policy_is_no_missing_permission() {
        let class = |reason: &str| {
            let message = format!(
                "User: ann is not authorized to perform: route53:ListHealthChecks {reason}"
            );
            let found = refusal(&json!({"Error": {"Code": "AccessDenied", "Message": message}}));
            meaning(&found.unwrap()).map(|meaning| meaning.class(false))
        };
        let denied = class("with an explicit deny in a service control policy");
        assert_eq!(denied, Some(ErrorClass::Policy));
        let missing = class("because no identity-based policy allows the action");
        assert_eq!(missing, Some(ErrorClass::Auth));
    }

    #[test]
    fn a_refused_batch_has_the_class_of_its_message() {
        let class = |message: &str| {
            let found = refusal(&json!({"Messages": {"Message": message}})).unwrap();
            meaning(&found).map(|meaning| meaning.class(true))
        };
        let set =
            "[Tried to create resource record set [name='a.', type='A'] but it already exists]";
        assert_eq!(class(set), Some(ErrorClass::Exists));
        let gone =
            "[Tried to delete resource record set [name='a.', type='A'] but it was not found]";
        assert_eq!(class(gone), Some(ErrorClass::NotFound));
        assert_eq!(class("[Invalid Resource Record]"), None);
    }
}
