//! Tests requests against a small fake S3 server on loopback.

mod transfers;

use super::*;
use crate::BucketUrl;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, Method as Verb, StatusCode as Status, Uri};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_adapter_contract::Secret;
use quorate_vendor_http::aws::{AwsKey, AwsKeySource};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The objects by path, and the requests received so far.
#[derive(Default)]
struct TestServer {
    objects: BTreeMap<String, Vec<u8>>,
    requests: Vec<String>,
}

type SharedServer = Arc<Mutex<TestServer>>;

fn refused(status: Status, code: &str) -> (Status, Vec<u8>) {
    let body = format!("<?xml version=\"1.0\"?><Error><Code>{code}</Code></Error>");
    (status, body.into_bytes())
}

async fn respond(
    State(server): State<SharedServer>,
    verb: Verb,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> (Status, Vec<u8>) {
    let mut server = server.lock().unwrap();
    let (path, query) = (uri.path().to_owned(), uri.query().unwrap_or_default());
    server.requests.push(format!("{verb} {path}"));
    let creates = headers.contains_key("if-none-match");
    let signed = if creates {
        "X-Amz-SignedHeaders=content-md5%3Bhost%3Bif-none-match"
    } else if headers.contains_key("content-md5") {
        "X-Amz-SignedHeaders=content-md5%3Bhost"
    } else {
        "X-Amz-SignedHeaders=host&"
    };
    if !query.contains("X-Amz-Signature=") || !query.contains(signed) {
        return refused(Status::FORBIDDEN, "SignatureDoesNotMatch");
    }
    if !path.starts_with("/bucket/") {
        return refused(Status::NOT_FOUND, "NoSuchBucket");
    }
    let checksum = STANDARD.encode(<Md5 as md5::Digest>::digest(&body));
    let has_checksum = headers.get("content-md5").is_some_and(|it| *it == checksum);
    match verb {
        // The bucket has Object Lock.
        Verb::PUT if !has_checksum => refused(Status::BAD_REQUEST, "InvalidRequest"),
        Verb::PUT if creates && server.objects.contains_key(&path) => {
            refused(Status::PRECONDITION_FAILED, "PreconditionFailed")
        }
        Verb::PUT => {
            server.objects.insert(path, body.to_vec());
            (Status::OK, Vec::new())
        }
        Verb::DELETE => {
            server.objects.remove(&path);
            (Status::NO_CONTENT, Vec::new())
        }
        _ if path == "/bucket/" => (Status::OK, page(&server, query).into_bytes()),
        _ => match server.objects.get(&path) {
            Some(object) => (Status::OK, object.clone()),
            None => refused(Status::NOT_FOUND, "NoSuchKey"),
        },
    }
}

/// Lists one key per page.
fn page(server: &TestServer, query: &str) -> String {
    let after = query.split('&').find_map(|pair| {
        let token = pair.strip_prefix("continuation-token=")?;
        token.parse::<usize>().ok()
    });
    let at = after.unwrap_or(0);
    let keys = server.objects.keys();
    let keys: Vec<_> = keys
        .filter_map(|path| path.strip_prefix("/bucket/"))
        .filter(|key| key.starts_with("shop/log/"))
        .collect();
    let contents = keys.get(at).map(|key| format!("<Key>{key}</Key>"));
    format!(
        "<ListBucketResult><IsTruncated>{}</IsTruncated><Contents>{}</Contents>\
         <NextContinuationToken>{}</NextContinuationToken></ListBucketResult>",
        at + 1 < keys.len(),
        contents.unwrap_or_default(),
        at + 1
    )
}

/// Opens the prefix `shop` of a bucket.
fn bucket_at(endpoint: &str, name: &str) -> S3Bucket {
    let place = BucketUrl::parse(&format!("s3://{name}/shop")).unwrap();
    let credentials = AwsKeySource::fixed(AwsKey {
        id: "key".to_owned(),
        secret: Secret::new("a secret"),
        session_token: None,
    });
    S3Bucket::new(&place, Some(endpoint), "us-east-1".to_owned(), credentials).unwrap()
}

async fn bucket(server: &SharedServer, name: &str) -> S3Bucket {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let app = Router::new()
        .fallback(respond)
        .with_state(Arc::clone(server));
    tokio::spawn(async move { axum::serve(listener, app).await });
    bucket_at(&endpoint, name)
}

#[tokio::test]
async fn objects_are_created_once_and_read_back() {
    let server = SharedServer::default();
    let bucket = bucket(&server, "bucket").await;
    assert_eq!(bucket.get("log/1").await, Ok(None));
    assert_eq!(bucket.create("log/1", b"one").await, Ok(true));
    assert_eq!(bucket.create("log/1", b"two").await, Ok(false));
    assert_eq!(bucket.get("log/1").await, Ok(Some(b"one".to_vec())));
    bucket.put("log/1", b"three").await.unwrap();
    bucket.put("log/2", b"four").await.unwrap();
    bucket.put("lease/1", b"five").await.unwrap();
    let keys = ["log/1", "log/2"].map(str::to_owned).to_vec();
    assert_eq!(bucket.list("log/").await, Ok(keys));
    bucket.delete("log/2").await.unwrap();
    assert_eq!(bucket.get("log/2").await, Ok(None));
    let requests = server.lock().unwrap().requests.clone();
    assert_eq!(requests[1], "PUT /bucket/shop/log/1");
    assert!(!format!("{bucket:?}").contains("secret"), "{bucket:?}");
}

#[tokio::test]
async fn files_move_in_both_directions() {
    let (dir, server) = (tempfile::tempdir().unwrap(), SharedServer::default());
    let bucket = bucket(&server, "bucket").await;
    let (from, to) = (dir.path().join("from"), dir.path().join("to"));
    let content: Vec<u8> = (0..1_000_000_u32).map(|n| (n / 1_000) as u8).collect();
    std::fs::write(&from, &content).unwrap();
    bucket.put_file("backup/a", &from).await.unwrap();
    assert_eq!(bucket.get_file("backup/b", &to).await, Ok(false));
    assert_eq!(bucket.get_file("backup/a", &to).await, Ok(true));
    assert!(std::fs::read(&to).unwrap() == content);
}

#[tokio::test]
async fn errors_name_the_cause_and_no_signature() {
    let server = SharedServer::default();
    let absent = bucket(&server, "other")
        .await
        .get("log/1")
        .await
        .unwrap_err();
    assert!(matches!(absent, ObjectError::Refused(_)), "{absent}");
    assert!(absent.to_string().contains("NoSuchBucket"), "{absent}");
    let nobody = quorate_testing::Loopback::reserve();
    let absent = bucket_at(&format!("http://{}", nobody.port(8333)), "bucket");
    let error = absent.create("log/1", b"one").await.unwrap_err();
    assert!(matches!(error, ObjectError::Transient(_)), "{error}");
    let text = error.to_string();
    assert!(text.starts_with("PUT log/1: "), "{text}");
    assert!(!text.contains("X-Amz"), "{text}");
}

#[tokio::test]
async fn list_refuses_a_response_that_is_too_long() {
    let server = SharedServer::default();
    let key = format!("/bucket/shop/log/{}", "a".repeat(9 << 20));
    server.lock().unwrap().objects.insert(key, Vec::new());
    let listed = bucket(&server, "bucket").await.list("log/").await;
    let error = listed.map(drop).unwrap_err();
    assert!(error.to_string().contains("longer than 8 MiB"), "{error}");
}

/// The clock is paused, so the timeout expires as soon as the runtime is idle.
#[tokio::test(start_paused = true)]
async fn get_times_out_if_the_server_never_responds() {
    let hanging = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", hanging.local_addr().unwrap());
    let bucket = bucket_at(&endpoint, "bucket");
    let error = bucket.get("log/1").await.unwrap_err();
    assert!(matches!(error, ObjectError::Transient(_)), "{error}");
}
