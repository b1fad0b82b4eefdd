//! The HTTP client for all clouds: JSON, forms and XML, hidden secrets, complete lists, and one error
//! class for each failure.
//!
//! An [`ApiDialect`] holds the differences between vendors: refusals, pages and the meaning of
//! codes. An [`Authorize`] proves who sends a request. The client knows no vendor, and does not retry. It
//! waits only for a request's turn, where the vendor limits their rate ([`ApiRequestLimit`]).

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
mod turns;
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
pub use turns::ApiRequestLimit;
pub use typed::{FieldError, Identified, Named, from_text, or_empty, typed, typed_field};

use quorate_adapter_contract::{PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use request::owned;
use reqwest::header::{ACCEPT, HeaderMap, HeaderValue};
use reqwest::{Client, Method};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use turns::RequestTurns;

/// The outcome of requests to an API.
pub type ApiResult<T> = Result<T, ApiError>;

/// Names and values of a URL's query.
pub type QueryPairs = Vec<(String, String)>;

/// Finds the rate limit that counts a request; `None` if none is known.
pub type LimitOfRequest = for<'a> fn(&HttpRequest<'a>) -> Option<ApiRequestLimit<'a>>;

/// More pages than any list of one cluster has: stops an API that never sends a last page.
const PAGES_MAX: usize = 1_000;

/// How the API of one vendor differs from others.
#[derive(Clone, Copy)]
pub struct ApiDialect {
    /// For messages: `Hetzner Cloud`.
    pub vendor: &'static str,
    /// How the user gets and sets a valid token.
    pub token_fix: &'static str,
    /// The format of answers, refusals included.
    pub answers: ResponseFormat,
    /// Reads code and message from the body of a refusal. A body in another format is passed as a string.
    pub refusal: fn(&Value) -> Option<ApiRefusal>,
    /// The meaning of a refusal; `None` if the HTTP status decides.
    pub meaning: fn(&ApiRefusal) -> Option<RefusalMeaning>,
    /// The query for the next page, from the body of this one; `None` at the last page. It replaces
    /// parameters of the same name.
    pub next_page: fn(&Value) -> Option<QueryPairs>,
    /// The meaning of the rate limit's reset.
    pub reset: RateLimitReset,
}

/// Timeouts of one request, shorter than the engine's deadline. `connect` must be shorter than
/// `whole`: only then is it known that nothing was sent.
#[derive(Debug, Clone, Copy)]
pub struct ApiTimeouts {
    /// For name resolution, connection and TLS.
    pub connect: Duration,
    /// From the start to the last byte of the answer.
    pub whole: Duration,
    /// Before that: the wait for the request's turn. Then the vendor may refuse it as one too many. Requests
    /// that only read wait a quarter of it.
    pub turn: Duration,
}

impl Default for ApiTimeouts {
    /// 10 s to connect, 40 s in all: less than the engine's deadline of 60 s for reads, so that the
    /// error still names the cause. Creations have five minutes.
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            whole: Duration::from_secs(40),
            turn: Duration::from_secs(60),
        }
    }
}

/// A client for one vendor's API, with one endpoint and one account.
pub struct ApiClient {
    client: Client,
    base: String,
    authorization: Arc<dyn Authorize>,
    dialect: ApiDialect,
    limit: LimitOfRequest,
    turns: RequestTurns,
    longest_turn: Duration,
    rate: Mutex<Option<ApiRateLimit>>,
}

impl fmt::Debug for ApiClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Api({} at {})", self.dialect.vendor, self.base)
    }
}

impl ApiClient {
    /// With a token that never changes. Sends nothing yet.
    ///
    /// # Errors
    /// The token cannot be a header; or as [`Self::authorized`].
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

