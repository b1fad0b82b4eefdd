//! Sends one signed request and reads its response.
//!
//! The signature is part of the URL, so no log or error may contain the URL.

use super::S3Bucket;
use super::body::UploadBody;
use super::connect::no_credentials;
use crate::ObjectError;
use crate::response::{status_error, transport_error};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use md5::{Digest as _, Md5};
use quorate_vendor_http::aws::encode_path;
use reqwest::header::{CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Response};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

/// A request fails if it neither sends nor receives anything for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a signature is valid. The store checks it when a request starts.
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
/// The size limit of a text response. A list page has up to 1,000 keys, which take less than 2 MB.
const TEXT_BYTES_MAX: u64 = 8 << 20;

pub(super) struct S3Request<'a> {
    method: Method,
    /// `None` for a request to the bucket itself.
    key: Option<&'a str>,
    query: &'a [(&'a str, &'a str)],
    headers: HeaderMap,
    body: Option<UploadBody>,
}

impl<'a> S3Request<'a> {
    pub(super) fn new(method: Method, key: &'a str) -> Self {
        Self {
            method,
            key: Some(key),
            query: &[],
            headers: HeaderMap::new(),
            body: None,
        }
    }

    pub(super) fn query(self, query: &'a [(&'a str, &'a str)]) -> Self {
        Self { query, ..self }
    }

    /// Adds a header, which the signature covers.
    pub(super) fn header(mut self, name: HeaderName, value: &str) -> Self {
        let value = HeaderValue::from_str(value).expect("the value is printable ASCII");
        self.headers.insert(name, value);
        self
    }

    /// Adds the checksum of the body. A bucket with Object Lock refuses uploads without one.
    pub(super) fn checksum(self, sum: Md5) -> Self {
        let name = HeaderName::from_static("content-md5");
        self.header(name, &STANDARD.encode(sum.finalize()))
    }

    pub(super) fn body(mut self, body: UploadBody) -> Self {
        self.body = Some(body);
        self
    }

    /// Requests a page of the bucket's key list.
    pub(super) fn list(query: &'a [(&'a str, &'a str)]) -> Self {
        Self {
            method: Method::GET,
            key: None,
            query,
            headers: HeaderMap::new(),
            body: None,
        }
    }
}

fn timeout_error(context: &str) -> ObjectError {
    ObjectError::Transient(format!("{context}: the request timed out"))
}

/// Returns the next chunk of a response body, or `None` at its end.
pub(super) async fn read_chunk(
    context: &str,
    response: &mut Response,
) -> Result<Option<Vec<u8>>, ObjectError> {
    let chunk = timeout(STALL_TIMEOUT, response.chunk()).await;
    let chunk = chunk.map_err(|_| timeout_error(context))?;
    let chunk = chunk.map_err(|error| transport_error(context, error))?;
    Ok(chunk.map(|bytes| bytes.to_vec()))
}

/// The error for a response that exceeds `max_bytes`.
pub(super) fn too_long(context: &str, max_bytes: u64) -> ObjectError {
    ObjectError::Refused(format!(
        "{context}: the response is longer than {} MiB",
        max_bytes >> 20
    ))
}

/// Reads a whole response body of at most `max_bytes`.
async fn read_body(
    context: &str,
    mut response: Response,
    max_bytes: u64,
) -> Result<Vec<u8>, ObjectError> {
    let mut body = Vec::new();
    while let Some(chunk) = read_chunk(context, &mut response).await? {
        if (body.len() + chunk.len()) as u64 > max_bytes {
            return Err(too_long(context, max_bytes));
        }
        body.extend(chunk);
    }
    Ok(body)
}

/// Reads the body of an error response or a list page as text.
pub(super) async fn read_text(context: &str, response: Response) -> Result<String, ObjectError> {
    let body = read_body(context, response, TEXT_BYTES_MAX).await?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// The error that an unsuccessful response reports.
pub(super) async fn error_of(context: &str, response: Response) -> ObjectError {
    let status = response.status().as_u16();
    status_error(
        context,
        status,
        &read_text(context, response).await.unwrap_or_default(),
    )
}

/// Returns when there has been no progress for [`STALL_TIMEOUT`].
pub(super) async fn stalled(progress: &Notify) {
    while timeout(STALL_TIMEOUT, progress.notified()).await.is_ok() {}
}

impl S3Bucket {
    pub(super) async fn send(&self, request: S3Request<'_>) -> Result<Response, ObjectError> {
        let S3Request {
            method,
            key,
            query,
            headers,
            body,
        } = request;
        let url = match key {
            Some(key) => self
                .base
                .join(&encode_path(&format!("{}{key}", self.prefix))),
            None => Ok(self.base.clone()),
        };
        let mut url = url.expect("keys are made of letters, digits and a few signs");
        url.query_pairs_mut().clear().extend_pairs(query);
        let url = self
            .signer
            .presign(&method, url, &headers, Timestamp::now(), SIGNATURE_LIFETIME)
            .map_err(no_credentials)?;
        let mut progress = Arc::default();
        let mut builder = self.client.request(method.clone(), url).headers(headers);
        if let Some(body) = body {
            builder = builder
                .header(CONTENT_LENGTH, body.length)
                .body(body.content);
            progress = body.progress;
        }
        let context = format!("{method} {}", key.unwrap_or("(the list of objects)"));
        let response = tokio::select! {
            response = builder.send() => response,
            () = stalled(&progress) => return Err(timeout_error(&context)),
        };
        let response = response.map_err(|error| transport_error(&context, error))?;
        tracing::debug!(
            request = context,
            status = response.status().as_u16(),
            "object store"
        );
        Ok(response)
    }
}
