//! Receives or sends one datagram with each system call, on systems other than Linux.

use crate::net::datagrams::{OutgoingDatagrams, ReceivedDatagrams};
use std::io;
use std::net::UdpSocket;

pub(super) fn receive(
    socket: &UdpSocket,
    _ipv6: bool,
    batch: &mut ReceivedDatagrams,
) -> io::Result<usize> {
    batch.receive_one(|buffer| socket.recv_from(buffer))
}

pub(super) fn send(socket: &UdpSocket, datagrams: &OutgoingDatagrams) {
    for (datagram, receiver) in datagrams.iter() {
        // A client retries its query if the response is lost.
        drop(socket.send_to(datagram, receiver));
    }
}
