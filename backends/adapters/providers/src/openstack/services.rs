//! Keystone's tokens and service catalog, and a client for each service of one region.

use super::OpenStackAdapter;
use super::account::Account;
use super::dialect::DIALECT;
use super::responses::if_readable;
use jiff::Timestamp;
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiTimeouts, Authorize, ExpiringToken, FetchedToken, HttpRequest,
    Identified, SecretsInBody, TokenSource, WithHeader, typed_field,
};
use reqwest::header::{HeaderName, HeaderValue};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The Nova microversion of 2017 (Pike), the first that includes the name of a server's flavor.
const MICROVERSION: &str = "compute 2.47";

/// The lifetime that is assumed for a token without timestamps.
const DEFAULT_VALIDITY: Duration = Duration::from_secs(300);

/// The services of one region.
#[derive(Debug)]
pub(super) struct Services {
    pub(super) region: String,
    /// Nova.
    pub(super) compute: ApiClient,
    /// Neutron.
    pub(super) network: ApiClient,
    /// Glance.
    pub(super) image: ApiClient,
}

/// An entry of the service catalog.
#[derive(Deserialize)]
struct Service {
    #[serde(rename = "type")]
    kind: String,
    endpoints: Vec<Endpoint>,
}

#[derive(Deserialize)]
struct Endpoint {
    interface: String,
    url: String,
    region_id: Option<String>,
    /// The older name of `region_id`.
    region: Option<String>,
}

/// A token's details, as Keystone returns them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Token {
    #[serde(deserialize_with = "if_readable")]
    issued_at: Option<String>,
    #[serde(deserialize_with = "if_readable")]
    expires_at: Option<String>,
    #[serde(deserialize_with = "if_readable")]
    project: Option<Identified>,
}

/// Fetches tokens with a password or an application credential.
struct Keystone {
    api: ApiClient,
    request: Value,
    secrets: Vec<Secret>,
}

impl TokenSource for Keystone {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let response = self.api.send(login_request(&self.request)).await?;
            let token = response.headers.get("x-subject-token");
            let Some(token) = token.and_then(|token| token.to_str().ok()) else {
                let detail = "OpenStack: POST /auth/tokens returned no token";
                return Err(ApiError::new(ErrorClass::Invalid, detail));
            };
            Ok(ExpiringToken {
                token: Secret::new(token),
                valid_for: validity(&typed_field(&response.body, "token").unwrap_or_default()),
            })
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.secrets.clone()
    }
}

fn login_request(body: &Value) -> HttpRequest<'_> {
    HttpRequest::read_by_post("/auth/tokens", ApiBody::Json(body))
}

/// Gets the project's ID from Keystone, because the settings may have only its name or an application credential.
pub(super) async fn project_id(cloud: &OpenStackAdapter) -> Result<String, ApiError> {
    let invalid = |why: &str| ApiError::new(ErrorClass::Invalid, format!("OpenStack: {why}"));
    let body = cloud.vendor().account.token_request();
    let body = body.map_err(|setting| invalid(&setting))?;
    let response = cloud.api().send(login_request(&body)).await?.body;
    let token: Token = typed_field(&response, "token").unwrap_or_default();
    let id = token.project.map(|project| project.id);
    id.ok_or_else(|| invalid("the token has no project"))
}

/// Returns a token's lifetime. Both timestamps come from the server, so a wrong local clock has no effect.
fn validity(token: &Token) -> Duration {
    let date = |text: &Option<String>| text.as_ref()?.parse::<Timestamp>().ok();
    let seconds = date(&token.expires_at)
        .zip(date(&token.issued_at))
        .and_then(|(end, start)| u64::try_from(end.as_second() - start.as_second()).ok());
    seconds.map_or(DEFAULT_VALIDITY, Duration::from_secs)
}

/// Adds the header that selects Nova's microversion.
fn with_microversion(inner: Arc<dyn Authorize>) -> Arc<dyn Authorize> {
    Arc::new(WithHeader {
        name: HeaderName::from_static("openstack-api-version"),
        value: HeaderValue::from_static(MICROVERSION),
        inner,
    })
}

/// Creates the client for Keystone, and the token that all services accept.
pub(super) fn keystone_client(
    account: &Account,
    auth_url: &str,
    request: Value,
    timeouts: ApiTimeouts,
) -> Result<(Arc<dyn Authorize>, ApiClient), PreflightProblem> {
    let url = versioned(auth_url, "v3");
    let secrets = account.secrets();
    let redactor = Arc::new(SecretsInBody(secrets.clone()));
    let source = Keystone {
        api: ApiClient::authorized(&url, redactor, DIALECT, timeouts)?,
        request,
        secrets,
    };
    let header = HeaderName::from_static("x-auth-token");
    let token: Arc<dyn Authorize> = Arc::new(FetchedToken::new(source, header, ""));
    let api = ApiClient::authorized(&url, Arc::clone(&token), DIALECT, timeouts)?;
    Ok((token, api))
}