    /// With any authorisation. Sends nothing yet.
    ///
    /// # Errors
    /// The endpoint is not a URL or would get secrets unencrypted, or this machine has no root
    /// certificates.
    pub fn authorized(
        endpoint: &str,
        authorization: Arc<dyn Authorize>,
        dialect: ApiDialect,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let base = endpoint.trim_end_matches('/').to_owned();
        let url = check_endpoint(&base)?;
        let accept = HeaderValue::from_static(dialect.answers.media());
        let headers = HeaderMap::from_iter([(ACCEPT, accept)]);
        let client = client_builder(&url)
            .default_headers(headers)
            .connect_timeout(timeouts.connect)
            .timeout(timeouts.whole)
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
            base,
            authorization,
            dialect,
            limit: |_| None,
            turns: RequestTurns::default(),
            longest_turn: timeouts.turn,
            rate: Mutex::new(None),
        })
    }

    /// The same client, whose requests wait until the vendor admits them.
    #[must_use]
    pub fn limited(self, limit: LimitOfRequest) -> Self {
        Self { limit, ..self }
    }

    /// The rate limit that the last answer reported.
    pub fn rate_limit(&self) -> Option<ApiRateLimit> {
        *self.rate.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads one object.
    ///
    /// # Errors
    /// Every class except unknown.
    pub async fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Value, ApiError> {
        let query = owned(query);
        Ok(self.read(path, &query).await?.body)
    }

    /// The same as a type: the whole answer, or one `field` of it.
    ///
    /// # Errors
    /// Every class except unknown; invalid if it is unreadable.
    pub async fn get_as<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, &str)],
        field: Option<&str>,
    ) -> Result<T, ApiError> {
        let response = self.get(path, query).await?;
        let read = field.map_or_else(|| typed(&response), |field| typed_field(&response, field));
        read.map_err(|error| self.unreadable(path, error))
    }

    /// The error for a response to `GET path` that has a missing or malformed field.
    #[must_use]
    pub fn unreadable(&self, path: &str, error: FieldError) -> ApiError {
        let error = ApiError::from(error.of(&format!("GET {path}")));
        let detail = self.detail(&error.detail);
        ApiError { detail, ..error }
    }

    async fn read(&self, path: &str, query: &[(String, String)]) -> Result<ApiResponse, ApiError> {
        let request = HttpRequest {
            query,
            ..HttpRequest::read(path)
        };
        self.send(request).await
    }

    /// Reads a list with all its pages: `field` of every page.
    ///
    /// # Errors
    /// Every class except unknown; invalid if the list has no end or is unreadable.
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
        let first = owned(query);
        let (mut all, mut query) = (Vec::new(), first.clone());
        let mut sent = BTreeSet::from([query.clone()]);
        loop {
            let mut page = self.read(path, &query).await?;
            let next = next_page(&page);
            let (items, field) = match field {
                "" => (Some(page.body), "array"),
                _ => (page.body.get_mut(field).map(Value::take), field),
            };
            let Some(items) = items.and_then(|items| self.dialect.answers.entries(items)) else {
                let message = format!("the response to GET {path} has no `{field}`");
                return Err(ApiError::new(ErrorClass::Invalid, self.detail(&message)));
            };
            for item in items {
                all.push(typed(&item).map_err(|error| self.unreadable(path, error.of(field)))?);
            }
            let Some(next) = next else { return Ok(all) };
            // What led to this page may have no part in the way to the next one.
            query.clone_from(&first);
            query.retain(|(name, _)| next.iter().all(|(new, _)| new != name));
            query.extend(next);
            if sent.len() >= PAGES_MAX || !sent.insert(query.clone()) {
                let message = format!("GET {path} returned too many pages");
                return Err(ApiError::new(ErrorClass::Invalid, self.detail(&message)));
            }
        }
    }

    /// Sends a request that changes something.
    ///
    /// # Errors
    /// Every class; unknown if the change may have been made.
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

    /// The error for a refusal inside a successful answer, as in a failed action.
    #[must_use]
    pub fn action_error(&self, refusal: &ApiRefusal, about: &str) -> ApiError {
        let meaning = (self.dialect.meaning)(refusal);
        // The request was accepted before the action failed.
        let class = meaning.map_or(ErrorClass::Unknown, |meaning| meaning.class(true));
        let fix = meaning.and_then(RefusalMeaning::fix);
        let fix = fix.map_or_else(String::new, |fix| format!("; {fix}"));
        ApiError::new(class, self.redact(&format!("{about}: {refusal}{fix}")))
    }
}
