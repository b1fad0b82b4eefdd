//! A cached, encoded response. It is adapted to each query's ID, flags, EDNS and letter case, and its addresses are
//! shuffled.

use super::plain::PlainQuery;
use super::{HEADER_BYTES, PAYLOAD_MAX, Transport};
use crate::answer::{AnswerOrder, shuffle};
use hickory_proto::op::Message;
use hickory_proto::rr::{RData, Record, RecordType};

/// Flags in the third byte of a header.
const AUTHORITATIVE: u8 = 4;
const TRUNCATED: u8 = 2;
const RECURSION_DESIRED: u8 = 1;

/// A flag in the fourth byte of a header.
const CHECKING_DISABLED: u8 = 16;

/// The number of bytes before a record's data (owner, type, class, TTL and length), if the owner is a compression
/// pointer.
const RECORD_HEAD: usize = 12;

#[derive(Debug, Default)]
pub(super) struct CachedResponse {
    /// The response to a lowercase query without ID, flags and EDNS.
    message: Vec<u8>,
    order: RecordOrder,
    /// Whether the response has records of the requested type. The number of such responses is bounded by the record
    /// sets and the names that lead to them.
    pub(super) is_positive: bool,
}

/// The order of a response's records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum RecordOrder {
    #[default]
    Fixed,
    /// The last `count` records are shuffled for each response. They are addresses of `size` bytes.
    Addresses { count: usize, size: usize },
    /// Records of different lengths must be shuffled, so hickory encodes each response.
    Encoded,
}

impl CachedResponse {
    /// `message` is hickory's response to `question` in a query without ID, flags and EDNS, with its records in
    /// configuration order. Returns `None` if the question is invalid.
    pub(super) fn new(mut message: Vec<u8>, question: &[u8]) -> Option<Self> {
        if !message.get(HEADER_BYTES..)?.starts_with(question) {
            return None;
        }
        let (mut order, is_positive) = record_order(&message);
        if message.len() > usize::from(PAYLOAD_MAX) {
            message.truncate(HEADER_BYTES + question.len());
            message.shrink_to_fit();
            remove_records(&mut message);
            order = RecordOrder::Fixed;
        }
        Some(Self {
            message,
            order,
            is_positive,
        })
    }

    /// Whether this is the response to `question`, which must be lowercase.
    pub(super) fn matches_question(&self, question: &[u8]) -> bool {
        let body = self.message.get(HEADER_BYTES..);
        body.is_some_and(|body| body.starts_with(question))
    }

    /// Appends the response to `query`, whose question must match. Returns false if hickory has to encode it.
    pub(super) fn write(
        &self,
        query: &PlainQuery<'_>,
        order: &AnswerOrder,
        out: &mut Vec<u8>,
    ) -> bool {
        if self.order == RecordOrder::Encoded {
            return false;
        }
        let edns = query.payload.map(|_| edns_record(query.dnssec_ok));
        let full_len = self.message.len() + edns.map_or(0, |edns| edns.len());
        let fits = full_len <= usize::from(Transport::Udp.limit(query.payload));
        let (start, head) = (out.len(), query.head);
        let end = if fits { self.message.len() } else { head.len() };
        out.extend_from_slice(&self.message[..end]);
        let response = &mut out[start..];
        if !fits {
            remove_records(response);
        }
        response[..2].copy_from_slice(&head[..2]);
        response[2] |= head[2] & RECURSION_DESIRED;
        response[3] |= head[3] & CHECKING_DISABLED;
        response[HEADER_BYTES..head.len()].copy_from_slice(&head[HEADER_BYTES..]);
        // Every authoritative response draws a random number, as in hickory's catalog, so that a seed gives the same
        // sequence regardless of what is cached.
        if response[2] & AUTHORITATIVE != 0 {
            let draw = order.draw();
            if let (true, RecordOrder::Addresses { count, size }) = (fits, self.order) {
                shuffle_addresses(response, count, size, draw);
            }
        }
        if let Some(edns) = edns {
            // A message of this size has far fewer than 255 additional records.
            response[HEADER_BYTES - 1] += 1;
            out.extend_from_slice(&edns);
        }
        true
    }
}

/// Sets the truncation flag and zeroes the record counts.
fn remove_records(response: &mut [u8]) {
    response[2] |= TRUNCATED;
    // The counts of the answer, authority and additional sections.
    response[6..HEADER_BYTES].fill(0);
}

/// The encoded EDNS record of a response. Must match `response_edns`.
fn edns_record(dnssec_ok: bool) -> [u8; 11] {
    let [high, low] = PAYLOAD_MAX.to_be_bytes();
    let flags = if dnssec_ok { 0x80 } else { 0 };
    [0, 0, 41, high, low, 0, 0, flags, 0, 0, 0]
}

fn shuffle_addresses(response: &mut [u8], count: usize, size: usize, seed: u64) {
    let step = RECORD_HEAD + size;
    let first = response.len() + RECORD_HEAD - count * step;
    shuffle(count, seed, |one, other| {
        for byte in first..first + size {
            response.swap(byte + one * step, byte + other * step);
        }
    });
}

/// Returns the order of a response's records, and whether it has records of the requested type.
fn record_order(message: &[u8]) -> (RecordOrder, bool) {
    if message[6..8] == [0, 0] {
        return (RecordOrder::Fixed, false);
    }
    let Ok(parsed) = Message::from_vec(message) else {
        return (RecordOrder::Encoded, false);
    };
    let ([query], Some(last)) = (&parsed.queries[..], parsed.answers.last()) else {
        return (RecordOrder::Encoded, false);
    };
    let kind = last.record_type();
    let set = parsed.answers.iter().rev();
    let set = set.take_while(|record| record.record_type() == kind);
    let (count, size) = (set.clone().count(), address(last).len());
    let order = if parsed.additionals.len() > 1 {
        RecordOrder::Encoded
    } else if count == 1 || kind == RecordType::CNAME {
        RecordOrder::Fixed
    } else if size > 0 && are_at_end(message, set, RECORD_HEAD + size) {
        RecordOrder::Addresses { count, size }
    } else {
        RecordOrder::Encoded
    };
    (order, query.query_type == kind)
}

/// Whether `message` ends with the data of `records` (given last to first), spaced `distance` bytes apart.
fn are_at_end<'a>(
    message: &[u8],
    records: impl Iterator<Item = &'a Record>,
    distance: usize,
) -> bool {
    let ends = (0..=message.len()).rev().step_by(distance);
    let mut positions = records.zip(ends);
    positions.all(|(record, end)| message[..end].ends_with(&address(record)))
}

/// Returns the address bytes of an A or AAAA record. Empty for other types.
fn address(record: &Record) -> Vec<u8> {
    match &record.data {
        RData::A(address) => address.0.octets().to_vec(),
        RData::AAAA(address) => address.0.octets().to_vec(),
        _ => Vec::new(),
    }
}
