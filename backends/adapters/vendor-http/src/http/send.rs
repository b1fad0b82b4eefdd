//! Sends one request: waits for a rate limit slot, logs the request, classifies a failure, and redacts secrets.
//!
//! Does not handle pagination or interpret successful responses.

use super::error_class::{self, RefusalMeaning, SendStage};
use super::log::RequestLog;
use super::{ApiClient, ApiRateLimit, ApiRequestLimit, HttpRequest, QueryPairs, rate_limit};
use quorate_manifest::redaction::redact;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::{Response, Url};
use serde_json::Value;
use std::sync::PoisonError;
use tokio::time::Instant;

/// The maximum size of a response body in bytes. A page of 200 machines has about half a megabyte.
const RESPONSE_MAX: usize = 8 << 20;

/// Reads a response body, and stops after the first chunk that exceeds [`RESPONSE_MAX`].
async fn read_body(mut response: Response) -> Result<Vec<u8>, reqwest::Error> {
    let mut bytes = Vec::new();
    while bytes.len() <= RESPONSE_MAX
        && let Some(chunk) = response.chunk().await?
    {
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes)
}

/// The rate limit that applies to a request, and when the request was sent.
type RequestSlot<'a> = (ApiRequestLimit<'a>, Instant);

/// A successful response.
#[derive(Debug, Clone)]
pub struct ApiResponse {
    /// The HTTP status.
    pub status: u16,
    /// The headers, in which some vendors name an asynchronous operation.
    pub headers: HeaderMap,
    /// The body; null if it is empty.
    pub body: Value,
}

impl ApiResponse {
    /// Returns the query for the next page: `parameter` set to the value of `header`, if that is present.
    #[must_use]
    pub fn next_page(&self, header: &str, parameter: &str) -> Option<QueryPairs> {
        let next = String::from_utf8_lossy(self.headers.get(header)?.as_bytes());
        Some(vec![(parameter.to_owned(), next.into_owned())])
    }
}

impl ApiClient {
    /// Sends a request of any kind.
    ///
    /// # Errors
    /// Any class; `Unknown` only if the request is mutating and may have been applied.
    pub async fn send(&self, request: HttpRequest<'_>) -> Result<ApiResponse, ApiError> {
        let (name, mutates) = (request.name(), request.mutates);
        let slot = self.wait_for_slot(&request).await;
        let url = request.url(&self.base_url);
        let log = RequestLog::start(self, &name, url.query());
        if let Some(body) = request.body.as_json() {
            log.log_body("request", &body);
        }
        let (sent_headers, response) = match self.deliver(&name, &request, url).await {
            Ok(delivered) => delivered,
            Err(error) => {
                log.failed(None, &error);
                return Err(error);
            }
        };
        let rate = self.record_rate_limit(response.headers());
        let (status, headers) = (response.status(), response.headers().clone());
        let result = if status.is_success() {
            if let Some((limit, _)) = &slot {
                self.throttle.record_accepted(limit, rate);
            }
            self.parse_body(&name, mutates, response).await
        } else {
            let error = self.refusal_error(&request, &sent_headers, slot, response);
            Err(error.await)
        };
        match &result {
            Ok(_) if request.has_secret_response => log.responded(status, &Value::Null),
            Ok(body) => log.responded(status, body),
            Err(error) => log.failed(Some(status), error),
        }
        result.map(|body| ApiResponse {
            status: status.as_u16(),
            headers,
            body,
        })
    }

