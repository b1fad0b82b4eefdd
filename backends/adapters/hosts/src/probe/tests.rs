//! Tests that a probe's output reveals every difference between a machine and what was installed.

use super::*;
use quorate_model::mesh::{MeshKey, MeshTunnel};
use quorate_model::resource::ResourceId;

const OWNER: &str = "shop 0000000000000007 shop/w/1";

/// The output for a machine without problems.
fn probe() -> String {
    let [me, other] = [1, 2].map(|n| MeshKey([n; 32]));
    let tunnel = MeshTunnel {
        machine: ResourceId::new("shop/w/2"),
        key: other,
        endpoint: Some("192.0.2.2:51820".parse().unwrap()),
        keepalive: true,
        allowed: vec![
            "10.88.0.2/32".parse().unwrap(),
            "10.88.0.3/32".parse().unwrap(),
        ],
    };
    let list = links::write_links(&[tunnel], 25, 0xCC).replace('\n', "\nlinks ");
    format!(
        "a line of a login script\n\
         owner {OWNER}\n\
         host 00000000000000aa 1\n\
         kubernetes s1 s1 yes yes yes\n\
         node etcd 00000000000000d1 yes yes\n\
         node control-plane 00000000000000d2 yes yes\n\
         node worker 00000000000000d3 yes yes\n\
         setting kubelet.podPidsLimit 4096\n\
         proxy balancer 00000000000000e1 s2 s2 yes\n\
         proxy api-proxy 00000000000000e2 s3 s3 yes\n\
         agent failover 00000000000000e3 s4 s4 yes\n\
         peer address 10.88.0.1\n\
         peer port 51820\n\
         peer mtu 1420\n\
         peer plane kernel\n\
         peer agent \n\
         peer fingerprint 00000000000000bb\n\
         access yes\n\
         pubkey {me}\n\
         boot enabled\n\
         live-key {me}\n\
         live-port 51820\n\
         live-link 5: quorate0: <POINTOPOINT,NOARP,UP,LOWER_UP> mtu 1420 qdisc noqueue state UNKNOWN\n\
         live-address 10.88.0.1/32\n\
         live-peer {other}\t(none)\t198.51.100.9:7\t10.88.0.3/32,10.88.0.2/32\t0\t0\t0\t25\n\
         live-route 10.88.0.2\n\
         live-route 10.88.0.3\n\
         links {list}\n"
    )
}

#[test]
fn parse_probe_lists_installed_resources() {
    let view = parse_probe(&probe(), OWNER);
    let fingerprints = [
        (Kind::Host, 0xAA),
        (Kind::Peer, 0xBB),
        (Kind::Links, 0xCC),
        (Kind::EtcdMember, 0xD1),
        (Kind::ControlPlane, 0xD2),
        (Kind::Worker, 0xD3),
        (Kind::LoadBalancer, 0xE1),
        (Kind::ApiProxy, 0xE2),
        (Kind::FailoverAgent, 0xE3),
    ];
    assert_eq!(view.installed, fingerprints);
    assert_eq!(view.mesh_key, Some(MeshKey([1; 32])));
    assert_eq!(view.mesh_address, Some([10, 88, 0, 1].into()));
    assert_eq!(view.settings.get("kubelet.podPidsLimit"), Some("4096"));
    assert!(!view.unfiltered);
    let earlier = probe().replace("access yes", "access no\nunfiltered");
    assert!(parse_probe(&earlier, OWNER).unfiltered);
}

#[test]
fn cluster_identity_reads_the_owner_marker() {
    assert_eq!(cluster_identity(&probe(), "shop"), Some(7));
    assert_eq!(cluster_identity(&probe(), "home"), None);
    assert_eq!(cluster_identity("host 00000000000000aa 1\n", "shop"), None);
}

