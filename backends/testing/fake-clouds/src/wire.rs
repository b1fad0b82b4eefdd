//! HTTP requests and responses in the form that all models use, independent of sockets.

use quorate_manifest::time::Span;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct VendorRequest {
    /// The HTTP method, in upper case.
    pub(crate) method: String,
    /// The path, with a leading slash and without the API's version.
    pub(crate) path: String,
    /// The parameters in their original order. A name may be repeated.
    pub(crate) query: Vec<(String, String)>,
    /// The headers, by lower-case name. As in HTTP/2, `:path` has the path and the query as they were sent.
    pub(crate) headers: BTreeMap<String, String>,
    /// The raw body, which has not been validated.
    pub(crate) body: Vec<u8>,
}

impl VendorRequest {
    /// The token in the Authorization header.
    pub(crate) fn bearer(&self) -> Option<&str> {
        self.headers.get("authorization")?.strip_prefix("Bearer ")
    }

    /// The first value of a query parameter.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        let mut found = self.query.iter().filter(|(key, _)| key == name);
        found.next().map(|(_, value)| value.as_str())
    }

    /// All values of a query parameter.
    pub(crate) fn parameters<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.query.iter().filter(move |(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct VendorResponse {
    pub(crate) status: u16,
    /// Additional headers.
    pub(crate) headers: Vec<(&'static str, String)>,
    /// The JSON body, or `None` for no content. A string is sent unchanged, as XML by default.
    pub(crate) body: Option<Value>,
}

impl VendorResponse {
    pub(crate) fn new(status: u16, body: Value) -> Self {
        Self {
            status,
            headers: Vec::new(),
            body: Some(body),
        }
    }

    pub(crate) fn no_content() -> Self {
        Self {
            status: 204,
            headers: Vec::new(),
            body: None,
        }
    }
}

/// A refused request. Each model converts it to its vendor's error format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct VendorRefusal {
    pub(crate) status: u16,
    /// The vendor's error code. With `None`, the model uses the default code for the status.
    pub(crate) code: Option<String>,
    pub(crate) message: String,
    /// Additional content for the vendor's error format. It is boxed to keep results small.
    pub(crate) details: Option<Box<Value>>,
}

pub(crate) type VendorResult<T> = Result<T, VendorRefusal>;

impl VendorRefusal {
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self {
            status,
            code: None,
            message: message.into(),
            details: None,
        }
    }

    pub(crate) fn coded(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self::new(status, message).with_code(Some(code.to_owned()))
    }

    pub(crate) fn with_code(self, code: Option<String>) -> Self {
        Self { code, ..self }
    }

    pub(crate) fn with_details(self, details: Value) -> Self {
        let details = Some(Box::new(details));
        Self { details, ..self }
    }
}

/// The part of a list that the query parameters `page` and `per_page` select.
pub(crate) struct ListPage {
    pub(crate) items: Vec<Value>,
    /// The page number, starting at 1.
    pub(crate) number: usize,
    pub(crate) size: usize,
    /// The number of the last page.
    pub(crate) last: usize,
    /// The length of the whole list.
    pub(crate) total: usize,
}

impl ListPage {
    /// Returns the requested page. `invalid` builds the vendor's error from a parameter's name and a reason.
    pub(crate) fn select(
        request: &VendorRequest,
        (default_size, max_size): (usize, usize),
        list: Vec<Value>,
        invalid: fn(&str, &str) -> VendorRefusal,
    ) -> VendorResult<Self> {
        let read = |name: &str, default: usize, max: usize| match request.parameter(name) {
            None => Ok(default),
            Some(text) => match text.parse() {
                Ok(number) if (1..=max).contains(&number) => Ok(number),
                Ok(_) | Err(_) => Err(invalid(name, &format!("must be 1 to {max}"))),
            },
        };
        let number = read("page", 1, usize::MAX)?;
        let size = read("per_page", default_size, max_size)?;
        let total = list.len();
        let offset = (number - 1).saturating_mul(size);
        Ok(Self {
            items: list.into_iter().skip(offset).take(size).collect(),
            number,
            size,
            last: total.div_ceil(size).max(1),
            total,
        })
    }
}

/// The effects of faults on a request, which apply before the vendor's own rules.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct RequestFaults {
    /// If set, the request is rate-limited, and is allowed again after this time.
    pub(crate) throttled: Option<Span>,
    /// If set, the request fails with this status, and with the vendor's error code if the fault has one.
    pub(crate) failed: Option<(u16, Option<String>)>,
}
