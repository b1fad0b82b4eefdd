//! Fetches access tokens from Google's OAuth server: with a signed JWT for a service account, or with a refresh token
//! for a user.
//!
//! Sources: RFC 7523, and "Using OAuth 2.0 for server to server applications".

use super::dialect;
use crate::http::{
    ApiBody, ApiClient, ApiDialect, ApiRefusal, ApiTimeouts, ExpiringToken, HttpRequest,
    RateLimitReset, RefusalMeaning, ResponseFormat, SecretsInBody, TokenSource,
};
use crate::rsa;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use ring::signature::RsaKeyPair;
use serde_json::{Value, json};
use std::sync::Arc;

/// The default token endpoint, for credentials that name none.
pub(super) const TOKEN_URI: &str = "https://oauth2.googleapis.com/token";

/// The OAuth scopes of a service account's token. The account's roles restrict access further.
pub(super) const SCOPES: &str = "https://www.googleapis.com/auth/compute \
    https://www.googleapis.com/auth/ndev.clouddns.readwrite";

/// How long an assertion and its token are valid, in seconds: the longest time that the vendor allows.
const TOKEN_VALIDITY_S: i64 = 3_600;

const DIALECT: ApiDialect = ApiDialect {
    vendor: "Google's OAuth server",
    token_fix: "create a new key for the service account, or run `gcloud auth application-default \
         login` again; check that this machine's clock is correct",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

fn refusal(body: &Value) -> Option<ApiRefusal> {
    // Denials by VPC Service Controls, for example, have the format of Google's other APIs.
    if body["error"].is_object() {
        return (dialect::DIALECT.refusal)(body);
    }
    Some(ApiRefusal {
        code: body["error"].as_str()?.to_owned(),
        message: body["error_description"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let auth_failures = [
        "invalid_grant",
        "invalid_client",
        "unauthorized_client",
        "deleted_client",
    ];
    let is_auth_failure = auth_failures.contains(&refusal.code.as_str());
    let auth_meaning = is_auth_failure.then_some(RefusalMeaning::Class(ErrorClass::Auth));
    auth_meaning.or_else(|| (dialect::DIALECT.meaning)(refusal))
}

/// Returns a client for requests that have these secrets in their bodies.
pub(super) fn token_client(
    uri: &str,
    secrets: Vec<Secret>,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, PreflightProblem> {
    ApiClient::authorized(uri, Arc::new(SecretsInBody(secrets)), DIALECT, timeouts)
}

/// Like [`token_client`], for a single request to a URL that has already been validated.
pub(super) fn one_off_client(
    uri: &str,
    secrets: Vec<Secret>,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, ApiError> {
    let client = token_client(uri, secrets, timeouts);
    client.map_err(|problem| ApiError::new(ErrorClass::Invalid, problem.what))
}

pub(super) async fn request_token(
    client: &ApiClient,
    form: &[(&str, &str)],
) -> Result<ExpiringToken, ApiError> {
    let pairs = form.iter();
    let pairs = pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let pairs: Vec<_> = pairs.collect();
    let request = HttpRequest {
        action: Some("the request for an access token"),
        ..HttpRequest::read_by_post("", ApiBody::Form(&pairs))
    };
    let response = client.send(request).await?.body;
    let token = response["access_token"].as_str().ok_or_else(|| {
        let detail = "Google's OAuth server returned no token";
        ApiError::new(ErrorClass::Invalid, detail)
    })?;
    Ok(ExpiringToken {
        token: Secret::new(token),
        valid_for: ExpiringToken::lifetime(&response),
    })
}

/// A service account with its key.
pub(super) struct ServiceAccount {
    client: ApiClient,
    email: String,
    key_id: Option<String>,
    key: RsaKeyPair,
    private_pem: Secret,
    /// The token endpoint, which is also the assertion's audience.
    token_uri: String,
    scopes: &'static str,
}

impl ServiceAccount {
    /// Returns `None` if `private_pem` is not an RSA key in PEM format.
    pub(super) fn new(
        client: ApiClient,
        email: String,
        key_id: Option<String>,
        private_pem: Secret,
        token_uri: String,
        scopes: &'static str,
    ) -> Option<Self> {
        let key = rsa::private_key(private_pem.reveal())?;
        Some(Self {
            client,
            email,
            key_id,
            key,
            private_pem,
            token_uri,
            scopes,
        })
    }

    /// Returns a signed JWT. `now` is a Unix timestamp in seconds.
    fn assertion(&self, now: i64) -> Result<String, ApiError> {
        let mut header = json!({"alg": "RS256", "typ": "JWT"});
        if let Some(id) = &self.key_id {
            header["kid"] = json!(id);
        }
        let claims = json!({
            "iss": self.email,
            "scope": self.scopes,
            "aud": self.token_uri,
            "iat": now,
            "exp": now + TOKEN_VALIDITY_S,
        });
        let encode = |part: Value| URL_SAFE_NO_PAD.encode(part.to_string());
        let text = format!("{}.{}", encode(header), encode(claims));
        let signature = rsa::sign(&self.key, &text)?;
        Ok(format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }
}

impl TokenSource for ServiceAccount {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let assertion = self.assertion(Timestamp::now().as_second())?;
            let grant = "urn:ietf:params:oauth:grant-type:jwt-bearer";
            let form = [("grant_type", grant), ("assertion", assertion.as_str())];
            request_token(&self.client, &form).await
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        vec![self.private_pem.clone()]
    }
}

/// A user who has logged in with `gcloud auth application-default login`.
pub(super) struct UserAccount {
    client: ApiClient,
    client_id: String,
    /// The client secret and the refresh token.
    secrets: [Secret; 2],
}

impl UserAccount {
    pub(super) fn new(client: ApiClient, client_id: String, secrets: [Secret; 2]) -> Self {
        Self {
            client,
            client_id,
            secrets,
        }
    }
}

impl TokenSource for UserAccount {
    fn fetch(&self) -> BoxFuture<'_, Result<ExpiringToken, ApiError>> {
        Box::pin(async move {
            let [secret, refresh] = &self.secrets;
            let form = [
                ("grant_type", "refresh_token"),
                ("client_id", self.client_id.as_str()),
                ("client_secret", secret.reveal()),
                ("refresh_token", refresh.reveal()),
            ];
            request_token(&self.client, &form).await
        })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.secrets.to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ring::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};

    #[test]
    fn an_assertion_is_signed_and_names_the_account() {
        let uri = "http://127.0.0.1:9/token";
        let client = token_client(uri, Vec::new(), ApiTimeouts::default()).unwrap();
        let private_pem = Secret::new(quorate_testing::RSA_KEY);
        let email = "quorate@lab.iam.gserviceaccount.com".to_owned();
        let id = Some("4711".to_owned());
        let account =
            ServiceAccount::new(client, email, id, private_pem, uri.to_owned(), SCOPES).unwrap();
        let token = account.assertion(1_700_000_000).unwrap();
        let (text, signature) = token.rsplit_once('.').unwrap();
        let signature = URL_SAFE_NO_PAD.decode(signature).unwrap();
        let public = account.key.public().as_ref();
        let public = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, public);
        public.verify(text.as_bytes(), &signature).unwrap();
        let read = |part: &str| -> Value {
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).unwrap()).unwrap()
        };
        let (header, claims) = text.split_once('.').unwrap();
        assert_eq!(
            read(header),
            json!({"alg": "RS256", "typ": "JWT", "kid": "4711"})
        );
        let claims = read(claims);
        assert_eq!(claims["aud"], uri);
        assert_eq!(claims["exp"], 1_700_003_600);
    }
}
