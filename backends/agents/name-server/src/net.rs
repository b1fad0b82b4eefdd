//! The network of the name server: the kernel's, or a simulated one.
//!
//! Covers only the socket operations that the server needs. Time needs no trait, because a simulator makes tokio's
//! clock virtual.

mod datagrams;
mod kernel;

pub use datagrams::{OutgoingDatagrams, ReceivedDatagrams};
pub use kernel::{KernelNetwork, KernelUdpSocket};

use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncWrite};

/// Opens sockets.
pub trait NetworkStack: Clone + Send + Sync + 'static {
    /// The UDP socket type.
    type Datagrams: DatagramSocket;
    /// The TCP listener type.
    type Listener: StreamListener<Stream = Self::Stream>;
    /// The TCP connection type.
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    /// Binds one TCP listener and `workers` UDP sockets, which share the clients, to one address. Port 0 selects a free
    /// port, the same for all sockets.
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

    /// Receives the pending datagrams, up to the network's batch size, and returns their number.
    ///
    /// # Errors
    /// `WouldBlock` if there is none.
    fn try_receive(&self, batch: &mut ReceivedDatagrams) -> io::Result<usize>;

    /// Sends datagrams. Any that cannot be sent immediately are dropped, as the network might drop them too.
    fn try_send(&self, datagrams: &OutgoingDatagrams);
}

/// A TCP listener.
pub trait StreamListener: Send + Sync + 'static {
    /// The TCP connection type.
    type Stream;

    /// Accepts the next connection, with Nagle's algorithm disabled, and returns it with the peer's address.
    ///
    /// # Errors
    /// This connection failed; the next one may succeed.
    fn accept(&self) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;

    /// Returns the listening address.
    ///
    /// # Errors
    /// The socket is broken.
    fn local_addr(&self) -> io::Result<SocketAddr>;
}
