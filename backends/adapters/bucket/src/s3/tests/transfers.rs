//! Transfers over connections that are slow or break.

use super::*;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::{Instant, sleep};

struct UploadRequest {
    verb: Verb,
    uri: String,
    headers: HeaderMap,
    text: String,
}

/// Uploads `abcdefg` in parts of three bytes to a server that sends these responses in turn.
async fn upload_to(responses: &'static [(u16, &'static str)]) -> Vec<UploadRequest> {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&requests);
    let respond = move |verb: Verb, uri: Uri, headers: HeaderMap, text: String| async move {
        let mut received = received.lock().unwrap();
        let (status, body) = responses[received.len()];
        received.push(UploadRequest {
            verb,
            uri: uri.to_string(),
            headers,
            text,
        });
        (Status::from_u16(status).unwrap(), [("etag", "\"t\"")], body)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(respond)).await });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "abcdefg").unwrap();
    let upload = BucketUpload {
        bucket: &bucket_at(&endpoint, "bucket"),
        key: "a",
        path: file.path(),
        part_bytes: 3,
    };
    upload.run().await.unwrap();
    std::mem::take(&mut *requests.lock().unwrap())
}

#[tokio::test]
async fn upload_repeats_only_the_request_that_failed() {
    let requests = upload_to(&[
        (200, "<UploadId>7</UploadId>"),
        (200, ""),
        (503, ""),
        (400, "<Error><Code>BadDigest</Code></Error>"),
        (200, ""),
        (200, ""),
        (200, "<Error><Code>InternalError</Code></Error>"),
        (200, "<ETag>&quot;t-3&quot;</ETag>"),
    ])
    .await;
    let parts = requests.iter().filter(|it| it.verb == "PUT");
    let parts: Vec<_> = parts.map(|it| &it.text).collect();
    assert_eq!(parts, ["abc", "def", "def", "def", "g"]);
    assert!(requests[4].uri.contains("partNumber=2&uploadId=7"));
    assert_eq!(
        requests[1].headers["content-md5"],
        "kAFQmDzST7DWlj99KOF/cg=="
    );
    assert_eq!(requests[7].text.matches("<ETag>\"t\"</ETag>").count(), 3);
}

#[tokio::test]
async fn refused_multipart_upload_is_aborted_and_sent_in_one_request() {
    let requests = upload_to(&[
        (200, "<UploadId>7</UploadId>"),
        (403, "<Error><Code>AccessDenied</Code></Error>"),
        (204, ""),
        (200, ""),
    ])
    .await;
    assert_eq!(requests[2].verb, "DELETE");
    assert!(requests[2].uri.contains("uploadId=7"));
    assert_eq!(requests[3].text, "abcdefg");
}

#[tokio::test(start_paused = true)]
async fn request_times_out_a_minute_after_its_last_progress() {
    let (progress, started) = (tokio::sync::Notify::new(), Instant::now());
    let upload = async {
        for _ in 0..100 {
            sleep(Duration::from_secs(50)).await;
            progress.notify_one();
        }
    };
    tokio::join!(upload, request::stalled(&progress));
    assert_eq!(started.elapsed().as_secs(), 5_060);
}

/// Serves `abcdefg`, but closes each connection after three bytes. Each response has the next ETag from `versions`.
async fn breaking_bucket(versions: [u8; 3], serves_ranges: bool) -> S3Bucket {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for version in versions {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            let (mut head, mut from) = ("200 OK".to_owned(), 0);
            while let Some(line) = lines.next_line().await.unwrap().filter(|it| !it.is_empty()) {
                if let Some(range) = line.strip_prefix("range: bytes=").filter(|_| serves_ranges) {
                    from = range.trim_end_matches('-').parse().unwrap();
                    head = format!("206 Partial Content\r\ncontent-range: bytes {from}-6/7");
                }
            }
            let rest = &"abcdefg"[from..];
            let response = format!(
                "HTTP/1.1 {head}\r\netag: \"{version}\"\r\ncontent-length: {}\r\n\r\n{rest:.3}",
                rest.len()
            );
            lines
                .get_mut()
                .write_all(response.as_bytes())
                .await
                .unwrap();
        }
    });
    bucket_at(&endpoint, "bucket")
}

#[tokio::test]
async fn download_resumes_only_with_the_rest_of_the_same_object() {
    let read = breaking_bucket([1, 1, 1], true).await.get("a").await;
    assert_eq!(read, Ok(Some(b"abcdefg".to_vec())));
    for (versions, serves_ranges) in [([1, 1, 2], true), ([1, 1, 1], false)] {
        let read = breaking_bucket(versions, serves_ranges)
            .await
            .get("a")
            .await;
        assert!(matches!(read, Err(ObjectError::Transient(_))), "{read:?}");
    }
}
