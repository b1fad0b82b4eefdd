//! The `rfc2136` provider with BIND and Knot.

use super::daemon::{Daemon, KEY, UNKNOWN_KEY, WRONG_KEY, bind, knot};
use super::vendor::ZONE;
use super::{TAKEN_FIX, assert_advice, assert_creates, call, record, sample, send_call, site};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_dns::rfc2136::Rfc2136;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_testing::conformance::conform;
use std::process::Command;

fn provider(server: &Daemon, uid: u64, key: Option<&str>) -> Rfc2136 {
    let site = site("rfc2136", uid, &server.address.to_string(), key);
    Rfc2136::new(site, &["example.test".to_owned()]).unwrap()
}

/// Starts every name server that is installed.
fn servers() -> Vec<(&'static str, Daemon)> {
    let all = [("bind9", bind()), ("knot", knot())];
    let if_installed = |(name, server): (&'static str, Option<Daemon>)| {
        if server.is_none() {
            quorate_testing::skip(format_args!(
                "{name} is not installed: apt-get install {name}"
            ));
        }
        Some((name, server?))
    };
    all.into_iter().filter_map(if_installed).collect()
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn rfc2136_passes_provider_conformance() {
    for (name, server) in servers() {
        let other = provider(&server, 2, Some(KEY));
        let secret = KEY.rsplit_once(':').unwrap().1.to_owned();
        let ours = provider(&server, 1, Some(KEY));
        let broken = conform(&ours, sample(&other, vec![secret])).await;
        assert_eq!(broken, Vec::<String>::new(), "{name}");
    }
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn wrong_keys_are_auth_errors() {
    for (name, server) in servers() {
        let resource = record("www.example.test", ZONE, 30, &[1]);
        for key in [Some(WRONG_KEY), Some(UNKNOWN_KEY), None] {
            let provider = provider(&server, 1, key);
            let error = send_call(&provider, Verb::Create, &resource)
                .await
                .unwrap_err();
            assert_eq!(error.class, ErrorClass::Auth, "{name} {key:?}: {error}");
        }
        let provider = provider(&server, 1, Some(KEY));
        let seen = send_call(&provider, Verb::Await, &resource).await;
        assert_eq!(seen, Ok(Reply::Absent), "{name}");
        let elsewhere = record("www.other.test", "other.test", 30, &[1]);
        let created = send_call(&provider, Verb::Create, &elsewhere).await;
        assert_eq!(
            created.unwrap_err().class,
            ErrorClass::Auth,
            "{name}: no such zone"
        );
        let refused = self::provider(&server, 1, Some(WRONG_KEY));
        assert_advice(&refused, &resource, "the key may update the zone").await;
        assert_creates(&provider, &resource).await;
    }
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn names_in_former_zones_are_listed() {
    for (name, server) in servers() {
        let resource = record("www.example.test", ZONE, 30, &[1]);
        let before = provider(&server, 1, Some(KEY));
        let created = send_call(&before, Verb::Create, &resource).await;
        assert!(
            matches!(created, Ok(Reply::Exists(_))),
            "{name}: {created:?}"
        );

        // The manifest no longer has records at this provider, and `gone.test` was removed from the server.
        let site = site("rfc2136", 1, &server.address.to_string(), Some(KEY));
        let former = ["example.test", "gone.test"].map(str::to_owned);
        let after = Rfc2136::new(site, &[]).unwrap().with_former_zones(&former);
        let listed = after.call(&call(Verb::List, &resource, false)).await;
        let Ok(Reply::List(listed)) = listed else {
            panic!("{name}: {listed:?}");
        };
        let ids: Vec<_> = listed.iter().map(|listed| &listed.id).collect();
        assert_eq!(ids, [&resource.id], "{name}");
        let deleted = after.call(&call(Verb::Delete, &resource, false)).await;
        assert_eq!(deleted, Ok(Reply::Done), "{name}");
        assert_eq!(dig(&server, "www.example.test"), [""; 0], "{name}");
    }
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn records_of_others_are_kept() {
    for (name, server) in servers() {
        let provider = provider(&server, 1, Some(KEY));
        let taken = record("taken.example.test", ZONE, 30, &[1]);
        let error = send_call(&provider, Verb::Create, &taken)
            .await
            .unwrap_err();
        assert_eq!(error.class, ErrorClass::Exists, "{name}: {error}");
        assert_advice(&provider, &taken, TAKEN_FIX).await;
        let deleted = send_call(&provider, Verb::Delete, &taken).await;
        assert_eq!(deleted, Ok(Reply::Done), "{name}: we own nothing there");
        assert_eq!(
            dig(&server, "taken.example.test"),
            ["198.51.100.1"],
            "{name}"
        );
        let free = record("free.example.test", ZONE, 30, &[1]);
        assert_creates(&provider, &free).await;
        nsupdate(&server, "update delete taken.example.test");
        assert_creates(&provider, &taken).await;
    }
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn changes_of_others_are_observed_and_deleted() {
    for (name, server) in servers() {
        let provider = provider(&server, 1, Some(KEY));
        let resource = record("www.example.test", ZONE, 30, &[1, 2]);
        let both = ["192.0.2.1", "192.0.2.2"];
        let created = send_call(&provider, Verb::Create, &resource).await;
        assert!(
            matches!(created, Ok(Reply::Exists(_))),
            "{name}: {created:?}"
        );
        assert_eq!(dig(&server, "www.example.test"), both, "{name}");
        nsupdate(&server, "update delete www.example.test 30 A 192.0.2.2");
        let Ok(Reply::Exists(seen)) = send_call(&provider, Verb::Await, &resource).await else {
            panic!("{name}: the record set exists");
        };
        assert_eq!(seen.fingerprint, 0, "{name}: an address is missing");
        let repaired = send_call(&provider, Verb::Update, &resource).await;
        assert_eq!(repaired, Ok(Reply::Done), "{name}");
        assert_eq!(dig(&server, "www.example.test"), both, "{name}");
        // Delete without a spec, as for a record set that is no longer in any manifest.
        let deleted = provider.call(&call(Verb::Delete, &resource, false)).await;
        assert_eq!(deleted, Ok(Reply::Done), "{name}");
        assert!(dig(&server, "www.example.test").is_empty(), "{name}");
    }
}

#[tokio::test]
#[ignore = "needs BIND or Knot, and dig"]
async fn advice_on_unusable_names_helps() {
    for (_, server) in servers() {
        let provider = provider(&server, 1, Some(KEY));
        super::unusable_names::invalid_and_reserved(&provider).await;
        super::unusable_names::wildcard(&provider).await;
        super::unusable_names::too_long(&provider).await;
    }
}

/// Opening the adapter sends nothing.
#[test]
fn advice_shows_valid_settings() {
    let open = |[endpoint, key, zone]: [&str; 3]| {
        Rfc2136::new(site("rfc2136", 1, endpoint, Some(key)), &[zone.to_owned()]).map(drop)
    };
    for (index, invalid) in ["", "c2VjcmV0", "a..b"].into_iter().enumerate() {
        let mut settings = ["127.0.0.1", KEY, "example.test"];
        settings[index] = invalid;
        let fix = open(settings).unwrap_err().fix.replace("SECRET", invalid);
        settings[index] = fix
            .split('`')
            .nth(1)
            .unwrap()
            .trim_start_matches("endpoint: ");
        assert_eq!(open(settings), Ok(()), "{fix}");
    }
}

fn dig(server: &Daemon, name: &str) -> Vec<String> {
    let (host, port) = (server.address.ip(), server.address.port().to_string());
    let output = Command::new("dig")
        .args([&format!("@{host}"), "-p", &port])
        .args(["+short", "+norecurse", name, "A"])
        .output()
        .expect("dig is there: apt-get install bind9-dnsutils");
    let text = String::from_utf8(output.stdout).unwrap();
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

fn nsupdate(server: &Daemon, line: &str) {
    use std::io::Write as _;
    let (host, port) = (server.address.ip(), server.address.port());
    let mut child = Command::new("nsupdate")
        .args(["-y", KEY])
        .stdin(std::process::Stdio::piped())
        .spawn()
        .expect("nsupdate is there: apt-get install bind9-dnsutils");
    let text = format!("server {host} {port}\nzone example.test\n{line}\nsend\n");
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(text.as_bytes()).unwrap();
    drop(stdin);
    assert!(child.wait().unwrap().success());
}
