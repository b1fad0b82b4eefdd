//! The network of this machine.
//!
//! Datagrams are received by nix's `recvmmsg`, which rustix lacks, and sent by rustix's `sendmmsg`:
//! to count the results of nix's own would read addresses that were never written.

use super::datagrams::{BATCH, OutgoingDatagrams, ReceivedDatagrams};
use super::{DatagramSocket, NetworkStack, StreamListener};
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrIn, SockaddrIn6, SockaddrLike, recvmmsg};
use rustix::net::{MMsgHdr, SendAncillaryBuffer, SendFlags, SocketAddrAny, sendmmsg};
use std::cell::RefCell;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsRawFd as _, RawFd};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::net::{TcpListener, TcpStream};

/// The network of this machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct KernelNetwork;

impl NetworkStack for KernelNetwork {
    type Datagrams = KernelUdpSocket;
    type Listener = TcpListener;
    type Stream = TcpStream;

    async fn bind(
        &self,
        at: SocketAddr,
        workers: usize,
    ) -> io::Result<(TcpListener, Vec<KernelUdpSocket>)> {
        let (tcp, udp) = bind_sockets(at, workers)?;
        let ipv6 = at.is_ipv6();
        let batched = |socket| KernelUdpSocket { socket, ipv6 };
        let udp = udp.into_iter();
        #[expect(
            deprecated,
            reason = "unsound only with a type that does not own its descriptor"
        )]
        let udp = udp.map(|socket| AsyncFd::with_interest(socket, Interest::READABLE).map(batched));
        Ok((TcpListener::from_std(tcp)?, udp.collect::<io::Result<_>>()?))
    }

    async fn connect(&self, to: SocketAddr) -> io::Result<TcpStream> {
        TcpStream::connect(to).await
    }
}

/// A UDP socket of this machine. One system call receives or sends a batch of datagrams.
#[derive(Debug)]
pub struct KernelUdpSocket {
    /// Nothing waits for room to send. If the runtime asked for that, each answer would wake it.
    socket: AsyncFd<UdpSocket>,
    ipv6: bool,
}

impl DatagramSocket for KernelUdpSocket {
    async fn readable(&self) -> io::Result<()> {
        self.socket.readable().await.map(drop)
    }

    fn try_receive(&self, into: &mut ReceivedDatagrams) -> io::Result<usize> {
        let socket = self.socket.as_raw_fd();
        self.socket.try_io(Interest::READABLE, |_| {
            if self.ipv6 {
                IPV6.with_borrow_mut(|headers| receive(socket, headers, into))
            } else {
                IPV4.with_borrow_mut(|headers| receive(socket, headers, into))
            }
        })
    }

    fn try_send(&self, datagrams: &OutgoingDatagrams) {
        let mut done = 0;
        while done < datagrams.ends.len() {
            match send(self.socket.get_ref(), datagrams, done) {
                Ok(sent) => done += sent,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                // Only the first has failed, for example because no route leads to its receiver.
                Err(_) => done += 1,
            }
        }
    }
}

thread_local! {
    /// What the kernel writes about received datagrams. It cannot move between threads.
    static IPV4: RefCell<MultiHeaders<SockaddrIn>> =
        RefCell::new(MultiHeaders::preallocate(BATCH, None));
    static IPV6: RefCell<MultiHeaders<SockaddrIn6>> =
        RefCell::new(MultiHeaders::preallocate(BATCH, None));
}

fn receive<S>(
    socket: RawFd,
    headers: &mut MultiHeaders<S>,
    into: &mut ReceivedDatagrams,
) -> io::Result<usize>
where
    S: SockaddrLike + Copy + Into<SocketAddr>,
{
    let ReceivedDatagrams { bytes, room, heads } = into;
    heads.clear();
    let mut places = bytes.chunks_exact_mut(*room);
    let mut buffers: [_; BATCH] = std::array::from_fn(|_| {
        let place = places.next().expect("there is room for a batch");
        [IoSliceMut::new(place)]
    });
    let received = recvmmsg(socket, headers, &mut buffers, MsgFlags::empty(), None)?;
    heads.extend(received.map(|datagram| {
        let from = datagram.address.expect("every datagram has a sender");
        let from: SocketAddr = from.into();
        (datagram.bytes, from)
    }));
    Ok(heads.len())
}

/// Sends datagrams from the one with this number on. Returns how many were sent: at least one.
fn send(socket: &UdpSocket, datagrams: &OutgoingDatagrams, first: usize) -> io::Result<usize> {
    let left = || datagrams.iter().skip(first);
    let receivers: Vec<_> = left().map(|(_, to)| SocketAddrAny::from(to)).collect();
    let buffers: Vec<_> = left().map(|(bytes, _)| [IoSlice::new(bytes)]).collect();
    let mut controls: [_; BATCH] = std::array::from_fn(|_| SendAncillaryBuffer::default());
    let parts = receivers.iter().zip(&buffers).zip(&mut controls);
    let mut messages: Vec<_> = parts
        .map(|((to, buffer), control)| MMsgHdr::new_with_addr(to, buffer, control))
        .collect();
    Ok(sendmmsg(socket, &mut messages, SendFlags::empty())?)
}

impl StreamListener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (line, from) = Self::accept(self).await?;
        line.set_nodelay(true)?;
        Ok((line, from))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }
}

/// Opens one socket for TCP, and several for UDP among which the kernel distributes clients.
fn bind_sockets(
    listen: SocketAddr,
    workers: usize,
) -> io::Result<(std::net::TcpListener, Vec<UdpSocket>)> {
    use socket2::{Domain, Socket, Type};
    let domain = Domain::for_address(listen);
    let open = |kind: Type, address: SocketAddr| {
        let socket = Socket::new(domain, kind, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        if kind == Type::STREAM {
            socket.set_reuse_address(true)?;
        } else {
            socket.set_reuse_port(true)?;
            // Holds a burst of queries while others are answered.
            let _ = socket.set_recv_buffer_size(4 << 20);
        }
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        Ok::<_, io::Error>(socket)
    };
    let tcp = open(Type::STREAM, listen)?;
    tcp.listen(1_024)?;
    let tcp: std::net::TcpListener = tcp.into();
    let address = tcp.local_addr()?;
    // SO_REUSEPORT would let a second server of the same user share the UDP port unnoticed. The TCP
    // port is exclusive, so it is opened first.
    let udp = (0..workers).map(|_| open(Type::DGRAM, address).map(Into::into));
    Ok((tcp, udp.collect::<io::Result<_>>()?))
}

#[cfg(test)]
mod tests;
