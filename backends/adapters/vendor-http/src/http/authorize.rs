//! Request authentication: a token in a header, or a signature over the whole request.
//!
//! Independent of vendors. Tokens that expire are in `fetched_token.rs`.

use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::ApiError;
use reqwest::Request;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue, InvalidHeaderValue};
use std::sync::Arc;

/// Authenticates requests to an API.
pub trait Authorize: Send + Sync {
    /// Adds authentication headers to an otherwise complete request, so its method, URL, headers and body can be
    /// signed. Afterwards the client adds only `accept`, `user-agent` and `host`.
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>>;

    /// Returns the current secrets, which no log, error or report may show.
    fn secrets(&self) -> Vec<Secret>;

    /// Handles a 401 response to a request with these headers. Returns whether the next request will use different
    /// credentials, so that a retry may succeed.
    fn on_unauthorized(&self, _sent: &HeaderMap) -> bool {
        false
    }
}

/// A static token, sent as `Authorization: Bearer ...`.
pub struct BearerToken {
    token: Secret,
    header: HeaderValue,
}

impl BearerToken {
    /// Builds the header value for a token.
    ///
    /// # Errors
    /// The token has characters that are invalid in a header.
    pub fn new(token: Secret) -> Result<Self, InvalidHeaderValue> {
        let mut header = HeaderValue::from_str(&format!("Bearer {}", token.reveal()))?;
        header.set_sensitive(true);
        Ok(Self { token, header })
    }
}

impl Authorize for BearerToken {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, self.header.clone());
        Box::pin(async { Ok(()) })
    }

    fn secrets(&self) -> Vec<Secret> {
        vec![self.token.clone()]
    }
}

/// Adds one header to each request, in addition to those of another authorization.
pub struct WithHeader {
    /// The header's name.
    pub name: HeaderName,
    /// The header's value, which must not be a secret.
    pub value: HeaderValue,
    /// The authorization that authenticates the request.
    pub inner: Arc<dyn Authorize>,
}

impl Authorize for WithHeader {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let headers = request.headers_mut();
        headers.insert(self.name.clone(), self.value.clone());
        self.inner.authorize(request)
    }

    fn secrets(&self) -> Vec<Secret> {
        self.inner.secrets()
    }

    fn on_unauthorized(&self, sent: &HeaderMap) -> bool {
        self.inner.on_unauthorized(sent)
    }
}

/// Adds no header, and only redacts these secrets. For token requests, which have their secrets in the body.
pub struct SecretsInBody(pub Vec<Secret>);

impl Authorize for SecretsInBody {
    fn authorize<'a>(&'a self, _: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async { Ok(()) })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.0.clone()
    }
}
