//! Devices that exchange datagrams in memory, without sockets and interfaces.

mod nodes;

use nodes::{TestNode, at_s, connected_pair, now, packet, peer_change_for, peer_pair, settle};
use quorate_mesh::datagrams::{DatagramBatch, PeerEndpoint};
use quorate_mesh::keys::{PresharedKey, PrivateKey};
use quorate_mesh::offload::Offload;
use quorate_mesh::packets::PacketBatch;
use quorate_mesh::uapi::{DeviceChange, PeerChange};
use std::net::{IpAddr, SocketAddr};

#[test]
fn first_packet_is_sent_after_the_handshake() {
    let (a, b) = peer_pair();
    let first = a.send(2, b"hello");
    assert_eq!(first.sent.len(), 1);
    assert_eq!((first.sent[0].0, first.sent[0].1.len()), (b.address, 148));
    let response = b.receive(a.address, &first.sent[0].1);
    assert_eq!(response.sent[0].1.len(), 92);
    assert_eq!(b.view_of(&a).last_handshake, None, "not confirmed yet");
    let data = a.receive(b.address, &response.sent[0].1);
    assert_eq!(a.view_of(&b).last_handshake, Some(now().wall));
    // A keepalive confirms the session, and the queued packet follows.
    let lens: Vec<_> = data.sent.iter().map(|(_, bytes)| bytes.len()).collect();
    assert_eq!(lens, [32, 32 + 25]);
    assert!(b.receive(a.address, &data.sent[0].1).packets.is_empty());
    assert_eq!(b.view_of(&a).last_handshake, Some(now().wall));
    let arrived = b.receive(a.address, &data.sent[1].1);
    assert_eq!(arrived.packets, [packet(1, 2, b"hello")]);
    let back = settle(&[&a, &b], &b, b.send(1, b"hello yourself"));
    assert_eq!(back, [packet(2, 1, b"hello yourself")]);
}

#[test]
fn responder_sends_queued_packets_after_confirmation() {
    let (mut a, mut b) = (TestNode::new(1), TestNode::new(2));
    a.add_peer(&b);
    // b does not know a's endpoint, so it cannot start a handshake. Then it learns the endpoint, and has a packet to
    // send.
    b.change_peer(peer_change_for(&a));
    assert!(b.send(1, b"nowhere to").sent.is_empty());
    let initiation = a.send(2, b"hello");
    let response = b.receive(a.address, &initiation.sent[0].1);
    b.send(1, b"waiting");
    let data = a.receive(b.address, &response.sent[0].1);
    let mut flushed = Vec::new();
    for (_, bytes) in &data.sent {
        flushed.extend(b.receive(a.address, bytes).sent);
    }
    let arrived: Vec<_> = flushed
        .iter()
        .flat_map(|(_, bytes)| a.receive(b.address, bytes).packets)
        .collect();
    assert!(arrived.contains(&packet(2, 1, b"waiting")), "{arrived:?}");
}

#[test]
fn counters_count_datagram_bytes() {
    let (a, b) = connected_pair();
    // Sent: an initiation, a keepalive and 25 bytes of data. Received: the response.
    let expected = (148 + 32 + 57, 92);
    assert_eq!((a.view_of(&b).tx_bytes, a.view_of(&b).rx_bytes), expected);
    assert_eq!((b.view_of(&a).rx_bytes, b.view_of(&a).tx_bytes), expected);
}

#[test]
fn endpoint_follows_a_roaming_peer() {
    let (a, b) = connected_pair();
    let elsewhere = SocketAddr::from(([198, 51, 100, 9], 4000));
    let data = a.send(2, b"I moved");
    // A damaged datagram does not change the endpoint.
    let mut forged = data.sent[0].1.clone();
    *forged.last_mut().unwrap() ^= 1;
    assert!(b.receive(elsewhere, &forged).packets.is_empty());
    assert_eq!(b.view_of(&a).endpoint, Some(a.address));
    assert_eq!(b.receive(elsewhere, &data.sent[0].1).packets.len(), 1);
    assert_eq!(b.view_of(&a).endpoint, Some(elsewhere));
    assert_eq!(b.send(1, b"I see").sent[0].0, elsewhere);
    // A replayed datagram does not change it either.
    let third = SocketAddr::from(([203, 0, 113, 9], 4000));
    assert!(b.receive(third, &data.sent[0].1).packets.is_empty());
    assert_eq!(b.view_of(&a).endpoint, Some(elsewhere));
}

