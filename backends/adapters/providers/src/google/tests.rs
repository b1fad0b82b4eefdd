//! Checks that the adapter logs in with each kind of Google's credentials.

use super::*;
use quorate_adapter_contract::{ProviderAdapter, Secret};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use quorate_vendor_http::UserEnvironment;

const KEY_LINE: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home";

fn user(variables: &[(&str, &str)]) -> UserEnvironment {
    UserEnvironment::from_variables(variables)
}

fn find_credentials(named: Option<&str>, user: &UserEnvironment) -> Value {
    let found = credentials(named.map(str::to_owned), user).unwrap();
    found.map_or(Value::Null, |text| serde_json::from_str(&text).unwrap())
}

#[test]
fn credentials_are_found_as_googles_tools_find_them() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("key.json");
    std::fs::write(
        &file,
        r#"{"type": "service_account", "project_id": "home"}"#,
    )
    .unwrap();
    let path = file.to_str().unwrap();
    let set = user(&[
        ("GOOGLE_APPLICATION_CREDENTIALS", path),
        ("GOOGLE_CLOUD_PROJECT", "other"),
    ]);
    assert_eq!(find_credentials(None, &set)["project_id"], "other");
    // The project in the manifest's credentials takes precedence.
    let named = r#"{"type": "service_account", "project_id": "named"}"#;
    assert_eq!(find_credentials(Some(named), &set)["project_id"], "named");
    let token = find_credentials(Some(" ya29.a\n"), &set);
    let expected = json!({"type": "access_token", "token": "ya29.a", "project_id": "other"});
    assert_eq!(token, expected);
    assert_eq!(find_credentials(None, &user(&[])), Value::Null);

    let gcloud = dir.path().join("configurations");
    std::fs::create_dir(&gcloud).unwrap();
    let text = "[compute]\nregion = a\n[core]\naccount = me\nproject = mine\n";
    std::fs::write(gcloud.join("config_default"), text).unwrap();
    let login = r#"{"type": "authorized_user"}"#;
    let file = dir.path().join("application_default_credentials.json");
    std::fs::write(file, login).unwrap();
    let dir = dir.path().to_str().unwrap();
    let found = find_credentials(None, &user(&[("CLOUDSDK_CONFIG", dir)]));
    assert_eq!(
        found,
        json!({"type": "authorized_user", "project_id": "mine"})
    );
}

fn instance(secret: &Value) -> ProviderInstance {
    let provider = serde_json::from_value(json!({"name": "gcp", "type": "gcp"})).unwrap();
    let secret = Secret::new(secret.to_string());
    ProviderInstance {
        ssh_keys: vec![KEY_LINE.to_owned()],
        ..ProviderInstance::new("shop", 1, provider, Some(secret))
    }
}

async fn assert_logs_in(credentials: &Value, fake: &FakeHttpServer) {
    let adapter = GoogleAdapter::new(instance(credentials), Some(fake.url())).unwrap();
    assert_eq!(adapter.owners().await, Ok(Vec::new()), "{credentials}");
}

#[tokio::test]
async fn the_quota_project_is_a_header_and_never_the_project() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| match request.path.as_str() {
        "/v1/token" => FakeReaction::json(200, &json!({"access_token": "ya29.d"})),
        _ => FakeReaction::json(200, &json!({})),
    })
    .await;
    let login = r#"{"type": "authorized_user", "quota_project_id": "pays", "client_id": "a",
        "client_secret": "hunter2", "refresh_token": "hunter3"}"#;
    assert_eq!(
        find_credentials(Some(login), &user(&[]))["project_id"],
        Value::Null
    );
    let dir = tempfile::tempdir().unwrap();
    let gcloud = dir.path().join("configurations");
    std::fs::create_dir(&gcloud).unwrap();
    std::fs::write(gcloud.join("config_default"), "[core]\nproject = prod\n").unwrap();
    let configured = user(&[("CLOUDSDK_CONFIG", dir.path().to_str().unwrap())]);
    let secret = find_credentials(Some(login), &configured);
    assert_logs_in(&secret, &fake).await;
    let requests = fake.requests();
    assert!(!requests[0].headers.contains_key("x-goog-user-project"));
    assert!(requests[1].path.contains("/projects/prod/"));
    assert_eq!(requests[1].headers["x-goog-user-project"], "pays");

    let set = user(&[("GOOGLE_CLOUD_QUOTA_PROJECT", "other")]);
    let key = r#"{"type": "service_account", "quota_project_id": "pays"}"#;
    for named in [login, key] {
        let found = find_credentials(Some(named), &set);
        assert_eq!(found["quota_project_id"], "other");
    }
    let without = find_credentials(Some(key), &user(&[]));
    assert_eq!(without, json!({"type": "service_account"}));
}

