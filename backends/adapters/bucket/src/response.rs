//! What a bucket's answers say: its errors, and pages of lists. Both are XML.

use crate::ObjectError;
use quick_xml::events::Event;
use quick_xml::{Reader, XmlVersion};
use std::error::Error;

/// Texts of elements, in the order of the document.
fn texts(document: &str) -> Vec<(String, String)> {
    let mut reader = Reader::from_str(document);
    let (mut at, mut found) = (String::new(), Vec::new());
    loop {
        match reader.read_event() {
            Ok(Event::Start(start)) => start.name().0.clone_into(&mut at),
            Ok(Event::Text(text)) => {
                let text = text.xml_content(XmlVersion::Explicit1_0);
                let text = text.trim();
                if !text.is_empty() {
                    found.push((at.clone(), text.to_owned()));
                }
            }
            Ok(Event::Eof) | Err(_) => return found,
            Ok(_) => {}
        }
    }
}

fn first<'a>(texts: &'a [(String, String)], name: &str) -> Option<&'a str> {
    let mut named = texts.iter().filter(|(known, _)| known == name);
    named.next().map(|(_, text)| text.as_str())
}

/// A page of a list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<String>,
    /// Asks for the next page; none after the last one.
    pub(crate) next: Option<String>,
}

impl KeyPage {
    /// None if the text is not a list.
    pub(crate) fn parse(document: &str) -> Option<Self> {
        if !document.contains("<ListBucketResult") {
            return None;
        }
        let texts = texts(document);
        let more = first(&texts, "IsTruncated") == Some("true");
        let next = first(&texts, "NextContinuationToken").filter(|_| more);
        let next = next.map(str::to_owned);
        let keys = texts.into_iter().filter(|(name, _)| name == "Key");
        Some(Self {
            keys: keys.map(|(_, key)| key).collect(),
            next,
        })
    }
}

/// The code of a refusal, such as `NoSuchKey`.
pub(crate) fn code(body: &str) -> Option<String> {
    element(body, "Code")
}

/// The text of the first element with this name.
pub(crate) fn element(body: &str, name: &str) -> Option<String> {
    first(&texts(body), name).map(str::to_owned)
}

/// The error for a status that is not a success.
pub(crate) fn refusal(what: &str, status: u16, body: &str) -> ObjectError {
    let texts = texts(body);
    let mut text = format!("{what}: the object store returned {status}");
    for part in ["Code", "Message"] {
        if let Some(said) = first(&texts, part) {
            text.push_str(&format!(": {said}"));
        }
    }
    // S3 reports a damaged or stalled upload with status 400, and a failure to join its parts with 200.
    if let Some("BadDigest" | "RequestTimeout" | "InternalError" | "SlowDown") =
        first(&texts, "Code")
    {
        return ObjectError::Unanswered(text);
    }
    // 409: another request for the same object was under way. 501: the store lacks a feature.
    match status {
        501 => ObjectError::Refused(text),
        408 | 409 | 425 | 429 | 500.. => ObjectError::Unanswered(text),
        _ => ObjectError::Refused(text),
    }
}

/// The error for a request without an answer. The URL has the signature, so it is left out.
pub(crate) fn unanswered(what: &str, error: reqwest::Error) -> ObjectError {
    let error = error.without_url();
    let mut text = format!("{what}: {error}");
    let mut next = error.source();
    while let Some(cause) = next {
        text.push_str(&format!(": {cause}"));
        next = cause.source();
    }
    ObjectError::Unanswered(text)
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
            assert_eq!(read.next.as_deref(), more.then_some("1/a="));
        }
        assert_eq!(KeyPage::parse("<html>"), None);
    }

    #[test]
    fn refusal_tells_the_reason_and_whether_to_try_again() {
        let body = "<Error><Code>AccessDenied</Code><Message>No.</Message></Error>";
        let refused = refusal("GET a", 403, body);
        let text = "GET a: the object store returned 403: AccessDenied: No.";
        assert_eq!(refused, ObjectError::Refused(text.to_owned()));
        for (status, again) in [
            (400, false),
            (404, false),
            (409, true),
            (501, false),
            (503, true),
        ] {
            let error = refusal("GET a", status, "");
            assert_eq!(
                matches!(error, ObjectError::Unanswered(_)),
                again,
                "{status}"
            );
        }
        assert_eq!(code(body).as_deref(), Some("AccessDenied"));
    }
}
