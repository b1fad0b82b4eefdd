//! UDP sockets on one port: one per worker and address family.
//!
//! The kernel distributes senders over the sockets of a port (SO_REUSEPORT), so one worker receives all datagrams of a
//! peer. This module does not know what datagrams contain.

mod socket;
#[cfg(test)]
mod tests;

pub(super) use socket::TunnelSocket;

use crate::datagrams::{DatagramBatch, PeerEndpoint};
use nix::libc;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

/// How many ports are tried if a port that is free for IPv4 is in use for IPv6.
const PORT_TRIES: usize = 10;

/// The sockets of one worker.
pub(super) struct WorkerSockets {
    pub(super) v4: TunnelSocket,
    /// `None` on a host without IPv6.
    pub(super) v6: Option<TunnelSocket>,
}

impl WorkerSockets {
    pub(super) fn set_fwmark(&self, fwmark: u32) -> io::Result<()> {
        self.v4.socket.set_mark(fwmark)?;
        self.v6
            .as_ref()
            .map_or(Ok(()), |v6| v6.socket.set_mark(fwmark))
    }

    /// Sends all datagrams. Returns the endpoints whose local address no longer exists.
    pub(super) fn send(&self, out: &mut DatagramBatch) -> Vec<PeerEndpoint> {
        let mut stale = Vec::new();
        for (to, bytes, stride) in out.trains() {
            let socket = match to.remote {
                SocketAddr::V4(_) => Some(&self.v4),
                SocketAddr::V6(_) => self.v6.as_ref(),
            };
            let Some(socket) = socket else {
                continue;
            };
            // A datagram that cannot be sent is lost, as on any network: sessions recover.
            if socket.send(to, bytes, stride).is_err() && to.local.is_some() {
                let from_any_address = PeerEndpoint { local: None, ..to };
                let _lost = socket
                    .reset_state()
                    .and_then(|()| socket.send(from_any_address, bytes, stride));
                stale.push(to);
            }
        }
        out.clear();
        stale
    }
}

/// The sockets of all workers.
pub(super) struct SocketSet {
    pairs: Vec<WorkerSockets>,
    port: u16,
}

impl SocketSet {
    /// Opens the sockets of all workers on a port; 0 is any free port.
    pub(super) fn bind(port: u16, fwmark: u32, workers: usize) -> io::Result<Self> {
        let mut tries = 0;
        loop {
            tries += 1;
            match Self::try_bind(port, fwmark, workers) {
                Err(error)
                    if port == 0
                        && error.kind() == io::ErrorKind::AddrInUse
                        && tries < PORT_TRIES => {}
                bound => return bound,
            }
        }
    }

    fn try_bind(port: u16, fwmark: u32, workers: usize) -> io::Result<Self> {
        let v4 =
            |port, shared| TunnelSocket::bind((Ipv4Addr::UNSPECIFIED, port).into(), fwmark, shared);
        let v6 =
            |port, shared| TunnelSocket::bind((Ipv6Addr::UNSPECIFIED, port).into(), fwmark, shared);
        let first = v4(port, false)?;
        let address = first.socket.local_addr()?.as_socket();
        let port = address.expect("an address of IPv4").port();
        let ignore_missing_ipv6 = |error: io::Error| {
            let unsupported = [libc::EAFNOSUPPORT, libc::EADDRNOTAVAIL];
            match error.raw_os_error() {
                Some(errno) if unsupported.contains(&errno) => Ok(None),
                Some(_) | None => Err(error),
            }
        };
        let mut pairs = vec![WorkerSockets {
            v4: first,
            v6: v6(port, false).map(Some).or_else(ignore_missing_ipv6)?,
        }];
        for _ in 1..workers {
            let v6 = match pairs[0].v6 {
                Some(_) => Some(v6(port, true)?),
                None => None,
            };
            let v4 = v4(port, true)?;
            pairs.push(WorkerSockets { v4, v6 });
        }
        Ok(Self { pairs, port })
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    pub(super) fn workers(&self) -> usize {
        self.pairs.len()
    }

    pub(super) fn for_worker(&self, worker: usize) -> &WorkerSockets {
        &self.pairs[worker]
    }
}
