//! The network of this machine.

#[cfg(target_os = "linux")]
mod batched;
#[cfg(any(test, not(target_os = "linux")))]
mod unbatched;

#[cfg(target_os = "linux")]
use batched::{receive, send};
#[cfg(not(target_os = "linux"))]
use unbatched::{receive, send};

use super::datagrams::{OutgoingDatagrams, ReceivedDatagrams};
use super::{DatagramSocket, NetworkStack, StreamListener};
use std::io;
use std::net::{SocketAddr, UdpSocket};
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
        let wrap = |socket| KernelUdpSocket { socket, ipv6 };
        let udp = udp.into_iter();
        #[expect(
            deprecated,
            reason = "unsound only with a type that does not own its descriptor"
        )]
        let udp = udp.map(|socket| AsyncFd::with_interest(socket, Interest::READABLE).map(wrap));
        Ok((TcpListener::from_std(tcp)?, udp.collect::<io::Result<_>>()?))
    }

    async fn connect(&self, to: SocketAddr) -> io::Result<TcpStream> {
        TcpStream::connect(to).await
    }
}

/// A UDP socket of this machine. On Linux, one system call receives or sends a batch of datagrams.
#[derive(Debug)]
pub struct KernelUdpSocket {
    /// Registered for reading only. With write interest, each response would wake the runtime.
    socket: AsyncFd<UdpSocket>,
    ipv6: bool,
}

impl DatagramSocket for KernelUdpSocket {
    async fn readable(&self) -> io::Result<()> {
        self.socket.readable().await.map(drop)
    }

    fn try_receive(&self, batch: &mut ReceivedDatagrams) -> io::Result<usize> {
        self.socket.try_io(Interest::READABLE, |socket| {
            receive(socket, self.ipv6, batch)
        })
    }

    fn try_send(&self, datagrams: &OutgoingDatagrams) {
        send(self.socket.get_ref(), datagrams);
    }
}

impl StreamListener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, from) = Self::accept(self).await?;
        stream.set_nodelay(true)?;
        Ok((stream, from))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Self::local_addr(self)
    }
}

/// Opens one socket for TCP, and several for UDP among which Linux distributes clients. macOS uses only one of them.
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
            // Buffers a burst of queries while earlier ones are processed.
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
