//! The trace of a run: every event of the engine with its time, and the effects that followed.
//!
//! The engine is deterministic, so `replay` can pass the events to a new engine and compare its effects. Each line of
//! the trace has the event as JSON, a line of text for each effect, and a checksum of all lines so far, which covers
//! the complete data of the effects.

mod replay;

pub use replay::{ReplayDifference, ReplayResult, ReplayVerdict, replay};

use quorate_manifest::time::Time;
use quorate_model::call::{CallId, CallResult};
use quorate_model::random::hash_name;
use quorate_reconcile::seam::{Effect, Event};
use quorate_state::{MAX_TRACE_BYTES, TraceLine};
use serde::{Deserialize, Serialize};

/// The serialized form of an event in a trace.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(clippy::large_enum_variant, reason = "most values are responses")]
enum EventForm {
    Start,
    Answer { call: CallId, outcome: CallResult },
    Wake,
    Cancel,
}

impl From<&Event> for EventForm {
    fn from(event: &Event) -> Self {
        match event {
            Event::Start => Self::Start,
            Event::Response { call, outcome } => Self::Answer {
                call: *call,
                outcome: outcome.clone(),
            },
            Event::Wake => Self::Wake,
            Event::Cancel => Self::Cancel,
        }
    }
}

impl From<EventForm> for Event {
    fn from(form: EventForm) -> Self {
        match form {
            EventForm::Start => Self::Start,
            EventForm::Answer { call, outcome } => Self::Response { call, outcome },
            EventForm::Wake => Self::Wake,
            EventForm::Cancel => Self::Cancel,
        }
    }
}

/// Writes the trace of one run.
#[derive(Debug)]
pub(crate) struct TraceRecorder {
    run: u64,
    /// The number of the last line.
    seq: u64,
    /// The checksum of all lines so far.
    chain: u64,
    /// The total size of all lines so far.
    bytes: usize,
    buffered: Vec<TraceLine>,
}

impl TraceRecorder {
    pub(crate) fn new(run: u64) -> Self {
        Self {
            run,
            seq: 0,
            chain: initial_checksum(run),
            bytes: 0,
            buffered: Vec::new(),
        }
    }

    /// Buffers a line. Once the trace exceeds its size limit, the buffer is dropped and nothing more is recorded.
    pub(crate) fn record(&mut self, now: Time, event: &Event, effects: &[Effect]) {
        if self.bytes > MAX_TRACE_BYTES {
            return;
        }
        let event = to_json(&EventForm::from(event));
        self.seq += 1;
        self.chain = next_checksum(self.chain, now, &event, effects);
        let line = TraceLine {
            run: self.run,
            seq: self.seq,
            at: now.0,
            event,
            effects: effect_lines(effects).join("\n"),
            chain: format!("{:016x}", self.chain),
        };
        self.bytes += line.bytes();
        self.buffered.push(line);
        if self.bytes > MAX_TRACE_BYTES {
            self.buffered = Vec::new();
        }
    }

    /// The lines that have not been written yet.
    pub(crate) fn buffered(&self) -> &[TraceLine] {
        &self.buffered
    }

    /// Discards the buffered lines after they have been written.
    pub(crate) fn mark_written(&mut self) {
        self.buffered.clear();
    }
}

fn initial_checksum(run: u64) -> u64 {
    hash_name(&format!("run {run}"))
}

/// The checksum of a line and of all lines before it.
fn next_checksum(previous: u64, now: Time, event: &str, effects: &[Effect]) -> u64 {
    let mut line = format!("{previous:016x} {} {event}", now.0);
    for effect in effects {
        line.push('\n');
        line.push_str(&full_effect(effect));
    }
    hash_name(&line)
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("events and effects are plain data")
}

/// An effect with all its data, for the checksum.
fn full_effect(effect: &Effect) -> String {
    match effect {
        Effect::Call { call, .. } => format!("{} {}", effect_line(effect), to_json(&**call)),
        Effect::Record(_) | Effect::WakeAt(_) | Effect::Notify(_) | Effect::Done(_) => {
            effect_line(effect)
        }
    }
}

/// Renders an effect as one human-readable line. Traces store this text, so its wording must not change.
fn effect_line(effect: &Effect) -> String {
    match effect {
        Effect::Record(entry) => format!("record {}", to_json(entry)),
        Effect::Call { id, call, deadline } => format!(
            "call {} {} {} on {} with key {} until {}",
            id.0, call.verb, call.target, call.adapter, call.key, deadline.0
        ),
        Effect::WakeAt(at) => format!("wake at {}", at.0),
        Effect::Notify(notice) => format!("say {}", to_json(notice)),
        Effect::Done(ending) => format!("done {}", to_json(ending)),
    }
}

fn effect_lines(effects: &[Effect]) -> Vec<String> {
    effects.iter().map(effect_line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::{ApiError, ErrorClass};

    #[test]
    fn trace_ends_at_its_limit() {
        let error = ApiError::new(ErrorClass::Retryable, "x".repeat(MAX_TRACE_BYTES / 4));
        let event = Event::Response {
            call: CallId(1),
            outcome: Err(error),
        };
        let mut recorder = TraceRecorder::new(1);
        for waiting in [1, 2, 3, 0, 0] {
            recorder.record(Time(1), &event, &[]);
            assert_eq!(recorder.buffered().len(), waiting);
        }
    }
}
