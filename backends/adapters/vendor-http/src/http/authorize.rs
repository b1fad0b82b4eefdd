//! How requests prove who sends them: a token in a header, or a signature over the whole request.
//!
//! Knows no vendor. Tokens that expire are in `fetched_token.rs`.

use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::ApiError;
use reqwest::Request;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue, InvalidHeaderValue};
use std::sync::Arc;

/// Proves to an API who sends a request.
pub trait Authorize: Send + Sync {
    /// Adds headers to a request that is complete otherwise: method, URL, headers and body may be
    /// signed. The client adds only `accept`, `user-agent` and `host` afterwards.
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>>;

    /// All that no log, error or report may show, as of now.
    fn secrets(&self) -> Vec<Secret>;

    /// The API answered 401 to a request with these headers. Whether the next request will prove it
    /// in another way, so that it is worth a try.
    fn refused(&self, _sent: &HeaderMap) -> bool {
        false
    }
}

/// A token that never changes: `Authorization: Bearer ...`.
pub struct BearerToken {
    token: Secret,
    header: HeaderValue,
}

impl BearerToken {
    /// # Errors
    /// The token has characters that no header may have.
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

/// Adds one header to each request, beside those of another authorisation.
pub struct WithHeader {
    /// The header's name.
    pub name: HeaderName,
    /// Its value, which is no secret.
    pub value: HeaderValue,
    /// Proves who sends the request.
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

    fn refused(&self, sent: &HeaderMap) -> bool {
        self.inner.refused(sent)
    }
}

/// Adds nothing, for requests that have these secrets in their bodies: those that fetch a token.
pub struct SecretsInBody(pub Vec<Secret>);

impl Authorize for SecretsInBody {
    fn authorize<'a>(&'a self, _: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async { Ok(()) })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.0.clone()
    }
}
