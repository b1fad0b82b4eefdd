//! One UDP socket: its options, and sending and receiving many datagrams at once.

use crate::datagrams::PeerEndpoint;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{setsockopt, sockopt};
use nix::{libc, setsockopt_impl, sockopt_impl};
use quinn_udp::{RecvMeta, Transmit, UdpSockRef, UdpSocketState};
use socket2::{Domain, Protocol, Socket, Type};
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

/// The size of a socket's buffers: enough for bursts while a worker waits for a CPU.
const BUFFER_BYTES: usize = 7 << 20;
/// How long to wait for free space in a full send buffer before datagrams are dropped.
const FULL_WAIT_MS: u16 = 50;

sockopt_impl!(
    /// Whether IPv4 datagrams that are too large for their path are fragmented.
    MtuDiscover,
    SetOnly,
    libc::IPPROTO_IP,
    libc::IP_MTU_DISCOVER,
    libc::c_int
);
sockopt_impl!(
    /// Whether IPv6 datagrams that are too large for their path are fragmented.
    Ipv6MtuDiscover,
    SetOnly,
    libc::IPPROTO_IPV6,
    libc::IPV6_MTU_DISCOVER,
    libc::c_int
);

/// Creates quinn-udp's state, and allows fragmentation again. quinn-udp disables fragmentation because QUIC discovers
/// its path MTU, but WireGuard and its kernel implementation allow fragmentation.
fn fresh_state(socket: &Socket) -> io::Result<UdpSocketState> {
    let state = UdpSocketState::new(UdpSockRef::from(socket))?;
    if socket.local_addr()?.is_ipv6() {
        setsockopt(socket, Ipv6MtuDiscover, &libc::IPV6_PMTUDISC_DONT)?;
        setsockopt(socket, sockopt::Ipv6DontFrag, &false)?;
    } else {
        setsockopt(socket, MtuDiscover, &libc::IP_PMTUDISC_DONT)?;
    }
    Ok(state)
}

pub(in crate::agent) struct TunnelSocket {
    pub(super) socket: Socket,
    /// quinn-udp's record of the socket's features. It is replaced after an error that quinn-udp may have misread.
    state: RwLock<UdpSocketState>,
}

impl TunnelSocket {
    pub(super) fn bind(address: SocketAddr, fwmark: u32, shared: bool) -> io::Result<Self> {
        let domain = Domain::for_address(address);
        let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        // The first socket binds exclusively, so that binding fails if another process has the port. Later sockets
        // share the port.
        if shared {
            socket.set_reuse_port(true)?;
        }
        socket.bind(&address.into())?;
        socket.set_reuse_port(true)?;
        if fwmark != 0 {
            socket.set_mark(fwmark)?;
        }
        // Exceed the system's limit if the process has the privilege.
        if setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES).is_err() {
            socket.set_recv_buffer_size(BUFFER_BYTES)?;
        }
        if setsockopt(&socket, sockopt::SndBufForce, &BUFFER_BYTES).is_err() {
            socket.set_send_buffer_size(BUFFER_BYTES)?;
        }
        let state = RwLock::new(fresh_state(&socket)?);
        Ok(Self { socket, state })
    }

    pub(super) fn state(&self) -> RwLockReadGuard<'_, UdpSocketState> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Resets what quinn-udp concluded from errors. quinn-udp interprets EINVAL as a kernel without segmentation
    /// offload, but a local address that was removed causes the same error.
    pub(super) fn reset_state(&self) -> io::Result<()> {
        let fresh = fresh_state(&self.socket)?;
        *self.state.write().unwrap_or_else(PoisonError::into_inner) = fresh;
        Ok(())
    }

    pub(in crate::agent) fn receive(
        &self,
        buffers: &mut [IoSliceMut<'_>],
        metadata: &mut [RecvMeta],
    ) -> io::Result<usize> {
        self.state()
            .recv(UdpSockRef::from(&self.socket), buffers, metadata)
    }

    /// Sends `bytes` as datagrams of `segment` bytes. A *train* is a run of datagrams that one system call sends.
    pub(super) fn send(&self, to: PeerEndpoint, bytes: &[u8], segment: usize) -> io::Result<()> {
        let state = self.state();
        let segments = state.max_gso_segments();
        for train in bytes.chunks(segment * segments) {
            let Err(error) = self.send_at_once(&state, to, train, segment) else {
                continue;
            };
            if train.len() <= segment || error.kind() == io::ErrorKind::WouldBlock {
                return Err(error);
            }
            // The kernel does not fragment segments of a train, but it fragments single datagrams.
            for datagram in train.chunks(segment) {
                self.send_at_once(&state, to, datagram, segment)?;
            }
        }
        Ok(())
    }

    /// Sends with one system call, and retries once if the buffer was full.
    fn send_at_once(
        &self,
        state: &UdpSocketState,
        to: PeerEndpoint,
        train: &[u8],
        segment: usize,
    ) -> io::Result<()> {
        let transmit = Transmit {
            destination: to.remote,
            ecn: None,
            contents: train,
            segment_size: (train.len() > segment).then_some(segment),
            src_ip: to.local,
        };
        let send = || state.try_send(UdpSockRef::from(&self.socket), &transmit);
        match send() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                let full = PollFd::new(self.socket.as_fd(), PollFlags::POLLOUT);
                poll(&mut [full], PollTimeout::from(FULL_WAIT_MS))?;
                send()
            }
            sent => sent,
        }
    }
}

impl AsFd for TunnelSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
