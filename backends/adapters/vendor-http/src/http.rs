//! The HTTP client for all clouds. It handles JSON, forms and XML, redacts secrets, follows pagination, and gives each
//! failure an error class.
//!
//! An [`ApiDialect`] holds the differences between vendors: error formats, pagination and error codes. An [`Authorize`]
//! authenticates requests. The client is independent of vendors and does not retry. It only delays requests to stay
//! within a vendor's rate limit ([`ApiRequestLimit`]).

mod authorize;
mod client_cache;
mod endpoint;
mod error_class;
mod fetched_token;
mod fixed_token;
mod log;
mod rate_limit;
mod request;
mod response_format;
mod send;
mod signature;
#[cfg(test)]
mod tests;
mod throttle;
mod typed;

pub use authorize::{Authorize, BearerToken, SecretsInBody, WithHeader};
pub use client_cache::ClientCache;
pub use endpoint::{check_endpoint, client_builder, is_loopback};
pub use error_class::{ApiRefusal, RefusalMeaning, unless_missing};
pub use fetched_token::{ExpiringToken, FetchedToken, TokenSource};
pub use fixed_token::token_client;
pub use rate_limit::{ApiRateLimit, RateLimitReset};
pub use request::{ApiBody, HttpRequest};
pub use response_format::ResponseFormat;
pub use send::ApiResponse;
pub(crate) use signature::sign_request;
pub use throttle::ApiRequestLimit;
pub use typed::{FieldError, Identified, Named, from_text, or_empty, typed, typed_field};

use quorate_adapter_contract::{PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use request::to_query_pairs;
use reqwest::header::{ACCEPT, HeaderMap, HeaderValue};
use reqwest::{Client, Method};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use throttle::RequestThrottle;

/// The result of an API request.
pub type ApiResult<T> = Result<T, ApiError>;

/// The names and values of a URL's query parameters.
pub type QueryPairs = Vec<(String, String)>;

/// Returns the rate limit that applies to a request, if one is known.
pub type LimitOfRequest = for<'a> fn(&HttpRequest<'a>) -> Option<ApiRequestLimit<'a>>;

/// The page limit, for an API that never sends a last page. No list of one cluster's resources has that many pages.
const PAGES_MAX: usize = 1_000;

/// The vendor-specific parts of an API: its error format, pagination and rate limit headers.
#[derive(Clone, Copy)]
pub struct ApiDialect {
    /// The vendor's name in messages, such as `Hetzner Cloud`.
    pub vendor: &'static str,
    /// How the user gets and sets a valid token.
    pub token_fix: &'static str,
    /// The format of responses, including error responses.
    pub response_format: ResponseFormat,
    /// Parses an error response (a refusal) into its code and message. A body in another format is passed as a string.
    pub refusal: fn(&Value) -> Option<ApiRefusal>,
    /// Classifies a refusal, or returns `None` to let the HTTP status decide.
    pub meaning: fn(&ApiRefusal) -> Option<RefusalMeaning>,
    /// Returns the query parameters for the page after this body, or `None` on the last page. They replace parameters
    /// of the same name.
    pub next_page: fn(&Value) -> Option<QueryPairs>,
    /// What the reset time in the rate limit headers means.
    pub reset: RateLimitReset,
}

/// The timeouts of one request, which are shorter than the engine's deadline. `connect` must be shorter than `total`;
/// only then does a connection timeout show that nothing was sent.
#[derive(Debug, Clone, Copy)]
pub struct ApiTimeouts {
    /// For DNS resolution, connecting and the TLS handshake.
    pub connect: Duration,
    /// From the start of the request to the last byte of the response.
    pub total: Duration,
    /// The longest wait for a rate limit slot before the request starts; a quarter of this for reads. After that, the
    /// request is sent anyway, and the vendor may throttle it.
    pub slot_wait: Duration,
}

impl Default for ApiTimeouts {
    /// 10 s to connect and 40 s in total. That is less than the engine's deadline of 60 s for reads, so that the error
    /// still names the cause. The deadline for creations is five minutes.
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            total: Duration::from_secs(40),
            slot_wait: Duration::from_secs(60),
        }
    }
}

/// A client for one vendor's API, with one endpoint and one account.
pub struct ApiClient {
    client: Client,
    base_url: String,
    authorization: Arc<dyn Authorize>,
    dialect: ApiDialect,
    limit_for: LimitOfRequest,
    throttle: RequestThrottle,
    max_slot_wait: Duration,
    last_rate_limit: Mutex<Option<ApiRateLimit>>,
}

impl fmt::Debug for ApiClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Api({} at {})", self.dialect.vendor, self.base_url)
    }
}

impl ApiClient {
    /// Creates a client with a static bearer token. Sends no request.
    ///
    /// # Errors
    /// The token is not a valid header value, or [`Self::authorized`] fails.
    pub fn new(
        endpoint: &str,
        token: Secret,
        dialect: ApiDialect,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let bearer = BearerToken::new(token).map_err(|_| PreflightProblem {
            what: format!("the token for {} has invalid characters", dialect.vendor),
            fix: dialect.token_fix.to_owned(),
        })?;
        Self::authorized(endpoint, Arc::new(bearer), dialect, timeouts)
    }

