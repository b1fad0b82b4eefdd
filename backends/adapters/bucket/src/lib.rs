//! Objects in a bucket: what the shared state and the copies of etcd's snapshots need of an object
//! store.
//!
//! Does not know what the objects are. Reading order: this file (the trait), `url` (`s3://…`),
//! `s3` (requests), `response` (errors and lists).

mod response;
mod s3;
mod url;

pub use s3::S3Bucket;
pub use url::{BucketUrl, InvalidBucketUrl};

use async_trait::async_trait;

/// Why an object store did not do what it was asked for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    /// No answer, or one that says nothing about the object. The request may have been carried out,
    /// and can be repeated.
    #[error("{0}")]
    Unanswered(String),
    /// A repetition would be refused as well.
    #[error("{0}")]
    Refused(String),
}

/// An object store. Every request is one try: the caller decides about repetitions. Only a download that has
/// begun resumes by itself. A request that makes no progress fails.
///
/// A read has to show every write that was answered before the read began, as S3 does.
#[async_trait]
pub trait ObjectStore: Send + Sync {
    /// Creates an object. Returns false, and changes nothing, if there is one with this key.
    async fn create(&self, key: &str, bytes: &[u8]) -> Result<bool, ObjectError>;

    /// Creates or replaces an object.
    async fn put(&self, key: &str, bytes: &[u8]) -> Result<(), ObjectError>;

    /// Reads an object; none if there is none.
    async fn get(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError>;

    /// All keys that begin with `prefix`, sorted.
    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError>;

    /// Deletes an object, if there is one.
    async fn delete(&self, key: &str) -> Result<(), ObjectError>;
}