#[test]
fn responses_use_the_local_address_the_peer_sent_to() {
    let (a, b) = connected_pair();
    let data = a.send(2, b"to your second address").sent.remove(0).1;
    let addressed = PeerEndpoint {
        remote: a.address,
        local: Some(IpAddr::from([192, 0, 2, 222])),
    };
    let (mut net, mut host) = (DatagramBatch::default(), PacketBatch::new(false));
    let train = (&data[..], data.len());
    b.device
        .inbound(train, addressed, &now(), &mut net, &mut host);
    let response_endpoint = || {
        let mut out = DatagramBatch::default();
        let mut response = packet(2, 1, b"yes");
        b.device
            .outbound(&mut response, Offload::None, &now(), &mut out)
            .unwrap();
        let (to, ..) = out.trains().next().expect("an answer");
        to
    };
    assert_eq!(response_endpoint(), addressed);
    b.device.forget_local(b.address.into());
    assert_eq!(response_endpoint(), addressed, "another endpoint");
    b.device.forget_local(addressed);
    assert_eq!(response_endpoint(), a.address.into());
}

#[test]
fn unknown_peer_gets_no_response() {
    let (a, b) = peer_pair();
    let mut unknown = TestNode::new(3);
    unknown.add_peer(&b);
    let initiation = unknown.send(2, b"data");
    let output = b.receive(unknown.address, &initiation.sent[0].1);
    assert!(output.sent.is_empty() && output.packets.is_empty());
    for noise in [
        &b""[..],
        b"GET / HTTP/1.1\r\n",
        &[4, 0, 0, 0],
        &[1; 148],
        &[0xff; 1500],
    ] {
        let output = b.receive(unknown.address, noise);
        assert!(output.sent.is_empty() && output.packets.is_empty());
    }
    assert_eq!(b.view_of(&a).rx_bytes, 0);
}

#[test]
fn packet_outside_allowed_ips_is_dropped() {
    let (a, b) = connected_pair();
    let forged = a.send_packet(packet(7, 2, b"forged"));
    assert_eq!(forged.sent.len(), 1);
    assert!(b.receive(a.address, &forged.sent[0].1).packets.is_empty());
    // The datagram was authentic, so it is counted.
    let honest = a.send(2, b"as myself");
    assert_eq!(b.receive(a.address, &honest.sent[0].1).packets.len(), 1);
}

#[test]
fn packet_without_a_matching_peer_is_dropped() {
    let (a, _b) = connected_pair();
    assert!(a.send(9, b"anyone?").sent.is_empty());
    for odd in [vec![], vec![0x45], vec![0x60; 30], vec![0x15; 40]] {
        assert!(a.send_packet(odd).sent.is_empty());
    }
}

#[test]
fn configure_removes_peers_and_honours_update_only() {
    let (mut a, mut b) = connected_pair();
    let data = b.send(1, b"still there?");
    a.change_peer(PeerChange {
        remove: true,
        ..PeerChange::new(b.public())
    });
    assert!(a.device.view().peers.is_empty());
    assert!(a.send(2, b"bye").sent.is_empty());
    assert!(a.receive(b.address, &data.sent[0].1).packets.is_empty());
    a.change_peer(PeerChange {
        update_only: true,
        ..peer_change_for(&b)
    });
    assert!(a.device.view().peers.is_empty());
    b.change(&DeviceChange {
        replace_peers: true,
        ..DeviceChange::default()
    });
    assert!(b.device.view().peers.is_empty());
}

#[test]
fn configure_ignores_the_devices_own_key_as_peer() {
    let mut a = TestNode::new(1);
    let own = PeerChange::new(a.public());
    a.change_peer(own.clone());
    assert!(a.device.view().peers.is_empty());
    // The peer is also removed if the device gets its key later.
    let other = PrivateKey::from_bytes([9; 32]);
    a.change_peer(PeerChange::new(other.public()));
    a.set_private_key(Some(other));
    assert!(a.device.view().peers.is_empty());
}

#[test]
fn configure_adds_replaces_and_moves_allowed_ips() {
    let (mut a, b) = peer_pair();
    let net = |text: &str| text.parse().unwrap();
    let change = |replace_allowed, network: &str, keep| PeerChange {
        replace_allowed,
        allowed: vec![(net(network), keep)],
        ..PeerChange::new(b.public())
    };
    a.change_peer(change(false, "10.90.0.0/16", true));
    assert_eq!(
        a.view_of(&b).allowed,
        [net("10.88.0.2/32"), net("10.90.0.0/16")]
    );
    a.change_peer(change(false, "10.88.0.2/32", false));
    assert_eq!(a.view_of(&b).allowed, [net("10.90.0.0/16")]);
    a.change_peer(change(true, "10.91.0.0/16", true));
    assert_eq!(a.view_of(&b).allowed, [net("10.91.0.0/16")]);
}