/// Appends `version` to a URL that has none, as in some catalogs.
fn versioned(url: &str, version: &str) -> String {
    let url = url.trim_end_matches('/');
    let is_version = |part: &str| {
        let number = part.strip_prefix('v').unwrap_or_default();
        number.starts_with(|first: char| first.is_ascii_digit())
    };
    if url.split('/').skip(3).any(is_version) {
        url.to_owned()
    } else {
        format!("{url}/{version}")
    }
}

/// Returns the services of the account's region. The catalog is read only once.
pub(super) async fn services(cloud: &OpenStackAdapter) -> Result<&Services, ApiError> {
    let read = || async {
        let catalog: Vec<Service> = cloud
            .api()
            .get_as("/auth/catalog", &[], Some("catalog"))
            .await?;
        find_services(cloud, &catalog)
            .map_err(|detail| ApiError::new(ErrorClass::Invalid, format!("OpenStack: {detail}")))
    };
    cloud.vendor().services.get_or_try_init(read).await
}

/// Why the services of one region cannot be determined from the catalog.
#[derive(Debug, thiserror::Error)]
enum CatalogError {
    #[error("there is no region {name}: set one of {} in OS_REGION_NAME", .known.join(", "))]
    UnknownRegion { name: String, known: Vec<String> },
    #[error("set one of the regions {} in OS_REGION_NAME, or in all pools of this provider", .0.join(", "))]
    SeveralRegions(Vec<String>),
    #[error("the service catalog has no service `compute`")]
    NoCompute,
    #[error("region {region} has no service `{service}`")]
    NoService {
        region: String,
        service: &'static str,
    },
    /// A service has a URL that the client rejects.
    #[error("{}; {}", .0.what, .0.fix)]
    Endpoint(PreflightProblem),
}

fn find_services(cloud: &OpenStackAdapter, catalog: &[Service]) -> Result<Services, CatalogError> {
    let vendor = cloud.vendor();
    let account = &vendor.account;
    let interface = account.get("interface").unwrap_or("public");
    let interface = interface.trim_end_matches("URL");
    let endpoints = |service: &'static str| {
        let all = catalog.iter().filter(move |entry| entry.kind == service);
        all.flat_map(|entry| &entry.endpoints)
            .filter(move |endpoint| endpoint.interface == interface)
    };
    let region_of = |it: &Endpoint| {
        it.region_id
            .clone()
            .or_else(|| it.region.clone())
            .unwrap_or_default()
    };
    let regions: BTreeSet<String> = endpoints("compute").map(region_of).collect();
    let mut pool_regions: Vec<String> = regions.intersection(cloud.regions()).cloned().collect();
    let mut known: Vec<String> = regions.into_iter().collect();
    let region = match account.get("region_name").map(str::to_owned) {
        Some(name) if known.contains(&name) => name,
        Some(name) => return Err(CatalogError::UnknownRegion { name, known }),
        None if pool_regions.len() == 1 => pool_regions.remove(0),
        None if known.len() > 1 => return Err(CatalogError::SeveralRegions(known)),
        None => known.pop().ok_or(CatalogError::NoCompute)?,
    };
    let client = |service: &'static str, version: &str, token: Arc<dyn Authorize>| {
        let mut in_region = endpoints(service).filter(|endpoint| region_of(endpoint) == region);
        let url = in_region.next().map(|endpoint| &endpoint.url);
        let url = url.ok_or_else(|| CatalogError::NoService {
            region: region.clone(),
            service,
        })?;
        ApiClient::authorized(&versioned(url, version), token, DIALECT, vendor.timeouts)
            .map_err(CatalogError::Endpoint)
    };
    let token = || Arc::clone(&vendor.token);
    Ok(Services {
        compute: client("compute", "v2.1", with_microversion(token()))?,
        network: client("network", "v2.0", token())?,
        image: client("image", "v2", token())?,
        region: region.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn versioned_adds_only_a_missing_version() {
        for (url, expected) in [
            ("https://cloud:5000", "https://cloud:5000/v3"),
            ("https://cloud:5000/v3/", "https://cloud:5000/v3"),
            ("https://cloud/identity", "https://cloud/identity/v3"),
            (
                "https://v1.cloud/nova/v2.1/a1",
                "https://v1.cloud/nova/v2.1/a1",
            ),
        ] {
            assert_eq!(versioned(url, "v3"), expected);
        }
    }

    #[test]
    fn validity_is_the_time_between_the_servers_dates() {
        let token = json!({
            "issued_at": "2026-12-21T10:00:00.000000Z",
            "expires_at": "2026-12-21T11:00:00.000000Z",
        });
        let validity = |token: &Value| validity(&Token::deserialize(token).unwrap());
        assert_eq!(validity(&token), Duration::from_secs(3_600));
        assert_eq!(validity(&json!({})), DEFAULT_VALIDITY);
    }
}
