//! Datagrams in buffers that are used again, so that none needs memory of its own.

use std::io;
use std::net::SocketAddr;

/// The most datagrams that are received or sent at once.
pub(super) const BATCH: usize = 32;

/// The datagrams that were received last.
#[derive(Debug)]
pub struct ReceivedDatagrams {
    /// Room for a batch.
    pub(super) bytes: Vec<u8>,
    /// The part of it that each datagram has.
    pub(super) room: usize,
    /// The length and the sender of each datagram.
    pub(super) heads: Vec<(usize, SocketAddr)>,
}

impl ReceivedDatagrams {
    /// Room for datagrams of up to `room` bytes. Longer ones are cut off.
    #[must_use]
    pub fn new(room: usize) -> Self {
        Self {
            bytes: vec![0; BATCH * room],
            room,
            heads: Vec::with_capacity(BATCH),
        }
    }

    /// The datagrams and their senders.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], SocketAddr)> {
        let places = self.bytes.chunks_exact(self.room).zip(&self.heads);
        places.map(|(place, &(length, from))| (&place[..length], from))
    }

    /// Receives one datagram, from a network that has no batches. `receive` returns its length and
    /// its sender.
    ///
    /// # Errors
    /// Those of `receive`.
    pub fn receive_one(
        &mut self,
        receive: impl FnOnce(&mut [u8]) -> io::Result<(usize, SocketAddr)>,
    ) -> io::Result<usize> {
        self.heads.clear();
        self.heads.push(receive(&mut self.bytes[..self.room])?);
        Ok(1)
    }
}

/// Datagrams to send.
#[derive(Debug, Default)]
pub struct OutgoingDatagrams {
    bytes: Vec<u8>,
    /// Where each datagram ends, and its receiver.
    pub(super) ends: Vec<(usize, SocketAddr)>,
}

impl OutgoingDatagrams {
    /// Removes all datagrams.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }

    /// Adds the datagram that `write` appends, and returns it. None if it appends nothing.
    pub fn add(&mut self, to: SocketAddr, write: impl FnOnce(&mut Vec<u8>)) -> Option<&[u8]> {
        let start = self.bytes.len();
        write(&mut self.bytes);
        let datagram = &self.bytes[start..];
        if datagram.is_empty() {
            return None;
        }
        self.ends.push((self.bytes.len(), to));
        Some(datagram)
    }

    /// The datagrams and their receivers.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], SocketAddr)> {
        let mut start = 0;
        self.ends.iter().map(move |&(end, to)| {
            let datagram = &self.bytes[start..end];
            start = end;
            (datagram, to)
        })
    }
}
