//! Uploads a file. A large file is sent as a multipart upload, so only one part is resent after a broken connection.
//!
//! The object store verifies each part by `Content-MD5`, which more stores support than S3's newer checksums.

use super::S3Bucket;
use super::body::{CHUNK_BYTES, UploadBody};
use super::request::{S3Request, error_of, read_text};
use super::retry::with_retries;
use crate::ObjectError;
use crate::response::{element, status_error};
use md5::{Digest as _, Md5};
use quick_xml::escape::partial_escape;
use reqwest::header::ETAG;
use reqwest::{Method, StatusCode};
use std::io::{self, SeekFrom};
use std::ops::Range;
use std::path::Path;
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, Take};

/// The size of a part. S3 requires at least 5 MiB, and allows 10,000 parts.
pub(super) const PART_BYTES: u64 = 8 << 20;

pub(super) struct BucketUpload<'a> {
    pub(super) bucket: &'a S3Bucket,
    pub(super) key: &'a str,
    pub(super) path: &'a Path,
    pub(super) part_bytes: u64,
}

impl BucketUpload<'_> {
    pub(super) async fn run(&self) -> Result<(), ObjectError> {
        let metadata = tokio::fs::metadata(self.path).await;
        let length = metadata.map_err(|error| self.unreadable(&error))?.len();
        if length > self.part_bytes {
            match self.send_multipart(length).await {
                // A store or a policy may allow only single requests.
                Err(ObjectError::Refused(why)) => tracing::debug!(why, "multipart upload refused"),
                result => return result,
            }
        }
        with_retries(|| self.put(&[], 0..length)).await.map(drop)
    }

    async fn send_multipart(&self, length: u64) -> Result<(), ObjectError> {
        let id = with_retries(|| self.post(&[("uploads", "")], "", "UploadId")).await?;
        let result = self.send_parts(&id, length).await;
        if result.is_err() {
            // Abort the upload. If the abort also fails, the parts stay until a lifecycle rule of the bucket deletes
            // them.
            let query = [("uploadId", id.as_str())];
            let abort = S3Request::new(Method::DELETE, self.key).query(&query);
            drop(self.bucket.send(abort).await);
        }
        result
    }

    async fn send_parts(&self, id: &str, length: u64) -> Result<(), ObjectError> {
        let mut parts = String::new();
        for index in 0..length.div_ceil(self.part_bytes) {
            let (number, start) = ((index + 1).to_string(), index * self.part_bytes);
            let end = length.min(start + self.part_bytes);
            let query = [("partNumber", number.as_str()), ("uploadId", id)];
            let tag = partial_escape(with_retries(|| self.put(&query, start..end)).await?);
            parts.push_str(&format!(
                "<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>"
            ));
        }
        let document = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let query = [("uploadId", id)];
        with_retries(|| self.post(&query, &document, "ETag"))
            .await
            .map(drop)
    }

    /// Sends a range of the file, and returns its entity tag.
    async fn put(&self, query: &[(&str, &str)], range: Range<u64>) -> Result<String, ObjectError> {
        let unreadable = |error| self.unreadable(&error);
        let checksum = self.checksum(&range).await.map_err(unreadable)?;
        let content = self.open(&range).await.map_err(unreadable)?;
        let request = S3Request::new(Method::PUT, self.key)
            .query(query)
            .checksum(checksum)
            .body(UploadBody::of_reader(content, range.end - range.start));
        let response = self.bucket.send(request).await?;
        if response.status() != StatusCode::OK {
            return Err(error_of(self.key, response).await);
        }
        let tag = response.headers().get(ETAG).and_then(|it| it.to_str().ok());
        Ok(tag.unwrap_or_default().to_owned())
    }

    /// Sends a POST request, and returns the `expected` element of the response. S3 can report an error after it has
    /// sent status 200.
    async fn post(
        &self,
        query: &[(&str, &str)],
        document: &str,
        expected: &str,
    ) -> Result<String, ObjectError> {
        let request = S3Request::new(Method::POST, self.key)
            .query(query)
            .body(UploadBody::of_bytes(document.as_bytes()));
        let response = self.bucket.send(request).await?;
        let status = response.status();
        let body = read_text(self.key, response).await?;
        let succeeded = status == StatusCode::OK && element(&body, "Code").is_none();
        let value = element(&body, expected).filter(|_| succeeded);
        value.ok_or_else(|| status_error(self.key, status.as_u16(), &body))
    }

    async fn open(&self, range: &Range<u64>) -> io::Result<Take<File>> {
        let mut file = File::open(self.path).await?;
        file.seek(SeekFrom::Start(range.start)).await?;
        Ok(file.take(range.end - range.start))
    }

    async fn checksum(&self, range: &Range<u64>) -> io::Result<Md5> {
        let mut content = self.open(range).await?;
        let (mut sum, mut chunk) = (Md5::new(), Vec::with_capacity(CHUNK_BYTES));
        while content.read_buf(&mut chunk).await? > 0 {
            sum.update(&chunk);
            chunk.clear();
        }
        Ok(sum)
    }

    fn unreadable(&self, error: &io::Error) -> ObjectError {
        ObjectError::Refused(format!("{}: {error}", self.path.display()))
    }
}
