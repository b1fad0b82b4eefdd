//! Tests finding a cluster and listing its objects, against a fake API server on loopback.

use crate::harness::{WorkDir, text};
use quorate_kubernetes::Kind;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};

const LISTED: &str = "prod: 1 node, 2 pods";

/// Serves a Node and two pages of pods. Denies PodDisruptionBudgets and ConfigMaps. The token `short` expires after the
/// Nodes are listed.
fn respond(request: &str) -> (u16, Value) {
    let list = |kind: &str, items, next| {
        let body = json!({"apiVersion": "v1", "kind": kind, "metadata": {"continue": next}, "items": items});
        (200, body)
    };
    let refuse = |code: u16| {
        let body = json!({"kind": "Status", "code": code, "message": "no"});
        (code, body)
    };
    let owners = json!([{"apiVersion": "example.com/v1", "kind": "Widget", "name": "w", "controller": true}]);
    let pod = |name| json!([{"metadata": {"name": name, "ownerReferences": owners}, "spec": {"nodeName": "a"}}]);
    let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    let has = |part| request.contains(part);
    match () {
        () if has("/nodes?") => list(
            "NodeList",
            json!([{"metadata": {"name": "a"}, "status": ready}]),
            "",
        ),
        () if has("Bearer short") => refuse(401),
        () if has("/pods?") && has("continue=2") => list("PodList", pod("y"), ""),
        () if has("/pods?") => list("PodList", pod("x"), "2"),
        () if has("budgets?") || has("configmaps") || has("PUT /locked") => refuse(403),
        () => list("List", json!([]), ""),
    }
}

/// The server also acts as a proxy in front of itself, and as a Pushgateway.
fn serve(mut stream: &TcpStream, requests: &Sender<String>) {
    let mut reader = BufReader::new(stream);
    let head = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<_> = head.take_while(|line| !line.is_empty()).collect();
    let length = head
        .iter()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut request = head.join("\n") + "\n";
    reader
        .take(length.unwrap_or(0))
        .read_to_string(&mut request)
        .unwrap();
    requests.send(request.clone()).unwrap();
    if request.starts_with("CONNECT ") {
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
        return serve(stream, requests);
    }
    let (code, body) = respond(&request);
    let response = format!("HTTP/1.1 {code} -\r\nconnection: close\r\n\r\n{body}");
    stream.write_all(response.as_bytes()).unwrap();
}

/// A home directory with a kubeconfig, `config`, that points to the server.
struct Home {
    dir: WorkDir,
    url: String,
    requests: Receiver<String>,
}

struct Run {
    code: Option<i32>,
    text: String,
    requests: Vec<String>,
}

impl Home {
    fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, requests) = channel();
        std::thread::spawn(move || {
            listener
                .incoming()
                .flatten()
                .for_each(|it| serve(&it, &sender))
        });
        let home = Self {
            dir: WorkDir::new(),
            url,
            requests,
        };
        home.configure("config", &json!({}), "");
        home
    }

    fn configure(&self, name: &str, user: &Value, proxy: &str) {
        let config = json!({"apiVersion": "v1", "kind": "Config", "current-context": "prod",
            "clusters": [{"name": "c", "cluster": {"server": self.url, "proxy-url": proxy}}],
            "users": [{"name": "u", "user": user}],
            "contexts": [{"name": "prod", "context": {"cluster": "c", "user": "u"}}]});
        self.dir.write(name, &config.to_string());
    }

    fn chaos(&self, variable: &str, flags: &str) -> Run {
        let mut command = self.dir.command(&format!("chaos {flags}"));
        command.env("HOME", self.dir.path());
        let output = command.env("KUBECONFIG", variable).output().unwrap();
        Run {
            code: output.status.code(),
            text: text(&output),
            requests: self.requests.try_iter().collect(),
        }
    }

    fn as_user(&self, user: &Value) -> Run {
        self.configure("config", user, "");
        self.chaos("config", "--live")
    }
}

impl Run {
    #[track_caller]
    fn prints(&self, part: &str) -> &Self {
        assert!(
            self.text.contains(part) && !self.text.contains("hunter2"),
            "{}",
            self.text
        );
        self
    }

    fn sent(&self, part: &str) -> usize {
        self.requests.iter().filter(|it| it.contains(part)).count()
    }
}

#[test]
fn kubeconfig_only_lists_and_never_asks_for_secrets() {
    let home = Home::new();
    let run = home.chaos("", "--kubeconfig config");
    run.prints(LISTED)
        .prints("warning: poddisruptionbudgets cannot be listed");
    // The two extra requests are for the second page of pods and for the autoscaler's status.
    assert_eq!(run.requests.len(), Kind::ALL.len() + 2);
    assert_eq!(
        (run.sent("GET /api"), run.sent("secret")),
        (run.requests.len(), 0)
    );

    let run = home.chaos("", "--kubeconfig config --context test");
    run.prints("it has no context `test`");
    assert_eq!((run.requests.len(), run.code), (0, Some(3)));
}

