//! The TCP connections that the kernel tracks: lists and deletes their entries, and sends *probes* to idle clients. A
//! probe is a packet that makes the client send an ACK, which can then be answered with a reset.

use crate::checksum::internet_checksum;
use crate::system::run;
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, Read as _};
use std::net::SocketAddrV4;

/// The sequence and acknowledgement number of a probe, by which the nftables rules recognize it.
const PROBE_NUMBER: u32 = 0x5155_4F52;

/// kube-router's mark for packets that a NetworkPolicy allows. A probe belongs to no tracked connection, so without the
/// mark it would not reach a client that has an ingress policy.
const POLICY_ALLOWS: &str = "meta mark set meta mark | 0x10000";

const IPPROTO_TCP: u8 = 6;
const IPPROTO_RAW: i32 = 255;
const AF_NETLINK: i32 = 16;
const NETLINK_NETFILTER: i32 = 12;
const ENOENT: i32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TrackedConnection {
    pub(super) client: SocketAddrV4,
    /// The address that the client connected to, such as a Service.
    pub(super) original_destination: SocketAddrV4,
    /// The destination after translation.
    pub(crate) server: SocketAddrV4,
    /// The client as the server sees it, after masquerading.
    translated_client: SocketAddrV4,
}

/// Lists the connections in this conntrack state.
pub(crate) async fn list_tracked(state: &str) -> io::Result<Vec<TrackedConnection>> {
    let output = run(&format!("conntrack --dump --proto tcp --state {state}"), "").await?;
    Ok(output
        .lines()
        .filter_map(TrackedConnection::parse)
        .collect())
}

/// Deletes conntrack entries. `conntrack --delete` would need a process for each pod, and each reads the whole table.
pub(super) fn delete_entries(connections: &[TrackedConnection]) -> io::Result<()> {
    let mut socket = Socket::new(AF_NETLINK.into(), Type::RAW, Some(NETLINK_NETFILTER.into()))?;
    // The kernel responds before `send` returns.
    socket.set_nonblocking(true)?;
    for connection in connections {
        socket.send(&connection.delete_message())?;
        let mut response = [0; 20];
        socket.read_exact(&mut response)?;
        let [.., a, b, c, d] = response;
        match -i32::from_ne_bytes([a, b, c, d]) {
            0 | ENOENT => {}
            code => return Err(io::Error::from_raw_os_error(code)),
        }
    }
    Ok(())
}

/// The nftables chain that exempts probes from connection tracking, and optionally marks them for kube-router.
pub(crate) fn probes_chain(marks_probes: bool) -> String {
    let mark = if marks_probes { POLICY_ALLOWS } else { "" };
    format!(
        "chain probes {{
        type filter hook output priority -300;
        tcp sequence {PROBE_NUMBER} tcp ackseq {PROBE_NUMBER} notrack {mark}
    }}"
    )
}

/// Sends each client a segment outside its window, like a keepalive from its server. The client responds with an ACK
/// (RFC 9293, 3.10.7.4), which has the sequence number that a reset needs.
pub(crate) fn probe(connections: impl Iterator<Item = TrackedConnection>) -> io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(IPPROTO_RAW)))?;
    socket.set_nonblocking(true)?;
    for connection in connections {
        // Errors are ignored: the client may be gone, and remaining clients are probed again.
        let _ = socket.send_to(&connection.probe_packet(), &connection.client.into());
    }
    Ok(())
}

