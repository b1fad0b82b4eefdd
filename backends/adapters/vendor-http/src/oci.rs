//! The endpoints, errors and pagination of Oracle Cloud Infrastructure (OCI).
//!
//! Sources: the vendor's SDK for Python, and its page "API Errors".

mod login;

pub use login::{OciSigner, credentials};

use crate::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiResponse, ApiResult, ApiTimeouts,
    ClientCache, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use login::OciLogin;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// The domain of the commercial realm. Each service has a subdomain of it in each region.
pub const ENDPOINT: &str = "https://oraclecloud.com";

/// How OCI reports errors.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "OCI",
    token_fix: "check the key and its policies in the provider's `credentials` or, without that field, \
                in ~/.oci/config (OCI_CLI_PROFILE), and that the tenancy is subscribed to the region \
                (OCI_CLI_REGION); renew a session with `oci session authenticate`",
    response_format: ResponseFormat::Json,
    refusal: |body| {
        let code = body["code"].as_str()?.to_owned();
        let message = body["message"].as_str().unwrap_or_default().to_owned();
        Some(ApiRefusal { code, message })
    },
    meaning,
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

/// OCI publishes no rate limits, so this one is a precaution.
const LIMIT: ApiRequestLimit<'static> = ApiRequestLimit::global(100, Duration::from_millis(100));

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    Some(RefusalMeaning::Class(match refusal.code.as_str() {
        // The status is 500, although nothing was created.
        _ if refusal.message.contains("Out of host capacity") => ErrorClass::Capacity,
        "LimitExceeded" | "QuotaExceeded" => ErrorClass::Quota,
        "NotAuthorizedOrNotFound" | "NotAuthorizedOrResourceAlreadyExists" => ErrorClass::Auth,
        "NoEtagMatch" | "PreconditionFailed" => ErrorClass::Busy,
        _ => return None,
    }))
}

/// A compartment, and the clients for its services.
pub struct OciAccount {
    /// The OCID of the tenancy.
    pub tenancy: String,
    /// The OCID of the compartment.
    pub compartment: String,
    /// The region for global services, if the login or the manifest has one.
    pub region: Option<String>,
    endpoint: String,
    signer: Arc<OciSigner>,
    timeouts: ApiTimeouts,
    services: ClientCache<OciService>,
}

impl OciAccount {
    /// Checks the credentials without a request.
    ///
    /// # Errors
    /// The credentials are incomplete, or the key is unreadable.
    pub fn new(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let text = instance.secret.as_ref().map_or("{}", Secret::reveal);
        let login = OciLogin::parse(text)?;
        Ok(Self {
            signer: Arc::new(OciSigner::new(text)?),
            compartment: login.compartment.unwrap_or_else(|| login.tenancy.clone()),
            tenancy: login.tenancy,
            region: login.region.or_else(|| instance.regions.first().cloned()),
            endpoint: endpoint.unwrap_or_else(|| ENDPOINT.to_owned()),
            timeouts,
            services: ClientCache::default(),
        })
    }

    /// Creates a client for `iaas`, `identity`, `limits` or `dns`.
    ///
    /// # Errors
    /// The endpoint is not a URL.
    pub fn open(
        &self,
        service: &str,
        region: Option<&str>,
    ) -> Result<OciService, PreflightProblem> {
        let region = region.or(self.region.as_deref()).unwrap_or("us-ashburn-1");
        let (label, version) = match service {
            "iaas" => ("", "20160918"),
            "identity" => ("oci.", "20160918"),
            "limits" => ("oci.", "20190729"),
            _ => ("oci.", "20180115"),
        };
        let endpoint = self.endpoint.trim_end_matches('/');
        let url = match endpoint.strip_prefix("https://") {
            Some(realm) => format!("https://{service}.{region}.{label}{realm}/{version}"),
            // A simulation serves all services and regions at one address.
            None => format!("{endpoint}/{region}/{version}"),
        };
        let api = ApiClient::authorized(&url, self.signer.clone(), DIALECT, self.timeouts)?;
        let api = api.with_rate_limit(|_| Some(LIMIT));
        let compartment = self.compartment.clone();
        Ok(OciService { api, compartment })
    }

    /// Returns the shared client for a service in a region.
    ///
    /// # Errors
    /// The region cannot be part of a URL.
    pub fn service(&self, service: &str, region: &str) -> ApiResult<Arc<OciService>> {
        let open = || self.open(service, Some(region));
        self.services.get(format!("{service}.{region}"), open)
    }
}

/// One service in one region. OCI responds with 404 if a permission is missing, so these methods never
/// report that an object is not found. Only a successful list shows that an object is gone.
#[derive(Debug)]
pub struct OciService {
    /// The underlying client.
    pub api: ApiClient,
    /// The OCID of the compartment.
    pub compartment: String,
}

fn not_found_as_invalid(error: ApiError) -> ApiError {
    match error.class {
        ErrorClass::NotFound => ApiError {
            class: ErrorClass::Invalid,
            ..error
        },
        _ => error,
    }
}

#[expect(clippy::missing_errors_doc, reason = "those of `ApiClient`")]
impl OciService {
    /// Reads all pages of a list. `field` is empty if each page is a bare array.
    pub async fn pages<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        field: &str,
    ) -> ApiResult<Vec<T>> {
        let next_page = |page: &ApiResponse| page.next_page("opc-next-page", "page");
        let items = self.api.list_with(path, query, field, next_page).await;
        items.map_err(not_found_as_invalid)
    }

    /// Lists the objects of the compartment, except the deleted ones that OCI still shows.
    pub async fn list(&self, path: &str, query: &[(&str, &str)]) -> ApiResult<Vec<Value>> {
        let mut query = query.to_vec();
        query.push(("compartmentId", &self.compartment));
        let mut objects: Vec<Value> = self.pages(path, &query, "").await?;
        objects
            .retain(|it| it["lifecycleState"] != "TERMINATED" && it["lifecycleState"] != "DELETED");
        Ok(objects)
    }

    /// Sends a mutating request. A null body is omitted.
    pub async fn send(&self, method: Method, path: &str, body: &Value) -> ApiResult<Value> {
        let body = Some(body).filter(|body| !body.is_null());
        let response = self.api.change(method, path, body).await;
        response.map_err(not_found_as_invalid)
    }
}
