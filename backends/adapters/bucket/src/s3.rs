//! A client for an S3-compatible bucket.
//!
//! Reading order: this file (the object operations), `request` (one signed request and its response), `upload` and
//! `download` (resumable transfers), `connect` (the bucket's endpoint and credentials).

mod body;
mod connect;
mod download;
mod request;
mod retry;
mod upload;

use crate::response::{KeyPage, status_error};
use crate::{ObjectError, ObjectStore};
use async_trait::async_trait;
use body::UploadBody;
use download::ObjectDownload;
use md5::{Digest as _, Md5};
use quorate_vendor_http::aws::AwsSignature;
use request::{S3Request, error_of, read_text, too_long};
use reqwest::header::IF_NONE_MATCH;
use reqwest::{Client, Method, StatusCode, Url};
use retry::with_retries;
use std::fmt;
use std::path::Path;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;
use upload::{BucketUpload, PART_BYTES};

/// The maximum number of pages in a key list, which guards against a list that never ends.
const PAGES_MAX: usize = 10_000;
/// The maximum number of bytes that are read into memory for one object, or for all pages of a list.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// The maximum number of bytes that are written to a file. It exceeds the size of any etcd snapshot.
const FILE_BYTES_MAX: u64 = 20 << 30;

/// A key prefix in a bucket, with the credentials to access it.
pub struct S3Bucket {
    client: Client,
    /// The URL of the bucket, which ends with a slash.
    base: Url,
    signer: AwsSignature,
    prefix: String,
}

impl fmt::Debug for S3Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S3Bucket({}{})", self.base, self.prefix)
    }
}

impl S3Bucket {
    /// Uploads a file, replacing any existing object.
    ///
    /// # Errors
    /// If the file cannot be read or a request fails.
    pub async fn put_file(&self, key: &str, path: &Path) -> Result<(), ObjectError> {
        let upload = BucketUpload {
            bucket: self,
            key,
            path,
            part_bytes: PART_BYTES,
        };
        Box::pin(upload.run()).await
    }

    /// Downloads an object into a new file. Returns `false` if the object does not exist.
    ///
    /// # Errors
    /// If the file cannot be written or a request fails. A partial file may then remain.
    pub async fn get_file(&self, key: &str, path: &Path) -> Result<bool, ObjectError> {
        let unwritable = |error| ObjectError::Refused(format!("{}: {error}", path.display()));
        let start = || ObjectDownload::start(self, key, FILE_BYTES_MAX);
        let Some(mut download) = with_retries(start).await? else {
            return Ok(false);
        };
        let mut file = File::create_new(path).await.map_err(unwritable)?;
        while let Some(part) = download.next_chunk().await? {
            file.write_all(&part).await.map_err(unwritable)?;
        }
        file.sync_all().await.map_err(unwritable)?;
        Ok(true)
    }

    /// Writes an object. Returns `false` if `create_only` is set and the object already exists.
    async fn write(&self, key: &str, create_only: bool, bytes: &[u8]) -> Result<bool, ObjectError> {
        let mut request = S3Request::new(Method::PUT, key)
            .checksum(Md5::new_with_prefix(bytes))
            .body(UploadBody::of_bytes(bytes));
        if create_only {
            request = request.header(IF_NONE_MATCH, "*");
        }
        let response = self.send(request).await?;
        match response.status() {
            StatusCode::OK => Ok(true),
            StatusCode::PRECONDITION_FAILED if create_only => Ok(false),
            _ => Err(error_of(key, response).await),
        }
    }
}

#[async_trait]
impl ObjectStore for S3Bucket {
    async fn create(&self, key: &str, bytes: &[u8]) -> Result<bool, ObjectError> {
        self.write(key, true, bytes).await
    }

    async fn put(&self, key: &str, bytes: &[u8]) -> Result<(), ObjectError> {
        self.write(key, false, bytes).await.map(drop)
    }

    async fn get(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        let Some(mut download) = ObjectDownload::start(self, key, MEMORY_BYTES_MAX).await? else {
            return Ok(None);
        };
        let mut object = Vec::new();
        while let Some(chunk) = download.next_chunk().await? {
            object.extend(chunk);
        }
        Ok(Some(object))
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        let full_prefix = format!("{}{prefix}", self.prefix);
        let (mut keys, mut token, mut bytes) = (Vec::new(), None::<String>, 0);
        for _ in 0..PAGES_MAX {
            let mut query = Vec::new();
            if let Some(token) = &token {
                query.push(("continuation-token", token.as_str()));
            }
            query.extend([("list-type", "2"), ("prefix", full_prefix.as_str())]);
            let response = self.send(S3Request::list(&query)).await?;
            let status = response.status();
            let body = read_text(prefix, response).await?;
            bytes += body.len() as u64;
            if bytes > MEMORY_BYTES_MAX {
                return Err(too_long(prefix, MEMORY_BYTES_MAX));
            }
            let page = KeyPage::parse(&body).filter(|_| status.is_success());
            let page = page.ok_or_else(|| status_error(prefix, status.as_u16(), &body))?;
            let full_keys = page.keys.iter();
            keys.extend(
                full_keys.filter_map(|key| Some(key.strip_prefix(&self.prefix)?.to_owned())),
            );
            token = page.next_token;
            if token.is_none() {
                keys.sort();
                return Ok(keys);
            }
        }
        Err(ObjectError::Refused(format!(
            "{prefix}: the list of objects has too many pages"
        )))
    }

    async fn delete(&self, key: &str) -> Result<(), ObjectError> {
        let response = self.send(S3Request::new(Method::DELETE, key)).await?;
        let status = response.status();
        if status.is_success() || status == StatusCode::NOT_FOUND {
            return Ok(());
        }
        Err(error_of(key, response).await)
    }
}

#[cfg(test)]
mod tests;
