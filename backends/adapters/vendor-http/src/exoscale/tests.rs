//! Tests of logins, signatures and operations.

use super::*;
use crate::UserEnvironment;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use serde_json::json;

/// The expected values were computed with requests-exoscale-auth 1.1.2.
#[test]
fn signatures_equal_those_of_the_vendors_library() {
    let get = "credential=EXO1,signed-query-args=family;visibility,expires=1800000000,signature=cxNi95onkobsnFaOvh7/LqxZimMcuvlROHc58ABBBF4=";
    let put =
        "credential=EXO1,expires=1800000000,signature=0d3p7YkFpSHrxjzxDgAHuUR8aJahLpSB8KM1GtZ6mvU=";
    for text in [
        "\u{feff}EXO1:s3cret\r\n",
        r#"{"apikey": "EXO1\n", "apisecret": "s3cret\n"}"#,
    ] {
        let key = ExoscaleKey::parse(text).unwrap();
        for (method, path, body, expected) in [
            ("GET", "/template?visibility=public&family=a%20b", "", get),
            ("PUT", "/instance/1:start", "{}", put),
        ] {
            let url = reqwest::Url::parse(&format!("{ENDPOINT}{path}")).unwrap();
            let header = key.header(method, &url, body.as_bytes(), 1_800_000_000);
            assert_eq!(header, format!("EXO2-HMAC-SHA256 {expected}"));
        }
    }
    for text in [
        "",
        "s3cret",
        "EXO1:",
        r#"{"apikey": "EXO1"}"#,
        "apikey: EXO1\napisecret: s",
    ] {
        assert!(ExoscaleKey::parse(text).is_err(), "{text}");
    }
}

#[test]
fn the_login_follows_variables_and_then_the_account_of_the_cli() {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join(".exoscale")).unwrap();
    let config = "\u{feff}defaultAccount = 'b'\r\n\r\n[[accounts]]\nname = \"a\" # 'first'\nkey = 'EXOa'\n\
        secretCommand = [\n'echo', # comment\n\"printed\",\n]\n[[accounts]]\nname = 'b'\nclientTimeout = 20\n\
        key = 'EXOb'\nsecret = \"s#b\"\n[accounts.customHeaders]\nkey = 'header'\n";
    std::fs::write(home.path().join(".exoscale/exoscale.toml"), config).unwrap();
    for (variables, configured, expected) in [
        ("", None, r#""EXOb","apisecret":"s#b""#),
        ("ACCOUNT=c", None, "there is no account `c`"),
        ("ACCOUNT=a", None, r#""EXOa","apisecret":"printed"#),
        ("CONFIG=missing.toml", None, "missing.toml: No such file"),
        ("API_KEY=k", None, "only one of"),
        ("API_KEY=k API_SECRET=s ACCOUNT=a", None, "k:s"),
        ("API_KEY=k API_SECRET=s", Some("n:m"), "n:m"),
    ] {
        let pairs = variables.split(' ').filter_map(|it| it.split_once('='));
        let pairs = pairs.map(|(name, value)| (format!("EXOSCALE_{name}"), value.to_owned()));
        let user = UserEnvironment {
            variables: pairs.collect(),
            home: Some(home.path().to_owned()),
        };
        let found = credentials(configured.map(str::to_owned), &user);
        let found = found.map_or_else(|problem| problem.what, Option::unwrap);
        assert!(found.contains(expected), "{variables}: {found}");
    }
}

#[tokio::test]
async fn only_a_successful_operation_counts_as_done() {
    for (state, reason, class) in [
        ("success", "", None),
        ("failure", "busy", Some(ErrorClass::Busy)),
        ("failure", "incorrect", Some(ErrorClass::Invalid)),
        ("failure", "partial", Some(ErrorClass::Unknown)),
        ("timeout", "busy", Some(ErrorClass::Unknown)),
    ] {
        let server = FakeHttpServer::start(move |request| {
            let state = if request.method == "GET" {
                state
            } else {
                "pending"
            };
            FakeReaction::json(200, &json!({"id": "1", "state": state, "reason": reason}))
        });
        let server = server.await;
        let timeouts = ApiTimeouts::default();
        let api = ApiClient::new(&server.url(), Secret::new("key"), DIALECT, timeouts).unwrap();
        let outcome = run_operation(&api, Method::DELETE, "/instance/1", &Value::Null).await;
        assert_eq!(outcome.err().map(|it| it.class), class, "{state} {reason}");
    }
}
