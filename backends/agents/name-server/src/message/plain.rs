//! Recognises plain queries, whose responses can be cached: one question of class IN, no signature, and at most one
//! EDNS record whose options do not affect the response.
//!
//! hickory handles all other packets, valid or not, so it is always safe to treat a query as not plain.

use super::{HEADER_BYTES, QUESTION_TAIL};

/// The header bits that are set in a response, or for an opcode other than QUERY.
const RESPONSE_OR_OPCODE: u8 = 0xF8;

/// The longest name (RFC 1035, section 2.3.4).
const NAME_BYTES_MAX: usize = 255;

/// EDNS options whose content hickory checks: the server's identifier and the client's subnet.
const CHECKED_OPTIONS: [usize; 2] = [3, 8];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PlainQuery<'a> {
    /// The header and the question section.
    pub(super) head: &'a [u8],
    /// The largest UDP payload that the client accepts, if it uses EDNS.
    pub(super) payload: Option<u16>,
    /// Whether the client requests DNSSEC signatures (RFC 3225).
    pub(super) dnssec_ok: bool,
}

impl<'a> PlainQuery<'a> {
    /// Returns `None` if the packet is not a plain query.
    pub(super) fn parse(packet: &'a [u8]) -> Option<Self> {
        // ID, flags, and the counts of questions, answers, authorities and additional records.
        let [_, _, flags, _, 0, 1, 0, 0, 0, 0, 0, additionals, rest @ ..] = packet else {
            return None;
        };
        if flags & RESPONSE_OR_OPCODE != 0 {
            return None;
        }
        let question_len = name_len(rest)? + QUESTION_TAIL;
        let (question, rest) = rest.split_at_checked(question_len)?;
        let [.., 0, 1] = question else {
            return None;
        };
        let (payload, dnssec_ok) = match (additionals, rest) {
            (0, []) => (None, false),
            // The root, type OPT, payload, extended response code, version 0, flags, and then the
            // length and the options (RFC 6891, section 6.1.2).
            (1, [0, 0, 41, high, low, _, 0, flags, _, rest @ ..])
                if are_ignorable_options(rest) =>
            {
                (Some(u16::from_be_bytes([*high, *low])), flags & 0x80 != 0)
            }
            _ => return None,
        };
        let head = &packet[..HEADER_BYTES + question_len];
        Some(Self {
            head,
            payload,
            dnssec_ok,
        })
    }
}

/// Returns the length of the name at the start of `bytes`, or `None` if it is compressed or invalid.
fn name_len(bytes: &[u8]) -> Option<usize> {
    let mut at = 0;
    while at < NAME_BYTES_MAX {
        match bytes.get(at)? {
            0 => return Some(at + 1),
            label @ 1..=63 => at += 1 + usize::from(*label),
            _ => return None,
        }
    }
    None
}

/// Whether `options` is a length followed by exactly that many bytes of valid EDNS options that do not affect the
/// response, such as cookies.
fn are_ignorable_options(options: &[u8]) -> bool {
    let Some((length, mut options)) = split_u16(options) else {
        return false;
    };
    if options.len() != length {
        return false;
    }
    while let Some((code, rest)) = split_u16(options) {
        let tail = split_u16(rest).and_then(|(length, rest)| rest.get(length..));
        match tail {
            Some(tail) if !CHECKED_OPTIONS.contains(&code) => options = tail,
            _ => return false,
        }
    }
    options.is_empty()
}

fn split_u16(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (number, rest) = bytes.split_first_chunk()?;
    Some((usize::from(u16::from_be_bytes(*number)), rest))
}
