//! Packets for the TUN interface; consecutive TCP segments of one flow are joined.
//!
//! Generic receive offload, the counterpart of segmentation: the kernel gets consecutive segments
//! as one packet, in one system call. Payloads stay where they were decrypted; a *frame* is a list
//! of pieces. Segments are joined only if splitting them again gives the same segments, except for
//! the announced window and IPv4's identification.
//!
//! Transport checksums are not verified before joining: the authentication tag of WireGuard's encryption proves that
//! every byte is what the peer's kernel sent. Linux's own WireGuard marks checksums as correct for the same reason
//! (`drivers/net/wireguard/receive.c`). This module knows neither the interface nor peers.

use crate::offload::{
    GSO_TCP4, GSO_TCP6, HEADER_BYTES, NEEDS_CHECKSUM, PROTOCOL_TCP, TCP_ACK, TCP_CHECKSUM,
    TCP_FLAGS, TCP_PSH, pseudo_header, put_u16,
};
use std::ops::Range;
use tun_rs::{VirtioNetHdr, checksum};

/// The maximum number of pieces in a frame. With the default MTU of 1,420 bytes, 48 pieces fill the largest packet.
pub const FRAME_PIECES: usize = 64;
/// The number of most recent frames that are searched for a segment's flow.
const SEARCH_DEPTH: usize = 16;

/// The fields that decide whether a segment may follow another one.
#[derive(Clone, Copy)]
struct TcpSegment {
    ip_len: usize,
    headers_len: usize,
    payload_len: usize,
    sequence: u32,
    push: bool,
    /// Whether the segment can be joined. If not, it still keeps its position in its flow.
    is_joinable: bool,
}

struct PacketFrame {
    pieces: Vec<Range<usize>>,
    len: usize,
    /// The TCP flow of the frame. `None` if the packet was not parsed as a TCP segment.
    flow: Option<TcpFlow>,
}

#[derive(Clone, Copy)]
struct TcpFlow {
    first: TcpSegment,
    next_sequence: u32,
    /// Whether a short or pushed segment has ended the frame.
    closed: bool,
}

/// Packets in the order of writing. The memory is reused for the next batch.
pub struct PacketBatch {
    join: bool,
    bytes: Vec<u8>,
    len: usize,
    frames: Vec<PacketFrame>,
    /// The number of `frames` in use. The others are kept for their allocations.
    frame_count: usize,
}

impl PacketBatch {
    /// Creates an empty batch. `join` says whether the interface accepts joined segments.
    #[must_use]
    pub fn new(join: bool) -> Self {
        Self {
            join,
            bytes: Vec::new(),
            len: 0,
            frames: Vec::new(),
            frame_count: 0,
        }
    }

    /// Returns a buffer of at least `len` bytes for the next packet.
    pub(crate) fn next_buffer(&mut self, len: usize) -> &mut [u8] {
        let end = self.len + len;
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        &mut self.bytes[self.len..]
    }

    /// Adds the first `len` bytes of the buffer from [`Self::next_buffer`] to the batch as a packet.
    pub(crate) fn commit(&mut self, len: usize) {
        assert!(
            self.len + len <= self.bytes.len(),
            "the packet is in the buffer"
        );
        let range = self.len..self.len + len;
        self.len = range.end;
        let segment = self.join.then(|| parse_segment(&self.bytes[range.clone()]));
        let Some(segment) = segment.flatten() else {
            return self.start_frame(range, None);
        };
        let at = range.start;
        match self.frame_of(at, segment) {
            Some(index) if self.can_append(index, at, segment) => self.append(index, at, segment),
            Some(_) | None => {
                let flow = TcpFlow {
                    first: segment,
                    next_sequence: segment.sequence.wrapping_add(segment.payload_len as u32),
                    closed: segment.push || !segment.is_joinable,
                };
                self.start_frame(range, Some(flow));
            }
        }
    }

    fn start_frame(&mut self, range: Range<usize>, flow: Option<TcpFlow>) {
        if self.frame_count == self.frames.len() {
            self.frames.push(PacketFrame {
                pieces: Vec::with_capacity(FRAME_PIECES),
                len: 0,
                flow: None,
            });
        }
        let frame = &mut self.frames[self.frame_count];
        frame.pieces.clear();
        frame.len = range.len();
        frame.pieces.push(range);
        frame.flow = flow;
        self.frame_count += 1;
    }

    /// Returns the newest frame in the flow of the segment at offset `at`. Joining an older frame would reorder the
    /// flow.
    fn frame_of(&self, at: usize, segment: TcpSegment) -> Option<usize> {
        let oldest = self.frame_count.saturating_sub(SEARCH_DEPTH);
        let mut newest = (oldest..self.frame_count).rev();
        newest.find(|index| {
            let first = self.frames[*index].pieces[0].start;
            let is_tcp = self.frames[*index].flow.is_some();
            is_tcp && same_flow(&self.bytes[first..], &self.bytes[at..], segment.ip_len)
        })
    }

    fn can_append(&self, index: usize, at: usize, segment: TcpSegment) -> bool {
        let frame = &self.frames[index];
        let Some(flow) = frame.flow else {
            return false;
        };
        let first = frame.pieces[0].start;
        !flow.closed
            && segment.is_joinable
            && segment.sequence == flow.next_sequence
            && segment.headers_len == flow.first.headers_len
            && segment.payload_len <= flow.first.payload_len
            && frame.pieces.len() < FRAME_PIECES
            && frame.len + segment.payload_len <= usize::from(u16::MAX)
            && same_headers(&self.bytes[first..], &self.bytes[at..], segment)
    }

