//! Polls for the witnesses' ballots (their votes), over UDP: under heavy loss, a TCP handshake hardly ever completes.
//!
//! A poll is a random token, and its response is that token followed by a ballot as JSON. Traffic from pods has the
//! address of their node, but pods never see the token, so they cannot forge a ballot.

use crate::system::{INTERFACE, Token, random_token};
use quorate_failover::Ballot;
use quorate_model::graph::FAILOVER_PORT;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use tokio::net::UdpSocket;

const MAX_DATAGRAM_BYTES: usize = 8192;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Datagram {
    Poll(Token),
    Ballot(Ballot),
}

pub(crate) struct PollSocket {
    socket: UdpSocket,
    token: Token,
}

impl PollSocket {
    pub(crate) async fn open(own_ip: Ipv4Addr) -> io::Result<Self> {
        let failed = |error| {
            io::Error::other(format!(
                "cannot listen on UDP port {FAILOVER_PORT}: {error}"
            ))
        };
        Ok(Self {
            socket: UdpSocket::bind((own_ip, FAILOVER_PORT))
                .await
                .map_err(failed)?,
            token: random_token()?,
        })
    }

    /// Asks each witness for its ballot. Errors are ignored, because polls are repeated.
    pub(crate) fn poll(&self, witnesses: &[Ipv4Addr]) {
        // Bind each time, because a restart of the mesh creates a new interface.
        let is_bound = self.socket.bind_device(Some(INTERFACE.as_bytes())).is_ok();
        for witness in witnesses.iter().filter(|_| is_bound) {
            let _ = self
                .socket
                .try_send_to(&self.token, (*witness, FAILOVER_PORT).into());
        }
    }

    pub(crate) fn respond(&self, to: SocketAddrV4, token: Token, ballot: &Ballot) {
        let _ = self.socket.try_send_to(&response(token, ballot), to.into());
    }

    pub(crate) async fn receive(&self) -> io::Result<(SocketAddrV4, Datagram)> {
        let mut bytes = [0; MAX_DATAGRAM_BYTES];
        loop {
            if let (length, SocketAddr::V4(from)) = self.socket.recv_from(&mut bytes).await?
                && let Some(datagram) = parse(&bytes[..length], self.token)
            {
                return Ok((from, datagram));
            }
        }
    }
}

fn response(token: Token, ballot: &Ballot) -> Vec<u8> {
    let json = serde_json::to_vec(ballot).expect("a ballot is plain data");
    [&token[..], &json].concat()
}

fn parse(bytes: &[u8], own_token: Token) -> Option<Datagram> {
    match bytes.split_first_chunk()? {
        (token, []) => Some(Datagram::Poll(*token)),
        (token, json) if *token == own_token => {
            serde_json::from_slice(json).ok().map(Datagram::Ballot)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &str = concat!(
        r#"12345678{"provider":{"name":"a","symptom":"largePackets","isDraining":true},"machines":{"10.88.0.7":"pods"},"#,
        r#""relays":[{"between":["b","c"],"through":"d","relayNodes":["10.88.0.9"]}],"links":{"a":"unhealthy"},"#,
        r#""isAlert":true,"isAgreed":true}"#
    );

    #[test]
    fn a_ballot_keeps_its_format_and_counts_only_with_the_token_of_the_poll() {
        let token = *b"12345678";
        let Some(Datagram::Ballot(ballot)) = parse(RELEASED.as_bytes(), token) else {
            panic!("the ballot was not read");
        };
        assert_eq!(response(token, &ballot), RELEASED.as_bytes());
        assert_eq!(parse(RELEASED.as_bytes(), [0; 8]), None);
        assert_eq!(parse(&token, [0; 8]), Some(Datagram::Poll(token)));
    }
}
