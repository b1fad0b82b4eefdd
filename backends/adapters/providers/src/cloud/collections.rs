//! The types that describe requests to a vendor: collections, filters, and changes to objects.

use quorate_model::resource::ResourceId;
use reqwest::Method;
use serde_json::Value;

/// A collection of objects, with its names in paths and responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiCollection {
    /// The path relative to the endpoint, with a leading slash.
    pub path: &'static str,
    /// The response field that holds a list of objects.
    pub plural: &'static str,
    /// The response field that holds a single object.
    pub singular: &'static str,
}

impl ApiCollection {
    /// A placeholder for a collection that the vendor does not have.
    pub const NONE: Self = Self::new("", "", "");

    /// Creates a collection from its path and its two response fields.
    #[must_use]
    pub const fn new(path: &'static str, plural: &'static str, singular: &'static str) -> Self {
        Self {
            path,
            plural,
            singular,
        }
    }
}

/// Selects objects of a collection.
#[derive(Debug, Clone, Copy)]
pub enum ObjectFilter<'a> {
    /// Our object with this id.
    Id(&'a ResourceId),
    /// All objects with this name, regardless of their owner.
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
    /// The path relative to the endpoint.
    pub path: String,
    /// The request body, or null if there is none.
    pub body: Value,
}

impl ApiChange {
    pub(crate) fn post(path: String, body: Value) -> Self {
        let method = Method::POST;
        Self { method, path, body }
    }

    pub(crate) fn put(path: String, body: Value) -> Self {
        let method = Method::PUT;
        Self { method, path, body }
    }

    pub(crate) fn delete(path: String) -> Self {
        let (method, body) = (Method::DELETE, Value::Null);
        Self { method, path, body }
    }
}
