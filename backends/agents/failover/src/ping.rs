//! ICMP echoes (RFC 792) through the mesh's interface, and through no other.

use crate::checksum::internet_checksum;
use crate::system::INTERFACE;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::io;
use std::net::Ipv4Addr;
use tokio::net::UdpSocket;

const ECHO_REQUEST: u8 = 8;
const ECHO_REPLY: u8 = 0;

/// Identifier, sequence number and data of every ping. It is random, so that a pod cannot answer for a machine.
type Token = [u8; 8];

pub(crate) struct Pinger {
    /// A raw socket, which has the same calls.
    socket: UdpSocket,
    token: Token,
}

impl Pinger {
    pub(crate) fn open() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4))?;
        socket.set_nonblocking(true)?;
        let mut token = Token::default();
        getrandom::fill(&mut token).map_err(|error| io::Error::other(error.to_string()))?;
        let socket = UdpSocket::from_std(socket.into())?;
        Ok(Self { socket, token })
    }

    /// A ping that cannot be sent is one without an answer.
    pub(crate) fn send(&self, to: impl IntoIterator<Item = Ipv4Addr>) {
        // Each time, because a restart of the mesh makes a new interface.
        let bound = SockRef::from(&self.socket).bind_device(Some(INTERFACE.as_bytes()));
        let request = request(self.token);
        for address in to.into_iter().filter(|_| bound.is_ok()) {
            let _ = self.socket.try_send_to(&request, (address, 0).into());
        }
    }

    /// The sender of the next answer.
    pub(crate) async fn answer(&self) -> io::Result<Ipv4Addr> {
        let mut packet = [0; 128];
        loop {
            let length = self.socket.recv(&mut packet).await?;
            if let Some(sender) = sender_of_reply(&packet[..length], self.token) {
                return Ok(sender);
            }
        }
    }
}

fn request(token: Token) -> Vec<u8> {
    let head = [ECHO_REQUEST, 0];
    let sum = internet_checksum(&[&head[..], &token].concat());
    [&head[..], &sum, &token].concat()
}

/// The packet begins with its IP header.
fn sender_of_reply(packet: &[u8], token: Token) -> Option<Ipv4Addr> {
    let (header, message) = packet.split_at_checked(usize::from(packet.first()? & 15) * 4)?;
    let sender: [u8; 4] = header.get(12..16)?.try_into().ok()?;
    (message.get(4..)? == token && message[0] == ECHO_REPLY).then(|| sender.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 1071, section 3, whose sum is ddf2.
    const TOKEN: Token = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];

    #[test]
    fn a_request_has_the_internet_checksum() {
        assert_eq!(request(TOKEN)[..4], [8, 0, !0xe5, !0xf2]);
    }

    #[test]
    fn only_a_whole_reply_with_the_token_counts() {
        let mut packet = [&[0x45; 12][..], &[10, 88, 0, 7], &[0; 4], &request(TOKEN)].concat();
        assert_eq!(sender_of_reply(&packet, TOKEN), None);
        packet[20] = ECHO_REPLY;
        assert_eq!(sender_of_reply(&packet, TOKEN), Some([10, 88, 0, 7].into()));
        assert_eq!(sender_of_reply(&packet, [1; 8]), None);
        for length in 0..packet.len() {
            assert_eq!(sender_of_reply(&packet[..length], TOKEN), None);
        }
    }
}
