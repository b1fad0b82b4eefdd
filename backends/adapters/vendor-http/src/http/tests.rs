//! Tests the client against a server that fails in all the ways that a network can.

use super::*;
use quorate_manifest::time::Span;
use quorate_testing::Loopback;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use serde_json::json;

pub(super) const SECRET: &str = "hunter2-hunter2";

fn refusal(body: &Value) -> Option<ApiRefusal> {
    Some(ApiRefusal {
        code: body["code"].as_str()?.to_owned(),
        message: body["message"].as_str()?.to_owned(),
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    (refusal.code == "taken").then_some(RefusalMeaning::Class(ErrorClass::Exists))
}

fn next_page(body: &Value) -> Option<QueryPairs> {
    Some(vec![("page".to_owned(), body["next"].as_str()?.to_owned())])
}

/// A client whose timeouts are too long to expire, even on a busy machine.
pub(super) fn client_at(endpoint: &str) -> ApiClient {
    client_with(endpoint, Duration::from_secs(54), Duration::from_secs(60))
}

/// Advances the clock past the client's timeout after each of two requests has arrived.
async fn let_two_time_out(fake: &FakeHttpServer) {
    for arrived in 1..=2 {
        let deadline = quorate_testing::Deadline::start("the request arrives");
        while fake.requests().len() < arrived {
            deadline.check();
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(60)).await;
        tokio::time::resume();
    }
}

/// A client for a server that never receives a request. Its total timeout is long: if both timeouts expired together on
/// a busy machine, the client could not tell that the request was never sent.
fn short_connect_client_at(endpoint: &str) -> ApiClient {
    client_with(endpoint, Duration::from_secs(1), Duration::from_secs(600))
}

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "Testcloud",
    token_fix: "give another token",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::BucketFull,
};

fn client_with(endpoint: &str, connect: Duration, total: Duration) -> ApiClient {
    let timeouts = ApiTimeouts {
        connect,
        total,
        ..ApiTimeouts::default()
    };
    ApiClient::new(endpoint, Secret::new(SECRET), DIALECT, timeouts).unwrap()
}

async fn read_and_change_errors(api: &ApiClient) -> (ApiError, ApiError) {
    let read = api.get("/things", &[]).await.unwrap_err();
    let body = json!({"name": "a"});
    let change = api.change(Method::POST, "/things", Some(&body)).await;
    (read, change.unwrap_err())
}

async fn classes(api: &ApiClient) -> (ErrorClass, ErrorClass) {
    let (read, change) = read_and_change_errors(api).await;
    for error in [&read, &change] {
        assert!(!format!("{error:?}").contains(SECRET), "{error:?}");
    }
    (read.class, change.class)
}

#[tokio::test]
async fn a_change_without_a_response_has_an_unknown_outcome() {
    let expected = (ErrorClass::Retryable, ErrorClass::Unknown);
    for make in [|| FakeReaction::Cut, || FakeReaction::Truncate] {
        let fake = FakeHttpServer::start(move |_| make()).await;
        assert_eq!(classes(&client_at(&fake.url())).await, expected);
        assert_eq!(fake.requests().len(), 2, "an adapter does not retry");
    }
    let fake = FakeHttpServer::start(|_| FakeReaction::Hang).await;
    let api = client_at(&fake.url());
    let (found, ()) = tokio::join!(classes(&api), let_two_time_out(&fake));
    assert_eq!((found, fake.requests().len()), (expected, 2));
}

#[tokio::test]
async fn a_request_that_was_never_sent_is_retryable() {
    let retryable = (ErrorClass::Retryable, ErrorClass::Retryable);
    let address = Loopback::reserve();
    let no_server = format!("http://{}", address.port(8_080));
    assert_eq!(classes(&client_at(&no_server)).await, retryable);
    // The resolver rejects such a long host name itself, and queries no name server.
    let no_name = format!("https://{}.invalid", "n".repeat(64));
    assert_eq!(classes(&client_at(&no_name)).await, retryable);
    // A server without TLS never receives the token.
    let fake = FakeHttpServer::start(|_| FakeReaction::Hang).await;
    let plain = format!("https://{}", fake.address);
    assert_eq!(classes(&short_connect_client_at(&plain)).await, retryable);
    assert!(fake.requests().is_empty());
}

#[tokio::test]
async fn the_code_of_a_refusal_outranks_its_status() {
    let body = json!({"code": "taken", "message": format!("{SECRET} has that name")});
    let fake = FakeHttpServer::start(move |_| FakeReaction::json(422, &body)).await;
    let api = client_at(&fake.url());
    let (_, error) = read_and_change_errors(&api).await;
    assert_eq!(error.class, ErrorClass::Exists);
    assert_eq!(
        error.detail,
        "Testcloud returned 422 for POST /things: (token) has that name (taken)"
    );
    let fake = FakeHttpServer::start(|_| FakeReaction::json(401, &json!({}))).await;
    let (error, _) = read_and_change_errors(&client_at(&fake.url())).await;
    assert_eq!(error.class, ErrorClass::Auth);
    assert!(error.detail.ends_with("give another token"), "{error}");
    let key = json!({"code": "odd", "message": "-----BEGIN OPENSSH PRIVATE KEY-----"});
    let fake = FakeHttpServer::start(move |_| FakeReaction::json(400, &key)).await;
    let (error, _) = read_and_change_errors(&client_at(&fake.url())).await;
    assert_eq!(error.class, ErrorClass::Invalid);
    assert!(!error.detail.contains("OPENSSH"), "{error}");
}

#[tokio::test]
async fn the_token_is_sent_and_hidden_in_debug_output() {
    let fake = FakeHttpServer::start(|_| FakeReaction::json(200, &json!({}))).await;
    let api = client_at(&fake.url());
    api.get("/things", &[("name", "a b&c")]).await.unwrap();
    let request = &fake.requests()[0];
    assert_eq!(request.headers["authorization"], format!("Bearer {SECRET}"));
    assert_eq!(request.path, "/v1/things");
    assert_eq!(request.query["name"], "a b&c");
    assert!(!format!("{api:?}").contains(SECRET));
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let elsewhere = FakeHttpServer::start(|_| FakeReaction::json(200, &json!({}))).await;
    let url = elsewhere.url();
    let fake = FakeHttpServer::start(move |_| {
        FakeReaction::Respond(307, vec![("location", url.clone())], String::new())
    })
    .await;
    let expected = (ErrorClass::Invalid, ErrorClass::Invalid);
    assert_eq!(classes(&client_at(&fake.url())).await, expected);
    assert!(elsewhere.requests().is_empty());
}

#[tokio::test]
async fn a_throttled_request_says_how_long_to_wait() {
    let limits = |remaining: &str| {
        vec![
            ("RateLimit-Limit", "3600".to_owned()),
            ("RateLimit-Remaining", remaining.to_owned()),
            ("RateLimit-Reset", "3600".to_owned()),
        ]
    };
    let retry_after = |seconds: &str| vec![("retry-after", seconds.to_owned())];
    let fake = FakeHttpServer::start(move |request| match request.path.as_str() {
        "/v1/fine" => FakeReaction::Respond(200, limits("3599"), "{}".to_owned()),
        "/v1/full" => FakeReaction::Respond(429, limits("0"), String::new()),
        "/v1/wait" => FakeReaction::Respond(429, retry_after("7"), String::new()),
        _ => FakeReaction::Respond(503, retry_after("9"), String::new()),
    })
    .await;
    let api = client_at(&fake.url());
    assert_eq!(api.rate_limit(), None);
    api.get("/fine", &[]).await.unwrap();
    assert_eq!(api.rate_limit().map(|rate| rate.remaining), Some(3599));
    for (path, after) in [("/full", 10), ("/wait", 7), ("/away", 9)] {
        let error = api.change(Method::POST, path, None).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Retryable, "{path}");
        assert_eq!(error.retry_after, Some(Span::from_secs(after)), "{path}");
    }
    assert_eq!(api.rate_limit().map(|rate| rate.remaining), Some(0));
}