    /// Creates a client with any kind of authorization. Sends no request.
    ///
    /// # Errors
    /// The endpoint is not a URL or would receive secrets unencrypted, or this machine has no root certificates.
    pub fn authorized(
        endpoint: &str,
        authorization: Arc<dyn Authorize>,
        dialect: ApiDialect,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let base_url = endpoint.trim_end_matches('/').to_owned();
        let url = check_endpoint(&base_url)?;
        let accept = HeaderValue::from_static(dialect.response_format.media_types());
        let headers = HeaderMap::from_iter([(ACCEPT, accept)]);
        let client = client_builder(&url)
            .default_headers(headers)
            .connect_timeout(timeouts.connect)
            .timeout(timeouts.total)
            .build()
            .map_err(|error| PreflightProblem {
                what: format!(
                    "the TLS client cannot start: {}",
                    error_class::causes(&error)
                ),
                fix: "install the system's root certificates (package ca-certificates)".to_owned(),
            })?;
        Ok(Self {
            client,
            base_url,
            authorization,
            dialect,
            limit_for: |_| None,
            throttle: RequestThrottle::default(),
            max_slot_wait: timeouts.slot_wait,
            last_rate_limit: Mutex::new(None),
        })
    }

    /// Makes the client delay requests to stay within the rate limits that `limit_for` returns.
    #[must_use]
    pub fn with_rate_limit(self, limit_for: LimitOfRequest) -> Self {
        Self { limit_for, ..self }
    }

    /// Returns the rate limit that a response last reported.
    pub fn rate_limit(&self) -> Option<ApiRateLimit> {
        *self
            .last_rate_limit
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads one object.
    ///
    /// # Errors
    /// Any class except `Unknown`.
    pub async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Value, ApiError> {
        let query = to_query_pairs(query);
        Ok(self.read(path, &query).await?.body)
    }

    /// Like [`Self::get`], but deserializes the whole response or one `field` of it.
    ///
    /// # Errors
    /// Any class except `Unknown`; `Invalid` if the response is unreadable.
    pub async fn get_as<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        field: Option<&str>,
    ) -> Result<T, ApiError> {
        let response = self.get(path, query).await?;
        let parsed = field.map_or_else(|| typed(&response), |field| typed_field(&response, field));
        parsed.map_err(|error| self.unreadable(path, error))
    }

    /// Returns the error for a response to `GET path` that has a missing or malformed field.
    #[must_use]
    pub fn unreadable(&self, path: &str, error: FieldError) -> ApiError {
        let error = ApiError::from(error.within(&format!("GET {path}")));
        let detail = self.format_detail(&error.detail);
        ApiError { detail, ..error }
    }

    async fn read(&self, path: &str, query: &[(String, String)]) -> Result<ApiResponse, ApiError> {
        let request = HttpRequest {
            query,
            ..HttpRequest::read(path)
        };
        self.send(request).await
    }

    /// Reads all pages of a list, and returns the entries in `field`.
    ///
    /// # Errors
    /// Any class except `Unknown`; `Invalid` if the list has too many pages or is unreadable.
    pub async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        field: &str,
    ) -> Result<Vec<T>, ApiError> {
        let next_page = |page: &ApiResponse| (self.dialect.next_page)(&page.body);
        self.list_with(path, query, field, next_page).await
    }

    /// Reads a list whose next page may be named in a header. If `field` is empty, each page is a bare array.
    ///
    /// # Errors
    /// See [`Self::list`].
    pub async fn list_with<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        field: &str,
        next_page: impl Fn(&ApiResponse) -> Option<QueryPairs>,
    ) -> Result<Vec<T>, ApiError> {
        let invalid =
            |message: String| ApiError::new(ErrorClass::Invalid, self.format_detail(&message));
        let initial_query = to_query_pairs(query);
        let (mut entries, mut query) = (Vec::new(), initial_query.clone());
        let mut seen_queries = BTreeSet::from([query.clone()]);
        loop {
            let mut page = self.read(path, &query).await?;
            let next = next_page(&page);
            let (items, field) = match field {
                "" => (Some(page.body), "array"),
                _ => (page.body.get_mut(field).map(Value::take), field),
            };
            let Some(items) = items.and_then(|items| self.dialect.response_format.entries(items))
            else {
                return Err(invalid(format!(
                    "the response to GET {path} has no `{field}`"
                )));
            };
            for item in items {
                entries.push(
                    typed(&item).map_err(|error| self.unreadable(path, error.within(field)))?,
                );
            }
            let Some(next) = next else { return Ok(entries) };
            // The parameters that selected this page may not apply to the next one.
            query.clone_from(&initial_query);
            query.retain(|(name, _)| next.iter().all(|(new, _)| new != name));
            query.extend(next);
            if seen_queries.len() >= PAGES_MAX || !seen_queries.insert(query.clone()) {
                return Err(invalid(format!("GET {path} returned too many pages")));
            }
        }
    }

    /// Sends a mutating request.
    ///
    /// # Errors
    /// Any class; `Unknown` if the change may have been applied.
    pub async fn change(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, ApiError> {
        assert_ne!(method, Method::GET, "reading changes nothing");
        let request = HttpRequest {
            body: body.map_or(ApiBody::Empty, ApiBody::Json),
            ..HttpRequest::change(method, path)
        };
        Ok(self.send(request).await?.body)
    }

    /// Returns the error for a refusal inside a successful response, such as a failed action.
    #[must_use]
    pub fn action_error(&self, refusal: &ApiRefusal, context: &str) -> ApiError {
        let meaning = (self.dialect.meaning)(refusal);
        // The request was accepted before the action failed.
        let class = meaning.map_or(ErrorClass::Unknown, |meaning| meaning.class(true));
        let fix = meaning.and_then(RefusalMeaning::fix);
        let fix = fix.map_or_else(String::new, |fix| format!("; {fix}"));
        ApiError::new(class, self.redact(&format!("{context}: {refusal}{fix}")))
    }
}
