//! The list of mesh peers that is stored on a machine.
//!
//! The first line has fingerprints. Each other line describes a peer: public key, endpoint or `-`, seconds between
//! keepalives or `off`, and its allowed IPs.

use quorate_model::mesh::MeshTunnel;
use quorate_model::random::hash_name;
use std::collections::{BTreeMap, BTreeSet};

/// A peer without its endpoint, which WireGuard updates itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LinkPeer {
    /// Seconds, or `off`.
    pub(crate) keepalive: String,
    /// The peer's allowed IPs, as text.
    pub(crate) allowed: BTreeSet<String>,
}

/// Peers by public key.
pub(crate) type LinkPeers = BTreeMap<String, LinkPeer>;

/// Renders the peer list. The first line has the fingerprint of the spec, and a digest of the other lines, which
/// reveals manual changes.
pub(crate) fn write_links(tunnels: &[MeshTunnel], keepalive_s: u16, fingerprint: u64) -> String {
    let mut body = String::new();
    for tunnel in tunnels {
        let endpoint = tunnel.endpoint.map_or("-".to_owned(), |at| at.to_string());
        let keepalive = if tunnel.keepalive && keepalive_s > 0 {
            keepalive_s.to_string()
        } else {
            "off".to_owned()
        };
        let allowed: Vec<_> = tunnel.allowed.iter().map(ToString::to_string).collect();
        body.push_str(&format!(
            "\n{} {endpoint} {keepalive} {}",
            tunnel.key,
            allowed.join(",")
        ));
    }
    format!("# {fingerprint:016x} {:016x}{body}", hash_name(&body))
}

/// Parses the fingerprint and the peers of a stored list. Returns `None` if the list was edited manually.
pub(crate) fn read_links(list: &str) -> Option<(u64, LinkPeers)> {
    let head = list.lines().next()?;
    let body = &list[head.len()..];
    let (fingerprint, digest) = head.strip_prefix("# ")?.split_once(' ')?;
    if format!("{:016x}", hash_name(body)) != digest {
        return None;
    }
    let peer = |line: &str| {
        let mut words = line.split(' ');
        let (key, _) = (words.next()?, words.next()?);
        let keepalive = words.next()?.to_owned();
        let allowed = words.next()?.split(',').map(str::to_owned).collect();
        Some((key.to_owned(), LinkPeer { keepalive, allowed }))
    };
    let peers = list.lines().skip(1).map(peer).collect::<Option<_>>()?;
    Some((u64::from_str_radix(fingerprint, 16).ok()?, peers))
}

/// A peer in the output of `wg show quorate0 dump`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ActivePeer {
    pub(crate) key: String,
    /// Whether the peer has a preshared key. Quorate sets none, so such a peer cannot be reached.
    pub(crate) preshared: bool,
    pub(crate) peer: LinkPeer,
    /// The time of the last handshake, in seconds since the Unix epoch, or 0 if there was none.
    pub(crate) handshake_s: u64,
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
}

/// Parses a peer's line in the output of `wg show quorate0 dump`: key, preshared key, endpoint, addresses, last
/// handshake, bytes received, bytes sent, keepalive.
pub(crate) fn parse_active_peer(line: &str) -> Option<ActivePeer> {
    let words: Vec<_> = line.split('\t').collect();
    let [
        key,
        preshared,
        _,
        allowed,
        handshake,
        received,
        sent,
        keepalive,
    ] = words[..]
    else {
        return None;
    };
    let allowed = allowed.split(',').filter(|net| *net != "(none)");
    Some(ActivePeer {
        key: key.to_owned(),
        preshared: preshared != "(none)",
        peer: LinkPeer {
            keepalive: keepalive.to_owned(),
            allowed: allowed.map(str::to_owned).collect(),
        },
        handshake_s: handshake.parse().ok()?,
        received_bytes: received.parse().ok()?,
        sent_bytes: sent.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::mesh::MeshKey;
    use quorate_model::resource::ResourceId;

    fn tunnels() -> Vec<MeshTunnel> {
        let tunnel = |n: u8, endpoint: Option<&str>, allowed: &[&str]| MeshTunnel {
            machine: ResourceId::new(format!("shop/w/{n}")),
            key: MeshKey([n; 32]),
            endpoint: endpoint.map(|at| at.parse().unwrap()),
            keepalive: endpoint.is_some(),
            allowed: allowed.iter().map(|net| net.parse().unwrap()).collect(),
        };
        vec![
            tunnel(
                1,
                Some("192.0.2.1:51820"),
                &["10.88.0.1/32", "10.88.0.9/32"],
            ),
            tunnel(2, None, &["10.88.0.2/32"]),
        ]
    }

    #[test]
    fn read_links_reverses_write_links() {
        let text = write_links(&tunnels(), 25, 0xAB);
        let (fingerprint, peers) = read_links(&text).unwrap();
        assert_eq!(fingerprint, 0xAB);
        let first = &peers[&MeshKey([1; 32]).to_string()];
        assert_eq!(first.keepalive, "25");
        assert_eq!(first.allowed.len(), 2);
        assert_eq!(peers[&MeshKey([2; 32]).to_string()].keepalive, "off");
        assert!(text.contains("192.0.2.1:51820"), "{text}");
        assert_eq!(
            read_links(&write_links(&[], 25, 7)),
            Some((7, LinkPeers::new()))
        );
        assert!(
            !write_links(&tunnels(), 0, 1).contains(" 0 "),
            "0 turns keepalives off"
        );
    }

    #[test]
    fn read_links_refuses_an_edited_list() {
        let text = write_links(&tunnels(), 25, 0xAB);
        assert_eq!(
            read_links(&text.replace("10.88.0.9/32", "10.88.0.8/32")),
            None
        );
        assert_eq!(read_links(&text.replace("192.0.2.1", "192.0.2.2")), None);
        assert_eq!(read_links(""), None);
    }

    #[test]
    fn parse_live_peer_reads_wg_dump() {
        let line =
            "KEY=\t(none)\t192.0.2.1:51820\t10.88.0.1/32,10.88.0.9/32\t1700000000\t3\t4\toff";
        let live = parse_active_peer(line).unwrap();
        assert_eq!(
            (live.handshake_s, live.received_bytes, live.sent_bytes),
            (1_700_000_000, 3, 4)
        );
        assert_eq!(live.peer.allowed.len(), 2);
        assert!(!live.preshared);
        let none = "KEY=\tSECRET=\t(none)\t(none)\t0\t0\t0\t25";
        let none = parse_active_peer(none).unwrap();
        assert!(none.preshared && none.peer.allowed.is_empty());
        assert_eq!(parse_active_peer("quorate0\tx"), None);
    }
}
