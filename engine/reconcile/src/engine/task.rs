//! What an engine is to do, and when it ends.

use crate::exec::RunLimits;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What an engine is to do.
#[derive(Debug, Clone)]
pub struct Task {
    /// The desired cluster.
    pub manifest: Arc<Manifest>,
    /// What to do, and when to end.
    pub mode: Mode,
    /// How long a prepared machine may stay unreachable before it is replaced. After half of this time it is
    /// restarted.
    pub repair_timeout: Span,
    /// Limits and retries. The engine sets the quorum rules in it itself, except `force`.
    pub limits: RunLimits,
    /// The seed for the jitter of retries.
    pub seed: Seed,
    /// The identity for a cluster that has none yet: random.
    pub uid: u64,
    /// Fingerprint of the plan that the user agreed to. If the first plan differs, the engine ends
    /// without a change.
    pub agreed: Option<u64>,
    /// None if state, accounts and manifest are right by construction, as in a scenario: then nothing
    /// waits for a person, and `protect` and `paused` have no effect.
    pub safeguards: Option<Safeguards>,
}

/// Guards against the slips of people, and what a person has said to pass them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Safeguards {
    /// How long a service announces the removal of machines before it begins.
    pub notice: Span,
    /// The code of a plan that a person has confirmed: see [`super::Removals::code`].
    pub confirmed: Option<u64>,
    /// Providers that have really lost all resources of the cluster.
    pub lost_providers: BTreeSet<String>,
}

/// What an engine does, and when it ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Make the cluster as desired, and end. Also end when several rounds have not helped.
    Apply,
    /// Keep the cluster as desired, and never end.
    Keep {
        /// The time between two observations while everything is as desired.
        interval: Span,
    },
    /// Delete the whole cluster.
    Destroy,
    /// Observe once, and change nothing: see [`Engine::observation`] and [`Engine::preview`].
    ///
    /// [`Engine::observation`]: super::Engine::observation
    /// [`Engine::preview`]: super::Engine::preview
    Observe,
}