#[test]
fn unchanged_configuration_keeps_sessions() {
    let (mut a, b) = connected_pair();
    a.add_peer(&b);
    a.set_private_key(Some(a.key.clone()));
    let sent = a.send(2, b"as before").sent;
    assert_eq!(b.receive(a.address, &sent[0].1).packets.len(), 1);
}

#[test]
fn new_private_key_needs_a_new_handshake() {
    let (mut a, mut b) = connected_pair();
    let old = a.public();
    a.key = PrivateKey::from_bytes([77; 32]);
    a.set_private_key(Some(a.key.clone()));
    let sent = a.send(2, b"as another").sent;
    assert_eq!(sent[0].1.len(), 148);
    assert!(
        b.receive(a.address, &sent[0].1).sent.is_empty(),
        "b does not know this key"
    );
    b.change_peer(PeerChange {
        remove: true,
        ..PeerChange::new(old)
    });
    b.add_peer(&a);
    b.set_private_key(None);
    assert!(
        b.receive(a.address, &sent[0].1).sent.is_empty(),
        "b has no key"
    );
    b.set_private_key(Some(b.key.clone()));
    assert_eq!(b.receive(a.address, &sent[0].1).sent.len(), 1);
}

fn preshared_key_for(node: &TestNode, byte: u8) -> PeerChange {
    PeerChange {
        preshared_key: Some(Some(PresharedKey([byte; 32]))),
        ..PeerChange::new(node.public())
    }
}

#[test]
fn handshake_needs_equal_preshared_keys() {
    let (mut a, mut b) = peer_pair();
    a.change_peer(preshared_key_for(&b, 1));
    b.change_peer(preshared_key_for(&a, 2));
    assert!(settle(&[&a, &b], &a, a.send(2, b"secret")).is_empty());
    b.change_peer(preshared_key_for(&a, 1));
    a.change_peer(preshared_key_for(&b, 3));
    a.change_peer(preshared_key_for(&b, 1));
    assert_eq!(settle(&[&a, &b], &a, a.send(2, b"secret")).len(), 1);
}

/// The number of initiations among datagrams.
fn initiations(sent: &[(SocketAddr, Vec<u8>)]) -> usize {
    sent.iter().filter(|(_, bytes)| bytes[0] == 1).count()
}

#[test]
fn new_preshared_key_keeps_the_session_until_the_next_handshake() {
    let (mut a, mut b) = connected_pair();
    let both_ways = |a: &TestNode, b: &TestNode| {
        for (from, to) in [(a, b), (b, a)] {
            let output = from.send(to.number, b"data");
            assert_eq!(initiations(&output.sent), 0, "the session is there");
            let arrived = settle(&[a, b], from, output);
            assert_eq!(arrived, [packet(from.number, to.number, b"data")]);
        }
    };
    // One side has the new key before the other, and changes it back.
    for byte in [9, 1] {
        assert!(a.change_peer(preshared_key_for(&b, byte)).sent.is_empty());
        both_ways(&a, &b);
    }
    // b starts a handshake with the old key, and cannot verify a's response.
    let sent_before = b.tick(&at_s(1_000)).sent.len();
    b.send(1, b"nothing comes back");
    let handshake = b.tick(&at_s(1_020));
    assert_eq!((sent_before, initiations(&handshake.sent)), (0, 1));
    assert!(settle(&[&a, &b], &b, handshake).is_empty());
    both_ways(&a, &b);
    // With the same key on both sides, a handshake succeeds and replaces the old session.
    b.change_peer(preshared_key_for(&a, 1));
    both_ways(&a, &b);
    let before = a.send(2, b"by the old session").sent.remove(0).1;
    a.send(2, b"nothing comes back");
    let handshake = a.tick(&at_s(1_020));
    assert_eq!(initiations(&handshake.sent), 1);
    settle(&[&a, &b], &a, handshake);
    let after = a.send(2, b"by the new session").sent.remove(0).1;
    assert_ne!(before[4..8], after[4..8], "another receiver index");
    both_ways(&a, &b);
    assert!(
        b.receive(a.address, &before).packets.is_empty(),
        "it is gone"
    );
}