#[test]
fn parse_probe_reports_changed_mesh_and_haproxy() {
    let [me, other, alien] = [1, 2, 3].map(|n| MeshKey([n; 32]).to_string());
    let host = "host 00000000000000aa 1";
    assert_detected(Kind::Host, host, "host 00000000000000aa 0");

    let address = "live-address 10.88.0.1/32";
    let two_addresses = format!("{address}\nlive-address 10.9.9.9/32");
    for (original, replacement) in [
        ("<POINTOPOINT,NOARP,UP,LOWER_UP>", "<POINTOPOINT,NOARP>"),
        ("mtu 1420 qdisc", "mtu 1280 qdisc"),
        ("live-port 51820", "live-port 7"),
        (address, "live-address 10.88.0.9/32"),
        (address, &two_addresses),
        ("boot enabled", "boot disabled"),
        ("access yes", "access no"),
        (&format!("live-key {me}"), &format!("live-key {alien}")),
        (&format!("pubkey {me}"), "pubkey "),
    ] {
        assert_detected(Kind::Peer, original, replacement);
    }

    let peer = format!("live-peer {other}\t(none)");
    let two_peers = format!("live-peer {alien}\t(none)\t(none)\t(none)\t0\t0\t0\toff\n{peer}");
    for (original, replacement) in [
        ("10.88.0.3/32,10.88.0.2/32", "10.88.0.2/32"),
        ("\t25\n", "\toff\n"),
        ("live-route 10.88.0.3\n", ""),
        (" 25 10.88.0.2/32", " 25 10.88.0.4/32"),
        (&peer, &format!("live-peer {alien}\t(none)")),
        (&peer, &format!("live-peer {other}\t{alien}")),
        (&peer, &two_peers),
    ] {
        assert_detected(Kind::Links, original, replacement);
    }
}

#[test]
fn parse_probe_reports_changed_kubernetes() {
    assert_detected(Kind::Host, "s1 s1 yes yes yes", "s1 sX yes yes yes");
    assert_detected(Kind::Host, "s1 s1 yes yes yes", "s1 s1 no yes yes");
    assert_detected(Kind::Host, "s1 s1 yes yes yes", "s1 s1 yes no yes");
    assert_detected(Kind::Host, "s1 s1 yes yes yes", "s1 s1 yes yes no");
    assert_detected(Kind::EtcdMember, "d1 yes yes", "d1 no yes");
    assert_detected(Kind::EtcdMember, "d1 yes yes", "d1 yes no");
    assert_detected(Kind::ControlPlane, "d2 yes yes", "d2 no yes");
    assert_detected(Kind::Worker, "d3 yes yes", "d3 yes no");
    assert_detected(Kind::Worker, "d3 yes yes", " yes yes");
    assert_detected(Kind::LoadBalancer, "s2 s2 yes", "s2 sX yes");
    assert_detected(Kind::LoadBalancer, "s2 s2 yes", "s2 s2 no");
    assert_detected(Kind::ApiProxy, "s3 s3 yes", "s3 s3 no");
    assert_detected(Kind::FailoverAgent, "s4 s4 yes", "s4 s4 no");
}

/// Asserts that a change of the probe's output marks only this kind of resource as broken.
fn assert_detected(broken: Kind, original: &str, replacement: &str) {
    let changed = probe().replace(original, replacement);
    assert_ne!(changed, probe(), "{original}");
    for (kind, fingerprint) in parse_probe(&changed, OWNER).installed {
        assert_eq!(
            fingerprint == 0,
            kind == broken,
            "{kind} after `{original}` became `{replacement}`"
        );
    }
}

#[test]
fn parse_probe_reports_a_missing_interface() {
    let text = probe();
    let lines = text.lines().filter(|line| !line.starts_with("live-"));
    let view = parse_probe(&lines.collect::<Vec<_>>().join("\n"), OWNER);
    assert_eq!(
        view.installed[..3],
        [(Kind::Host, 0xAA), (Kind::Peer, 0), (Kind::Links, 0)]
    );
    assert_eq!(view.mesh_key, None);
}

#[test]
fn parse_probe_ignores_machines_of_other_clusters() {
    let other = "shop 0000000000000008 shop/w/1";
    assert_eq!(parse_probe(&probe(), other), MachineReport::default());
    assert_eq!(parse_probe("", OWNER), MachineReport::default());
}
