//! A cache of encoded responses, so that most UDP queries need neither a parser nor a lookup.
//!
//! The responses belong to one immutable [`ServedZones`]. Memory is bounded, and queries for random names evict only
//! other negative responses.

use super::known::CachedResponse;
use super::plain::PlainQuery;
use super::{HEADER_BYTES, QUESTION_TAIL, ServedZones, Transport, respond};
use quorate_model::random::mix;
use std::net::SocketAddr;

/// The cache is set-associative: the hash of a question selects one of this many sets.
const SETS: usize = 1_024;

/// The slots per set. The first half holds responses with records of the requested type, the second half responses
/// without.
const WAYS: usize = 8;

/// The header of a query with one question, without ID and flags.
const HEADER: [u8; HEADER_BYTES] = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];

/// One task's cache of responses.
#[derive(Debug)]
pub struct ResponseCache {
    /// The source of the responses, with records in configuration order.
    zones: ServedZones,
    /// The hashes of the questions; 0 marks an empty slot.
    hashes: Vec<u64>,
    responses: Vec<CachedResponse>,
    evictions: usize,
    /// The current question in lowercase, as a query without ID, flags and EDNS.
    query: Vec<u8>,
}

impl Default for ResponseCache {
    fn default() -> Self {
        let empty = std::iter::repeat_with(CachedResponse::default);
        Self {
            zones: ServedZones::default(),
            hashes: vec![0; SETS * WAYS],
            responses: empty.take(SETS * WAYS).collect(),
            evictions: 0,
            query: HEADER.to_vec(),
        }
    }
}

impl ResponseCache {
    /// Appends the response to a UDP packet, identical to that of [`respond`]. Appends nothing if the protocol forbids
    /// a response.
    pub fn respond(
        &mut self,
        view: &ServedZones,
        packet: &[u8],
        from: SocketAddr,
        out: &mut Vec<u8>,
    ) {
        if let Some(query) = PlainQuery::parse(packet) {
            if !self.zones.is_unshuffled_view_of(view) {
                self.zones = view.unshuffled();
                self.hashes.fill(0);
            }
            let cached = self.find(&query, from);
            if cached.is_some_and(|cached| cached.write(&query, &view.order, out)) {
                return;
            }
        }
        out.extend(respond(view, packet, Transport::Udp, from).unwrap_or_default());
    }

    /// Returns the response to the query's question, caching it on a miss. `None` if the question is invalid.
    fn find(&mut self, query: &PlainQuery<'_>, from: SocketAddr) -> Option<&CachedResponse> {
        self.query.truncate(HEADER_BYTES);
        self.query.extend_from_slice(&query.head[HEADER_BYTES..]);
        let name_end = self.query.len() - QUESTION_TAIL;
        // Label lengths are smaller than any ASCII letter, so they are not affected.
        self.query[HEADER_BYTES..name_end].make_ascii_lowercase();
        let question = &self.query[HEADER_BYTES..];
        let hash = hash(question);
        let first = first_way(hash);
        let is_cached =
            |&at: &usize| self.hashes[at] == hash && self.responses[at].matches_question(question);
        let at = match (first..first + WAYS).find(is_cached) {
            Some(at) => at,
            None => self.insert_current(hash, from)?,
        };
        Some(&self.responses[at])
    }

    /// Caches hickory's response to the current question, and returns its slot.
    fn insert_current(&mut self, hash: u64, from: SocketAddr) -> Option<usize> {
        // Use TCP, because only TCP responses are never truncated.
        let message = respond(&self.zones, &self.query, Transport::Tcp, from)?;
        let response = CachedResponse::new(message, &self.query[HEADER_BYTES..])?;
        let half = WAYS / 2;
        let first = first_way(hash) + if response.is_positive { 0 } else { half };
        let free = (first..first + half).find(|&at| self.hashes[at] == 0);
        let at = free.unwrap_or_else(|| {
            self.evictions = self.evictions.wrapping_add(1);
            first + self.evictions % half
        });
        self.hashes[at] = hash;
        self.responses[at] = response;
        Some(at)
    }
}

/// Returns a hash that is never 0. It need not resist chosen names: lookups compare the whole question, and random
/// names evict only each other.
fn hash(question: &[u8]) -> u64 {
    let (words, rest) = question.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let words = words.iter().chain([&last]);
    words.fold(0, |hash, word| mix(hash ^ u64::from_le_bytes(*word))) | 1
}

/// Returns the first slot of the set for `hash`.
fn first_way(hash: u64) -> usize {
    (hash >> 32) as usize % SETS * WAYS
}

#[cfg(test)]
mod tests;
