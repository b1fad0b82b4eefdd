//! Gives the name server turmoil's sockets instead of the kernel's. Must not know DNS.

use quorate_name_server::net::{
    DatagramSocket, NetworkStack, OutgoingDatagrams, ReceivedDatagrams, StreamListener,
};
use std::io;
use std::net::SocketAddr;
use turmoil::net::{TcpListener, TcpStream, UdpSocket};

/// The simulated network of the host that uses it.
#[derive(Debug, Clone, Copy, Default)]
pub struct WireNetwork;

/// A simulated UDP socket.
pub struct WireUdpSocket(UdpSocket);

/// A simulated TCP listener.
pub struct WireTcpListener(TcpListener);

impl NetworkStack for WireNetwork {
    type Datagrams = WireUdpSocket;
    type Listener = WireTcpListener;
    type Stream = TcpStream;

    async fn bind(
        &self,
        at: SocketAddr,
        _workers: usize,
    ) -> io::Result<(WireTcpListener, Vec<WireUdpSocket>)> {
        let listener = TcpListener::bind(at).await?;
        // One socket is enough: there is one thread, and no kernel to distribute clients over sockets.
        let socket = UdpSocket::bind(listener.local_addr()?).await?;
        Ok((WireTcpListener(listener), vec![WireUdpSocket(socket)]))
    }

    async fn connect(&self, to: SocketAddr) -> io::Result<TcpStream> {
        TcpStream::connect(to).await
    }
}

impl DatagramSocket for WireUdpSocket {
    async fn readable(&self) -> io::Result<()> {
        self.0.readable().await
    }

    fn try_receive(&self, batch: &mut ReceivedDatagrams) -> io::Result<usize> {
        batch.receive_one(|packet| self.0.try_recv_from(packet))
    }

    fn try_send(&self, datagrams: &OutgoingDatagrams) {
        for (bytes, to) in datagrams.iter() {
            let _ = self.0.try_send_to(bytes, to);
        }
    }
}

impl StreamListener for WireTcpListener {
    type Stream = TcpStream;

    async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        self.0.accept().await
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}