#[tokio::test]
async fn a_service_account_gets_its_token_first() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        let is_token = request.path == "/v1/token";
        let known = request.headers.get("authorization").map(String::as_str);
        match known {
            None if is_token => FakeReaction::json(200, &json!({"access_token": "ya29.b"})),
            Some("Bearer ya29.b") => FakeReaction::json(200, &json!({})),
            _ => FakeReaction::json(401, &json!({})),
        }
    })
    .await;
    let mut key = json!({
        "type": "service_account",
        "project_id": "lab",
        "client_email": "quorate@lab.iam.gserviceaccount.com",
        "private_key": quorate_testing::RSA_KEY,
        // A simulated run does not contact the real token server.
        "token_uri": "https://oauth.invalid/token",
    });
    assert_logs_in(&key, &fake).await;
    let requests = fake.requests();
    assert!(
        requests[0].text.contains("jwt-bearer&assertion=ey"),
        "{requests:?}"
    );
    assert!(requests[1].path.starts_with("/v1/compute/v1/projects/lab/"));
    key["private_key"] = json!("-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----");
    let problem = GoogleAdapter::new(instance(&key), None).unwrap_err();
    assert!(problem.what.contains("no RSA key"), "{problem:?}");
    assert!(!format!("{problem:?}").contains("hunter2"), "{problem:?}");
}

#[tokio::test]
async fn a_workload_exchanges_its_token_and_acts_as_a_service_account() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        let sent = request.headers.get("authorization").map(String::as_str);
        match (request.path.as_str(), sent) {
            ("/v1/token", None) => FakeReaction::json(200, &json!({"access_token": "own"})),
            ("/v1/act", Some("Bearer own")) => {
                FakeReaction::json(200, &json!({"accessToken": "ya29.c"}))
            }
            (_, Some("Bearer ya29.c")) => FakeReaction::json(200, &json!({})),
            _ => FakeReaction::json(401, &json!({})),
        }
    })
    .await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("token");
    std::fs::write(&file, r#"{"id": "hunter2"}"#).unwrap();
    let format = json!({"type": "json", "subject_token_field_name": "id"});
    let credentials = json!({
        "type": "external_account",
        "project_id": "lab",
        "audience": "//iam.googleapis.com/projects/1/workloads",
        "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
        "token_url": format!("{}/token", fake.url()),
        "service_account_impersonation_url": format!("{}/act", fake.url()),
        "credential_source": {"file": file, "format": format},
    });
    assert_logs_in(&credentials, &fake).await;
    assert!(fake.requests()[0].text.contains("subject_token=hunter2"));
    assert_eq!(fake.requests()[1].body["lifetime"], "3600s");
    let mut real = credentials;
    real["token_url"] = json!("https://sts.invalid/token");
    let problem = GoogleAdapter::new(instance(&real), Some(fake.url())).unwrap_err();
    assert!(problem.what.contains("simulated"), "{problem:?}");
}

#[tokio::test]
async fn a_refused_impersonation_shows_the_reason_and_advises_a_role() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        if request.path.ends_with("/token") {
            return FakeReaction::json(200, &json!({"access_token": "hunter2"}));
        }
        let message = "Permission 'iam.serviceAccounts.getAccessToken' denied on resource.";
        let error = json!({"code": 403, "status": "PERMISSION_DENIED", "message": message});
        FakeReaction::json(403, &json!({ "error": error }))
    })
    .await;
    let user = json!({
        "type": "impersonated_service_account",
        "project_id": "lab",
        "service_account_impersonation_url": format!("{}/act", fake.url()),
        "source_credentials": {"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "r"},
    });
    let adapter = GoogleAdapter::new(instance(&user), Some(fake.url())).unwrap();
    let detail = adapter.owners().await.unwrap_err().detail;
    assert!(detail.contains("getAccessToken"), "{detail}");
    assert!(detail.contains("serviceAccountTokenCreator"), "{detail}");
    assert!(!detail.contains("key"), "{detail}");
}

#[tokio::test]
async fn a_user_and_a_job_of_github_act_as_a_service_account() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        let sent = request.headers.get("authorization").map(String::as_str);
        let is_known = ["subject_token=jwt", "refresh_token=r"].map(|it| request.text.contains(it));
        let response = match (request.path.rsplit('/').next().unwrap(), sent) {
            ("job", Some("Bearer hunter2")) if request.query["audience"] == "a" => {
                json!({"value": "jwt"})
            }
            ("token", None) if is_known.contains(&true) => json!({"access_token": "own"}),
            ("act", Some("Bearer own")) => json!({"accessToken": "ya29.c"}),
            (_, Some("Bearer ya29.c")) => json!({}),
            _ => return FakeReaction::json(401, &json!({})),
        };
        FakeReaction::json(200, &response)
    })
    .await;
    let url = fake.url();
    let mut job = json!({
        "type": "external_account",
        "project_id": "lab",
        "audience": "a",
        "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
        "token_url": format!("{url}/token"),
        "service_account_impersonation_url": format!("{url}/act"),
        "credential_source": {
            "url": format!("{url}/job?audience=a"),
            "headers": {"Authorization": "Bearer hunter2"},
            "format": {"type": "json", "subject_token_field_name": "value"},
        },
    });
    let user = json!({
        "type": "impersonated_service_account",
        "project_id": "lab",
        "service_account_impersonation_url": format!("{url}/act"),
        "source_credentials": {"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "r"},
    });
    for credentials in [&job, &user] {
        assert_logs_in(credentials, &fake).await;
    }
    // This kind of source also has a URL, but it belongs to a metadata server.
    job["credential_source"]["environment_id"] = json!("aws1");
    let problem = GoogleAdapter::new(instance(&job), Some(fake.url())).unwrap_err();
    assert!(problem.what.contains("neither from a file"), "{problem:?}");
    assert!(problem.fix.contains("token to a file"), "{problem:?}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "jwt").unwrap();
    job["credential_source"] = json!({"file": file.path()});
    assert_logs_in(&job, &fake).await;
}
