//! A request in the form in which vendors' files write it.

use super::QueryPairs;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Method, Request, Url};
use serde_json::Value;
use std::borrow::Cow;

/// A request, of any kind. Most need only [`Self::read`] or [`Self::change`], and one or two fields.
#[derive(Debug, Clone)]
pub struct HttpRequest<'a> {
    /// The HTTP method.
    pub method: Method,
    /// Below the endpoint, with a leading slash.
    pub path: &'a str,
    /// The URL's query.
    pub query: &'a [(String, String)],
    /// More headers, with names in lower case. Their values are not hidden.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body.
    pub body: ApiBody<'a>,
    /// It changes something: without an answer its outcome is unknown.
    pub changes: bool,
    /// Its name in messages, where method and path do not tell it: `RunInstances`.
    pub action: Option<&'a str>,
    /// Its answer has a secret in a field of any name, so the log leaves it out.
    pub is_secret: bool,
    /// An error code of the vendor that means a lack of capacity only for this request.
    pub capacity_code: Option<&'a str>,
}

/// The body of a request.
#[derive(Debug, Clone, Copy)]
pub enum ApiBody<'a> {
    /// None.
    Empty,
    /// JSON.
    Json(&'a Value),
    /// Names and values, as a web form sends them.
    Form(&'a [(String, String)]),
    /// XML.
    Xml(&'a str),
}

impl<'a> HttpRequest<'a> {
    /// A GET.
    #[must_use]
    pub fn read(path: &'a str) -> Self {
        Self {
            changes: false,
            ..Self::change(Method::GET, path)
        }
    }

    /// A request that changes something.
    #[must_use]
    pub fn change(method: Method, path: &'a str) -> Self {
        Self {
            method,
            path,
            query: &[],
            headers: &[],
            body: ApiBody::Empty,
            changes: true,
            action: None,
            is_secret: false,
            capacity_code: None,
        }
    }

    /// For messages.
    pub(super) fn name(&self) -> String {
        match self.action {
            Some(action) => action.to_owned(),
            None => format!("{} {}", self.method, self.path),
        }
    }

    pub(super) fn url(&self, base: &str) -> Url {
        let mut url = Url::parse(&format!("{base}{}", self.path)).expect("a checked address");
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
                .body(encoded(pairs)),
            ApiBody::Xml(text) => request
                .header(CONTENT_TYPE, "application/xml")
                .body(text.to_owned()),
        };
        request.build()
    }
}

impl ApiBody<'_> {
    /// For the log.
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

/// `a=1&b=2`: the same encoding as in a query.
fn encoded(pairs: &[(String, String)]) -> String {
    let mut url = Url::parse("http://form").expect("a constant");
    url.query_pairs_mut().extend_pairs(pairs);
    // As RFC 3986 and the vendors' own clients: some servers encode a form again to check its signature.
    let form = url.query().unwrap_or_default();
    form.replace('*', "%2A").replace("%7E", "~")
}

/// Names and values that own their text.
pub(super) fn owned(query: &[(&str, &str)]) -> QueryPairs {
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    query.iter().map(pair).collect()
}
