//! AWS signature version 4, over the whole request: for EC2, Route 53 and all other services but S3.
//!
//! Source: "Create a signed AWS API request" in the IAM user guide.

use super::AwsKeySource;
use crate::http::Authorize;
use crate::{BoxFuture, Secret};
use jiff::Timestamp;
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::{Request, Url};
use ring::{digest, hmac};
use std::collections::BTreeMap;

/// An access key of an AWS account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsKey {
    /// `AKIA...`; it is no secret.
    pub id: String,
    /// The secret access key.
    pub secret: Secret,
    /// The session token of temporary credentials.
    pub session: Option<Secret>,
}

/// Signs requests to one service in one region.
pub struct AwsSignature {
    /// Whose requests they are.
    pub key: AwsKeySource,
    /// `eu-central-1`; for Route 53 `us-east-1`.
    pub region: String,
    /// `ec2`, `route53`.
    pub service: &'static str,
}

impl Authorize for AwsSignature {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
        let signed = self.sign(request, &now);
        Box::pin(async move { signed })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.key.secrets()
    }
}

impl AwsSignature {
    /// `now` as in `20150830T123600Z`.
    fn sign(&self, request: &mut Request, now: &str) -> Result<(), ApiError> {
        let access = self.key.current().map_err(|problem| {
            let detail = format!("{}; {}", problem.what, problem.fix);
            ApiError::new(ErrorClass::Auth, detail)
        })?;
        let header = |text: &str| {
            let detail =
                "the AWS credentials contain characters that are invalid in an HTTP header";
            let value = HeaderValue::from_str(text);
            value.map_err(|_| ApiError::new(ErrorClass::Auth, detail))
        };
        request.headers_mut().insert("x-amz-date", header(now)?);
        if let Some(session) = &access.session {
            let mut session = header(session.reveal())?;
            session.set_sensitive(true);
            request
                .headers_mut()
                .insert("x-amz-security-token", session);
        }
        // A form's `+` for a space would be signed as a plus.
        let query = canonical_query(request.url());
        request.url_mut().set_query(query.as_deref());
        let (names, headers) = canonical_headers(request);
        let body = request.body().and_then(|body| body.as_bytes());
        let canonical = format!(
            "{}\n{}\n{}\n{headers}\n{names}\n{}",
            request.method(),
            encoded(request.url().path(), "/"),
            query.unwrap_or_default(),
            hash(body.unwrap_or_default()),
        );
        let (day, _) = now.split_once('T').expect("a time has a date");
        let scope = format!("{day}/{}/{}/aws4_request", self.region, self.service);
        let text = format!(
            "AWS4-HMAC-SHA256\n{now}\n{scope}\n{}",
            hash(canonical.as_bytes())
        );
        let first = format!("AWS4{}", access.secret.reveal()).into_bytes();
        let parts = [day, &self.region, self.service, "aws4_request", &text];
        let signature = parts.iter().fold(first, |key, part| {
            let key = hmac::Key::new(hmac::HMAC_SHA256, &key);
            hmac::sign(&key, part.as_bytes()).as_ref().to_vec()
        });
        let proof = header(&format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={names}, Signature={}",
            access.id,
            hex(&signature),
        ))?;
        request.headers_mut().insert(AUTHORIZATION, proof);
        Ok(())
    }
}

/// Names and values in their order; `None` without a query.
fn canonical_query(url: &Url) -> Option<String> {
    let pairs = url.query_pairs();
    let pairs = pairs.map(|(name, value)| (encoded(&name, ""), encoded(&value, "")));
    let mut pairs: Vec<_> = pairs.collect();
    // By name first: `-` comes before `=`.
    pairs.sort_unstable();
    let pairs: Vec<_> = pairs
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    (!pairs.is_empty()).then(|| pairs.join("&"))
}

/// All headers so far and the host: their names, and a line for each.
fn canonical_headers(request: &Request) -> (String, String) {
    let host = request.url().host_str().unwrap_or_default().to_owned();
    let host = match request.url().port() {
        Some(port) => format!("{host}:{port}"),
        None => host,
    };
    let mut all = BTreeMap::from([("host", host)]);
    for (name, value) in request.headers() {
        let value = String::from_utf8_lossy(value.as_bytes());
        all.insert(name.as_str(), value.trim().to_owned());
    }
    let names: Vec<_> = all.keys().copied().collect();
    let lines = all.iter().map(|(name, value)| format!("{name}:{value}\n"));
    (names.join(";"), lines.collect())
}

/// Percent-encodes all but unreserved characters (RFC 3986, section 2.3) and those in `kept`.
fn encoded(text: &str, kept: &str) -> String {
    let letter = |byte: u8| match byte {
        b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
            char::from(byte).to_string()
        }
        _ if kept.as_bytes().contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(letter).collect()
}

fn hash(bytes: &[u8]) -> String {
    hex(digest::digest(&digest::SHA256, bytes).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use reqwest::Method;

    /// The signature of a request, with the credentials of the vendor's test suite.
    fn signature(request: &mut Request, session: Option<&str>) -> String {
        let signer = AwsSignature {
            key: AwsKeySource::fixed(AwsKey {
                id: "AKIDEXAMPLE".to_owned(),
                secret: Secret::new("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"),
                session: session.map(Secret::new),
            }),
            region: "us-east-1".to_owned(),
            service: "service",
        };
        signer.sign(request, "20150830T123600Z").unwrap();
        let proof = request.headers()[AUTHORIZATION].to_str().unwrap();
        proof.rsplit_once('=').unwrap().1.to_owned()
    }

    fn request(method: Method, path: &str) -> Request {
        let url = format!("https://example.amazonaws.com{path}");
        Request::new(method, url.parse().unwrap())
    }

    /// Cases of the vendor's test suite: get-vanilla-query-order-encoded, post-x-www-form-urlencoded and
    /// get-vanilla-with-session-token.
    #[test]
    fn signatures_are_those_of_the_vendor() {
        let path = "/?Param-3=Value3&Param=Value2&%E1%88%B4=Value1";
        let expected = "371d3713e185cc334048618a97f809c9ffe339c62934c032af5a0e595648fcac";
        assert_eq!(signature(&mut request(Method::GET, path), None), expected);

        let mut form = request(Method::POST, "/");
        let body = "Param1=value1";
        let digest = hash(body.as_bytes());
        let headers = [
            ("content-type", "application/x-www-form-urlencoded"),
            ("content-length", "13"),
            ("x-amz-content-sha256", digest.as_str()),
        ];
        for (name, value) in headers {
            let value = HeaderValue::from_str(value).unwrap();
            form.headers_mut().insert(name, value);
        }
        *form.body_mut() = Some(body.into());
        let expected = "d3875051da38690788ef43de4db0d8f280229d82040bfac253562e56c3f20e0b";
        assert_eq!(signature(&mut form, None), expected);

        let session = "6e86291e8372ff2a2260956d9b8aae1d763fbf315fa00fa31553b73ebf194267";
        let expected = "07ec1639c89043aa0e3e2de82b96708f198cceab042d4a97044c66dd9f74e7f8";
        let mut vanilla = request(Method::GET, "/");
        assert_eq!(signature(&mut vanilla, Some(session)), expected);
    }

    #[test]
    fn a_query_is_sent_as_it_is_signed() {
        let mut spaced = request(Method::GET, "/a%3D?name=a+b&empty");
        signature(&mut spaced, None);
        assert_eq!(spaced.url().query(), Some("empty=&name=a%20b"));
        assert_eq!(encoded(spaced.url().path(), "/"), "/a%253D");
    }
}
