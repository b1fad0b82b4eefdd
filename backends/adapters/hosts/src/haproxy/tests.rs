//! HAProxy's configurations, and whether HAProxy accepts them.

use super::*;
use quorate_manifest::units::Duration;
use quorate_model::resource::ResourceId;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::process::Command;

fn backends(count: u8) -> Vec<ProxyBackend> {
    let backend = |n: u8| ProxyBackend {
        machine: ResourceId::new(format!("shop/htz.cp/{n}")),
        address: Ipv4Addr::new(10, 88, 0, n),
    };
    (1..=count).map(backend).collect()
}

fn forward(listener: &str, port: u16) -> ForwardedPort {
    ForwardedPort {
        listener: listener.to_owned(),
        api: false,
        port,
        target_port: port + 10_000,
        backends: backends(2),
        check: BackendCheck::default(),
        proxy_protocol: false,
        sticky: false,
        protocol: Default::default(),
        service: false,
        old_cluster: None,
        avoided: Vec::new(),
        steering: Default::default(),
    }
}

/// Every kind of forwarded port.
fn forwards() -> Vec<ForwardedPort> {
    let api = ForwardedPort {
        api: true,
        target_port: 6443,
        ..forward("web/api", 6443)
    };
    let proxy = ForwardedPort {
        proxy_protocol: true,
        ..forward("web/https", 443)
    };
    let sticky = ForwardedPort {
        sticky: true,
        ..forward("web/http", 80)
    };
    let empty = ForwardedPort {
        backends: Vec::new(),
        ..forward("web/later", 81)
    };
    vec![api, proxy, sticky, empty]
}

/// The lines of a section, without their indentation.
fn section<'a>(text: &'a str, head: &str) -> Vec<&'a str> {
    let lines = text.lines().skip_while(|line| *line != head).skip(1);
    let own = lines.take_while(|line| line.starts_with(' '));
    own.map(str::trim).collect()
}

/// Validates a configuration with HAProxy. Returns `None` if HAProxy is not installed.
fn validate(text: &str) -> Option<Result<(), String>> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    let mut command = Command::new("haproxy");
    let path = std::env::var("PATH").unwrap_or_default();
    command.env("PATH", format!("{path}:/usr/sbin:/sbin"));
    let Ok(output) = command.arg("-c").arg("-f").arg(file.path()).output() else {
        quorate_testing::skip("no haproxy here (apt install haproxy)");
        return None;
    };
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    Some(
        if output.status.success() && !stderr.contains("[WARNING]") {
            Ok(())
        } else {
            Err(stderr)
        },
    )
}

fn every_config() -> [String; 5] {
    let node = ResourceId::new("shop/w/1");
    [
        load_balancer(&forwards()),
        load_balancer(&[]),
        api_proxy(&node, 7443, &backends(3)),
        api_proxy(&backends(3)[1].machine, 7443, &backends(3)),
        api_proxy(&node, 7443, &[]),
    ]
}

#[test]
#[ignore = "needs haproxy"]
fn generated_config_is_valid_for_haproxy() {
    for text in every_config() {
        if let Some(outcome) = validate(&text) {
            assert_eq!(outcome, Ok(()), "{text}");
            assert!(
                validate(&text.replace("mode tcp", "mode odd"))
                    .unwrap()
                    .is_err()
            );
        }
    }
}

/// HAProxy rejects two frontends or two backends with the same name. Since 3.3 it also rejects a frontend and a backend
/// with the same name.
#[test]
fn frontends_and_backends_have_different_names() {
    for text in every_config() {
        let words = text.lines().map(|line| line.split_once(' '));
        let mut names: Vec<_> = words
            .filter_map(|words| match words {
                Some(("frontend" | "backend", name)) => Some(name),
                _ => None,
            })
            .collect();
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count, "{text}");
    }
}

#[test]
fn load_balancer_checks_readyz_of_api_servers() {
    let text = load_balancer(&forwards());
    assert_eq!(
        section(&text, "frontend web-api:6443"),
        [
            "bind 0.0.0.0:6443",
            "bind [::]:6443 v6only",
            "default_backend web-api"
        ]
    );
    let whole = section(&text, "backend web-api-whole");
    assert!(whole.contains(&"option httpchk GET /readyz"), "{whole:?}");
    let defaults = whole.iter().find(|line| line.starts_with("default-server"));
    assert!(
        defaults
            .is_some_and(|line| line.contains(" fall 1 rise 1 ") && line.ends_with(" port 7444"))
    );
    assert!(!text.contains("web-https-whole"), "{text}");
    assert_eq!(
        section(&text, "backend web-api"),
        [
            "balance roundrobin",
            "timeout connect 300ms",
            "timeout check 500ms",
            "default-server check inter 500ms fastinter 200ms downinter 1000ms fall 2 rise 2 \
             tcp-ut 10s on-marked-down shutdown-sessions",
            "acl ailing nbsrv(web-api-whole) lt 2",
            "use-server shop-htz-cp-1 if ailing { srv_is_up(web-api-whole/shop-htz-cp-1) } { rand(2) eq 0 }",
            "use-server shop-htz-cp-2 if ailing { srv_is_up(web-api-whole/shop-htz-cp-2) } { rand(1) eq 0 }",
            "use-server shop-htz-cp-1 if ailing { srv_is_up(web-api-whole/shop-htz-cp-1) }",
            "use-server shop-htz-cp-2 if ailing { srv_is_up(web-api-whole/shop-htz-cp-2) }",
            "server shop-htz-cp-1 10.88.0.1:6443 id 173539329",
            "server shop-htz-cp-2 10.88.0.2:6443 id 173539330",
        ]
    );
}

