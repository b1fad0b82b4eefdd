//! Segmentation offload: splits the kernel's large packets into packets that fit the MTU.
//!
//! A TUN interface with offload puts a `virtio_net_hdr` (virtio specification 1.2, section 5.1.6) before each packet,
//! which says whether the packet still needs its checksum, or contains many segments. Segments are built in place: each
//! header overwrites the end of the previous payload, which has been used by then, so only headers are copied. This
//! module knows neither the interface nor encryption.

use tun_rs::{VIRTIO_NET_HDR_LEN, VirtioNetHdr, checksum};

/// `VIRTIO_NET_HDR_F_NEEDS_CSUM`: the checksum field holds the pseudo header's sum only.
pub(crate) const NEEDS_CHECKSUM: u8 = 1;
const GSO_NONE: u8 = 0;
pub(crate) const GSO_TCP4: u8 = 1;
pub(crate) const GSO_TCP6: u8 = 4;
const GSO_UDP: u8 = 5;
/// `VIRTIO_NET_HDR_GSO_ECN` may be combined with a TCP type.
const GSO_ECN: u8 = 0x80;
/// Bytes before each packet on an interface with offload.
pub const HEADER_BYTES: usize = VIRTIO_NET_HDR_LEN;

pub(crate) const PROTOCOL_TCP: u8 = 6;
pub(crate) const PROTOCOL_UDP: u8 = 17;
pub(crate) const TCP_FIN: u8 = 0x01;
pub(crate) const TCP_PSH: u8 = 0x08;
pub(crate) const TCP_ACK: u8 = 0x10;
const TCP_CWR: u8 = 0x80;
pub(crate) const TCP_FLAGS: usize = 13;
pub(crate) const TCP_CHECKSUM: usize = 16;
const UDP_CHECKSUM: usize = 6;
/// The size limit of a packet's headers: IPv4 with options, or IPv6 with a few extensions, and TCP with options.
const HEADERS_MAX: usize = 256;

/// A packet that contradicts its offload header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the packet's offload header does not fit the packet: {0}")]
pub struct MalformedPacket(&'static str);

/// The processing that the kernel has offloaded to the agent for one packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Offload {
    /// The packet is complete.
    None,
    /// Compute the checksum from `start` to the end, and store it `offset` bytes after `start`.
    Checksum {
        /// The offset of the transport header.
        start: usize,
        /// The offset of the checksum in that header.
        offset: usize,
    },
    /// Split the payload into segments, each with the headers.
    Segments {
        /// `PROTOCOL_TCP` or `PROTOCOL_UDP`.
        protocol: u8,
        /// The offset of the transport header.
        start: usize,
        /// Payload bytes of each segment but the last.
        size: usize,
    },
}

impl Offload {
    /// Parses the header before a packet, [`HEADER_BYTES`] long.
    ///
    /// # Errors
    /// If the header is too short, or needs a feature that the agent did not offer.
    pub fn read(header: &[u8]) -> Result<Self, MalformedPacket> {
        let header =
            VirtioNetHdr::decode(header).map_err(|_| MalformedPacket("the header is too short"))?;
        let start = usize::from(header.csum_start);
        let protocol = match header.gso_type & !GSO_ECN {
            GSO_NONE if header.flags & NEEDS_CHECKSUM == 0 => return Ok(Self::None),
            GSO_NONE => {
                let offset = usize::from(header.csum_offset);
                return Ok(Self::Checksum { start, offset });
            }
            GSO_TCP4 | GSO_TCP6 => PROTOCOL_TCP,
            GSO_UDP => PROTOCOL_UDP,
            _ => return Err(MalformedPacket("segments of an unknown protocol")),
        };
        let size = usize::from(header.gso_size);
        if size == 0 {
            return Err(MalformedPacket("segments without a size"));
        }
        Ok(Self::Segments {
            protocol,
            start,
            size,
        })
    }
}

/// Completes a packet, and passes the resulting packets to `emit`, in order. Overwrites the packet's bytes.
///
/// # Errors
/// If the packet contradicts its header. In that case `emit` is not called.
pub fn split(
    packet: &mut [u8],
    offload: Offload,
    mut emit: impl FnMut(&[u8]),
) -> Result<(), MalformedPacket> {
    match offload {
        Offload::None => emit(packet),
        Offload::Checksum { start, offset } => {
            finish_checksum(packet, start, offset)?;
            emit(packet);
        }
        Offload::Segments {
            protocol,
            start,
            size,
        } => {
            let segmenter = Segmenter::new(packet, protocol, start, size)?;
            for index in 0..segmenter.count {
                emit(segmenter.segment(packet, index));
            }
        }
    }
    Ok(())
}

