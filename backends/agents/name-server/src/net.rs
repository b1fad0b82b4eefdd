//! The network of the name server: the kernel's, or a simulated one.
//!
//! Only what the server needs of sockets. Time needs no trait: a simulator makes tokio's clock
//! virtual.

mod datagrams;
mod kernel;

pub use datagrams::{OutgoingDatagrams, ReceivedDatagrams};
pub use kernel::{KernelNetwork, KernelUdpSocket};

use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncWrite};

/// Opens sockets.
pub trait NetworkStack: Clone + Send + Sync + 'static {
    /// Its UDP sockets.
    type Datagrams: DatagramSocket;
    /// Its TCP listeners.
    type Listener: StreamListener<Stream = Self::Stream>;
    /// Its TCP connections.
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    /// Sockets on one address: one for TCP, and several for UDP that share the clients. Port 0 is
    /// any free port, the same for all.
    ///
    /// # Errors
    /// The address is in use, or does not belong to this machine.
    fn bind(
        &self,
        at: SocketAddr,
        workers: usize,
    ) -> impl Future<Output = io::Result<(Self::Listener, Vec<Self::Datagrams>)>> + Send;

    /// Opens a TCP connection.
    ///
    /// # Errors
    /// The connection fails.
    fn connect(&self, to: SocketAddr) -> impl Future<Output = io::Result<Self::Stream>> + Send;
}

/// A UDP socket.
pub trait DatagramSocket: Send + Sync + 'static {
    /// Waits until a datagram may have arrived.
    ///
    /// # Errors
    /// The socket is broken.
    fn readable(&self) -> impl Future<Output = io::Result<()>> + Send;

    /// Receives datagrams that have arrived, and returns their number: as many as there are and as
    /// the network gives at once.
    ///
    /// # Errors
    /// `WouldBlock` if there is none.
    fn try_receive(&self, into: &mut ReceivedDatagrams) -> io::Result<usize>;

    /// Sends datagrams. Those that cannot be sent now are lost, as they may be on their way.
    fn try_send(&self, datagrams: &OutgoingDatagrams);
}

/// A TCP listener.
pub trait StreamListener: Send + Sync + 'static {
    /// Its connections.
    type Stream;

    /// The next connection (without Nagle's delay) and its sender.
    ///
    /// # Errors
    /// This connection failed; the next one may succeed.
    fn accept(&self) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;

    /// The address that it listens on.
    ///
    /// # Errors
    /// The socket is broken.
    fn local_addr(&self) -> io::Result<SocketAddr>;
}