    fn append(&mut self, index: usize, at: usize, segment: TcpSegment) {
        let frame = &mut self.frames[index];
        let payload = at + segment.headers_len..at + segment.headers_len + segment.payload_len;
        frame.len += payload.len();
        frame.pieces.push(payload);
        let flow = frame.flow.as_mut().expect("appended to a flow");
        flow.next_sequence = segment.sequence.wrapping_add(segment.payload_len as u32);
        flow.closed = segment.push || segment.payload_len < flow.first.payload_len;
        if segment.push {
            let first = frame.pieces[0].start;
            self.bytes[first + flow.first.ip_len + TCP_FLAGS] |= TCP_PSH;
        }
    }

    /// The number of frames.
    #[must_use]
    pub fn frames(&self) -> usize {
        self.frame_count
    }

    /// A frame's interface header, and its pieces in order.
    ///
    /// # Panics
    /// If there is no such frame.
    pub fn frame(&mut self, index: usize) -> ([u8; HEADER_BYTES], impl Iterator<Item = &[u8]>) {
        assert!(
            index < self.frame_count,
            "frame {index} of {}",
            self.frame_count
        );
        let frame = &self.frames[index];
        let mut header = [0; HEADER_BYTES];
        if let Some(flow) = frame.flow.filter(|_| frame.pieces.len() > 1) {
            let first = &mut self.bytes[frame.pieces[0].clone()];
            let joined = join_headers(first, flow.first, frame.len);
            joined.encode(&mut header).expect("the header fits");
        }
        let bytes = &self.bytes;
        let pieces = self.frames[index].pieces.iter();
        (header, pieces.map(|piece| &bytes[piece.clone()]))
    }

    /// Empties the batch after writing.
    pub fn clear(&mut self) {
        self.len = 0;
        self.frame_count = 0;
    }
}

/// Turns the headers of the first segment into those of the joined packet.
fn join_headers(first: &mut [u8], segment: TcpSegment, len: usize) -> VirtioNetHdr {
    let TcpSegment {
        ip_len,
        headers_len,
        ..
    } = segment;
    let transport_len = (len - ip_len) as u16;
    let (gso_type, addresses) = if first[0] >> 4 == 4 {
        put_u16(first, 2, len as u16);
        put_u16(first, 10, 0);
        let sum = !checksum(&first[..ip_len], 0);
        put_u16(first, 10, sum);
        (GSO_TCP4, 12..20)
    } else {
        put_u16(first, 4, transport_len);
        (GSO_TCP6, 8..40)
    };
    let pseudo = pseudo_header(&first[addresses], PROTOCOL_TCP, transport_len);
    put_u16(first, ip_len + TCP_CHECKSUM, checksum(&[], pseudo));
    VirtioNetHdr {
        flags: NEEDS_CHECKSUM,
        gso_type,
        hdr_len: headers_len as u16,
        gso_size: segment.payload_len as u16,
        csum_start: ip_len as u16,
        csum_offset: TCP_CHECKSUM as u16,
    }
}

/// Parses a packet as a TCP segment without IP options, extension headers or fragmentation. The segment can be joined
/// if it has a payload, and no flags but ACK and PSH.
fn parse_segment(packet: &[u8]) -> Option<TcpSegment> {
    let version = packet.first()? >> 4;
    let (ip_len, len) = match version {
        4 if packet.len() >= 40 && packet[0] == 0x45 => {
            // A fragment has the More Fragments flag or a fragment offset.
            let fragment = packet[6] & 0x3f != 0 || packet[7] != 0;
            let len = usize::from(u16::from_be_bytes([packet[2], packet[3]]));
            (packet[9] == PROTOCOL_TCP && !fragment).then_some((20, len))?
        }
        6 if packet.len() >= 60 => {
            let len = usize::from(u16::from_be_bytes([packet[4], packet[5]]));
            (packet[6] == PROTOCOL_TCP).then_some((40, len + 40))?
        }
        _ => return None,
    };
    let transport = &packet[ip_len..];
    let headers_len = ip_len + usize::from(transport[12] >> 4) * 4;
    let flags = transport[TCP_FLAGS];
    if len != packet.len() || headers_len < ip_len + 20 || headers_len > len {
        return None;
    }
    Some(TcpSegment {
        ip_len,
        headers_len,
        payload_len: len - headers_len,
        sequence: u32::from_be_bytes(transport[4..8].try_into().expect("four bytes")),
        push: flags & TCP_PSH != 0,
        is_joinable: headers_len < len && flags & !TCP_PSH == TCP_ACK,
    })
}

/// Whether two packets have the same addresses and ports. `start` is the offset of the TCP header.
fn same_flow(a: &[u8], b: &[u8], start: usize) -> bool {
    let addresses = if start == 20 { 12..20 } else { 8..40 };
    let ports = start..start + 4;
    a[0] >> 4 == b[0] >> 4 && a[addresses.clone()] == b[addresses] && a[ports.clone()] == b[ports]
}

/// Whether the headers agree in all fields that the joined packet has only once.
fn same_headers(a: &[u8], b: &[u8], segment: TcpSegment) -> bool {
    let TcpSegment {
        ip_len,
        headers_len,
        ..
    } = segment;
    let network = if ip_len == 20 {
        // Type of service, fragment flags, time to live.
        a[1] == b[1] && a[6] == b[6] && a[8] == b[8]
    } else {
        // Traffic class and flow label, hop limit.
        a[..4] == b[..4] && a[7] == b[7]
    };
    // The acknowledgement number, and the options after the fixed header.
    let acknowledged = ip_len + 8..ip_len + 12;
    let options = ip_len + 20..headers_len;
    network && a[acknowledged.clone()] == b[acknowledged] && a[options.clone()] == b[options]
}

#[cfg(test)]
mod tests;
