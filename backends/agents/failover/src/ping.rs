//! ICMP echoes (RFC 792) to machines, only through the mesh's interface, and to pods.
//!
//! A reply repeats the data of its request, which says what was pinged and when, so nothing is stored for a ping.

use crate::checksum::internet_checksum;
use crate::system::{INTERFACE, Token, random_token};
use quorate_failover::{AgentMessages, PingKind};
use quorate_hosts::{Relays, tunnel_address};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::io;
use std::net::Ipv4Addr;
use std::time::Instant;
use tokio::net::UdpSocket;

const ECHO_REQUEST: u8 = 8;
const ECHO_REPLY: u8 = 0;
const IP_HEADER_BYTES: usize = 20;
const KINDS: [PingKind; 4] = [
    PingKind::Routed,
    PingKind::Direct,
    PingKind::Large,
    PingKind::Pod,
];

/// Enough for a full-size ping to every machine at once. The kernel may grant less.
const BUFFER_BYTES: usize = 2 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ping {
    pub(crate) machine: Ipv4Addr,
    pub(crate) kind: PingKind,
    pub(crate) sequence: u16,
    /// When the ping was sent, according to [`Pinger::micros`].
    sent_micros: u32,
}

/// A raw ICMP socket. It is wrapped in Tokio's `UdpSocket`, which makes the same system calls.
struct EchoSocket {
    socket: UdpSocket,
    /// Random bytes that a reply must repeat. A pod learns the token of its pings, so machines get a different one.
    token: Token,
}

pub(crate) struct Pinger {
    machines: EchoSocket,
    /// This socket is not bound to the mesh, because a network plugin may have its own interface.
    pods: EchoSocket,
    started: Instant,
}

impl Pinger {
    pub(crate) fn open() -> io::Result<Self> {
        Ok(Self {
            machines: EchoSocket::open()?,
            pods: EchoSocket::open()?,
            started: Instant::now(),
        })
    }

    /// Sends the pings of one tick. A ping that cannot be sent counts as a ping without a reply.
    pub(crate) fn send(&self, messages: &AgentMessages, relays: &Relays) {
        // Bind each time, because a restart of the mesh creates a new interface.
        if SockRef::from(&self.machines.socket)
            .bind_device(Some(INTERFACE.as_bytes()))
            .is_err()
        {
            return;
        }
        let (sequence, sent_micros) = (messages.sequence, self.micros());
        let ping = |machine, kind| Ping {
            machine,
            kind,
            sequence,
            sent_micros,
        };
        let mtu = messages.large_pings.first().and_then(|_| mesh_mtu());
        for machine in messages.large_pings.iter().copied() {
            let to = if relays.contains_key(&machine) {
                tunnel_address(machine)
            } else {
                machine
            };
            self.machines
                .send(ping(machine, PingKind::Large), to, mtu.unwrap_or(0));
        }
        for (node, pod) in &messages.pod_pings {
            self.pods.send(ping(*node, PingKind::Pod), *pod, 0);
        }
        for machine in &messages.pings {
            self.machines
                .send(ping(*machine, PingKind::Routed), *machine, 0);
        }
        for machine in &messages.direct_pings {
            self.machines.send(
                ping(*machine, PingKind::Direct),
                tunnel_address(*machine),
                0,
            );
        }
    }

    /// Waits for the next reply, and returns its ping with the round-trip time in microseconds.
    pub(crate) async fn reply(&self) -> io::Result<(Ping, u32)> {
        let is_from_machine =
            |ping: &Ping, sender| sender == ping.machine || sender == tunnel_address(ping.machine);
        let ping = tokio::select! {
            ping = self.pods.reply(|ping, _| ping.kind == PingKind::Pod) => ping?,
            ping = self.machines.reply(is_from_machine) => ping?,
        };
        Ok((ping, self.micros().wrapping_sub(ping.sent_micros)))
    }

    /// A clock that wraps around after 71 minutes.
    fn micros(&self) -> u32 {
        self.started.elapsed().as_micros() as u32
    }
}

