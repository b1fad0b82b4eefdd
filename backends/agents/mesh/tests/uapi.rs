//! The configuration protocol: every key and every error. No text makes the parser panic.

use ipnet::IpNet;
use proptest::prelude::*;
use quorate_mesh::keys::{PresharedKey, PrivateKey};
use quorate_mesh::uapi::{
    DeviceChange, DeviceView, PeerChange, PeerView, UapiError, UapiRequest, errno_response, parse,
};
use quorate_model::mesh::MeshKey;
use std::time::Duration;

const ONE: &str = "0101010101010101010101010101010101010101010101010101010101010101";
const TWO: &str = "ABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABAB";
const ZERO: &str = "0000000000000000000000000000000000000000000000000000000000000000";

fn net(text: &str) -> IpNet {
    text.parse().unwrap()
}

fn change(lines: &str) -> DeviceChange {
    match parse(&format!("set=1\n{lines}")) {
        Ok(UapiRequest::Set(change)) => change,
        other => panic!("{lines}: {other:?}"),
    }
}

#[test]
fn parse_reads_get() {
    assert_eq!(parse("get=1\n"), Ok(UapiRequest::Get));
    assert_eq!(parse("get=1"), Ok(UapiRequest::Get));
    assert_eq!(parse("get=1\nlisten_port=1\n"), Err(UapiError::Key(2)));
}

#[test]
fn parse_reads_every_device_key() {
    let with = |change: fn(&mut DeviceChange)| {
        let mut device = DeviceChange::default();
        change(&mut device);
        device
    };
    let key = format!("private_key={ONE}");
    let no_key = format!("private_key={ZERO}");
    let cases = [
        ("", DeviceChange::default()),
        (
            &key,
            with(|d| d.private_key = Some(Some(PrivateKey::from_bytes([1; 32])))),
        ),
        (&no_key, with(|d| d.private_key = Some(None))),
        ("listen_port=51820", with(|d| d.listen_port = Some(51820))),
        ("fwmark=0", with(|d| d.fwmark = Some(0))),
        ("fwmark=0x1F", with(|d| d.fwmark = Some(31))),
        ("replace_peers=true", with(|d| d.replace_peers = true)),
    ];
    for (line, expected) in cases {
        assert_eq!(change(line), expected, "{line}");
    }
}

#[test]
fn parse_reads_every_peer_key() {
    let peer = || PeerChange::new(MeshKey([1; 32]));
    let with = |change: fn(&mut PeerChange)| {
        let mut peer = peer();
        change(&mut peer);
        peer
    };
    let psk = format!("preshared_key={TWO}");
    let no_psk = format!("preshared_key={ZERO}");
    let cases = [
        ("", peer()),
        ("remove=true", with(|p| p.remove = true)),
        ("update_only=true", with(|p| p.update_only = true)),
        (
            &psk,
            with(|p| p.preshared_key = Some(Some(PresharedKey([0xab; 32])))),
        ),
        (&no_psk, with(|p| p.preshared_key = Some(None))),
        (
            "endpoint=192.0.2.1:51820",
            with(|p| p.endpoint = "192.0.2.1:51820".parse().ok()),
        ),
        (
            "endpoint=[2001:db8::1]:51820",
            with(|p| p.endpoint = "[2001:db8::1]:51820".parse().ok()),
        ),
        (
            "persistent_keepalive_interval=25",
            with(|p| p.keepalive_s = Some(25)),
        ),
        (
            "replace_allowed_ips=true",
            with(|p| p.replace_allowed = true),
        ),
        // Bits after the prefix are cleared, as the kernel does.
        (
            "allowed_ip=10.88.0.7/24",
            with(|p| p.allowed = vec![(net("10.88.0.0/24"), true)]),
        ),
        (
            "allowed_ip=fd00::/8\nallowed_ip=-10.88.0.1/32",
            with(|p| p.allowed = vec![(net("fd00::/8"), true), (net("10.88.0.1/32"), false)]),
        ),
        ("protocol_version=1", peer()),
    ];
    for (lines, expected) in cases {
        let change = change(&format!("public_key={ONE}\n{lines}"));
        assert_eq!(change.peers, [expected], "{lines}");
    }
}

#[test]
fn parse_gives_keys_to_the_preceding_peer() {
    let text = format!("public_key={ONE}\nremove=true\npublic_key={TWO}\nupdate_only=true");
    let peers = change(&text).peers;
    assert_eq!((peers[0].remove, peers[0].update_only), (true, false));
    assert_eq!((peers[1].remove, peers[1].update_only), (false, true));
    assert_eq!(peers[1].key, MeshKey([0xab; 32]));
}

