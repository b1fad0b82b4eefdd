//! Reads an object. If the connection breaks, a range request resumes the download at the next byte.
//!
//! The caller verifies the content: both backups and the records of a state contain checksums.

use super::S3Bucket;
use super::request::{S3Request, error_of, read_chunk, read_text, too_long};
use super::retry::TransferRetries;
use crate::ObjectError;
use crate::response::{code, status_error};
use reqwest::header::{CONTENT_RANGE, ETAG, RANGE};
use reqwest::{Method, Response, StatusCode};

pub(super) struct ObjectDownload<'a> {
    bucket: &'a S3Bucket,
    key: &'a str,
    response: Response,
    received: u64,
    bytes_max: u64,
}

impl<'a> ObjectDownload<'a> {
    /// Sends one request. Returns `None` if the object does not exist.
    pub(super) async fn start(
        bucket: &'a S3Bucket,
        key: &'a str,
        bytes_max: u64,
    ) -> Result<Option<Self>, ObjectError> {
        let response = bucket.send(S3Request::new(Method::GET, key)).await?;
        let status = response.status();
        if status == StatusCode::OK {
            return Ok(Some(Self {
                bucket,
                key,
                response,
                received: 0,
                bytes_max,
            }));
        }
        let body = read_text(key, response).await.unwrap_or_default();
        // Status 404 can also mean that the bucket itself is missing, which is an error.
        if status == StatusCode::NOT_FOUND && code(&body).as_deref() != Some("NoSuchBucket") {
            Ok(None)
        } else {
            Err(status_error(key, status.as_u16(), &body))
        }
    }

    /// Returns the next bytes of the object, or `None` at its end.
    pub(super) async fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, ObjectError> {
        let mut retries = TransferRetries::default();
        let mut result = read_chunk(self.key, &mut self.response).await;
        while let Err(error) = result {
            retries.wait_after(error.clone()).await?;
            result = match self.resume().await {
                Ok(true) => read_chunk(self.key, &mut self.response).await,
                Ok(false) => return Err(error),
                Err(error) => Err(error),
            };
        }
        let chunk = result?;
        self.received += chunk.as_ref().map_or(0, |it| it.len() as u64);
        if self.received > self.bytes_max {
            return Err(too_long(self.key, self.bytes_max));
        }
        Ok(chunk)
    }

    /// Requests the remaining bytes. Returns `false` if the object has changed or the store does not serve that range.
    async fn resume(&mut self) -> Result<bool, ObjectError> {
        let request = S3Request::new(Method::GET, self.key);
        let request = request.header(RANGE, &format!("bytes={}-", self.received));
        let response = self.bucket.send(request).await?;
        if !response.status().is_success() {
            return match error_of(self.key, response).await {
                ObjectError::Refused(_) => Ok(false),
                error @ ObjectError::Transient(_) => Err(error),
            };
        }
        let etag = response.headers().get(ETAG);
        let range = response.headers().get(CONTENT_RANGE);
        let start = format!("bytes {}-", self.received);
        let can_resume = etag.is_some()
            && etag == self.response.headers().get(ETAG)
            && range.is_some_and(|it| it.as_bytes().starts_with(start.as_bytes()));
        if can_resume {
            self.response = response;
        }
        Ok(can_resume)
    }
}
