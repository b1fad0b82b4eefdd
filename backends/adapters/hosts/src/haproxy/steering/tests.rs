//! Tests local and avoided backends against the real HAProxy. `check.py` contains the servers and the steps.

use crate::haproxy::load_balancer;
use quorate_model::resource::ForwardedPort;
use quorate_testing::Loopback;
use serde_json::{from_value, json};
use std::process::Command;

#[test]
#[ignore = "needs haproxy and python3"]
fn real_haproxy_prefers_local_backends_and_follows_the_agent() {
    let needs = "PATH=$PATH:/usr/sbin; haproxy -v && python3 -V";
    let found = Command::new("sh").args(["-c", needs]).output().unwrap();
    if !found.status.success() {
        return quorate_testing::skip("needs haproxy and python3");
    }
    let hosts = [(); 4].map(|()| Loopback::reserve());
    let nodes = hosts.each_ref().map(|it| it.ip().to_string());
    let listener = |name: &str, port: u16| -> ForwardedPort {
        let backends = nodes
            .each_ref()
            .map(|it| json!({"machine": format!("shop/w/{it}"), "address": it}));
        let local = json!({"addresses": nodes[..2], "balancers": 1, "all_balancers": 1});
        let steering =
            json!({"local": local, "follows_agent": name != "plain", "publishes_rank": true});
        let forward = json!({
            "role": format!("web/{name}"), "api": false, "port": port, "target_port": 7100, "backends": backends,
            "check": {"connectTimeout": "5s", "timeout": "5s"}, "sticky": name == "sticky", "steering": steering,
        });
        from_value(forward).unwrap()
    };
    let listeners = [
        listener("http", 7001),
        listener("sticky", 7002),
        listener("plain", 7003),
    ];
    let status = Command::new("python3")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/src/haproxy/steering/check.py"
        ))
        .arg(load_balancer(&listeners))
        .args(nodes)
        .status();
    assert!(status.unwrap().success());
}