#[test]
fn parse_names_the_line_of_an_error() {
    use UapiError::{Key, Line, Operation, Value};
    let short = &ONE[1..];
    let odd = format!("{short}g");
    // SHORT and ODD are replaced by keys with a wrong length and a wrong digit, PEER by a valid
    // line.
    let cases = [
        ("", Operation),
        ("\n", Operation),
        ("get=2", Operation),
        ("show", Operation),
        ("set=1\nlisten_port", Line(2)),
        ("set=1\nlisten_ports=1", Key(2)),
        ("set=1\nendpoint=192.0.2.1:1", Key(2)),
        ("set=1\nset=1", Key(2)),
        ("set=1\nPEER\nlisten_port=1", Key(3)),
        ("set=1\nprivate_key=SHORT", Value(2, "private_key")),
        ("set=1\nprivate_key=ODD", Value(2, "private_key")),
        ("set=1\npublic_key=SHORT", Value(2, "public_key")),
        ("set=1\nlisten_port=65536", Value(2, "listen_port")),
        ("set=1\nlisten_port=-1", Value(2, "listen_port")),
        ("set=1\nfwmark=0xg", Value(2, "fwmark")),
        ("set=1\nfwmark=4294967296", Value(2, "fwmark")),
        ("set=1\nreplace_peers=false", Value(2, "replace_peers")),
        ("set=1\nPEER\nremove=1", Value(3, "remove")),
        ("set=1\nPEER\nupdate_only=", Value(3, "update_only")),
        (
            "set=1\nPEER\npreshared_key=SHORT",
            Value(3, "preshared_key"),
        ),
        ("set=1\nPEER\nendpoint=host:51820", Value(3, "endpoint")),
        ("set=1\nPEER\nendpoint=192.0.2.1", Value(3, "endpoint")),
        (
            "set=1\nPEER\npersistent_keepalive_interval=65536",
            Value(3, "persistent_keepalive_interval"),
        ),
        (
            "set=1\nPEER\nreplace_allowed_ips=yes",
            Value(3, "replace_allowed_ips"),
        ),
        (
            "set=1\nPEER\nallowed_ip=10.88.0.0/33",
            Value(3, "allowed_ip"),
        ),
        ("set=1\nPEER\nallowed_ip=10.88.0.0", Value(3, "allowed_ip")),
        (
            "set=1\nPEER\nprotocol_version=2",
            Value(3, "protocol_version"),
        ),
    ];
    let peer = format!("public_key={ONE}");
    for (text, expected) in cases {
        let text = text
            .replace("PEER", &peer)
            .replace("SHORT", short)
            .replace("ODD", &odd);
        let error = parse(&text).unwrap_err();
        assert_eq!(error, expected, "{text}");
        assert!(!error.to_string().contains(short), "a value is repeated");
    }
}

#[test]
fn response_has_the_format_of_wg() {
    let peer = PeerView {
        key: MeshKey([0xab; 32]),
        preshared_key: None,
        endpoint: "[2001:db8::1]:7".parse().ok(),
        last_handshake: Some(Duration::new(1_700_000_000, 5)),
        rx_bytes: 148,
        tx_bytes: 92,
        keepalive_s: 25,
        allowed: vec![net("10.88.0.2/32"), net("fd00::/64")],
    };
    let unconnected = PeerView {
        key: MeshKey([0xcd; 32]),
        preshared_key: Some(PresharedKey([1; 32])),
        endpoint: None,
        last_handshake: None,
        rx_bytes: 0,
        tx_bytes: 0,
        keepalive_s: 0,
        allowed: vec![],
    };
    let view = DeviceView {
        private_key: Some(PrivateKey::from_bytes([1; 32])),
        listen_port: 51820,
        fwmark: 31,
        peers: vec![peer, unconnected],
    };
    // The private key is clamped: its first byte 01 becomes 00, its last one 41.
    let private = format!("00{}41", &ONE[2..62]);
    let (ab, cd) = ("ab".repeat(32), "cd".repeat(32));
    let expected = format!(
        "private_key={private}\nlisten_port=51820\nfwmark=31\n\
         public_key={ab}\npreshared_key={ZERO}\nprotocol_version=1\n\
         endpoint=[2001:db8::1]:7\n\
         last_handshake_time_sec=1700000000\nlast_handshake_time_nsec=5\n\
         tx_bytes=92\nrx_bytes=148\npersistent_keepalive_interval=25\n\
         allowed_ip=10.88.0.2/32\nallowed_ip=fd00::/64\n\
         public_key={cd}\npreshared_key={ONE}\nprotocol_version=1\n\
         last_handshake_time_sec=0\nlast_handshake_time_nsec=0\n\
         tx_bytes=0\nrx_bytes=0\npersistent_keepalive_interval=0\n\
         errno=0\n\n"
    );
    assert_eq!(view.to_response(), expected);
    assert_eq!(errno_response(98), "errno=-98\n\n");
    // Debug output has no secret.
    let shown = format!("{view:?}");
    assert!(!shown.contains("1, 1, 1"), "{shown}");
}

#[test]
fn debug_of_a_request_hides_secrets() {
    let request = change(&format!(
        "private_key={ONE}\npublic_key={TWO}\npreshared_key={ONE}"
    ));
    let shown = format!("{request:?}");
    assert!(
        !shown.contains("1, 1, 1") && !shown.contains("0101"),
        "{shown}"
    );
}

proptest! {
    #[test]
    fn parse_does_not_panic_on_any_text(text in ".*") {
        let _any = parse(&text);
        let _any = parse(&format!("set=1\n{text}"));
    }

    #[test]
    fn parse_does_not_panic_on_any_line(
        lines in prop::collection::vec(
            (
                prop::sample::select(vec![
                    "private_key", "listen_port", "fwmark", "replace_peers", "public_key",
                    "remove", "update_only", "preshared_key", "endpoint", "allowed_ip",
                    "persistent_keepalive_interval", "replace_allowed_ips", "protocol_version",
                ]),
                prop_oneof![
                    Just(ONE.to_owned()),
                    Just("true".to_owned()),
                    Just("é".repeat(32)),
                    "[-0-9a-f.:/%\\[\\]]{0,70}",
                ],
            ),
            0..12,
        )
    ) {
        let lines: Vec<_> = lines.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let _any = parse(&format!("set=1\n{}", lines.join("\n")));
    }
}
