//! Reusable datagram buffers, which avoid an allocation per datagram.

use std::io;
use std::net::SocketAddr;

/// The maximum number of datagrams that are received or sent at once.
pub(super) const BATCH: usize = 32;

/// The most recently received batch of datagrams.
#[derive(Debug)]
pub struct ReceivedDatagrams {
    /// The buffer for a whole batch.
    pub(super) bytes: Vec<u8>,
    /// The size of each datagram's slot in `bytes`.
    pub(super) slot_size: usize,
    /// The length and the sender of each datagram.
    pub(super) metadata: Vec<(usize, SocketAddr)>,
}

impl ReceivedDatagrams {
    /// Allocates a buffer for datagrams of up to `slot_size` bytes. Longer ones are truncated.
    #[must_use]
    pub fn new(slot_size: usize) -> Self {
        Self {
            bytes: vec![0; BATCH * slot_size],
            slot_size,
            metadata: Vec::with_capacity(BATCH),
        }
    }

    /// The datagrams and their senders.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], SocketAddr)> {
        let slots = self.bytes.chunks_exact(self.slot_size).zip(&self.metadata);
        slots.map(|(slot, &(length, from))| (&slot[..length], from))
    }

    /// Receives one datagram, for networks without batching. `receive` returns the datagram's length and sender.
    ///
    /// # Errors
    /// Any error of `receive`.
    pub fn receive_one(
        &mut self,
        receive: impl FnOnce(&mut [u8]) -> io::Result<(usize, SocketAddr)>,
    ) -> io::Result<usize> {
        self.metadata.clear();
        self.metadata
            .push(receive(&mut self.bytes[..self.slot_size])?);
        Ok(1)
    }
}

/// Datagrams to send.
#[derive(Debug, Default)]
pub struct OutgoingDatagrams {
    bytes: Vec<u8>,
    /// The end offset and the destination of each datagram.
    pub(super) ends: Vec<(usize, SocketAddr)>,
}

impl OutgoingDatagrams {
    /// Removes all datagrams.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
    }

    /// Adds the datagram that `write` appends, and returns it. Returns `None` if `write` appends nothing.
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

    /// The datagrams and their destinations.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], SocketAddr)> {
        let mut start = 0;
        self.ends.iter().map(move |&(end, to)| {
            let datagram = &self.bytes[start..end];
            start = end;
            (datagram, to)
        })
    }
}
