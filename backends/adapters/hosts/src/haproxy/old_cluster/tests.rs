//! Tests listeners with an old cluster against the real HAProxy. `check.py` contains the servers and the steps.

use crate::haproxy::load_balancer;
use quorate_model::resource::ForwardedPort;
use quorate_testing::Loopback;
use serde_json::{Value, from_value, json};
use std::process::Command;

fn listeners(ip: &str) -> [ForwardedPort; 4] {
    let listener = |name: &str, port: u16, mut old: Value| -> ForwardedPort {
        old["port"] = json!(port + 200);
        let (is_sticky, is_proxied) = (name == "sticky", name == "tls");
        let forward = json!({
            "role": format!("web/{name}"), "api": false, "port": port, "target_port": port + 100,
            "backends": [{"machine": "shop/w/1", "address": ip}], "check": {},
            "sticky": is_sticky, "proxy_protocol": is_proxied, "old_cluster": old,
        });
        from_value(forward).unwrap()
    };
    let http = json!({"addresses": [ip], "healthPath": "/up?a=%20$b", "healthHost": "shop.test"});
    let mut tls = http.clone();
    tls["healthTls"] = json!(true);
    tls["proxyProtocol"] = json!(true);
    [
        listener("http", 7001, http),
        listener("sticky", 7002, json!({"addresses": [ip]})),
        listener("named", 7003, json!({"addresses": ["old.test."]})),
        listener("tls", 7004, tls),
    ]
}

#[test]
fn port_and_tls_default_to_those_of_the_listener() {
    let [mut https, ..] = listeners("192.0.2.1");
    https.port = 443;
    https.old_cluster.as_mut().unwrap().port = None;
    let text = load_balancer(&[https]);
    assert!(text.contains("server old0 192.0.2.1:443\n"), "{text}");
    assert_eq!(text.matches("connect ssl sni shop.test\n").count(), 2);
}

#[test]
#[ignore = "needs root, haproxy, socat, openssl and python3"]
fn real_haproxy_shifts_traffic_between_two_clusters() {
    let needs = "PATH=$PATH:/usr/sbin; [ $(id -u) = 0 ] && haproxy -v && socat -V && openssl version && python3 -V";
    let found = Command::new("sh").args(["-c", needs]).output().unwrap();
    if !found.status.success() {
        quorate_testing::skip("needs root, haproxy, socat, openssl and python3");
        return;
    }
    let own = Loopback::reserve();
    let ip = own.ip().to_string();
    let shifting = listeners(&ip);
    let direct = shifting.clone().map(|it| ForwardedPort {
        old_cluster: None,
        ..it
    });
    let status = Command::new("python3")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/src/haproxy/old_cluster/check.py"
        ))
        .args([ip, load_balancer(&shifting), load_balancer(&direct)])
        .status();
    assert!(status.unwrap().success());
}
