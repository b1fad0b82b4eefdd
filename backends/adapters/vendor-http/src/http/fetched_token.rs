//! Tokens that expire. A token is fetched before the first request, and again before it expires or after the API has
//! rejected it.

use super::Authorize;
use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Request;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A rejected token that is younger than this is invalid rather than expired, so fetching another token would not help.
const MIN_REFETCH_AGE: Duration = Duration::from_secs(60);

/// A token with its lifetime.
#[derive(Debug, Clone)]
pub struct ExpiringToken {
    /// The token.
    pub token: Secret,
    /// How long the token is valid from now.
    pub valid_for: Duration,
}

impl ExpiringToken {
    /// Reads `expires_in` of an OAuth response. It is optional (RFC 6749); a metadata server writes it as a string.
    #[must_use]
    pub fn lifetime(response: &serde_json::Value) -> Duration {
        let seconds = &response["expires_in"];
        let seconds = seconds.as_u64().or_else(|| seconds.as_str()?.parse().ok());
        Duration::from_secs(seconds.unwrap_or(300))
    }
}

/// A source of tokens, such as Google's or Microsoft's OAuth server, or OpenStack's Keystone.
pub trait TokenSource: Send + Sync {
    /// Fetches a new token, with one request of an [`super::ApiClient`].
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>>;

    /// Returns the passwords or keys with which tokens are fetched.
    fn secrets(&self) -> Vec<Secret>;
}

impl TokenSource for Box<dyn TokenSource> {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        (**self).fetch()
    }

    fn secrets(&self) -> Vec<Secret> {
        (**self).secrets()
    }
}

/// Authorizes requests with an expiring token in a header.
pub struct FetchedToken<S> {
    source: S,
    header: HeaderName,
    /// The text before the token in the header: `Bearer `, or nothing.
    prefix: &'static str,
    /// Held while one request fetches a token, so that the others wait for that token.
    fetch_lock: tokio::sync::Mutex<()>,
    cached: Mutex<Option<CachedToken>>,
}

struct CachedToken {
    token: Secret,
    header_value: HeaderValue,
    fetched_at: Instant,
    renew_after: Duration,
}

impl<S: TokenSource> FetchedToken<S> {
    /// Creates the authorization without fetching a token. Example arguments: `AUTHORIZATION` and `"Bearer "`, or
    /// `x-auth-token` and `""`.
    pub fn new(source: S, header: HeaderName, prefix: &'static str) -> Self {
        Self {
            source,
            header,
            prefix,
            fetch_lock: tokio::sync::Mutex::new(()),
            cached: Mutex::new(None),
        }
    }

    fn cached(&self) -> MutexGuard<'_, Option<CachedToken>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fresh_header(&self) -> Option<HeaderValue> {
        let cached = self.cached();
        let cached = cached.as_ref()?;
        (cached.fetched_at.elapsed() < cached.renew_after).then(|| cached.header_value.clone())
    }

    async fn header_value(&self) -> Result<HeaderValue, ApiError> {
        let _guard = self.fetch_lock.lock().await;
        if let Some(value) = self.fresh_header() {
            return Ok(value);
        }
        let ExpiringToken { token, valid_for } = self.source.fetch().await?;
        let value = HeaderValue::from_str(&format!("{}{}", self.prefix, token.reveal()));
        let mut value = value.map_err(|_| {
            let detail = "the fetched token contains characters that are invalid in an HTTP header";
            ApiError::new(ErrorClass::Invalid, detail)
        })?;
        value.set_sensitive(true);
        *self.cached() = Some(CachedToken {
            token,
            header_value: value.clone(),
            fetched_at: Instant::now(),
            // Renew early: a request that is sent just before the expiry would arrive after it.
            renew_after: valid_for.mul_f64(0.9),
        });
        Ok(value)
    }
}