#[tokio::test]
async fn list_reads_all_pages() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        let page = request.query.get("page").map(String::as_str);
        let body = match page {
            None => json!({"things": [1, 2], "next": "b"}),
            Some("b") => json!({"things": [], "next": "c"}),
            Some(_) => json!({"things": [3], "next": null}),
        };
        FakeReaction::json(200, &body)
    })
    .await;
    let query = [("label", "x=y")];
    let all: Vec<u8> = client_at(&fake.url())
        .list("/things", &query, "things")
        .await
        .unwrap();
    assert_eq!(all, [1, 2, 3]);
    let requests = fake.requests();
    assert_eq!(requests.len(), 3);
    assert!(
        requests
            .iter()
            .all(|request| request.query["label"] == "x=y")
    );
}

#[tokio::test]
async fn list_refuses_endless_and_malformed_listings() {
    let bodies = [
        json!({"things": [1], "next": "a"}),
        json!({"others": [1]}),
        json!({"things": ["text"]}),
    ];
    for body in bodies {
        let response = body.clone();
        let fake = FakeHttpServer::start(move |_| FakeReaction::json(200, &response)).await;
        let listed = client_at(&fake.url())
            .list::<u8>("/things", &[], "things")
            .await;
        assert_eq!(listed.unwrap_err().class, ErrorClass::Invalid, "{body}");
        assert!(fake.requests().len() <= 2, "{body}");
    }
    // Something else responded, perhaps a proxy, so the next attempt may succeed.
    let page = || FakeReaction::text(200, "<html>");
    let fake = FakeHttpServer::start(move |_| page()).await;
    let expected = (ErrorClass::Retryable, ErrorClass::Unknown);
    assert_eq!(classes(&client_at(&fake.url())).await, expected);
}

/// The whole body would be valid JSON.
#[tokio::test]
async fn an_oversized_response_is_not_read_to_its_end() {
    let huge = || FakeReaction::text(200, " ".repeat(9 << 20) + "{}");
    let fake = FakeHttpServer::start(move |_| huge()).await;
    let (read, change) = read_and_change_errors(&client_at(&fake.url())).await;
    let found = (read.class, change.class);
    assert_eq!(found, (ErrorClass::Retryable, ErrorClass::Unknown));
    assert!(read.detail.contains("more than 8 MiB"), "{read}");
}
