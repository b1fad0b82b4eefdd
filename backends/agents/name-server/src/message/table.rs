//! Remembers encoded answers, so that most queries over UDP need neither a parser nor a lookup.
//!
//! The answers belong to one [`ServedZones`], which never change. Memory is bounded, and queries
//! for random names replace only the answers to other names without records.

use super::known::KnownAnswer;
use super::plain::PlainQuery;
use super::{HEADER_BYTES, QUESTION_TAIL, ServedZones, Transport, respond};
use quorate_model::random::mix;
use std::net::SocketAddr;

/// The hash of a question chooses one of these sets.
const SETS: usize = 1_024;

/// The answers that a set holds: the first half have records of the requested type, the others have
/// none.
const WAYS: usize = 8;

/// The header of a query with one question, without ID and flags.
const HEADER: [u8; HEADER_BYTES] = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];

/// The answers that one task remembers.
#[derive(Debug)]
pub struct AnswerTable {
    /// Where its answers come from, with records in the order of the configuration.
    zones: ServedZones,
    /// Hashes of the questions; 0 where there is no answer.
    hashes: Vec<u64>,
    answers: Vec<KnownAnswer>,
    /// The number of answers that were replaced.
    replaced: usize,
    /// The present question, in small letters, in a query without ID, flags and EDNS.
    query: Vec<u8>,
}

impl Default for AnswerTable {
    fn default() -> Self {
        let answers = std::iter::repeat_with(KnownAnswer::default);
        Self {
            zones: ServedZones::default(),
            hashes: vec![0; SETS * WAYS],
            answers: answers.take(SETS * WAYS).collect(),
            replaced: 0,
            query: HEADER.to_vec(),
        }
    }
}

impl AnswerTable {
    /// Appends the answer to a packet over UDP, the same as [`respond`] gives. Nothing where the
    /// protocol demands silence.
    pub fn respond(
        &mut self,
        view: &ServedZones,
        packet: &[u8],
        from: SocketAddr,
        to: &mut Vec<u8>,
    ) {
        if let Some(query) = PlainQuery::parse(packet) {
            if !self.zones.is_in_order_of(view) {
                self.zones = view.in_order();
                self.hashes.fill(0);
            }
            let known = self.find(&query, from);
            if known.is_some_and(|known| known.write(&query, &view.order, to)) {
                return;
            }
        }
        to.extend(respond(view, packet, Transport::Udp, from).unwrap_or_default());
    }

    /// The answer to a question. None if it is not valid.
    fn find(&mut self, query: &PlainQuery<'_>, from: SocketAddr) -> Option<&KnownAnswer> {
        self.query.truncate(HEADER_BYTES);
        self.query.extend_from_slice(&query.head[HEADER_BYTES..]);
        let name_end = self.query.len() - QUESTION_TAIL;
        // The lengths of labels are smaller than any letter.
        self.query[HEADER_BYTES..name_end].make_ascii_lowercase();
        let question = &self.query[HEADER_BYTES..];
        let hash = hash(question);
        let first = first_way(hash);
        let is_known = |&at: &usize| self.hashes[at] == hash && self.answers[at].is_to(question);
        let at = match (first..first + WAYS).find(is_known) {
            Some(at) => at,
            None => self.learn(hash, from)?,
        };
        Some(&self.answers[at])
    }

    /// Remembers hickory's answer to the present question, and returns its place.
    fn learn(&mut self, hash: u64, from: SocketAddr) -> Option<usize> {
        // Only over TCP are answers complete, whatever their length.
        let message = respond(&self.zones, &self.query, Transport::Tcp, from)?;
        let answer = KnownAnswer::new(message, &self.query[HEADER_BYTES..])?;
        let half = WAYS / 2;
        let first = first_way(hash) + if answer.is_positive { 0 } else { half };
        let free = (first..first + half).find(|&at| self.hashes[at] == 0);
        let at = free.unwrap_or_else(|| {
            self.replaced = self.replaced.wrapping_add(1);
            first + self.replaced % half
        });
        self.hashes[at] = hash;
        self.answers[at] = answer;
        Some(at)
    }
}

/// A hash that is never 0. It need not be safe against chosen names: answers are compared with the
/// whole question, and random names replace only each other.
fn hash(question: &[u8]) -> u64 {
    let (words, rest) = question.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let words = words.iter().chain([&last]);
    words.fold(0, |hash, word| mix(hash ^ u64::from_le_bytes(*word))) | 1
}

/// The first place of the set for a hash.
fn first_way(hash: u64) -> usize {
    (hash >> 32) as usize % SETS * WAYS
}

#[cfg(test)]
mod tests;