#[test]
fn denied_list_and_custom_resources_are_in_the_report() {
    let home = Home::new();
    let run = home.chaos("config", "--live --ignore default --json report");
    assert_eq!(run.code, Some(3), "{}", run.text);
    let report = home.dir.read("report");
    assert!(
        report.contains("poddisruptionbudgets")
            && report.contains("the ConfigMap cluster-autoscaler-status")
            && report.contains(r#""subject": "Widget.example.com""#),
        "{report}"
    );
}

#[test]
fn cluster_is_found_as_kubectl_finds_it() {
    let home = Home::new();
    home.dir.write("none", "current-context: ''");
    home.dir.write("other", "current-context: test");
    home.chaos("", "--live")
        .prints(".kube/config: there is no kubeconfig");
    home.chaos("missing::none:config:other", "--live")
        .prints(LISTED);
    home.chaos("other:config", "--live")
        .prints("no context `test`");
    home.chaos("other:config", "--context prod").prints(LISTED);
    home.chaos("other", "--kubeconfig none:config")
        .prints(LISTED);
    home.chaos("config", "--kubeconfig missing")
        .prints("missing: it cannot be read");
    home.configure(".kube/config", &json!({}), "");
    home.chaos("", "--live").prints(LISTED);
    home.chaos("none", "--live").prints("no current context");
    let run = home.chaos("config", "");
    assert!(run.prints("no cluster.yaml").requests.is_empty());
}

#[test]
fn namespace_limits_the_lists() {
    let home = Home::new();
    let run = home.chaos("config", "-n default,default --full");
    run.prints("other namespaces");
    assert_eq!(
        ["/v1/namespaces/default/pods?", "/v1/pods?", "/v1/nodes?"].map(|it| run.sent(it)),
        [2, 0, 1]
    );
    home.chaos("config", "-n shop/web")
        .prints("not a valid namespace");
}

#[test]
fn proxy_is_used_and_its_password_is_not_printed() {
    let home = Home::new();
    let proxy = home.url.replace("//", "//me:hunter2@");
    home.configure("config", &json!({"token": "t"}), &proxy);
    let run = home.chaos("config", "--live");
    run.prints(LISTED);
    assert_eq!(
        ["CONNECT ", "Basic bWU6aHVudGVyMg==", "Bearer t\n"].map(|it| run.sent(it)),
        [run.sent("GET "); 3]
    );
    home.configure("config", &json!({}), &proxy.replace("http", "ftp"));
    let run = home.chaos("config", "--live");
    assert!(run.prints("the proxy must be").requests.is_empty());
}

#[test]
fn token_file_may_end_with_a_line_end() {
    let home = Home::new();
    home.dir.write("token", "hunter2\r\n");
    let run = home.as_user(&json!({"tokenFile": "token"}));
    assert_eq!(
        run.prints(LISTED).sent("Bearer hunter2\n"),
        run.requests.len()
    );
}

fn plugin(script: &str) -> Value {
    json!({"exec": {"command": "sh", "args": ["-c", script], "interactiveMode": "Never"}})
}

#[test]
fn credential_plugin_runs_again_only_when_its_token_expires() {
    let script =
        r#"echo logging in >&2; printf '{"status": {"token": "%s"}}' "$(cat now)"; cp next now"#;
    for (now, next, logins, result) in [
        ("long", "long", 1, LISTED),
        ("short", "long", 2, LISTED),
        ("short", "short", 2, "returned 401"),
    ] {
        let home = Home::new();
        home.dir.write("now", now);
        home.dir.write("next", next);
        let run = home.as_user(&plugin(script));
        assert_eq!(
            run.prints(result).text.matches("logging in").count(),
            logins
        );
    }
}

#[test]
fn failure_of_a_credential_plugin_is_explained() {
    let home = Home::new();
    let missing =
        json!({"exec": {"command": "no-such-login", "installHint": "Install it\nfirst."}});
    home.as_user(&missing)
        .prints("`no-such-login` is not installed. Install it first.");
    home.as_user(&plugin("echo hunter2; echo run sso login >&2; exit 1"))
        .prints("run sso login")
        .prints("`sh` failed");
    home.as_user(&plugin("echo hunter2"))
        .prints("did not print an ExecCredential");
}

#[test]
fn metrics_are_pushed_although_the_check_does_not_pass() {
    let home = Home::new();
    let url = home.url.replace("//", "//me:hunter2@");
    let run = home.chaos("config", &format!("--live --push-metrics {url}"));
    assert_eq!(
        ["PUT /metrics/job/quorate ", "\nquorate_check_passed 0\n"].map(|it| run.sent(it)),
        [1, 1]
    );
    home.chaos("config", &format!("--live --push-metrics {url}/locked"))
        .prints("cannot be pushed: the server returned 403");
}

#[test]
fn cluster_role_allows_exactly_the_lists_that_are_read() {
    let role: Value =
        serde_saphyr::from_str(include_str!("../../../packaging/kubernetes/role.yaml")).unwrap();
    let mut allowed = BTreeSet::new();
    let (status, lists) = role["rules"].as_array().unwrap().split_last().unwrap();
    assert_eq!(
        *status,
        json!({"apiGroups": [""], "resources": ["configmaps"],
        "resourceNames": ["cluster-autoscaler-status"], "verbs": ["get"]})
    );
    for rule in lists {
        assert_eq!(rule["verbs"], json!(["list"]));
        let names = |key: &str| {
            let values = rule[key].as_array().unwrap();
            values.iter().filter_map(Value::as_str)
        };
        for group in names("apiGroups") {
            allowed.extend(names("resources").map(|resource| (group, resource)));
        }
    }
    let read = Kind::ALL
        .iter()
        .chain(Kind::CUSTOM)
        .map(|it| (it.group(), it.resource()));
    assert_eq!(allowed, read.collect::<BTreeSet<_>>());
}
