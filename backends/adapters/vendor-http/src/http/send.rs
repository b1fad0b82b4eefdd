//! One request and its answer: its turn, the log entry, the error class, and no secret in either.
//!
//! Knows neither pages nor what an answer means.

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

/// The most bytes of an answer that are read. A page of 200 machines has about half a megabyte.
const ANSWER_MAX: usize = 8 << 20;

/// The body of an answer, up to the first part beyond [`ANSWER_MAX`].
async fn read(mut response: Response) -> Result<Vec<u8>, reqwest::Error> {
    let mut bytes = Vec::new();
    while bytes.len() <= ANSWER_MAX
        && let Some(part) = response.chunk().await?
    {
        bytes.extend_from_slice(&part);
    }
    Ok(bytes)
}

/// The rate limit that counts a request, and when the request was sent.
type RequestTurn<'a> = (ApiRequestLimit<'a>, Instant);

/// A successful answer.
#[derive(Debug, Clone)]
pub struct ApiResponse {
    /// The HTTP status.
    pub status: u16,
    /// Its headers: some vendors name an operation there.
    pub headers: HeaderMap,
    /// The body; null if it is empty.
    pub body: Value,
}

impl ApiResponse {
    /// Returns the query for the next page, if this header has a value for its parameter.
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
    /// Every class; unknown only if the request changes something and may have done so.
    pub async fn send(&self, request: HttpRequest<'_>) -> Result<ApiResponse, ApiError> {
        let (what, mutates) = (request.name(), request.changes);
        let turn = self.wait_for_turn(&request).await;
        let url = request.url(&self.base);
        let log = RequestLog::start(self, &what, url.query());
        if let Some(body) = request.body.as_json() {
            log.body("request", &body);
        }
        let (sent, response) = match self.deliver(&what, &request, url).await {
            Ok(delivered) => delivered,
            Err(error) => {
                log.failed(None, &error);
                return Err(error);
            }
        };
        let rate = self.note_rate_limit(response.headers());
        let (status, headers) = (response.status(), response.headers().clone());
        let result = if status.is_success() {
            if let Some((limit, _)) = &turn {
                self.turns.admitted(limit, rate);
            }
            self.body(&what, mutates, response).await
        } else {
            let error = self.refusal_error(&request, &sent, turn, response);
            Err(error.await)
        };
        match &result {
            Ok(_) if request.is_secret => log.answered(status, &Value::Null),
            Ok(body) => log.answered(status, body),
            Err(error) => log.failed(Some(status), error),
        }
        result.map(|body| ApiResponse {
            status: status.as_u16(),
            headers,
            body,
        })
    }

    /// `None` if no limit is known for the request.
    async fn wait_for_turn<'a>(&self, request: &HttpRequest<'a>) -> Option<RequestTurn<'a>> {
        let limit = (self.limit)(request)?;
        let longest = if request.changes {
            self.longest_turn
        } else {
            self.longest_turn / 4
        };
        self.turns.wait(&limit, longest).await;
        Some((limit, Instant::now()))
    }

    /// Authorises and sends a request. Returns the headers that it had, and the answer.
    async fn deliver(
        &self,
        what: &str,
        request: &HttpRequest<'_>,
        url: Url,
    ) -> Result<(HeaderMap, Response), ApiError> {
        let missing = |error| self.missing_answer_error(what, request.changes, error);
        let mut ready = request.build(&self.client, url).map_err(missing)?;
        let authorized = self.authorization.authorize(&mut ready).await;
        authorized.map_err(|error| match error.class {
            // Only the request for a token may have arrived.
            ErrorClass::Unknown => ApiError {
                class: ErrorClass::Retryable,
                ..error
            },
            _ => error,
        })?;
        let sent = ready.headers().clone();
        let response = self.client.execute(ready).await.map_err(missing)?;
        Ok((sent, response))
    }

    async fn body(&self, what: &str, mutates: bool, response: Response) -> Result<Value, ApiError> {
        let bytes = read(response)
            .await
            .map_err(|error| self.missing_answer_error(what, mutates, error))?;
        if bytes.len() > ANSWER_MAX {
            let message = format!("{what} returned more than {} MiB", ANSWER_MAX >> 20);
            let class = SendStage::Sent.class(mutates);
            return Err(ApiError::new(class, self.detail(&message)));
        }
        if bytes.is_empty() {
            return Ok(Value::Null);
        }
        self.dialect.answers.read(&bytes).map_err(|why| {
            let message = format!("{what} {why}; is the endpoint right?");
            ApiError::new(SendStage::Sent.class(mutates), self.detail(&message))
        })
    }

    /// `sent` are the headers of the refused request.
    async fn refusal_error(
        &self,
        request: &HttpRequest<'_>,
        sent: &HeaderMap,
        turn: Option<RequestTurn<'_>>,
        response: Response,
    ) -> ApiError {
        let (what, status) = (request.name(), response.status().as_u16());
        let retry_after = rate_limit::retry_after(response.headers().get(RETRY_AFTER));
        // A refusal without a readable body is still a refusal.
        let body = read(response).await.unwrap_or_default();
        let parsed = self.dialect.answers.read(&body);
        let parsed = parsed.unwrap_or_else(|_| String::from_utf8_lossy(&body).into());
        let refusal = (self.dialect.refusal)(&parsed);
        let meaning = refusal.as_ref().and_then(|refusal| {
            if request.capacity_code == Some(refusal.code.as_str()) {
                return Some(RefusalMeaning::Class(ErrorClass::Capacity));
            }
            (self.dialect.meaning)(refusal)
        });
        let meaning = meaning.unwrap_or_else(|| RefusalMeaning::of_status(status));
        let mut detail = format!("{} returned {status} for {what}", self.dialect.vendor);
        if let Some(refusal) = &refusal {
            detail.push_str(&format!(": {refusal}"));
        }
        let cause_length = self.redact(&detail).len();
        let mut class = meaning.class(request.changes);
        if status == 401 && self.authorization.refused(sent) {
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
            let earned = || match (self.rate_limit(), &turn) {
                (Some(rate), _) => rate.time_to_refill(self.dialect.reset),
                (None, Some((limit, _))) => limit.pause,
                (None, None) => rate_limit::AFTER_BURST,
            };
            error.retry_after = retry_after.or_else(|| throttled.then(earned));
            if let (true, Some((limit, sent_at))) = (throttled, &turn) {
                let pause = error.retry_after.unwrap_or(Span::ZERO);
                self.turns.refused(limit, *sent_at, pause);
            }
        }
        error
    }

    /// The error if no answer or only a part of it came.
    fn missing_answer_error(&self, what: &str, mutates: bool, error: reqwest::Error) -> ApiError {
        let stage = SendStage::of(&error);
        let causes = error_class::causes(&error.without_url());
        let detail = format!("{what} at {}: {causes}", self.base);
        ApiError::new(stage.class(mutates), self.redact(&detail))
    }

    fn note_rate_limit(&self, headers: &HeaderMap) -> Option<ApiRateLimit> {
        let rate = ApiRateLimit::from_headers(headers)?;
        *self.rate.lock().unwrap_or_else(PoisonError::into_inner) = Some(rate);
        Some(rate)
    }

    pub(super) fn detail(&self, message: &str) -> String {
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
