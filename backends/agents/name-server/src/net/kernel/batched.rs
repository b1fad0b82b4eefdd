//! Receives or sends a batch of datagrams with one system call, which only Linux has.
//!
//! Datagrams are received by nix's `recvmmsg`, which rustix lacks, and sent by rustix's `sendmmsg`:
//! to count the results of nix's own would read addresses that were never written.

use crate::net::datagrams::{BATCH, OutgoingDatagrams, ReceivedDatagrams};
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrIn, SockaddrIn6, SockaddrLike, recvmmsg};
use rustix::net::{MMsgHdr, SendAncillaryBuffer, SendFlags, SocketAddrAny, sendmmsg};
use std::cell::RefCell;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsRawFd as _, RawFd};

pub(super) fn receive(
    socket: &UdpSocket,
    ipv6: bool,
    into: &mut ReceivedDatagrams,
) -> io::Result<usize> {
    let socket = socket.as_raw_fd();
    if ipv6 {
        IPV6.with_borrow_mut(|headers| receive_with(socket, headers, into))
    } else {
        IPV4.with_borrow_mut(|headers| receive_with(socket, headers, into))
    }
}

pub(super) fn send(socket: &UdpSocket, datagrams: &OutgoingDatagrams) {
    let mut done = 0;
    while done < datagrams.ends.len() {
        match send_batch(socket, datagrams, done) {
            Ok(sent) => done += sent,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
            // Only the first has failed, for example because no route leads to its receiver.
            Err(_) => done += 1,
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

fn receive_with<S>(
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
fn send_batch(
    socket: &UdpSocket,
    datagrams: &OutgoingDatagrams,
    first: usize,
) -> io::Result<usize> {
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
