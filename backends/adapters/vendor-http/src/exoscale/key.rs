//! An Exoscale API key, which signs requests.

use crate::http::Authorize;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_adapter_contract::{BoxFuture, Secret};
use quorate_model::call::ApiError;
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::{Body, Request, Url};
use ring::hmac;
use serde_json::Value;
use std::collections::BTreeMap;

/// How long a signature is valid, as in the vendor's clients.
const SIGNATURE_VALIDITY_S: i64 = 600;

/// An API key with its secret.
#[derive(Debug)]
pub struct ExoscaleKey {
    id: String,
    secret: Secret,
    /// The API endpoint, if the account in the `exo` CLI's configuration has one.
    pub(super) endpoint: Option<String>,
}

impl ExoscaleKey {
    /// Reads `KEY:SECRET`, or JSON with `apikey` and `apisecret`.
    ///
    /// # Errors
    /// The text has another form. The message does not quote it.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let text = text.trim_start_matches('\u{feff}').trim();
        let json: Value = serde_json::from_str(text).unwrap_or_default();
        let fields = json["apikey"].as_str().zip(json["apisecret"].as_str());
        let (id, secret) = fields.or_else(|| text.split_once(':')).unwrap_or_default();
        let (id, secret) = (id.trim(), secret.trim());
        let is_valid_id = !id.is_empty()
            && id
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
        if text.is_empty() {
            return Err("no API key for Exoscale");
        }
        if !is_valid_id || secret.is_empty() || secret.contains('\n') {
            return Err(
                "the credentials are neither `KEY:SECRET` nor JSON with `apikey` and `apisecret`",
            );
        }
        Ok(Self {
            id: id.to_owned(),
            secret: Secret::new(secret),
            endpoint: json["endpoint"].as_str().map(str::to_owned),
        })
    }

    /// Returns the Authorization header for a request. `expires` is a Unix timestamp in seconds.
    #[must_use]
    pub fn header(&self, method: &str, url: &Url, body: &[u8], expires: i64) -> String {
        let query: BTreeMap<String, String> = url.query_pairs().into_owned().collect();
        let (names, values): (Vec<String>, String) = query.into_iter().unzip();
        let (path, body) = (url.path(), String::from_utf8_lossy(body));
        let message = format!("{method} {path}\n{body}\n{values}\n\n{expires}");
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret.reveal().as_bytes());
        let signature = STANDARD.encode(hmac::sign(&key, message.as_bytes()));
        let signed_args = if names.is_empty() {
            String::new()
        } else {
            format!(",signed-query-args={}", names.join(";"))
        };
        let id = &self.id;
        format!(
            "EXO2-HMAC-SHA256 credential={id}{signed_args},expires={expires},signature={signature}"
        )
    }
}

impl Authorize for ExoscaleKey {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let body = request.body().and_then(Body::as_bytes).unwrap_or_default();
        let expires = Timestamp::now().as_second() + SIGNATURE_VALIDITY_S;
        let header = self.header(request.method().as_str(), request.url(), body, expires);
        let mut header = HeaderValue::from_str(&header).expect("the key is plain text");
        header.set_sensitive(true);
        request.headers_mut().insert(AUTHORIZATION, header);
        Box::pin(async { Ok(()) })
    }

    fn secrets(&self) -> Vec<Secret> {
        vec![self.secret.clone()]
    }
}
