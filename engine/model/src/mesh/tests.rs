//! The text encoding of keys, which peers have a tunnel, and at which address.

use super::*;

fn peer(n: u8, underlay: &str, dial_out: bool) -> MeshPeer {
    MeshPeer {
        machine: ResourceId::new(format!("shop/w/{n}")),
        key: MeshKey([n; 32]),
        address: Ipv4Addr::new(10, 88, 0, n),
        port: 51820,
        underlay: underlay.to_owned(),
        dial_out,
        public: Some(Ipv4Addr::new(192, 0, 2, n)),
        private: Some(Ipv4Addr::new(10, 0, 0, n)),
        pods: None,
    }
}

fn render_tunnels(me: u8, table: &PeerTable) -> Vec<String> {
    let me = ResourceId::new(format!("shop/w/{me}"));
    let show = |tunnel: MeshTunnel| {
        let endpoint = tunnel.endpoint.map_or("-".to_owned(), |at| at.to_string());
        let allowed: Vec<_> = tunnel
            .allowed
            .iter()
            .map(|n| n.addr().to_string())
            .collect();
        let keep = if tunnel.keepalive { " keepalive" } else { "" };
        format!("{} {endpoint} {}{keep}", tunnel.machine, allowed.join(","))
    };
    tunnels(&me, table).into_iter().map(show).collect()
}

#[test]
fn mesh_key_round_trips_as_text() {
    let key = MeshKey(std::array::from_fn(|n| (n * 37) as u8));
    let text = key.to_string();
    assert_eq!(text.len(), 44);
    assert_eq!(text.parse(), Ok(key));
    // RFC 4648: 32 zero bytes.
    assert_eq!(MeshKey([0; 32]).to_string(), "A".repeat(43) + "=");
    for wrong in ["", "AAAA", &"A".repeat(44), &("A".repeat(42) + "B=")] {
        assert!(wrong.parse::<MeshKey>().is_err(), "{wrong}");
    }
}

#[test]
fn tunnels_use_private_addresses_within_an_underlay() {
    let table = PeerTable::from([
        peer(1, "a", false),
        peer(2, "a", false),
        peer(3, "b", false),
    ]);
    assert_eq!(
        render_tunnels(1, &table),
        [
            "shop/w/2 10.0.0.2:51820 10.88.0.2",
            "shop/w/3 192.0.2.3:51820 10.88.0.3"
        ]
    );
}

#[test]
fn peer_behind_nat_dials_with_keepalive() {
    let table = PeerTable::from([peer(1, "a", false), peer(2, "b", true)]);
    assert_eq!(render_tunnels(1, &table), ["shop/w/2 - 10.88.0.2"]);
    assert_eq!(
        render_tunnels(2, &table),
        ["shop/w/1 192.0.2.1:51820 10.88.0.1 keepalive"]
    );
}

#[test]
fn private_addresses_behind_nat_are_for_peers_behind_it() {
    let table = PeerTable::from([peer(1, "a", false), peer(2, "a", true), peer(3, "a", true)]);
    assert_eq!(
        render_tunnels(1, &table),
        ["shop/w/2 - 10.88.0.2", "shop/w/3 - 10.88.0.3"]
    );
    assert_eq!(
        render_tunnels(2, &table),
        [
            "shop/w/1 10.0.0.1:51820 10.88.0.1 keepalive",
            "shop/w/3 10.0.0.3:51820 10.88.0.3"
        ]
    );
}

#[test]
fn two_peers_behind_nat_share_a_relay_node() {
    let table = PeerTable::from([
        peer(1, "a", true),
        peer(2, "b", true),
        peer(3, "c", false),
        peer(4, "d", false),
    ]);
    let through = |me: u8, other: &str| {
        let carries = |line: &String| line.contains(&format!(",{other}"));
        let line = render_tunnels(me, &table).into_iter().find(carries);
        line.expect("a hub carries it")
            .split(' ')
            .next()
            .map(str::to_owned)
    };
    assert_eq!(through(1, "10.88.0.2"), through(2, "10.88.0.1"));
}

/// Returns the number of the peer whose tunnel carries the packets from one peer to another.
fn next_hop(table: &PeerTable, from: u8, to: u8) -> u8 {
    let address = Ipv4Net::from(Ipv4Addr::new(10, 88, 0, to));
    let mut all = tunnels(&ResourceId::new(format!("shop/w/{from}")), table).into_iter();
    let tunnel = all.find(|it| it.allowed.contains(&address));
    tunnel.expect("a tunnel carries it").key.0[0]
}

