//! HTTP signatures with RSA and SHA-256, as in draft-cavage-http-signatures.

use crate::rsa;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::header::HeaderValue;
use reqwest::{Body, Request};
use ring::digest::{SHA256, digest};
use ring::signature::RsaKeyPair;

/// Signs the date, the target, the host and a JSON body.
pub(crate) fn sign_request(
    request: &mut Request,
    key: &RsaKeyPair,
    key_id: &str,
) -> Result<(), ApiError> {
    let now = Timestamp::now();
    let (url, method) = (request.url(), request.method().as_str().to_lowercase());
    let query = url.query().map(|it| format!("?{it}")).unwrap_or_default();
    let target = format!("{method} {}{query}", url.path());
    let date = now.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
    let host = url.authority().to_owned();
    let mut headers = vec![("date", date), ("(request-target)", target), ("host", host)];
    if matches!(method.as_str(), "post" | "put" | "patch") {
        let body = request.body().and_then(Body::as_bytes).unwrap_or_default();
        headers.push(("content-length", body.len().to_string()));
        headers.push(("content-type", "application/json".to_owned()));
        headers.push(("x-content-sha256", STANDARD.encode(digest(&SHA256, body))));
    }
    let lines = headers
        .iter()
        .map(|it| (it.0, format!("{}: {}", it.0, it.1)));
    let (names, lines): (Vec<_>, Vec<_>) = lines.unzip();
    let signature = STANDARD.encode(rsa::sign(key, &lines.join("\n"))?);
    let names = names.join(" ");
    let authorization = format!(
        r#"Signature algorithm="rsa-sha256",headers="{names}",keyId="{key_id}",signature="{signature}",version="1""#
    );
    headers.retain(|(name, _)| !matches!(*name, "(request-target)" | "host"));
    for (name, value) in headers
        .into_iter()
        .chain([("authorization", authorization)])
    {
        let mut value = HeaderValue::try_from(value).map_err(|_| {
            ApiError::new(ErrorClass::Auth, "the ID of the key has invalid characters")
        })?;
        value.set_sensitive(true);
        request.headers_mut().insert(name, value);
    }
    Ok(())
}
