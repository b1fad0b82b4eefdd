//! The events of all hosts in order, and the hash chain from which the trace hash comes.
//!
//! One thread runs all hosts one after the other, so the order depends only on the seed.

use quorate_manifest::time::Time;
use quorate_model::random::hash_name;
use quorate_world::kernel::HashChain;
use quorate_world::timeline::{TimelineNote, TimelineTrack};
use quorate_world::traffic::RequestError;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A finished request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WireRequest {
    pub(crate) population: usize,
    pub(crate) start: Time,
    pub(crate) end: Time,
    pub(crate) outcome: Result<(), RequestError>,
}

#[derive(Default)]
pub(crate) struct WireLogEntries {
    pub(crate) chain: HashChain,
    pub(crate) requests: Vec<WireRequest>,
    pub(crate) notes: Vec<TimelineNote>,
}

/// The log that all hosts of a run share.
#[derive(Clone, Default)]
pub(crate) struct WireLog(Arc<Mutex<WireLogEntries>>);

/// Returns the simulated time. Only code on a host may call this.
pub(crate) fn now() -> Time {
    let elapsed = turmoil::sim_elapsed().expect("it is called on hosts only");
    Time(elapsed.as_nanos() as u64)
}

impl WireLog {
    pub(crate) fn entries(&self) -> MutexGuard<'_, WireLogEntries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a line to the timeline.
    pub(crate) fn note(&self, at: Time, track: TimelineTrack, text: String) {
        let mut entries = self.entries();
        entries.chain.add(hash_name(&text), at.0);
        entries.notes.push(TimelineNote {
            at,
            track,
            text,
            event: None,
        });
    }

    /// Adds the bytes of a DNS message to the hash.
    pub(crate) fn hash_message(&self, at: Time, packet: &[u8]) {
        let mut entries = self.entries();
        for word in packet.chunks(8) {
            let mut bytes = [0; 8];
            bytes[..word.len()].copy_from_slice(word);
            entries.chain.add(u64::from_le_bytes(bytes), at.0);
        }
    }

    pub(crate) fn request(&self, request: WireRequest) {
        let mut entries = self.entries();
        let code = request.outcome.err().map_or(0, |cause| 1 + cause as u64);
        let event = (request.population as u64) << 8 | code;
        entries.chain.add(event, request.start.0);
        entries.chain.add(event, request.end.0);
        entries.requests.push(request);
    }
}