#[test]
fn load_balancer_options_apply_to_their_listener_only() {
    let text = load_balancer(&forwards());
    for (backend, proxy, sticky) in [
        ("backend web-api", false, false),
        ("backend web-https", true, false),
        ("backend web-http", false, true),
        ("backend web-later", false, false),
    ] {
        let lines = section(&text, backend);
        let any = |word: &str| lines.iter().any(|line| line.contains(word));
        assert_eq!(any("send-proxy-v2"), proxy, "{backend}");
        assert_eq!(any("balance source"), sticky, "{backend}");
        assert_eq!(any("balance roundrobin"), !sticky, "{backend}");
        assert!(!any("httpchk"), "{backend}");
    }
}

#[test]
fn backend_checks_follow_the_manifest() {
    let ms = |n| Duration(Span::from_ms(n));
    let check = BackendCheck {
        interval: ms(3000),
        timeout: ms(700),
        fall: 0,
        rise: 5,
        connect_timeout: ms(900),
    };
    let text = load_balancer(&[ForwardedPort {
        check,
        ..forward("a/b", 80)
    }]);
    let lines = section(&text, "backend a-b");
    assert_eq!(
        lines[1..4],
        [
            "timeout connect 900ms",
            "timeout check 700ms",
            "default-server check inter 3000ms fastinter 200ms downinter 3000ms fall 1 rise 5 \
             tcp-ut 10s"
        ]
    );
}

#[test]
fn api_proxy_prefers_the_local_api_server() {
    let servers = backends(3);
    let text = api_proxy(&servers[1].machine, 7443, &servers);
    let lines = section(&text, "backend api");
    let ranks: Vec<_> = lines
        .iter()
        .filter(|line| line.starts_with("server"))
        .map(|line| (line.contains("10.88.0.2:6443"), line.ends_with(" backup")))
        .collect();
    assert_eq!(ranks, [(true, false), (false, true), (false, true)]);
    assert!(lines.contains(&"option allbackups"));
    assert_eq!(
        section(&text, "frontend api:7443"),
        ["bind 127.0.0.1:7443", "default_backend api"]
    );
    assert!(lines.contains(&"acl ailing srv_is_up(own/shop-htz-cp-2),not"));

    let elsewhere = api_proxy(&ResourceId::new("shop/w/1"), 7443, &servers);
    assert!(!elsewhere.contains("backup"));
    assert_eq!(elsewhere.matches("\n    server ").count(), 2 * 3);
}

#[test]
fn api_proxy_checks_the_local_api_server_and_publishes_readiness() {
    let servers = backends(3);
    let text = api_proxy(&servers[1].machine, 7443, &servers);
    let others = |name, sign: &str| {
        for line in section(&text, name) {
            if line.starts_with("server ") {
                assert_ne!(
                    line.contains(sign),
                    line.contains("10.88.0.2:6443"),
                    "{line}"
                );
            }
        }
    };
    others("backend api", " inter 5000ms observe layer4 ");
    others("backend api-whole", " inter 1000ms");
    assert_eq!(text.matches("10.88.0.2:6443").count(), 2, "{text}");
    let own = section(&text, "backend own");
    let connects: Vec<_> = own
        .iter()
        .filter_map(|line| line.strip_prefix("http-check connect "))
        .collect();
    assert_eq!(connects, ["addr 127.0.0.1 port 2381", "port 6443 ssl"]);
    let frontend = section(&text, "frontend whole");
    assert!(
        frontend.contains(&"bind 10.88.0.2:7444 transparent"),
        "{frontend:?}"
    );
    assert!(frontend.contains(&"monitor fail unless { srv_is_up(own/shop-htz-cp-2) }"));

    let elsewhere = api_proxy(&ResourceId::new("shop/w/1"), 7443, &servers);
    assert!(!elsewhere.contains("backend own") && !elsewhere.contains("monitor"));
}

#[test]
fn hosts_lines_start_with_the_local_server_or_rotate() {
    let servers = backends(3);
    let internal = "api.shop.internal";
    let lines = |machine: &ResourceId, name| hosts_lines(machine, name, internal, &servers);
    let named = lines(&servers[2].machine, "api.example.com");
    let first = "10.88.0.3 api.example.com api.shop.internal\n";
    assert!(named.starts_with(first), "{named}");
    let unnamed = lines(&servers[2].machine, internal);
    assert!(unnamed.starts_with("10.88.0.3 api.shop.internal\n"));
    assert_eq!(named.lines().count(), 3);
    let firsts: std::collections::BTreeSet<_> = (1..30)
        .map(|n| {
            let lines = lines(&ResourceId::new(format!("shop/w/{n}")), "api");
            assert_eq!(lines.lines().count(), 3);
            lines.lines().next().unwrap().to_owned()
        })
        .collect();
    assert_eq!(firsts.len(), 3);
    assert_eq!(lines(&servers[0].machine, "192.0.2.7"), "");
    assert_eq!(hosts_lines(&servers[0].machine, "api", internal, &[]), "");
}
