//! The description of a request, as the vendor-specific code builds it.

use super::QueryPairs;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Method, Request, Url};
use serde_json::Value;
use std::borrow::Cow;

/// An API request. Most callers start from [`Self::read`] or [`Self::change`] and set one or two fields.
#[derive(Debug, Clone)]
pub struct HttpRequest<'a> {
    /// The HTTP method.
    pub method: Method,
    /// The path relative to the endpoint, with a leading slash.
    pub path: &'a str,
    /// The URL's query.
    pub query: &'a [(String, String)],
    /// Additional headers, with lower-case names. Their values are not redacted.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body.
    pub body: ApiBody<'a>,
    /// Whether the request is mutating. If so, its outcome is unknown without a response.
    pub mutates: bool,
    /// The request's name in messages, such as `RunInstances`, if the method and path do not identify it.
    pub action: Option<&'a str>,
    /// Whether the response has a secret in a field of any name, so that its body must not be logged.
    pub has_secret_response: bool,
    /// A vendor's error code that means a lack of capacity in response to this request, but not to others.
    pub capacity_code: Option<&'a str>,
}

/// The body of a request.
#[derive(Debug, Clone, Copy)]
pub enum ApiBody<'a> {
    /// No body.
    Empty,
    /// JSON.
    Json(&'a Value),
    /// URL-encoded form fields.
    Form(&'a [(String, String)]),
    /// XML.
    Xml(&'a str),
}

impl<'a> HttpRequest<'a> {
    /// Creates a GET request.
    #[must_use]
    pub fn read(path: &'a str) -> Self {
        Self {
            mutates: false,
            ..Self::change(Method::GET, path)
        }
    }

    /// Creates a POST request that changes nothing, such as a search or a login.
    #[must_use]
    pub fn read_by_post(path: &'a str, body: ApiBody<'a>) -> Self {
        Self {
            method: Method::POST,
            body,
            ..Self::read(path)
        }
    }

    /// Creates a mutating request.
    #[must_use]
    pub fn change(method: Method, path: &'a str) -> Self {
        Self {
            method,
            path,
            query: &[],
            headers: &[],
            body: ApiBody::Empty,
            mutates: true,
            action: None,
            has_secret_response: false,
            capacity_code: None,
        }
    }

    /// Returns the request's name for messages.
    pub(super) fn name(&self) -> String {
        match self.action {
            Some(action) => action.to_owned(),
            None => format!("{} {}", self.method, self.path),
        }
    }

    pub(super) fn url(&self, base_url: &str) -> Url {
        let mut url = Url::parse(&format!("{base_url}{}", self.path)).expect("a checked address");
        if !self.query.is_empty() {
            url.query_pairs_mut().extend_pairs(self.query);
        }
        url
    }

    pub(super) fn build(&self, client: &Client, url: Url) -> Result<Request, reqwest::Error> {
        let mut request = client.request(self.method.clone(), url);
        for (name, value) in self.headers {
            request = request.header(*name, *value);
        }
        let request = match self.body {
            ApiBody::Empty => request,
            ApiBody::Json(body) => request.json(body),
            ApiBody::Form(pairs) => request
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
                .body(encode_form(pairs)),
            ApiBody::Xml(text) => request
                .header(CONTENT_TYPE, "application/xml")
                .body(text.to_owned()),
        };
        request.build()
    }
}

impl ApiBody<'_> {
    /// Returns the body as JSON, for the log.
    pub(super) fn as_json(&self) -> Option<Cow<'_, Value>> {
        let text = |text: &str| Value::String(text.to_owned());
        match self {
            Self::Empty => None,
            Self::Json(body) => Some(Cow::Borrowed(body)),
            Self::Form(pairs) => {
                let pairs = pairs
                    .iter()
                    .map(|(name, value)| (name.clone(), text(value)));
                Some(Cow::Owned(Value::Object(pairs.collect())))
            }
            Self::Xml(document) => Some(Cow::Owned(text(document))),
        }
    }
}

/// Encodes form fields like a query string: `a=1&b=2`.
fn encode_form(pairs: &[(String, String)]) -> String {
    let mut url = Url::parse("http://form").expect("a constant");
    url.query_pairs_mut().extend_pairs(pairs);
    // Encode as RFC 3986 and the vendors' clients do: some servers re-encode a form to check its signature.
    let form = url.query().unwrap_or_default();
    form.replace('*', "%2A").replace("%7E", "~")
}

pub(super) fn to_query_pairs(query: &[(&str, &str)]) -> QueryPairs {
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    query.iter().map(pair).collect()
}
