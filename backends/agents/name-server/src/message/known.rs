//! An encoded answer that is used again: for another ID, other flags, EDNS and capital letters, and
//! with its addresses in a new order.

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

/// The length of what stands before a record's data if its owner is a compression pointer: owner,
/// type, class, TTL and length.
const RECORD_HEAD: usize = 12;

/// An answer.
#[derive(Debug, Default)]
pub(super) struct KnownAnswer {
    /// To a query in small letters, without ID, flags and EDNS.
    message: Vec<u8>,
    order: RecordOrder,
    /// Whether it has records of the requested type. There are only as many such answers as record
    /// sets, and names that lead to them.
    pub(super) is_positive: bool,
}

/// The order of an answer's records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum RecordOrder {
    /// Always the same.
    #[default]
    Fixed,
    /// The last `count` records have a new order each time. They are addresses of `size` bytes.
    Addresses { count: usize, size: usize },
    /// Records of different lengths have a new order each time, so hickory encodes each answer.
    Encoded,
}

impl KnownAnswer {
    /// `message`: hickory's answer to this question, in a query without ID, flags and EDNS. Its
    /// records have the order of the configuration. None if the question is not valid.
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

    /// Whether it answers this question, in small letters.
    pub(super) fn is_to(&self, question: &[u8]) -> bool {
        let answered = self.message.get(HEADER_BYTES..);
        answered.is_some_and(|answered| answered.starts_with(question))
    }

    /// Appends the answer to a query with its question. False if hickory has to encode it.
    pub(super) fn write(
        &self,
        query: &PlainQuery<'_>,
        order: &AnswerOrder,
        to: &mut Vec<u8>,
    ) -> bool {
        if self.order == RecordOrder::Encoded {
            return false;
        }
        let edns = query.payload.map(|_| edns_record(query.dnssec_ok));
        let whole = self.message.len() + edns.map_or(0, |edns| edns.len());
        let fits = whole <= usize::from(Transport::Udp.limit(query.payload));
        let (start, head) = (to.len(), query.head);
        let end = if fits { self.message.len() } else { head.len() };
        to.extend_from_slice(&self.message[..end]);
        let answer = &mut to[start..];
        if !fits {
            remove_records(answer);
        }
        answer[..2].copy_from_slice(&head[..2]);
        answer[2] |= head[2] & RECURSION_DESIRED;
        answer[3] |= head[3] & CHECKING_DISABLED;
        answer[HEADER_BYTES..head.len()].copy_from_slice(&head[HEADER_BYTES..]);
        // Every answer from a zone takes a random number, as in hickory's catalog: one seed gives
        // one sequence, whatever is remembered.
        if answer[2] & AUTHORITATIVE != 0 {
            let draw = order.draw();
            if let (true, RecordOrder::Addresses { count, size }) = (fits, self.order) {
                shuffle_addresses(answer, count, size, draw);
            }
        }
        if let Some(edns) = edns {
            // A message of this size has far fewer than 255 additional records.
            answer[HEADER_BYTES - 1] += 1;
            to.extend_from_slice(&edns);
        }
        true
    }
}

/// Marks an answer as truncated to its question.
fn remove_records(answer: &mut [u8]) {
    answer[2] |= TRUNCATED;
    // The counts of answers, authorities and additional records.
    answer[6..HEADER_BYTES].fill(0);
}

/// The EDNS record of an answer, as `response_edns` describes it.
fn edns_record(dnssec_ok: bool) -> [u8; 11] {
    let [high, low] = PAYLOAD_MAX.to_be_bytes();
    let flags = if dnssec_ok { 0x80 } else { 0 };
    [0, 0, 41, high, low, 0, 0, flags, 0, 0, 0]
}

fn shuffle_addresses(answer: &mut [u8], count: usize, size: usize, draw: u64) {
    let step = RECORD_HEAD + size;
    let first = answer.len() + RECORD_HEAD - count * step;
    shuffle(count, draw, |one, other| {
        for byte in first..first + size {
            answer.swap(byte + one * step, byte + other * step);
        }
    });
}

/// The order of an answer's records, and whether it has records of the requested type.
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

/// Whether a message ends with the data of these records, the last one first, at equal distances.
fn are_at_end<'a>(
    message: &[u8],
    records: impl Iterator<Item = &'a Record>,
    distance: usize,
) -> bool {
    let ends = (0..=message.len()).rev().step_by(distance);
    let mut places = records.zip(ends);
    places.all(|(record, end)| message[..end].ends_with(&address(record)))
}

/// The bytes of an address record; none of others.
fn address(record: &Record) -> Vec<u8> {
    match &record.data {
        RData::A(address) => address.0.octets().to_vec(),
        RData::AAAA(address) => address.0.octets().to_vec(),
        _ => Vec::new(),
    }
}
