//! How the vendor's answers are read, and the whole life of a machine against its discovery document: a
//! proxy in front of the fake cloud records requests and answers.

use super::answers::{meaning, refusal};
use super::*;
use crate::discovery::{Discovery, Exchange};
use crate::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest, forward};
use crate::{ProviderAdapter, Secret, UserEnvironment};
use quorate_fake_clouds::{CloudVendor, FakeCloudSettings, serve};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, ErrorClass, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{CreationOptions, OpenPort, ResourceSpec, RolePorts};
use std::sync::Mutex;
use tokio::net::TcpListener;
use tokio::task::block_in_place;

const KEY_LINE: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home";

#[test]
fn meaning_reads_reasons_and_codes_of_operations() {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable, Unknown};
    let table = [
        ("alreadyExists", Exists),
        ("resourceNotReady", Busy),
        ("resourceInUseByAnotherResource", Busy),
        ("rateLimitExceeded", Retryable),
        ("quotaExceeded", Quota),
        ("QUOTA_EXCEEDED", Quota),
        ("ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS", Capacity),
        ("accessNotConfigured", Auth),
        ("notFound", NotFound),
        ("invalid", Invalid),
        ("backendError", Unknown),
    ];
    for (code, class) in table {
        let meaning = meaning(code).unwrap_or_else(|| panic!("{code}"));
        assert_eq!(meaning.class(true), class, "{code}");
    }
    let reason = json!({"reason": "notFound", "domain": "global"});
    let error = json!({"code": 404, "message": "none", "errors": [reason]});
    let read = refusal(&json!({ "error": error })).unwrap();
    assert_eq!(read.to_string(), "none (notFound)");
}

fn user(pairs: &[(&str, &str)]) -> UserEnvironment {
    let pairs = pairs.iter();
    UserEnvironment {
        variables: pairs
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        home: None,
    }
}

fn found(named: Option<&str>, user: &UserEnvironment) -> Value {
    let found = credentials::find(named.map(str::to_owned), user).unwrap();
    found.map_or(Value::Null, |text| serde_json::from_str(&text).unwrap())
}

#[test]
fn credentials_are_found_as_googles_tools_find_them() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("key.json");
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
    assert_eq!(found(None, &set)["project_id"], "other");
    // Credentials of the manifest know their project best.
    let named = r#"{"type": "service_account", "project_id": "named"}"#;
    assert_eq!(found(Some(named), &set)["project_id"], "named");
    let token = found(Some(" ya29.a\n"), &set);
    let expected = json!({"type": "access_token", "token": "ya29.a", "project_id": "other"});
    assert_eq!(token, expected);
    assert_eq!(found(None, &user(&[])), Value::Null);

    let gcloud = folder.path().join("configurations");
    std::fs::create_dir(&gcloud).unwrap();
    let text = "[compute]\nregion = a\n[core]\naccount = me\nproject = mine\n";
    std::fs::write(gcloud.join("config_default"), text).unwrap();
    let login = r#"{"type": "authorized_user"}"#;
    let file = folder.path().join("application_default_credentials.json");
    std::fs::write(file, login).unwrap();
    let folder = folder.path().to_str().unwrap();
    let found = found(None, &user(&[("CLOUDSDK_CONFIG", folder)]));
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

#[tokio::test]
async fn the_quota_project_is_a_header_and_never_the_project() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| match request.path.as_str() {
        "/v1/token" => FakeReaction::json(200, &json!({"access_token": "ya29.d"})),
        _ => FakeReaction::json(200, &json!({})),
    })
    .await;
    let login = r#"{"type": "authorized_user", "quota_project_id": "pays", "client_id": "a",
        "client_secret": "hunter2", "refresh_token": "hunter3"}"#;
    assert_eq!(found(Some(login), &user(&[]))["project_id"], Value::Null);
    let folder = tempfile::tempdir().unwrap();
    let gcloud = folder.path().join("configurations");
    std::fs::create_dir(&gcloud).unwrap();
    std::fs::write(gcloud.join("config_default"), "[core]\nproject = prod\n").unwrap();
    let configured = user(&[("CLOUDSDK_CONFIG", folder.path().to_str().unwrap())]);
    let secret = found(Some(login), &configured);
    let adapter = GoogleAdapter::new(instance(&secret), Some(fake.url())).unwrap();
    assert_eq!(adapter.owners().await, Ok(Vec::new()));
    let requests = fake.requests();
    assert!(!requests[0].headers.contains_key("x-goog-user-project"));
    assert!(requests[1].path.contains("/projects/prod/"));
    assert_eq!(requests[1].headers["x-goog-user-project"], "pays");

    let set = user(&[("GOOGLE_CLOUD_QUOTA_PROJECT", "other")]);
    let key = r#"{"type": "service_account", "quota_project_id": "pays"}"#;
    assert_eq!(found(Some(login), &set)["quota_project_id"], "other");
    assert_eq!(found(Some(key), &set)["quota_project_id"], "other");
    let without = found(Some(key), &user(&[]));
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
        "private_key": include_str!("tests/key.pem"),
        // A rehearsal does not ask the real server.
        "token_uri": "https://oauth.invalid/token",
    });
    let adapter = GoogleAdapter::new(instance(&key), Some(fake.url())).unwrap();
    assert_eq!(adapter.owners().await, Ok(Vec::new()));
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
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token");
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
    let adapter = GoogleAdapter::new(instance(&credentials), Some(fake.url())).unwrap();
    assert_eq!(adapter.owners().await, Ok(Vec::new()));
    assert!(fake.requests()[0].text.contains("subject_token=hunter2"));
    assert_eq!(fake.requests()[1].body["lifetime"], "3600s");
    let mut real = credentials;
    real["token_url"] = json!("https://sts.invalid/token");
    let problem = GoogleAdapter::new(instance(&real), Some(fake.url())).unwrap_err();
    assert!(problem.what.contains("simulated"), "{problem:?}");
}