    /// Waits until the rate limit allows the request. Returns `None` if no limit is known for it.
    async fn wait_for_slot<'a>(&self, request: &HttpRequest<'a>) -> Option<RequestSlot<'a>> {
        let limit = (self.limit_for)(request)?;
        let max_wait = if request.mutates {
            self.max_slot_wait
        } else {
            self.max_slot_wait / 4
        };
        self.throttle.wait(&limit, max_wait).await;
        Some((limit, Instant::now()))
    }

    /// Authorizes and sends a request. Returns the headers that were sent, and the response.
    async fn deliver(
        &self,
        name: &str,
        request: &HttpRequest<'_>,
        url: Url,
    ) -> Result<(HeaderMap, Response), ApiError> {
        let no_response = |error| self.no_response_error(name, request.mutates, error);
        let mut prepared = request.build(&self.client, url).map_err(no_response)?;
        let authorized = self.authorization.authorize(&mut prepared).await;
        authorized.map_err(|error| match error.class {
            // Only the token request may have been sent, so this request can be retried.
            ErrorClass::Unknown => ApiError {
                class: ErrorClass::Retryable,
                ..error
            },
            _ => error,
        })?;
        let sent_headers = prepared.headers().clone();
        let response = self.client.execute(prepared).await.map_err(no_response)?;
        Ok((sent_headers, response))
    }

    async fn parse_body(
        &self,
        name: &str,
        mutates: bool,
        response: Response,
    ) -> Result<Value, ApiError> {
        let bytes = read_body(response)
            .await
            .map_err(|error| self.no_response_error(name, mutates, error))?;
        if bytes.len() > RESPONSE_MAX {
            let message = format!("{name} returned more than {} MiB", RESPONSE_MAX >> 20);
            let class = SendStage::Sent.class(mutates);
            return Err(ApiError::new(class, self.format_detail(&message)));
        }
        if bytes.is_empty() {
            return Ok(Value::Null);
        }
        self.dialect.response_format.read(&bytes).map_err(|why| {
            let message = format!("{name} {why}; is the endpoint right?");
            ApiError::new(SendStage::Sent.class(mutates), self.format_detail(&message))
        })
    }

    /// Builds the error for an error response.
    async fn refusal_error(
        &self,
        request: &HttpRequest<'_>,
        sent_headers: &HeaderMap,
        slot: Option<RequestSlot<'_>>,
        response: Response,
    ) -> ApiError {
        let (name, status) = (request.name(), response.status().as_u16());
        let retry_after = rate_limit::retry_after(response.headers().get(RETRY_AFTER));
        // An unreadable body is ignored, because the HTTP status still classifies the error.
        let body = read_body(response).await.unwrap_or_default();
        let parsed = self.dialect.response_format.read(&body);
        let parsed = parsed.unwrap_or_else(|_| String::from_utf8_lossy(&body).into());
        let refusal = (self.dialect.refusal)(&parsed);
        let meaning = refusal.as_ref().and_then(|refusal| {
            if request.capacity_code == Some(refusal.code.as_str()) {
                return Some(RefusalMeaning::Class(ErrorClass::Capacity));
            }
            (self.dialect.meaning)(refusal)
        });
        let meaning = meaning.unwrap_or_else(|| RefusalMeaning::from_status(status));
        let mut detail = format!("{} returned {status} for {name}", self.dialect.vendor);
        if let Some(refusal) = &refusal {
            detail.push_str(&format!(": {refusal}"));
        }
        let cause_length = self.redact(&detail).len();
        let mut class = meaning.class(request.mutates);
        if status == 401 && self.authorization.on_unauthorized(sent_headers) {
            class = ErrorClass::Retryable;
        }
        if class == ErrorClass::Auth {
            detail.push_str(&format!("; {}", self.dialect.token_fix));
        }
        if let Some(fix) = meaning.fix() {
            detail.push_str(&format!("; {fix}"));
        }
        let mut error = ApiError::new(class, self.redact(&detail));
        error.origin = ErrorOrigin::HttpStatus(status);
        error.advice_length = error.detail.len().saturating_sub(cause_length);
        if class == ErrorClass::Retryable {
            let throttled = meaning == RefusalMeaning::Throttled;
            let refill_wait = || match (self.rate_limit(), &slot) {
                (Some(rate), _) => rate.time_to_refill(self.dialect.reset),
                (None, Some((limit, _))) => limit.pause,
                (None, None) => rate_limit::BURST_WAIT,
            };
            error.retry_after = retry_after.or_else(|| throttled.then(refill_wait));
            if let (true, Some((limit, sent_at))) = (throttled, &slot) {
                let pause = error.retry_after.unwrap_or(Span::ZERO);
                self.throttle.record_throttled(limit, *sent_at, pause);
            }
        }
        error
    }

    /// Builds the error for a request whose response is missing or incomplete.
    fn no_response_error(&self, name: &str, mutates: bool, error: reqwest::Error) -> ApiError {
        let stage = SendStage::of(&error);
        let causes = error_class::causes(&error.without_url());
        let detail = format!("{name} at {}: {causes}", self.base_url);
        ApiError::new(stage.class(mutates), self.redact(&detail))
    }

    fn record_rate_limit(&self, headers: &HeaderMap) -> Option<ApiRateLimit> {
        let rate = ApiRateLimit::from_headers(headers)?;
        *self
            .last_rate_limit
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Some(rate);
        Some(rate)
    }

    pub(super) fn format_detail(&self, message: &str) -> String {
        self.redact(&format!("{}: {message}", self.dialect.vendor))
    }

    /// Removes tokens, passwords and private keys, which the server may have echoed, from a message.
    pub(super) fn redact(&self, text: &str) -> String {
        if text.contains("PRIVATE KEY") {
            return format!(
                "{}: (the response contained a private key)",
                self.dialect.vendor
            );
        }
        let secrets = self.authorization.secrets();
        let secrets = secrets.iter().map(|secret| secret.reveal());
        redact(text, secrets, "(token)")
    }
}
