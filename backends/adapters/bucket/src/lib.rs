//! The object store operations that the shared state and the etcd backups need.
//!
//! This crate does not know what the objects contain. Reading order: this file (the trait), `url` (`s3://…`), `s3`
//! (requests), `response` (errors and lists).

mod response;
mod s3;
mod url;

pub use s3::S3Bucket;
pub use url::{BucketUrl, InvalidBucketUrl};

use async_trait::async_trait;

/// Why a request to an object store failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    /// There was no response, or the response says nothing about the object. The request may have been executed, and
    /// can be retried.
    #[error("{0}")]
    Transient(String),
    /// The request was refused, and a retry would be refused too.
    #[error("{0}")]
    Refused(String),
}

/// An object store. Each request is a single attempt, and the caller decides whether to retry. Only a download that has
/// already started resumes automatically. A request that makes no progress fails.
///
/// A read must reflect every write that was acknowledged before the read started, as in S3.
#[async_trait]
pub trait ObjectStore: Send + Sync {
    /// Creates an object. Returns `false` and changes nothing if the key already exists.
    async fn create(&self, key: &str, bytes: &[u8]) -> Result<bool, ObjectError>;

    /// Creates or replaces an object.
    async fn put(&self, key: &str, bytes: &[u8]) -> Result<(), ObjectError>;

    /// Reads an object, or returns `None` if it does not exist.
    async fn get(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError>;

    /// Returns all keys that start with `prefix`, sorted.
    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError>;

    /// Deletes an object if it exists.
    async fn delete(&self, key: &str) -> Result<(), ObjectError>;
}
