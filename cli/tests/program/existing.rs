//! `chaos` and `report` with the dump of a cluster.

use super::{GOOD, quorate, with_input};

const DUMP: &str = "scenarios/dumps/shop.yaml";

fn ends(args: &[&str], code: i32, part: &str) {
    let output = quorate(args);
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8(text).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(unwrapped.contains(part), "{text}");
}

#[test]
fn dump_gets_verdicts_and_exit_codes() {
    ends(&["chaos", DUMP], 1, "pods.example.com");
    ends(&["chaos", DUMP, "--survive", "node"], 0, "no, not required");
    ends(
        &["chaos", DUMP, "--survive", "node", "--rto", "2m"],
        1,
        "later than 2m",
    );
    ends(
        &[
            "chaos",
            DUMP,
            "--ignore",
            "policy",
            "--ignore",
            "shop/orders",
        ],
        0,
        "9 survived",
    );
    ends(
        &["chaos", DUMP, "--survive", "node,region"],
        3,
        "label for its region",
    );
    ends(&["chaos", DUMP, "--sarif", "-"], 1, "failure-not-survived");
    ends(
        &["chaos", DUMP, "--junit", "-"],
        1,
        r#"tests="9" failures="2""#,
    );
    #[cfg(feature = "reports")]
    ends(&["report", DUMP, "--section", "drains"], 0, "shop/mailer");
}

#[test]
fn advice_to_ignore_the_named_workloads_helps() {
    let mut args = vec!["chaos", DUMP];
    ends(&args, 1, "use `--ignore NAMESPACE/NAME`");
    for workload in ["shop/orders", "policy/admission"] {
        ends(&args, 1, &format!("Deployment {workload} loses all"));
        args.extend(["--ignore", workload]);
    }
    ends(&args, 0, "9 survived");
}

#[test]
fn flags_that_cannot_apply_are_refused() {
    ends(&["chaos", DUMP, "--swarm", "3"], 64, "`--swarm` needs");
    ends(&["chaos", GOOD, "--rto", "1m"], 64, "spec.resilience");
    ends(&["chaos", DUMP, GOOD], 64, "the only file");
    ends(
        &["chaos", DUMP, "--failure", "zone-x"],
        3,
        "no failure `zone-x`",
    );
}

#[test]
fn unusable_objects_are_refused_without_their_content() {
    for (input, message) in [
        (
            "apiVersion: v1\nkind: Secret\ndata: {a: hunter2}\n",
            "kubectl get nodes,pods,",
        ),
        (
            r#"{"apiVersion": "v1", "items": [{"data": "hunter2"#,
            "cut off",
        ),
    ] {
        let output = with_input(&["chaos", "-"], input.as_bytes());
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(3));
        assert!(
            text.contains(message) && !text.contains("hunter2"),
            "{text}"
        );
    }
}

/// An API server on loopback with a node and two pages of pods, which denies budgets. Returns the lines of
/// its requests, and what the program printed.
#[cfg(feature = "live")]
fn with_api_server(args: &[&str]) -> (Vec<String>, std::process::Output) {
    use serde_json::json;
    use std::io::{BufRead, BufReader, Write};
    let answer = |line: &str| {
        let list = |kind: &str, items, next| json!({"apiVersion": "v1", "kind": kind, "metadata": {"continue": next}, "items": items});
        let pod = |name| json!([{"metadata": {"name": name}, "spec": {"nodeName": "a"}}]);
        let has = |part| line.contains(part);
        match () {
            () if has("/nodes") => (
                200,
                list("NodeList", json!([{"metadata": {"name": "a"}}]), ""),
            ),
            () if has("/pods?") && has("continue=2") => (200, list("PodList", pod("y"), "")),
            () if has("/pods?") => (200, list("PodList", pod("x"), "2")),
            () if has("budgets") => (403, json!({"kind": "Status", "code": 403, "message": "no"})),
            () => (200, list("List", json!([]), "")),
        }
    };
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let (sender, requests) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = head.take_while(|line| !line.is_empty()).collect();
            let (code, body) = answer(&head[0]);
            sender.send(head[0].clone()).unwrap();
            write!(
                stream,
                "HTTP/1.1 {code} -\r\nconnection: close\r\n\r\n{body}"
            )
            .unwrap();
        }
    });
    let config = json!({"apiVersion": "v1", "kind": "Config", "current-context": "prod",
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "contexts": [{"name": "prod", "context": {"cluster": "c"}}]});
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, config.to_string()).unwrap();
    let output = quorate(&[args, &["--kubeconfig", file.path().to_str().unwrap()]].concat());
    (requests.try_iter().collect(), output)
}

#[cfg(feature = "live")]
#[test]
fn kubeconfig_only_lists_and_never_asks_for_secrets() {
    let (requests, output) = with_api_server(&["chaos"]);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains("prod: 1 node, 2 pods"), "{text}");
    assert!(
        text.contains("warning: poddisruptionbudgets cannot be listed"),
        "{text}"
    );
    assert_eq!(requests.len(), 20, "{requests:?}");
    let is_harmless = |line: &String| line.starts_with("GET ") && !line.contains("secret");
    assert!(requests.iter().all(is_harmless), "{requests:?}");

    let (requests, output) = with_api_server(&["chaos", "--context", "test"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("it has no context `test`"));
    assert_eq!((requests.len(), output.status.code()), (0, Some(3)));
}

#[cfg(feature = "live")]
#[test]
fn kubeconfig_with_a_proxy_is_refused_without_its_password() {
    let config = "{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}],
        clusters: [{name: c, cluster: {server: 'http://127.0.0.1:1', proxy-url: 'http://me:hunter2@127.0.0.1:1'}}]}";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, config).unwrap();
    let output = quorate(&["chaos", "--kubeconfig", file.path().to_str().unwrap()]);
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(3));
    assert!(
        text.contains("cannot list objects through a proxy") && !text.contains("hunter2"),
        "{text}"
    );
}
