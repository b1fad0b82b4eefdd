//! The TCP connections that the kernel tracks, and how to make a client speak that only waits.

use crate::checksum::internet_checksum;
use crate::system::run;
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::SocketAddrV4;

/// Sequence and acknowledgement number of a probe, by which our rules know it.
pub(super) const PROBE_NUMBER: u32 = 0x5155_4F52;

const IPPROTO_TCP: u8 = 6;
const IPPROTO_RAW: i32 = 255;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TrackedConnection {
    pub(super) client: SocketAddrV4,
    /// What the client has asked for, such as a Service.
    pub(super) dialled: SocketAddrV4,
    /// Where that has led.
    pub(super) server: SocketAddrV4,
}

/// Those in this state of conntrack.
pub(super) async fn tracked(state: &str) -> io::Result<Vec<TrackedConnection>> {
    let listed = run(&format!("conntrack --dump --proto tcp --state {state}"), "").await?;
    Ok(listed
        .lines()
        .filter_map(TrackedConnection::parse)
        .collect())
}

/// Sends each client a segment outside of its window, as a keepalive of its server. The client answers with an ACK
/// (RFC 9293, 3.10.7.4), which has the sequence number that a reset needs.
pub(super) fn probe(connections: impl Iterator<Item = TrackedConnection>) -> io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(IPPROTO_RAW)))?;
    socket.set_nonblocking(true)?;
    for connection in connections {
        // The client may be gone. Others are probed again.
        let _ = socket.send_to(&connection.probe(), &connection.client.into());
    }
    Ok(())
}

impl TrackedConnection {
    fn parse(line: &str) -> Option<Self> {
        let end = |address, port, direction| {
            let field = |name: &str| {
                line.split(' ')
                    .filter_map(|it| it.strip_prefix(name))
                    .nth(direction)
            };
            Some(SocketAddrV4::new(
                field(address)?.parse().ok()?,
                field(port)?.parse().ok()?,
            ))
        };
        Some(Self {
            client: end("src=", "sport=", 0)?,
            dialled: end("dst=", "dport=", 0)?,
            server: end("src=", "sport=", 1)?,
        })
    }

    /// The kernel fills in length and checksum of the IP header.
    fn probe(self) -> Vec<u8> {
        let ends = [self.dialled, self.client];
        let addresses = ends.map(|it| it.ip().octets()).concat();
        let ports = ends.map(|it| it.port().to_be_bytes()).concat();
        let number = PROBE_NUMBER.to_be_bytes();
        // Five words, ACK, and a window.
        let tcp = [&ports[..], &number, &number, &[0x50, 0x10, 1, 0]].concat();
        let sum = internet_checksum(&[&addresses[..], &[0, IPPROTO_TCP, 0, 20], &tcp].concat());
        let ip = [0x45, 0, 0, 0, 0, 0, 0, 0, 64, IPPROTO_TCP, 0, 0];
        [&ip[..], &addresses, &tcp, &sum, &[0, 0]].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_to_a_service_has_a_pod_as_its_server() {
        let line = "tcp      6 118 SYN_SENT src=10.244.4.2 dst=10.96.0.80 sport=41000 dport=80 \
                    [UNREPLIED] src=10.244.5.3 dst=10.244.4.2 sport=8080 dport=41000 mark=0 use=1";
        let it = TrackedConnection::parse(line).unwrap();
        let ends = [it.client, it.dialled, it.server].map(|end| end.to_string());
        assert_eq!(
            ends,
            ["10.244.4.2:41000", "10.96.0.80:80", "10.244.5.3:8080"]
        );
    }
}