impl TrackedConnection {
    fn parse(line: &str) -> Option<Self> {
        let socket_address = |address, port, direction| {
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
            client: socket_address("src=", "sport=", 0)?,
            original_destination: socket_address("dst=", "dport=", 0)?,
            server: socket_address("src=", "sport=", 1)?,
            translated_client: socket_address("dst=", "dport=", 1)?,
        })
    }

    /// Returns the netlink message that deletes the entry, with constants from `linux/netfilter/nfnetlink_conntrack.h`.
    /// The message names the server, so it does not match a later connection from the same port to another pod.
    fn delete_message(self) -> Vec<u8> {
        let attribute = |kind: u16, value: &[u8]| {
            let length = 4 + value.len() as u16;
            let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
            bytes.resize(bytes.len().next_multiple_of(4), 0);
            bytes
        };
        let nested = |kind: u16, parts: &[Vec<u8>]| attribute(0x8000 | kind, &parts.concat());
        // CTA_IP_V4_SRC and CTA_IP_V4_DST.
        let addresses = [(1, self.server), (2, self.translated_client)];
        let addresses = addresses.map(|(kind, end)| attribute(kind, &end.ip().octets()));
        // CTA_PROTO_NUM, CTA_PROTO_SRC_PORT and CTA_PROTO_DST_PORT.
        let protocol = [
            attribute(1, &[IPPROTO_TCP]),
            attribute(2, &self.server.port().to_be_bytes()),
            attribute(3, &self.translated_client.port().to_be_bytes()),
        ];
        // CTA_TUPLE_REPLY, with CTA_TUPLE_IP and CTA_TUPLE_PROTO. Without a tuple the kernel would delete all entries.
        let tuple = nested(2, &[nested(1, &addresses), nested(2, &protocol)]);
        // IPCTNL_MSG_CT_DELETE of NFNL_SUBSYS_CTNETLINK, as NLM_F_REQUEST with NLM_F_ACK, for AF_INET.
        let (length, kind, flags) = (20 + tuple.len() as u32, 0x0102_u16, 5_u16);
        let header = [kind, flags].map(u16::to_ne_bytes).concat();
        let family = [2, 0, 0, 0];
        [&length.to_ne_bytes()[..], &header, &[0; 8], &family, &tuple].concat()
    }

    /// Returns the probe's packet. The kernel fills in the length and checksum of the IP header.
    fn probe_packet(self) -> Vec<u8> {
        let ends = [self.original_destination, self.client];
        let addresses = ends.map(|it| it.ip().octets()).concat();
        let ports = ends.map(|it| it.port().to_be_bytes()).concat();
        let number = PROBE_NUMBER.to_be_bytes();
        // A header length of five words, the ACK flag, and a window size.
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
        let ends = [it.client, it.original_destination, it.server].map(|end| end.to_string());
        assert_eq!(
            ends,
            ["10.244.4.2:41000", "10.96.0.80:80", "10.244.5.3:8080"]
        );
    }

    /// The test runs itself again in a new network namespace.
    #[tokio::test]
    #[ignore = "needs root and conntrack"]
    async fn the_kernel_forgets_only_the_named_connections() {
        const INSIDE: &str = "QUORATE_TEST_IN_NAMESPACE";
        if std::env::var_os(INSIDE).is_none() {
            if run("unshare --net conntrack --count", "").await.is_err() {
                return quorate_testing::skip("needs root and conntrack");
            }
            let mut again = std::process::Command::new("unshare");
            again.arg("--net").arg(std::env::current_exe().unwrap());
            again.args(["--ignored", "the_kernel_forgets_only"]);
            return assert!(again.env(INSIDE, "1").status().unwrap().success());
        }
        for pod in 1..=3 {
            let masqueraded = format!(
                "conntrack --create --proto tcp --state SYN_SENT --timeout 100 \
                 --src 10.244.4.2 --sport 4100{pod} --dst 10.96.0.80 --dport 80 \
                 --reply-src 10.244.5.{pod} --reply-port-src 8080 --reply-dst 10.88.0.4 --reply-port-dst 77"
            );
            run(&masqueraded, "").await.unwrap();
        }
        let all = list_tracked("SYN_SENT").await.unwrap();
        delete_entries(&[all[0], all[0], all[2]]).unwrap();
        assert_eq!(list_tracked("SYN_SENT").await.unwrap(), [all[1]]);
    }
}