#[tokio::test]
async fn a_user_and_a_job_of_github_act_as_a_service_account() {
    let fake = FakeHttpServer::start(|request: &ReceivedRequest| {
        let sent = request.headers.get("authorization").map(String::as_str);
        let is_known = ["subject_token=jwt", "refresh_token=r"].map(|it| request.text.contains(it));
        let answer = match (request.path.rsplit('/').next().unwrap(), sent) {
            ("job", Some("Bearer hunter2")) if request.query["audience"] == "a" => {
                json!({"value": "jwt"})
            }
            ("token", None) if is_known.contains(&true) => json!({"access_token": "own"}),
            ("act", Some("Bearer own")) => json!({"accessToken": "ya29.c"}),
            (_, Some("Bearer ya29.c")) => json!({}),
            _ => return FakeReaction::json(401, &json!({})),
        };
        FakeReaction::json(200, &answer)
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
        let adapter = GoogleAdapter::new(instance(credentials), Some(fake.url())).unwrap();
        assert_eq!(adapter.owners().await, Ok(Vec::new()), "{credentials}");
    }
    // This kind has a URL, too, which is that of a metadata server.
    job["credential_source"]["environment_id"] = json!("aws1");
    let problem = GoogleAdapter::new(instance(&job), Some(fake.url())).unwrap_err();
    assert!(problem.what.contains("neither from a file"), "{problem:?}");
    assert!(problem.fix.contains("token to a file"), "{problem:?}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "jwt").unwrap();
    job["credential_source"] = json!({"file": file.path()});
    let adapter = GoogleAdapter::new(instance(&job), Some(fake.url())).unwrap();
    assert_eq!(adapter.owners().await, Ok(Vec::new()));
}

fn wanted(public_ports: &[u16], balancers: &[u16]) -> [Arc<Resource>; 3] {
    let region = "europe-west3".to_owned();
    let open = |port: &u16| OpenPort {
        port: *port,
        protocol: Default::default(),
        from: Vec::new(),
    };
    let roles = RolePorts {
        role: Role::LoadBalancer,
        pools: vec!["lb".to_owned()],
        ports: balancers.iter().map(open).collect(),
    };
    let specs = [
        ResourceSpec::Network {
            region: region.clone(),
            cidr: "10.0.0.0/24".parse().unwrap(),
        },
        ResourceSpec::Firewall {
            region: region.clone(),
            mesh_port: 51_820,
            public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
            ssh: OpenPort::ssh(),
            roles: if balancers.is_empty() {
                Vec::new()
            } else {
                vec![roles]
            },
        },
        ResourceSpec::Machine {
            zone: "europe-west3-b".to_owned(),
            region,
            machine_type: "e2-standard-2".to_owned(),
            image: "ubuntu-2404-lts-amd64".to_owned(),
            spot: true,
            roles: vec![Role::ControlPlane],
            existing: None,
            creation: CreationOptions {
                disks_gib: vec![20],
                ..CreationOptions::default()
            },
        },
    ];
    let ids = [
        "shop/network.gcp/europe-west3",
        "shop/firewall.gcp/europe-west3",
        "shop/lb/1",
    ];
    let mut ids = ids.into_iter();
    specs.map(|spec| {
        Arc::new(Resource {
            id: ResourceId::new(ids.next().unwrap()),
            provider: "gcp".to_owned(),
            spec,
        })
    })
}

type Exchanges = Vec<(ReceivedRequest, u16, Value)>;

/// All requests that the adapter can send, with their answers.
async fn all_exchanges() -> Exchanges {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let settings = FakeCloudSettings {
        speed: 300.0,
        ..FakeCloudSettings::new(CloudVendor::Google)
    };
    let cloud = serve(listener, settings).await.unwrap();
    let (to, log) = (cloud.address(), Arc::new(Mutex::new(Exchanges::new())));
    let heard = Arc::clone(&log);
    let proxy = FakeHttpServer::start(move |request| {
        let answer = block_in_place(|| forward(request, to));
        if let FakeReaction::Answer(status, _, body) = &answer {
            let body = serde_json::from_str(body).unwrap_or_default();
            heard.lock().unwrap().push((request.clone(), *status, body));
        }
        answer
    })
    .await;
    let secret = json!({"type": "access_token", "token": "t", "project_id": "lab"});
    let adapter = GoogleAdapter::new(instance(&secret), Some(proxy.url())).unwrap();
    let ask = async |verb: Verb, resource: &Arc<Resource>| {
        let call = Call {
            adapter: AdapterId::Provider(Arc::from("gcp")),
            verb,
            target: resource.id.clone(),
            kind: resource.spec.kind(),
            resource: Some(Arc::clone(resource)),
            key: IdempotencyKey(7),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        // The firewalls of single roles come first; then the call is repeated.
        for _ in 0..5 {
            match adapter.call(&call).await {
                Err(error) if error.class == ErrorClass::Busy => cloud.skip(Span::from_secs(600)),
                answer => return answer.unwrap_or_else(|e| panic!("{verb} {}: {e}", resource.id)),
            }
        }
        panic!("{verb} {} is never done", resource.id);
    };
    let made = wanted(&[80], &[]);
    assert_eq!(adapter.preflight(&made).await, []);
    for resource in &made {
        ask(Verb::Create, resource).await;
        ask(Verb::Await, resource).await;
    }
    ask(Verb::Update, &wanted(&[443], &[6443])[1]).await;
    let instance = "/zones/europe-west3-b/instances/shop-lb-1";
    for way in ["stop", "suspend"] {
        cloud.skip(Span::from_secs(600));
        let path = format!("{instance}/{way}");
        let stop = adapter.api().change(Method::POST, &path, None);
        stop.await.unwrap();
        ask(Verb::Start, &made[2]).await;
    }
    ask(Verb::Restart, &made[2]).await;
    ask(Verb::List, &made[0]).await;
    adapter.owners().await.unwrap();
    for resource in made.iter().rev() {
        ask(Verb::Delete, resource).await;
        cloud.skip(Span::from_secs(600));
    }
    assert_eq!(cloud.things(), []);
    std::mem::take(&mut *log.lock().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn google_requests_and_answers_match_the_discovery_document() {
    let Some(document) = Discovery::open("compute.v1.json.gz") else {
        return;
    };
    let exchanges = all_exchanges().await;
    let mut shapes = BTreeSet::new();
    for (request, status, answer) in &exchanges {
        let query: Vec<_> = request.query.keys().map(String::as_str).collect();
        let path = request.path.strip_prefix("/v1/compute/v1/").unwrap();
        let sent = Exchange {
            method: &request.method,
            path,
            query: &query,
            body: &request.body,
        };
        assert_eq!(document.request_mistakes(sent), Vec::<String>::new());
        if *status == 200 {
            let answered = Exchange {
                body: answer,
                ..sent
            };
            assert_eq!(document.answer_mistakes(answered), Vec::<String>::new());
        }
        let words = path.split('/').skip(2).filter(|word| !word.contains('-'));
        shapes.insert(format!(
            "{} {}",
            request.method,
            words.collect::<Vec<_>>().join("/")
        ));
    }
    assert!(shapes.len() >= 25, "{shapes:#?}");
    // The check finds mistakes.
    let is_creation = |(it, ..): &&(ReceivedRequest, u16, Value)| {
        it.method == "POST" && it.path.ends_with("/instances")
    };
    let (made, ..) = exchanges.iter().find(is_creation).unwrap();
    let wrong: [&dyn Fn(&mut Value); 5] = [
        &|body| body["bogus"] = json!(1),
        &|body| body["status"] = json!("RUNNING"),
        &|body| body["tags"] = json!(["word"]),
        &|body| body["scheduling"]["provisioningModel"] = json!("CHEAP"),
        &|body| drop(body.as_object_mut().unwrap().remove("name")),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        let mut body = made.body.clone();
        wrong(&mut body);
        let sent = Exchange {
            method: "POST",
            path: "projects/lab/zones/europe-west3-b/instances",
            query: &[],
            body: &body,
        };
        assert!(
            !document.request_mistakes(sent).is_empty(),
            "change {index} is not found"
        );
    }
}
