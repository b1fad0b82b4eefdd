//! Devices for tests, and the network between them: lists of datagrams.

use quorate_mesh::datagrams::DatagramBatch;
use quorate_mesh::device::{ClockReading, Device};
use quorate_mesh::keys::PrivateKey;
use quorate_mesh::offload::Offload;
use quorate_mesh::packets::PacketBatch;
use quorate_mesh::uapi::{DeviceChange, PeerChange, PeerView};
use quorate_model::mesh::MeshKey;
use std::net::SocketAddr;
use std::time::Duration;

pub(crate) struct TestNode {
    pub(crate) device: Device,
    pub(crate) address: SocketAddr,
    pub(crate) number: u8,
    pub(crate) key: PrivateKey,
}

/// The datagrams and packets that a device returned.
#[derive(Default)]
pub(crate) struct DeviceOutput {
    pub(crate) sent: Vec<(SocketAddr, Vec<u8>)>,
    pub(crate) packets: Vec<Vec<u8>>,
}

impl DeviceOutput {
    fn sending(out: &DatagramBatch) -> Self {
        Self {
            sent: datagrams(out),
            packets: vec![],
        }
    }
}

pub(crate) fn now() -> ClockReading {
    at_s(1000)
}

pub(crate) fn at_s(second: u64) -> ClockReading {
    ClockReading {
        steady: Duration::from_secs(second),
        wall: Duration::from_secs(1_700_000_000 + second),
    }
}

pub(crate) fn datagrams(out: &DatagramBatch) -> Vec<(SocketAddr, Vec<u8>)> {
    let trains = out.trains();
    let each = trains.flat_map(|(to, bytes, segment)| {
        bytes
            .chunks(segment)
            .map(move |bytes| (to.remote, bytes.to_vec()))
    });
    each.collect()
}

impl TestNode {
    pub(crate) fn new(number: u8) -> Self {
        let key = PrivateKey::from_bytes([number; 32]);
        let mut node = Self {
            device: Device::new(u32::from(number) * 1000),
            address: SocketAddr::from(([192, 0, 2, number], 51820)),
            number,
            key: key.clone(),
        };
        node.set_private_key(Some(key));
        node
    }

    pub(crate) fn public(&self) -> MeshKey {
        self.key.public()
    }

    pub(crate) fn change(&mut self, change: &DeviceChange) -> DeviceOutput {
        let mut out = DatagramBatch::default();
        self.device.configure(change, &now(), &mut out);
        DeviceOutput::sending(&out)
    }

    pub(crate) fn set_private_key(&mut self, key: Option<PrivateKey>) {
        self.change(&DeviceChange {
            private_key: Some(key),
            ..DeviceChange::default()
        });
    }

    pub(crate) fn change_peer(&mut self, peer: PeerChange) -> DeviceOutput {
        let peers = vec![peer];
        self.change(&DeviceChange {
            peers,
            ..DeviceChange::default()
        })
    }

    /// Adds `other` as a peer with its endpoint.
    pub(crate) fn add_peer(&mut self, other: &Self) {
        self.change_peer(PeerChange {
            endpoint: Some(other.address),
            ..peer_change_for(other)
        });
    }

    pub(crate) fn send(&self, to: u8, payload: &[u8]) -> DeviceOutput {
        self.send_packet(packet(self.number, to, payload))
    }

    pub(crate) fn send_packet(&self, mut packet: Vec<u8>) -> DeviceOutput {
        let mut out = DatagramBatch::default();
        let taken = self
            .device
            .outbound(&mut packet, Offload::None, &now(), &mut out);
        taken.unwrap();
        DeviceOutput::sending(&out)
    }

    pub(crate) fn receive(&self, from: SocketAddr, datagram: &[u8]) -> DeviceOutput {
        let (mut net, mut host) = (DatagramBatch::default(), PacketBatch::new(false));
        let train = (datagram, datagram.len().max(1));
        self.device
            .inbound(train, from.into(), &now(), &mut net, &mut host);
        let frames = host.frames();
        let mut packet = |frame| host.frame(frame).1.flatten().copied().collect();
        DeviceOutput {
            sent: datagrams(&net),
            packets: (0..frames).map(&mut packet).collect(),
        }
    }

    pub(crate) fn tick(&self, now: &ClockReading) -> DeviceOutput {
        let mut out = DatagramBatch::default();
        self.device.tick(now, &mut out);
        DeviceOutput::sending(&out)
    }

    pub(crate) fn view_of(&self, other: &Self) -> PeerView {
        let mut peers = self.device.view().peers.into_iter();
        peers
            .find(|peer| peer.key == other.public())
            .expect("a peer")
    }
}

pub(crate) fn peer_change_for(node: &TestNode) -> PeerChange {
    let network = format!("10.88.0.{}/32", node.number).parse().unwrap();
    PeerChange {
        allowed: vec![(network, true)],
        ..PeerChange::new(node.public())
    }
}

pub(crate) fn packet(from: u8, to: u8, payload: &[u8]) -> Vec<u8> {
    let len = 20 + payload.len() as u16;
    let mut packet = vec![0x45, 0];
    packet.extend(len.to_be_bytes());
    packet.extend([0, 0, 0, 0, 64, 253, 0, 0, 10, 88, 0, from, 10, 88, 0, to]);
    packet.extend(payload);
    packet
}

/// Delivers datagrams until none are left; returns the packets that arrived.
pub(crate) fn settle(nodes: &[&TestNode], from: &TestNode, first: DeviceOutput) -> Vec<Vec<u8>> {
    let mut packets = Vec::new();
    let mut underway: Vec<_> = first
        .sent
        .into_iter()
        .map(|sent| (from.address, sent))
        .collect();
    for _ in 0..100 {
        let Some((from, (to, datagram))) = underway.pop() else {
            return packets;
        };
        let Some(node) = nodes.iter().find(|node| node.address == to) else {
            continue;
        };
        let output = node.receive(from, &datagram);
        underway.extend(output.sent.into_iter().map(|sent| (to, sent)));
        packets.extend(output.packets);
    }
    panic!("datagrams without end");
}

/// Two devices that are peers.
pub(crate) fn peer_pair() -> (TestNode, TestNode) {
    let (mut a, mut b) = (TestNode::new(1), TestNode::new(2));
    a.add_peer(&b);
    b.add_peer(&a);
    (a, b)
}

/// Two devices with an established session.
pub(crate) fn connected_pair() -> (TestNode, TestNode) {
    let (a, b) = peer_pair();
    let arrived = settle(&[&a, &b], &a, a.send(2, b"first"));
    assert_eq!(arrived, [packet(1, 2, b"first")]);
    (a, b)
}