#[test]
fn persistent_keepalive_starts_at_once_and_repeats_when_idle() {
    let (mut a, b) = peer_pair();
    let greeting = a.change_peer(PeerChange {
        keepalive_s: Some(10),
        ..PeerChange::new(b.public())
    });
    assert_eq!(greeting.sent[0].1.len(), 148);
    settle(&[&a, &b], &a, greeting);
    assert!(a.tick(&at_s(1009)).sent.is_empty(), "9 s of silence");
    let kept = a.tick(&at_s(1010)).sent;
    assert_eq!(kept.len(), 1);
    assert_eq!(kept[0].1.len(), 32);
    assert!(a.tick(&at_s(1019)).sent.is_empty());
    assert_eq!(a.tick(&at_s(1020)).sent.len(), 1);
    // Without a session it starts a handshake.
    a.set_private_key(Some(PrivateKey::from_bytes([77; 32])));
    assert_eq!(a.tick(&at_s(1030)).sent[0].1.len(), 148);
}

#[test]
fn passive_keepalive_is_sent_once_after_ten_seconds() {
    let (a, b) = connected_pair();
    assert!(b.tick(&at_s(1009)).sent.is_empty());
    let empty = b.tick(&at_s(1010)).sent;
    assert_eq!((empty.len(), empty[0].1.len()), (1, 32));
    assert!(b.tick(&at_s(1025)).sent.is_empty(), "nothing more is owed");
    a.receive(b.address, &empty[0].1);
    assert!(a.tick(&at_s(1025)).sent.is_empty(), "a was answered");
}

#[test]
fn unanswered_data_starts_a_handshake_after_fifteen_seconds() {
    let (a, _b) = connected_pair();
    assert!(a.tick(&at_s(1014)).sent.is_empty());
    let anew = a.tick(&at_s(1015)).sent;
    assert_eq!((anew.len(), anew[0].1.len()), (1, 148));
    assert!(a.tick(&at_s(1016)).sent.is_empty(), "one at a time");
}

#[test]
fn initiator_needs_a_cookie_under_load() {
    let (a, b) = peer_pair();
    let initiation = a.send(2, b"hello").sent.remove(0).1;
    let mut responses = Vec::new();
    for _ in 0..250 {
        responses.extend(b.receive(a.address, &initiation).sent);
    }
    // The first initiation gets a response, and replays do not. Then cookie replies follow.
    assert_eq!(responses[0].1.len(), 92);
    let cookies: Vec<_> = responses
        .iter()
        .filter(|(_, bytes)| bytes[0] == 3)
        .collect();
    assert!((50..250).contains(&cookies.len()), "{}", cookies.len());
    assert_eq!(cookies[0].1.len(), 64);
    assert_eq!(responses.len(), cookies.len() + 1);
    // A cookie reply is not authenticated, so it does not change the endpoint.
    let elsewhere = SocketAddr::from(([198, 51, 100, 9], 4000));
    b.receive(elsewhere, &initiation);
    assert_eq!(b.view_of(&a).endpoint, Some(a.address));
    assert_eq!(a.receive(b.address, &cookies[0].1).sent.len(), 0);
}

#[test]
fn segments_of_a_large_packet_leave_as_one_train() {
    let (a, b) = connected_pair();
    let mut large = packet(1, 2, &[7; 3000]);
    large[9] = 17;
    large[20..28].copy_from_slice(&[0, 1, 0, 2, 0x0b, 0xb8, 0, 0]);
    let (protocol, start, size) = (17, 20, 1000);
    let offload = Offload::Segments {
        protocol,
        start,
        size,
    };
    let mut out = DatagramBatch::default();
    a.device
        .outbound(&mut large, offload, &now(), &mut out)
        .unwrap();
    let trains: Vec<_> = out
        .trains()
        .map(|(_, bytes, segment)| (bytes.to_vec(), segment))
        .collect();
    // 2,992 bytes of payload; 20 + 8 of headers and 32 of encryption on each datagram.
    assert_eq!(trains.len(), 1);
    assert_eq!((trains[0].0.len(), trains[0].1), (2992 + 3 * 60, 1060));
    let (mut net, mut host) = (DatagramBatch::default(), PacketBatch::new(true));
    let train = (&trains[0].0[..], trains[0].1);
    b.device
        .inbound(train, a.address.into(), &now(), &mut net, &mut host);
    let lens: Vec<usize> = (0..3)
        .map(|frame| host.frame(frame).1.map(<[u8]>::len).sum())
        .collect();
    assert_eq!(lens, [1028, 1028, 1020]);
}
