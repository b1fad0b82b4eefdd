//! A bucket that speaks S3's protocol.
//!
//! Reading order: this file (what can be done with objects), `request` (one signed request and its
//! answer), `connect` (where the bucket is, and whose credentials are used).

mod connect;
mod request;

use crate::response::{KeyPage, code, refusal};
use crate::{ObjectError, ObjectStore};
use async_trait::async_trait;
use quorate_vendor_http::aws::AwsSignature;
use request::{S3Request, next_part, text, too_long};
use reqwest::{Body, Client, Method, Response, StatusCode, Url};
use std::fmt;
use std::path::Path;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

/// Stops a list that never ends.
const PAGES_MAX: usize = 10_000;
/// The most that is read into memory: one object, or all pages of a list.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
/// The most that is written into a file: more than any snapshot of etcd.
const FILE_BYTES_MAX: u64 = 20 << 30;

/// A place in a bucket, with its credentials.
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
    /// Uploads a file, and replaces an existing object.
    ///
    /// # Errors
    /// If the file cannot be read, or as for every request.
    pub async fn put_file(&self, key: &str, path: &Path) -> Result<(), ObjectError> {
        let unreadable = |error| ObjectError::Refused(format!("{}: {error}", path.display()));
        let file = File::open(path).await.map_err(unreadable)?;
        let length = file.metadata().await.map_err(unreadable)?.len();
        self.write(key, false, file.into(), length).await?;
        Ok(())
    }

    /// Downloads an object into a new file. Returns false if there is none.
    ///
    /// # Errors
    /// If the file cannot be written, or as for every request. Then a part of it may be there.
    pub async fn get_file(&self, key: &str, path: &Path) -> Result<bool, ObjectError> {
        let unwritable = |error| ObjectError::Refused(format!("{}: {error}", path.display()));
        let Some(mut response) = self.read(key).await? else {
            return Ok(false);
        };
        let mut file = File::create_new(path).await.map_err(unwritable)?;
        let mut bytes = 0;
        while let Some(part) = next_part(key, &mut response).await? {
            bytes += part.len() as u64;
            if bytes > FILE_BYTES_MAX {
                return Err(too_long(key, FILE_BYTES_MAX));
            }
            file.write_all(&part).await.map_err(unwritable)?;
        }
        file.sync_all().await.map_err(unwritable)?;
        Ok(true)
    }

    async fn read(&self, key: &str) -> Result<Option<Response>, ObjectError> {
        let response = self.send(S3Request::new(Method::GET, key)).await?;
        match response.status() {
            StatusCode::OK => Ok(Some(response)),
            status => {
                let body = text(key, response).await.unwrap_or_default();
                let absent = status == StatusCode::NOT_FOUND;
                // The bucket itself may be missing.
                match absent && code(&body).as_deref() != Some("NoSuchBucket") {
                    true => Ok(None),
                    false => Err(refusal(key, status.as_u16(), &body)),
                }
            }
        }
    }

    /// Returns false if the object exists, and was to be created.
    async fn write(
        &self,
        key: &str,
        creates: bool,
        body: Body,
        length: u64,
    ) -> Result<bool, ObjectError> {
        let response = self
            .send(S3Request::put(key, creates, body, length))
            .await?;
        match response.status() {
            StatusCode::OK => Ok(true),
            StatusCode::PRECONDITION_FAILED if creates => Ok(false),
            status => {
                let body = text(key, response).await.unwrap_or_default();
                Err(refusal(key, status.as_u16(), &body))
            }
        }
    }
}

#[async_trait]
impl ObjectStore for S3Bucket {
    async fn create(&self, key: &str, bytes: &[u8]) -> Result<bool, ObjectError> {
        let length = bytes.len() as u64;
        self.write(key, true, bytes.to_vec().into(), length).await
    }

    async fn put(&self, key: &str, bytes: &[u8]) -> Result<(), ObjectError> {
        let (body, length) = (bytes.to_vec().into(), bytes.len() as u64);
        self.write(key, false, body, length).await.map(drop)
    }

    async fn get(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        match self.read(key).await? {
            Some(response) => Ok(Some(request::body(key, response, MEMORY_BYTES_MAX).await?)),
            None => Ok(None),
        }
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        let whole = format!("{}{prefix}", self.prefix);
        let (mut keys, mut next, mut bytes) = (Vec::new(), None::<String>, 0);
        for _ in 0..PAGES_MAX {
            let mut query = Vec::new();
            if let Some(next) = &next {
                query.push(("continuation-token", next.as_str()));
            }
            query.extend([("list-type", "2"), ("prefix", whole.as_str())]);
            let response = self.send(S3Request::list(&query)).await?;
            let status = response.status();
            let body = text(prefix, response).await?;
            bytes += body.len() as u64;
            if bytes > MEMORY_BYTES_MAX {
                return Err(too_long(prefix, MEMORY_BYTES_MAX));
            }
            let page = KeyPage::parse(&body).filter(|_| status.is_success());
            let page = page.ok_or_else(|| refusal(prefix, status.as_u16(), &body))?;
            let ours = page.keys.iter();
            keys.extend(ours.filter_map(|key| Some(key.strip_prefix(&self.prefix)?.to_owned())));
            next = page.next;
            if next.is_none() {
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
        let body = text(key, response).await.unwrap_or_default();
        Err(refusal(key, status.as_u16(), &body))
    }
}

#[cfg(test)]
mod tests;