#[test]
fn private_machines_are_reached_directly_from_their_whole_network() {
    let network = "aws/fra";
    let peers = [(1, false), (2, true), (3, true)].map(|(n, it)| peer(n, network, it));
    let table = PeerTable::from(peers);
    assert_eq!(
        render_tunnels(1, &table)[0],
        "shop/w/2 10.0.0.2:51820 10.88.0.2"
    );
    assert_eq!(
        render_tunnels(2, &table)[1],
        "shop/w/3 10.0.0.3:51820 10.88.0.3"
    );
}

#[test]
fn private_machines_share_the_closest_relay_node_and_keep_it_when_another_leaves() {
    let mut table: PeerTable = (10..20).map(|n| peer(n, "aws/fra", true)).collect();
    table.insert(peer(20, "gcp/fra", true));
    for (n, network) in (1..).zip(["aws/fra", "gcp/fra", "gcp/fra", "aws/dub", "azure/sto"]) {
        table.insert(peer(n, network, false));
    }
    let chosen = |table: &PeerTable| {
        let of = |n| {
            assert_eq!(next_hop(table, n, 20), next_hop(table, 20, n));
            next_hop(table, n, 20)
        };
        Vec::from_iter((10..20).map(of))
    };
    let allowed_after_removals: [&[u8]; 5] = [&[1, 2, 3], &[2, 3], &[3], &[4], &[5]];
    let mut before = chosen(&table);
    for (next_removed, allowed) in (1..).zip(allowed_after_removals) {
        let now = chosen(&table);
        for (was, is) in before.iter().zip(&now) {
            assert!(allowed.contains(is), "{now:?}");
            assert!(was == is || !allowed.contains(was), "{before:?}, {now:?}");
        }
        before = now;
        table.remove(&ResourceId::new(format!("shop/w/{next_removed}")));
    }
}

#[test]
fn existing_hosts_keep_the_released_choice_of_relay_nodes() {
    let mut table: PeerTable = (10..20).map(|n| peer(n, "home", true)).collect();
    table.insert(peer(20, "office", true));
    for (n, network) in (1..).zip(["home", "aws/fra", "gcp/fra"]) {
        table.insert(peer(n, network, false));
    }
    let hash = |n: u8| ResourceId::new(format!("shop/w/{n}")).stable_hash();
    for n in 10..20 {
        let released = 1 + mix(hash(n) ^ hash(20)) % 3;
        assert_eq!(u64::from(next_hop(&table, n, 20)), released);
    }
}

#[test]
fn two_peers_behind_nat_have_no_route_without_a_relay_node() {
    let table = PeerTable::from([peer(1, "a", true), peer(2, "b", true)]);
    assert!(render_tunnels(1, &table).is_empty());
}

#[test]
fn peer_table_fingerprint_changes_with_its_peers() {
    let before = PeerTable::from([peer(1, "a", false), peer(2, "b", false)]);
    let mut after = before.clone();
    assert_eq!(before.fingerprint(), after.fingerprint());
    let mut rekeyed = peer(2, "b", false);
    rekeyed.key = MeshKey([9; 32]);
    after.insert(rekeyed);
    assert_ne!(before.fingerprint(), after.fingerprint());
    assert_ne!(before, after);
    let [a, b] = [1, 2].map(|n| ResourceId::new(format!("shop/w/{n}")));
    assert_ne!(links_fingerprint(1, 2, &a), links_fingerprint(1, 2, &b));
}

#[test]
fn peer_table_fingerprint_is_the_released_one() {
    // Machines store this fingerprint. An independent program computed it from the hash of each peer's JSON.
    let table = PeerTable::from([peer(1, "a", false), peer(2, "b", false)]);
    assert_eq!(table.fingerprint(), 0xd68a_04fa_ca98_995c);
}

#[test]
fn peer_table_is_equal_however_it_was_made() {
    let mut rng = crate::random::Seed(1).stream("peers", "test");
    let mut table = PeerTable::default();
    let mut known = std::collections::BTreeMap::new();
    for _ in 0..300 {
        let n = rng.below(12) as u8 + 1;
        let id = ResourceId::new(format!("shop/w/{n}"));
        let shared = table.clone();
        let before = shared.fingerprint();
        if rng.chance(0.4) {
            assert_eq!(table.remove(&id), known.remove(&id));
        } else {
            let peer = peer(n, ["a", "b"][rng.below(2) as usize], false);
            known.insert(id, peer.clone());
            table.insert(peer);
        }
        let again: PeerTable = known.values().rev().cloned().collect();
        assert_eq!(table, again);
        assert_eq!(table.fingerprint(), again.fingerprint());
        assert!(table.keys().eq(known.keys()));
        assert_eq!(shared.fingerprint(), before, "a clone keeps what it had");
        let text = serde_json::to_string(&table).unwrap();
        assert_eq!(text, serde_json::to_string(&known).unwrap());
        assert_eq!(serde_json::from_str::<PeerTable>(&text).unwrap(), table);
    }
}
