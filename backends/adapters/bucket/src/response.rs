//! Parses a bucket's XML responses: errors, and pages of key lists.

use crate::ObjectError;
use quick_xml::escape::unescape;
use quick_xml::events::Event;
use quick_xml::{Reader, XmlVersion};
use std::error::Error;

/// Returns the name and text of each element, in document order.
fn element_texts(document: &str) -> Vec<(String, String)> {
    let mut reader = Reader::from_str(document);
    let (mut text, mut texts) = (String::new(), Vec::new());
    loop {
        match reader.read_event() {
            Ok(Event::Start(_)) => text.clear(),
            Ok(Event::Text(part)) => text.push_str(&part.xml_content(XmlVersion::Explicit1_0)),
            Ok(Event::GeneralRef(name)) => {
                let reference = format!("&{};", &*name);
                text.push_str(unescape(&reference).as_deref().unwrap_or(&reference));
            }
            Ok(Event::End(end)) => {
                if !text.trim().is_empty() {
                    texts.push((end.name().0.to_owned(), text.trim().to_owned()));
                }
                text.clear();
            }
            Ok(Event::Eof) | Err(_) => return texts,
            Ok(_) => {}
        }
    }
}

fn first_text<'a>(texts: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let mut named = texts.iter().filter(|(element, _)| element == name);
    named.next().map(|(_, text)| text.as_str())
}

/// One page of a key list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<String>,
    /// The continuation token for the next page, or `None` on the last page.
    pub(crate) next_token: Option<String>,
}

impl KeyPage {
    /// Returns `None` if the document is not a key list, or if it is truncated and has no continuation token.
    pub(crate) fn parse(document: &str) -> Option<Self> {
        if !document.contains("<ListBucketResult") {
            return None;
        }
        let texts = element_texts(document);
        let is_truncated = first_text(&texts, "IsTruncated") == Some("true");
        let next_token = if is_truncated {
            Some(first_text(&texts, "NextContinuationToken")?.to_owned())
        } else {
            None
        };
        let keys = texts.into_iter().filter(|(name, _)| name == "Key");
        Some(Self {
            keys: keys.map(|(_, key)| key).collect(),
            next_token,
        })
    }
}

/// Returns the error code in a response body, such as `NoSuchKey`.
pub(crate) fn code(body: &str) -> Option<String> {
    element(body, "Code")
}

/// The text of the first element with this name.
pub(crate) fn element(body: &str, name: &str) -> Option<String> {
    first_text(&element_texts(body), name).map(str::to_owned)
}

/// Converts an unsuccessful response to an error. `context` names the key or request in the message.
pub(crate) fn status_error(context: &str, status: u16, body: &str) -> ObjectError {
    let texts = element_texts(body);
    let mut text = format!("{context}: the object store returned {status}");
    for part in ["Code", "Message"] {
        if let Some(detail) = first_text(&texts, part) {
            text.push_str(&format!(": {detail}"));
        }
    }
    // S3 reports a damaged or stalled upload with status 400, and a failure to join its parts with 200.
    if let Some("BadDigest" | "RequestTimeout" | "InternalError" | "SlowDown") =
        first_text(&texts, "Code")
    {
        return ObjectError::Transient(text);
    }
    // 409: another request for the same object was in progress. 501: the store does not implement a feature.
    match status {
        501 => ObjectError::Refused(text),
        408 | 409 | 425 | 429 | 500.. => ObjectError::Transient(text),
        _ => ObjectError::Refused(text),
    }
}

/// Converts the error of a request that got no response. Omits the URL, because it contains the signature.
pub(crate) fn transport_error(context: &str, error: reqwest::Error) -> ObjectError {
    let error = error.without_url();
    let mut text = format!("{context}: {error}");
    let mut next = error.source();
    while let Some(cause) = next {
        text.push_str(&format!(": {cause}"));
        next = cause.source();
    }
    ObjectError::Transient(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_page_reads_keys_and_the_next_page() {
        let page = |more: bool| {
            format!(
                "<?xml version=\"1.0\"?><ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/\">\
                 <Name>b</Name><IsTruncated>{more}</IsTruncated>\
                 <Contents><Key>shop/a</Key><Size>3</Size></Contents>\n\
                 <Contents><Key>shop/b</Key></Contents>\
                 <NextContinuationToken>1/a=</NextContinuationToken></ListBucketResult>"
            )
        };
        let keys = ["shop/a", "shop/b"].map(str::to_owned).to_vec();
        for more in [true, false] {
            let read = KeyPage::parse(&page(more)).unwrap();
            assert_eq!(read.keys, keys);
            assert_eq!(read.next_token.as_deref(), more.then_some("1/a="));
        }
        assert_eq!(KeyPage::parse("<html>"), None);
        let without_token = page(true).replace("NextContinuationToken", "NextMarker");
        assert_eq!(KeyPage::parse(&without_token), None);
        let escaped = page(false).replace("shop/b", "r &amp; d/&#98;");
        assert_eq!(
            KeyPage::parse(&escaped).unwrap().keys,
            ["shop/a", "r & d/b"]
        );
    }

    #[test]
    fn status_error_has_the_reason_and_whether_to_retry() {
        let body = "<Error><Code>AccessDenied</Code><Message>No.</Message></Error>";
        let refused = status_error("GET a", 403, body);
        let text = "GET a: the object store returned 403: AccessDenied: No.";
        assert_eq!(refused, ObjectError::Refused(text.to_owned()));
        for (status, again) in [
            (400, false),
            (404, false),
            (409, true),
            (501, false),
            (503, true),
        ] {
            let error = status_error("GET a", status, "");
            assert_eq!(
                matches!(error, ObjectError::Transient(_)),
                again,
                "{status}"
            );
        }
        assert_eq!(code(body).as_deref(), Some("AccessDenied"));
    }
}
