//! The words of requests to a vendor: collections, searches in them, and changes of their objects.

use quorate_model::resource::ResourceId;
use reqwest::Method;
use serde_json::Value;

/// A collection of objects, as paths and answers name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiCollection {
    /// Below the endpoint, with a leading slash.
    pub path: &'static str,
    /// The field of an answer that lists objects.
    pub many: &'static str,
    /// The field of an answer about one object.
    pub one: &'static str,
}

impl ApiCollection {
    /// For a vendor without such objects.
    pub const NONE: Self = Self::new("", "", "");

    /// From the path, the field of a list, and the field of a single object.
    #[must_use]
    pub const fn new(path: &'static str, many: &'static str, one: &'static str) -> Self {
        Self { path, many, one }
    }
}

/// Selects objects of a collection.
#[derive(Debug, Clone, Copy)]
pub enum ObjectFilter<'a> {
    /// Our object with this id.
    Id(&'a ResourceId),
    /// All objects with this name, of every owner.
    Name(&'a str),
    /// All objects of this provider instance.
    Ours,
    /// All objects that any cluster created.
    Owned,
    /// Every object.
    All,
}

/// A request that changes an object.
#[derive(Debug, Clone, PartialEq)]
pub struct ApiChange {
    /// The HTTP method.
    pub method: Method,
    /// Below the endpoint.
    pub path: String,
    /// Null for no body.
    pub body: Value,
}
