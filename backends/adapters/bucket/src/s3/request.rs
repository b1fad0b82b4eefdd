//! One signed request, and its answer.
//!
//! The signature is part of the URL, so no log and no error may have one.

use super::S3Bucket;
use super::connect::no_credentials;
use crate::ObjectError;
use crate::response::unanswered;
use jiff::Timestamp;
use quorate_vendor_http::aws::encode_path;
use reqwest::header::{CONTENT_LENGTH, HeaderMap, HeaderValue, IF_NONE_MATCH};
use reqwest::{Body, Method, Response};
use std::time::Duration;
use tokio::time::timeout;

/// The limit for a request, besides what its bytes need at [`SLOWEST`], and for each part of an answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Bytes a second of the slowest connection that is enough.
const SLOWEST: u64 = 100_000;
/// How long a signature is valid. It is checked when a request begins.
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
/// A page of a list has 1,000 keys, in less than 2 MB.
const TEXT_BYTES_MAX: u64 = 8 << 20;

/// One request.
pub(super) struct S3Request<'a> {
    method: Method,
    /// None for the bucket itself.
    key: Option<&'a str>,
    query: &'a [(&'a str, &'a str)],
    creates: bool,
    body: Option<(Body, u64)>,
}

impl<'a> S3Request<'a> {
    pub(super) fn new(method: Method, key: &'a str) -> Self {
        Self {
            method,
            key: Some(key),
            query: &[],
            creates: false,
            body: None,
        }
    }

    /// With `creates` only if there is no object with this key.
    pub(super) fn put(key: &'a str, creates: bool, body: Body, length: u64) -> Self {
        Self {
            creates,
            body: Some((body, length)),
            ..Self::new(Method::PUT, key)
        }
    }

    /// Asks for a page of the bucket's list.
    pub(super) fn list(query: &'a [(&'a str, &'a str)]) -> Self {
        Self {
            method: Method::GET,
            key: None,
            query,
            creates: false,
            body: None,
        }
    }
}

fn late(what: &str) -> ObjectError {
    ObjectError::Unanswered(format!("{what}: the request timed out"))
}

/// The next part of an answer's body; none after the last one.
pub(super) async fn next_part(
    what: &str,
    answer: &mut Response,
) -> Result<Option<Vec<u8>>, ObjectError> {
    let part = timeout(REQUEST_TIMEOUT, answer.chunk()).await;
    let part = part.map_err(|_| late(what))?;
    let part = part.map_err(|error| unanswered(what, error))?;
    Ok(part.map(|bytes| bytes.to_vec()))
}

/// The error for an answer with more than `most` bytes.
pub(super) fn too_long(what: &str, most: u64) -> ObjectError {
    ObjectError::Refused(format!(
        "{what}: the response is longer than {} MiB",
        most >> 20
    ))
}

/// The whole body of an answer, if it has at most so many bytes.
pub(super) async fn body(
    what: &str,
    mut answer: Response,
    most: u64,
) -> Result<Vec<u8>, ObjectError> {
    let mut all = Vec::new();
    while let Some(part) = next_part(what, &mut answer).await? {
        if (all.len() + part.len()) as u64 > most {
            return Err(too_long(what, most));
        }
        all.extend(part);
    }
    Ok(all)
}

/// The text of an error, or of a page of a list.
pub(super) async fn text(what: &str, answer: Response) -> Result<String, ObjectError> {
    let body = body(what, answer, TEXT_BYTES_MAX).await?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}

impl S3Bucket {
    pub(super) async fn send(&self, request: S3Request<'_>) -> Result<Response, ObjectError> {
        let S3Request {
            method,
            key,
            query,
            creates,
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
        let mut headers = HeaderMap::new();
        if creates {
            headers.insert(IF_NONE_MATCH, HeaderValue::from_static("*"));
        }
        let url = self
            .signer
            .presign(&method, url, &headers, Timestamp::now(), SIGNATURE_LIFETIME)
            .map_err(no_credentials)?;
        let length = body.as_ref().map_or(0, |(_, length)| *length);
        let mut sending = self.client.request(method.clone(), url).headers(headers);
        if let Some((body, length)) = body {
            sending = sending.header(CONTENT_LENGTH, length).body(body);
        }
        let what = format!("{method} {}", key.unwrap_or("(the list of objects)"));
        let limit = REQUEST_TIMEOUT + Duration::from_secs(length / SLOWEST);
        let answer = timeout(limit, sending.send()).await;
        let answer = answer.map_err(|_| late(&what))?;
        let answer = answer.map_err(|error| unanswered(&what, error))?;
        tracing::debug!(
            request = what,
            status = answer.status().as_u16(),
            "object store"
        );
        Ok(answer)
    }
}