impl EchoSocket {
    fn open() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4))?;
        socket.set_nonblocking(true)?;
        socket.set_recv_buffer_size(BUFFER_BYTES)?;
        socket.set_send_buffer_size(BUFFER_BYTES)?;
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            token: random_token()?,
        })
    }

    fn send(&self, ping: Ping, to: Ipv4Addr, packet_bytes: usize) {
        let request = request(self.token, ping, packet_bytes);
        let _ = self.socket.try_send_to(&request, (to, 0).into());
    }

    async fn reply(&self, is_expected: impl Fn(&Ping, Ipv4Addr) -> bool) -> io::Result<Ping> {
        let mut packet = [0; 128];
        loop {
            let length = self.socket.recv(&mut packet).await?;
            if let Some((ping, sender)) = parse_reply(&packet[..length], self.token)
                && is_expected(&ping, sender)
            {
                return Ok(ping);
            }
        }
    }
}

fn mesh_mtu() -> Option<usize> {
    let text = std::fs::read_to_string(format!("/sys/class/net/{INTERFACE}/mtu"));
    text.ok()?.trim().parse().ok()
}

/// Builds an echo request, padded to an IP packet of `packet_bytes`. The token starts in the header's identifier field.
fn request(token: Token, ping: Ping, packet_bytes: usize) -> Vec<u8> {
    let mut message = [
        &[ECHO_REQUEST, 0, 0, 0][..],
        &token,
        &ping.machine.octets(),
        &ping.sent_micros.to_be_bytes(),
        &ping.sequence.to_be_bytes(),
        &[ping.kind as u8, 0],
    ]
    .concat();
    let checksum = internet_checksum(&message);
    message[2..4].copy_from_slice(&checksum);
    message.resize(
        packet_bytes
            .saturating_sub(IP_HEADER_BYTES)
            .max(message.len()),
        0,
    );
    message
}

/// Parses a reply, which starts with its IP header, into its ping and its sender.
fn parse_reply(packet: &[u8], token: Token) -> Option<(Ping, Ipv4Addr)> {
    let (header, message) = packet.split_at_checked(usize::from(packet.first()? & 15) * 4)?;
    let sender: [u8; 4] = header.get(12..16)?.try_into().ok()?;
    let (machine, data) = message
        .get(4..)?
        .strip_prefix(&token)?
        .split_first_chunk::<4>()?;
    let (sent, data) = data.split_first_chunk()?;
    let (sequence, data) = data.split_first_chunk()?;
    let [kind, _] = *data.first_chunk()?;
    let ping = Ping {
        machine: (*machine).into(),
        kind: KINDS.into_iter().find(|it| *it as u8 == kind)?,
        sequence: u16::from_be_bytes(*sequence),
        sent_micros: u32::from_be_bytes(*sent),
    };
    (message[0] == ECHO_REPLY).then(|| (ping, sender.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 1071, section 3, whose sum is ddf2.
    const TOKEN: Token = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];

    /// Its words add 0a58 + 0007 + 0003 + 0002 + 0200 = 0c64.
    const PING: Ping = Ping {
        machine: Ipv4Addr::new(10, 88, 0, 7),
        kind: PingKind::Large,
        sequence: 2,
        sent_micros: 3,
    };

    #[test]
    fn a_request_has_the_internet_checksum_and_fills_its_packet() {
        let request = request(TOKEN, PING, 1421);
        assert_eq!(request[..4], [8, 0, !0xf2, !0x56]);
        assert_eq!(request.len(), 1401);
    }

    #[test]
    fn only_a_whole_reply_with_the_token_counts() {
        let mut packet = [
            &[0x45; 12][..],
            &[10, 88, 0, 8],
            &[0; 4],
            &request(TOKEN, PING, 0),
        ]
        .concat();
        assert_eq!(parse_reply(&packet, TOKEN), None);
        packet[20] = ECHO_REPLY;
        assert_eq!(
            parse_reply(&packet, TOKEN),
            Some((PING, [10, 88, 0, 8].into()))
        );
        assert_eq!(parse_reply(&packet, [1; 8]), None);
        for length in 0..packet.len() {
            assert_eq!(parse_reply(&packet[..length], TOKEN), None);
        }
    }
}