impl<S: TokenSource> Authorize for FetchedToken<S> {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let value = self.header_value().await?;
            request.headers_mut().insert(self.header.clone(), value);
            Ok(())
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        let mut secrets = self.source.secrets();
        secrets.extend(self.cached().as_ref().map(|cached| cached.token.clone()));
        secrets
    }

    fn on_unauthorized(&self, sent: &HeaderMap) -> bool {
        let mut cached = self.cached();
        match cached.as_ref() {
            Some(current) if sent.get(&self.header) == Some(&current.header_value) => {
                let may_be_expired = current.fetched_at.elapsed() >= MIN_REFETCH_AGE;
                if may_be_expired {
                    *cached = None;
                }
                may_be_expired
            }
            // Another request has already replaced the token.
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{DIALECT, SECRET};
    use super::*;
    use crate::http::{ApiBody, ApiClient, ApiTimeouts, HttpRequest, SecretsInBody};
    use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
    use serde_json::json;
    use std::sync::Arc;

    const PASSWORD: &str = "hunter9-hunter9";

    struct OauthServer(ApiClient);

    impl TokenSource for OauthServer {
        fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
            Box::pin(async move {
                let form = [("client_secret".to_owned(), PASSWORD.to_owned())];
                let request = HttpRequest::read_by_post("/token", ApiBody::Form(&form));
                let response = self.0.send(request).await?;
                Ok(ExpiringToken {
                    token: Secret::new(response.body["access_token"].as_str().unwrap()),
                    valid_for: Duration::from_secs(3_600),
                })
            })
        }

        fn secrets(&self) -> Vec<Secret> {
            vec![Secret::new(PASSWORD)]
        }
    }

    #[tokio::test]
    async fn a_token_is_fetched_once_and_hidden() {
        let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
            let echo = format!("{SECRET} and {PASSWORD}");
            match request.path.as_str() {
                "/v1/token" => FakeReaction::json(200, &json!({"access_token": SECRET})),
                "/v1/closed" => FakeReaction::json(401, &json!({"code": "a", "message": echo})),
                _ => FakeReaction::json(200, &json!({})),
            }
        })
        .await;
        let timeouts = ApiTimeouts::default();
        let client = |with: Arc<dyn Authorize>| {
            ApiClient::authorized(&fake.url(), with, DIALECT, timeouts).unwrap()
        };
        let secrets = SecretsInBody(vec![Secret::new(PASSWORD)]);
        let source = OauthServer(client(Arc::new(secrets)));
        let header = HeaderName::from_static("x-auth-token");
        let api = client(Arc::new(FetchedToken::new(source, header, "")));
        api.get("/things", &[]).await.unwrap();
        let error = api.get("/closed", &[]).await.unwrap_err();
        // The token is new, so another one would be rejected too.
        assert_eq!(error.class, ErrorClass::Auth);
        assert!(!error.detail.contains("hunter"), "{error}");
        let requests = fake.requests();
        let paths: Vec<_> = requests.iter().map(|it| it.path.as_str()).collect();
        assert_eq!(paths, ["/v1/token", "/v1/things", "/v1/closed"]);
        assert_eq!(requests[0].text, format!("client_secret={PASSWORD}"));
        assert_eq!(requests[1].headers["x-auth-token"], SECRET);
    }

    #[test]
    fn an_outdated_token_is_replaced() {
        let source = OauthServer(super::super::tests::client_at("http://127.0.0.1:1"));
        let header = HeaderName::from_static("x-auth-token");
        let tokens = FetchedToken::new(source, header.clone(), "");
        let sent = HeaderMap::from_iter([(header, HeaderValue::from_static("old"))]);
        let cache_token = |age: Duration| {
            *tokens.cached() = Some(CachedToken {
                token: Secret::new("old"),
                header_value: HeaderValue::from_static("old"),
                fetched_at: Instant::now().checked_sub(age).unwrap(),
                renew_after: Duration::from_secs(3_600),
            });
        };
        cache_token(Duration::ZERO);
        assert!(!tokens.on_unauthorized(&sent));
        cache_token(MIN_REFETCH_AGE);
        assert!(tokens.on_unauthorized(&sent));
        assert!(tokens.fresh_header().is_none());
    }
}
