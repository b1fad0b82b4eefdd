//! Datagrams to send, arranged so that consecutive datagrams to one endpoint need only one system call.
//!
//! UDP segmentation offload takes one buffer and a segment size; only the last datagram may be shorter. So datagrams
//! are written one after another, and a *train* is the longest run that this rule allows. This module knows neither
//! sockets nor what datagrams contain.

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;

/// The maximum number of datagrams in a train: `UDP_MAX_SEGMENTS` of Linux before 6.9, which raised it to 128.
const TRAIN_DATAGRAMS: usize = 64;
/// The maximum size of a train in bytes: the largest UDP payload over IPv4 (65,535 − 20 − 8).
const TRAIN_BYTES: usize = 65_507;

/// The addresses of a path to a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerEndpoint {
    /// The peer's address and port.
    pub remote: SocketAddr,
    /// The local address that the peer last sent to. On a host with several addresses, responses use the same address.
    pub local: Option<IpAddr>,
}

impl From<SocketAddr> for PeerEndpoint {
    fn from(remote: SocketAddr) -> Self {
        let local = None;
        Self { remote, local }
    }
}

struct DatagramTrain {
    to: PeerEndpoint,
    bytes: Range<usize>,
    /// The size of each datagram except the last, which may be shorter.
    stride: usize,
    count: usize,
}

impl DatagramTrain {
    fn can_append(&self, to: PeerEndpoint, len: usize) -> bool {
        let full_segments = self.bytes.len() == self.stride * self.count;
        self.to == to
            && full_segments
            && len <= self.stride
            && self.count < TRAIN_DATAGRAMS
            && self.bytes.len() + len <= TRAIN_BYTES
    }
}

/// Datagrams in the order of sending. The memory is reused for the next batch.
#[derive(Default)]
pub struct DatagramBatch {
    bytes: Vec<u8>,
    len: usize,
    trains: Vec<DatagramTrain>,
}

impl DatagramBatch {
    /// Returns a buffer of at least `len` bytes for the next datagram.
    pub(crate) fn next_buffer(&mut self, len: usize) -> &mut [u8] {
        let end = self.len + len;
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        &mut self.bytes[self.len..]
    }

    /// Adds the first `len` bytes of the buffer from [`Self::next_buffer`] to the batch as a datagram.
    pub(crate) fn commit(&mut self, to: PeerEndpoint, len: usize) {
        assert!(
            self.len + len <= self.bytes.len(),
            "the datagram is in the buffer"
        );
        let bytes = self.len..self.len + len;
        self.len = bytes.end;
        match self
            .trains
            .last_mut()
            .filter(|train| train.can_append(to, len))
        {
            Some(train) => {
                train.bytes.end = bytes.end;
                train.count += 1;
            }
            None => self.trains.push(DatagramTrain {
                to,
                bytes,
                stride: len,
                count: 1,
            }),
        }
    }

    pub(crate) fn push(&mut self, to: PeerEndpoint, datagram: &[u8]) {
        self.next_buffer(datagram.len())[..datagram.len()].copy_from_slice(datagram);
        self.commit(to, datagram.len());
    }

    /// The number of bytes to send.
    #[must_use]
    pub fn pending_bytes(&self) -> usize {
        self.len
    }

    /// The trains: endpoint, bytes, and the size of each datagram except the last, which may be
    /// shorter.
    pub fn trains(&self) -> impl Iterator<Item = (PeerEndpoint, &[u8], usize)> {
        let parts = |train: &DatagramTrain| (train.to, train.bytes.clone(), train.stride);
        let trains = self.trains.iter().map(parts);
        trains.map(|(to, bytes, segment)| (to, &self.bytes[bytes], segment))
    }

    /// Empties the batch after sending.
    pub fn clear(&mut self) {
        self.len = 0;
        self.trains.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(port: u16) -> PeerEndpoint {
        SocketAddr::from(([192, 0, 2, 1], port)).into()
    }

    fn shape(sizes: &[(u16, usize)]) -> Vec<(u16, usize, usize)> {
        let mut out = DatagramBatch::default();
        for (port, len) in sizes {
            out.push(endpoint(*port), &vec![7; *len]);
        }
        let trains = out.trains();
        let shape = trains.map(|(to, bytes, segment)| (to.remote.port(), bytes.len(), segment));
        shape.collect()
    }

    #[test]
    fn datagrams_to_one_endpoint_share_a_train() {
        type Sizes = &'static [(u16, usize)];
        type Trains = &'static [(u16, usize, usize)];
        let cases: &[(Sizes, Trains)] = &[
            (&[], &[]),
            (&[(1, 9)], &[(1, 9, 9)]),
            (&[(1, 9), (1, 9)], &[(1, 18, 9)]),
            // A shorter datagram ends the train.
            (&[(1, 9), (1, 5), (1, 5)], &[(1, 14, 9), (1, 5, 5)]),
            // A longer datagram starts a new train.
            (&[(1, 5), (1, 9)], &[(1, 5, 5), (1, 9, 9)]),
            (
                &[(1, 9), (2, 9), (1, 9)],
                &[(1, 9, 9), (2, 9, 9), (1, 9, 9)],
            ),
        ];
        for (sizes, expected) in cases {
            assert_eq!(shape(sizes), *expected, "{sizes:?}");
        }
    }

    #[test]
    fn train_ends_at_the_kernels_limits() {
        assert_eq!(shape(&[(1, 32); 65]), [(1, 64 * 32, 32), (1, 32, 32)]);
        let long = shape(&[(1, 1452); 46]);
        assert_eq!(long, [(1, 45 * 1452, 1452), (1, 1452, 1452)]);
    }

    #[test]
    fn another_local_address_starts_a_new_train() {
        let mut out = DatagramBatch::default();
        out.push(endpoint(1), &[1; 8]);
        let local = Some(IpAddr::from([192, 0, 2, 9]));
        out.push(
            PeerEndpoint {
                local,
                ..endpoint(1)
            },
            &[2; 8],
        );
        let bytes: Vec<_> = out.trains().map(|(_, bytes, _)| bytes.to_vec()).collect();
        assert_eq!(bytes, [[1; 8], [2; 8]]);
        out.clear();
        assert_eq!((out.pending_bytes(), out.trains().count()), (0, 0));
    }
}