fn finish_checksum(packet: &mut [u8], start: usize, offset: usize) -> Result<(), MalformedPacket> {
    let at = start + offset;
    if at + 2 > packet.len() {
        return Err(MalformedPacket("the checksum is after the end"));
    }
    // The field holds the pseudo header's sum, which is part of the checksum.
    let mut sum = !checksum(&packet[start..], 0);
    if sum == 0 && offset == UDP_CHECKSUM {
        // RFC 768: zero would mean "no checksum".
        sum = u16::MAX;
    }
    put_u16(packet, at, sum);
    Ok(())
}

/// Splits one packet. `start` and `size` are those of [`Offload::Segments`], and `end` is the length of the packet.
struct Segmenter {
    headers: [u8; HEADERS_MAX],
    headers_len: usize,
    protocol: u8,
    start: usize,
    size: usize,
    count: usize,
    end: usize,
}

impl Segmenter {
    fn new(
        packet: &[u8],
        protocol: u8,
        start: usize,
        size: usize,
    ) -> Result<Self, MalformedPacket> {
        let ip_header_min = match packet.first().map(|byte| byte >> 4) {
            Some(4) => 20,
            Some(6) => 40,
            _ => return Err(MalformedPacket("neither IPv4 nor IPv6")),
        };
        let transport_min = if protocol == PROTOCOL_TCP { 20 } else { 8 };
        if start < ip_header_min || packet.len() < start + transport_min {
            return Err(MalformedPacket("the headers are incomplete"));
        }
        // For forwarded packets, the header's `hdr_len` is the first segment's length, so it is not
        // used.
        let transport_len = match protocol {
            PROTOCOL_TCP => usize::from(packet[start + 12] >> 4) * 4,
            _ => transport_min,
        };
        let headers_len = start + transport_len;
        let fits = transport_len >= transport_min
            && headers_len < packet.len()
            && headers_len <= HEADERS_MAX
            && headers_len + size <= usize::from(u16::MAX);
        if !fits {
            return Err(MalformedPacket(
                "the length of headers or segments is invalid",
            ));
        }
        let mut headers = [0; HEADERS_MAX];
        headers[..headers_len].copy_from_slice(&packet[..headers_len]);
        Ok(Self {
            headers,
            headers_len,
            protocol,
            start,
            size,
            count: (packet.len() - headers_len).div_ceil(size),
            end: packet.len(),
        })
    }

    /// Writes the headers of one segment in front of its payload.
    fn segment<'a>(&self, packet: &'a mut [u8], index: usize) -> &'a [u8] {
        let from = index * self.size;
        let to = self.end.min(from + self.headers_len + self.size);
        let segment = &mut packet[from..to];
        segment[..self.headers_len].copy_from_slice(&self.headers[..self.headers_len]);
        let len = segment.len();
        let transport_len = (len - self.start) as u16;
        let addresses = if segment[0] >> 4 == 4 {
            let id = u16::from_be_bytes([segment[4], segment[5]]);
            put_u16(segment, 2, len as u16);
            put_u16(segment, 4, id.wrapping_add(index as u16));
            put_u16(segment, 10, 0);
            let sum = !checksum(&segment[..self.start], 0);
            put_u16(segment, 10, sum);
            12..20
        } else {
            put_u16(segment, 4, (len - 40) as u16);
            8..40
        };
        let field =
            self.start + self.update_transport(segment, index, transport_len, to == self.end);
        put_u16(segment, field, 0);
        let pseudo = pseudo_header(&segment[addresses], self.protocol, transport_len);
        let mut sum = !checksum(&segment[self.start..], pseudo);
        if sum == 0 && self.protocol == PROTOCOL_UDP {
            sum = u16::MAX;
        }
        put_u16(segment, field, sum);
        segment
    }

    /// Sets the fields that differ between segments in the transport header; returns the position
    /// of its checksum.
    fn update_transport(&self, segment: &mut [u8], index: usize, len: u16, is_last: bool) -> usize {
        let start = self.start;
        if self.protocol == PROTOCOL_UDP {
            put_u16(segment, start + 4, len);
            return UDP_CHECKSUM;
        }
        let field = start + 4..start + 8;
        let first: [u8; 4] = segment[field.clone()].try_into().expect("four bytes");
        let sequence = u32::from_be_bytes(first).wrapping_add((index * self.size) as u32);
        segment[field].copy_from_slice(&sequence.to_be_bytes());
        if index > 0 {
            // RFC 3168: the sender announces once that it reduced its window.
            segment[start + TCP_FLAGS] &= !TCP_CWR;
        }
        if !is_last {
            segment[start + TCP_FLAGS] &= !(TCP_FIN | TCP_PSH);
        }
        TCP_CHECKSUM
    }
}

/// Returns the sum over the pseudo header: source, destination, protocol and transport length.
pub(crate) fn pseudo_header(addresses: &[u8], protocol: u8, len: u16) -> u64 {
    let initial = u64::from(protocol) + u64::from(len);
    u64::from(checksum(addresses, initial))
}

pub(crate) fn put_u16(bytes: &mut [u8], at: usize, value: u16) {
    bytes[at..at + 2].copy_from_slice(&value.to_be_bytes());
}

#[cfg(test)]
pub(crate) mod tests;
