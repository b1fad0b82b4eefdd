//! Receives or sends a batch of datagrams with one system call, which only Linux has.
//!
//! Uses nix's `recvmmsg`, which rustix does not have, and rustix's `sendmmsg`, because counting the results of nix's
//! `sendmmsg` would read uninitialised addresses.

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
    batch: &mut ReceivedDatagrams,
) -> io::Result<usize> {
    let socket = socket.as_raw_fd();
    if ipv6 {
        IPV6.with_borrow_mut(|headers| receive_with(socket, headers, batch))
    } else {
        IPV4.with_borrow_mut(|headers| receive_with(socket, headers, batch))
    }
}

pub(super) fn send(socket: &UdpSocket, datagrams: &OutgoingDatagrams) {
    let mut done = 0;
    while done < datagrams.ends.len() {
        match send_batch(socket, datagrams, done) {
            Ok(sent) => done += sent,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
            // Only the first datagram failed, for example because there is no route to its destination.
            Err(_) => done += 1,
        }
    }
}

thread_local! {
    /// The headers that the kernel fills in for received datagrams. They cannot move between threads.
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
    let ReceivedDatagrams {
        bytes,
        slot_size,
        metadata,
    } = into;
    metadata.clear();
    let mut slots = bytes.chunks_exact_mut(*slot_size);
    let mut buffers: [_; BATCH] = std::array::from_fn(|_| {
        let slot = slots.next().expect("there is room for a batch");
        [IoSliceMut::new(slot)]
    });
    let received = recvmmsg(socket, headers, &mut buffers, MsgFlags::empty(), None)?;
    metadata.extend(received.map(|datagram| {
        let from = datagram.address.expect("every datagram has a sender");
        let from: SocketAddr = from.into();
        (datagram.bytes, from)
    }));
    Ok(metadata.len())
}

/// Sends the datagrams from index `first` on. Returns the number sent, which is at least one.
fn send_batch(
    socket: &UdpSocket,
    datagrams: &OutgoingDatagrams,
    first: usize,
) -> io::Result<usize> {
    let remaining = || datagrams.iter().skip(first);
    let receivers: Vec<_> = remaining().map(|(_, to)| SocketAddrAny::from(to)).collect();
    let buffers: Vec<_> = remaining()
        .map(|(bytes, _)| [IoSlice::new(bytes)])
        .collect();
    let mut controls: [_; BATCH] = std::array::from_fn(|_| SendAncillaryBuffer::default());
    let parts = receivers.iter().zip(&buffers).zip(&mut controls);
    let mut messages: Vec<_> = parts
        .map(|((to, buffer), control)| MMsgHdr::new_with_addr(to, buffer, control))
        .collect();
    Ok(sendmmsg(socket, &mut messages, SendFlags::empty())?)
}
