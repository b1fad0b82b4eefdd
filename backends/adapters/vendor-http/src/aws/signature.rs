//! AWS signature version 4: in the URL for S3, and in a header for all other services.
//!
//! Sources: "Create a signed AWS API request" in the IAM user guide, and "Authenticating Requests: Using Query
//! Parameters" in the S3 API reference.

use super::{AwsKey, AwsKeySource};
use crate::http::Authorize;
use jiff::Timestamp;
use quorate_adapter_contract::{BoxFuture, PreflightProblem, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::{Method, Request, Url};
use ring::{digest, hmac};
use std::collections::BTreeMap;
use std::time::Duration;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";

/// Signs requests to one service in one region.
pub struct AwsSignature {
    /// The access key to sign with.
    pub key: AwsKeySource,
    /// The region, such as `eu-central-1`. Route 53 uses `us-east-1`.
    pub region: String,
    /// `ec2`, `route53` or `s3`.
    pub service: &'static str,
}

impl Authorize for AwsSignature {
    fn authorize<'a>(&'a self, request: &'a mut Request) -> BoxFuture<'a, Result<(), ApiError>> {
        let now = Timestamp::now().strftime(TIME_FORMAT).to_string();
        let signed = self.sign(request, &now);
        Box::pin(async move { signed })
    }

    fn secrets(&self) -> Vec<Secret> {
        self.key.secrets()
    }
}

impl AwsSignature {
    /// Adds the signature headers to a request. `now` has the format `20150830T123600Z`.
    fn sign(&self, request: &mut Request, now: &str) -> Result<(), ApiError> {
        let access_key = self.key.current().map_err(|problem| {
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
        if let Some(session) = &access_key.session_token {
            let mut session = header(session.reveal())?;
            session.set_sensitive(true);
            request
                .headers_mut()
                .insert("x-amz-security-token", session);
        }
        // Normalize the query: form encoding writes a space as `+`, which would be signed as a plus sign.
        let query = canonical_query(request.url());
        request.url_mut().set_query(query.as_deref());
        let (names, headers) = canonical_headers(request.url(), request.headers());
        let body = request.body().and_then(|body| body.as_bytes());
        let canonical = format!(
            "{}\n{}\n{}\n{headers}\n{names}\n{}",
            request.method(),
            encode_path(request.url().path()),
            query.unwrap_or_default(),
            hash(body.unwrap_or_default()),
        );
        let authorization = header(&format!(
            "{ALGORITHM} Credential={}/{}, SignedHeaders={names}, Signature={}",
            access_key.id,
            self.scope(now).join("/"),
            self.signature(&access_key, now, &canonical),
        ))?;
        request.headers_mut().insert(AUTHORIZATION, authorization);
        Ok(())
    }

    /// Returns a presigned URL for S3, which is valid for `lifetime` from `now`. The request must have these
    /// `headers`, and may have others. Its body is not signed, so it can be a stream.
    ///
    /// # Errors
    /// The access key has expired and cannot be renewed.
    pub fn presign(
        &self,
        method: &Method,
        mut url: Url,
        headers: &HeaderMap,
        now: Timestamp,
        lifetime: Duration,
    ) -> Result<Url, PreflightProblem> {
        let access_key = self.key.current()?;
        let now = now.strftime(TIME_FORMAT).to_string();
        let (names, headers) = canonical_headers(&url, headers);
        let credential = format!("{}/{}", access_key.id, self.scope(&now).join("/"));
        url.query_pairs_mut()
            .append_pair("X-Amz-Algorithm", ALGORITHM)
            .append_pair("X-Amz-Credential", &credential)
            .append_pair("X-Amz-Date", &now)
            .append_pair("X-Amz-Expires", &lifetime.as_secs().to_string())
            .append_pair("X-Amz-SignedHeaders", &names);
        if let Some(session) = &access_key.session_token {
            url.query_pairs_mut()
                .append_pair("X-Amz-Security-Token", session.reveal());
        }
        let query = canonical_query(&url).unwrap_or_default();
        // Unlike the other services, S3 does not encode the path a second time.
        let path = url.path();
        let canonical = format!("{method}\n{path}\n{query}\n{headers}\n{names}\nUNSIGNED-PAYLOAD");
        let signature = self.signature(&access_key, &now, &canonical);
        url.set_query(Some(&format!("{query}&X-Amz-Signature={signature}")));
        Ok(url)
    }

    /// The parts of the credential scope.
    fn scope<'a>(&'a self, now: &'a str) -> [&'a str; 4] {
        let (day, _) = now.split_once('T').expect("a time has a date");
        [day, &self.region, self.service, "aws4_request"]
    }

    /// Signs a canonical request.
    fn signature(&self, access_key: &AwsKey, now: &str, canonical: &str) -> String {
        let scope = self.scope(now);
        let digest = hash(canonical.as_bytes());
        let text = format!("{ALGORITHM}\n{now}\n{}\n{digest}", scope.join("/"));
        let initial_key = format!("AWS4{}", access_key.secret.reveal()).into_bytes();
        let parts = scope.into_iter().chain([text.as_str()]);
        hex(&parts.fold(initial_key, |key, part| {
            let key = hmac::Key::new(hmac::HMAC_SHA256, &key);
            hmac::sign(&key, part.as_bytes()).as_ref().to_vec()
        }))
    }
}

/// Percent-encodes a path or an object key as signatures require. Slashes are preserved.
#[must_use]
pub fn encode_path(path: &str) -> String {
    percent_encode(path, "/")
}

/// Returns the query with its parameters encoded and sorted, or `None` if there are none.
fn canonical_query(url: &Url) -> Option<String> {
    let pairs = url.query_pairs();
    let pairs = pairs.map(|(name, value)| (percent_encode(&name, ""), percent_encode(&value, "")));
    let mut pairs: Vec<_> = pairs.collect();
    // Sort the pairs by name before joining them, because `-` sorts before `=`.
    pairs.sort_unstable();
    let pairs: Vec<_> = pairs
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    (!pairs.is_empty()).then(|| pairs.join("&"))
}

/// Returns the signed header names and the canonical header lines, for `headers` and the host.
fn canonical_headers(url: &Url, headers: &HeaderMap) -> (String, String) {
    let host = url.host_str().unwrap_or_default().to_owned();
    let host = match url.port() {
        Some(port) => format!("{host}:{port}"),
        None => host,
    };
    let mut sorted = BTreeMap::from([("host", host)]);
    for (name, value) in headers {
        let value = String::from_utf8_lossy(value.as_bytes());
        sorted.insert(name.as_str(), value.trim().to_owned());
    }
    let names: Vec<_> = sorted.keys().copied().collect();
    let lines = sorted
        .iter()
        .map(|(name, value)| format!("{name}:{value}\n"));
    (names.join(";"), lines.collect())
}

/// Percent-encodes everything except unreserved characters (RFC 3986, section 2.3) and those in `preserved`.
fn percent_encode(text: &str, preserved: &str) -> String {
    let encode_byte = |byte: u8| match byte {
        b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
            char::from(byte).to_string()
        }
        _ if preserved.as_bytes().contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode_byte).collect()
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

    /// Signs a request with the credentials of the vendor's test suite, and returns the signature.
    fn signature(request: &mut Request, session: Option<&str>) -> String {
        let signer = AwsSignature {
            key: AwsKeySource::fixed(AwsKey {
                id: "AKIDEXAMPLE".to_owned(),
                secret: Secret::new("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"),
                session_token: session.map(Secret::new),
            }),
            region: "us-east-1".to_owned(),
            service: "service",
        };
        signer.sign(request, "20150830T123600Z").unwrap();
        let authorization = request.headers()[AUTHORIZATION].to_str().unwrap();
        authorization.rsplit_once('=').unwrap().1.to_owned()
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
        assert_eq!(percent_encode(spaced.url().path(), "/"), "/a%253D");
    }

    /// Presigns with the key, time and lifetime of the example in the S3 API reference.
    fn presigned(method: Method, url: &str, headers: &HeaderMap, session: Option<&str>) -> String {
        let signer = AwsSignature {
            key: AwsKeySource::fixed(AwsKey {
                id: "AKIAIOSFODNN7EXAMPLE".to_owned(),
                secret: Secret::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"),
                session_token: session.map(Secret::new),
            }),
            region: "us-east-1".to_owned(),
            service: "s3",
        };
        let now = "2013-05-24T00:00:00Z".parse().unwrap();
        let day = Duration::from_secs(86_400);
        let url = signer.presign(&method, url.parse().unwrap(), headers, now, day);
        url.unwrap().into()
    }

    #[test]
    fn presigned_url_is_that_of_the_s3_reference() {
        let url = "https://examplebucket.s3.amazonaws.com/test.txt";
        let expected = format!(
            "{url}?X-Amz-Algorithm=AWS4-HMAC-SHA256\
             &X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request\
             &X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host\
             &X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
        );
        assert_eq!(
            presigned(Method::GET, url, &HeaderMap::new(), None),
            expected
        );
    }

    /// The expected signatures are from botocore's `S3SigV4QueryAuth`.
    #[test]
    fn presigned_urls_cover_ports_headers_queries_and_sessions() {
        let mut headers = HeaderMap::new();
        let list = "https://store.test/b/?continuation-token=1%2F%2B%3D%20~%2A&list-type=2&prefix=";
        let url = presigned(Method::GET, list, &headers, Some("a/b+c="));
        let expected = "3fc1e185b4af23670c57d72a455ee9a1e8bcb66f9a35067c49b77eb0f6eb13d3";
        assert!(url.ends_with(expected), "{url}");

        headers.insert("if-none-match", HeaderValue::from_static("*"));
        let object = format!("http://127.0.0.1:8333/b/{}", encode_path("log/a b:c+~"));
        let url = presigned(Method::PUT, &object, &headers, None);
        let expected = "20ed8976c9698096e39c8751fb21ecd3124e6cbfc1d823f71ea95129c28741f2";
        assert!(url.ends_with(expected), "{url}");
    }
}
