//! The task of an engine: what it does, and when it exits.

use crate::exec::RunLimits;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The configuration of an engine.
#[derive(Debug, Clone)]
pub struct Task {
    /// The desired cluster.
    pub manifest: Arc<Manifest>,
    /// What to do, and when to exit.
    pub mode: Mode,
    /// How long a prepared machine may stay unreachable before it is replaced. After half of this time, the machine is
    /// restarted.
    pub repair_timeout: Span,
    /// Limits and retries. The engine overwrites the quorum rules in these limits for each plan, except for `force`.
    pub limits: RunLimits,
    /// The seed for the jitter of retries.
    pub seed: Seed,
    /// A random identity, used if the cluster has none yet.
    pub uid: u64,
    /// The fingerprint of the plan that the user approved. If the first plan differs, the engine exits without changing
    /// anything.
    pub approved: Option<u64>,
    /// The guards against human error. `None` if the state, accounts and manifest are correct by construction, as in a
    /// scenario. Nothing then waits for a user, and `protect` and `paused` have no effect.
    pub safeguards: Option<Safeguards>,
}

/// Guards against human error, and the confirmations with which a user overrides them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Safeguards {
    /// The notice period: how long `quorate run` announces the removal of machines before it removes them.
    pub notice: Span,
    /// The code of a plan that a user has confirmed; see [`super::Removals::code`].
    pub confirmed: Option<u64>,
    /// Providers that a user has declared to have lost all the cluster's resources.
    pub lost_providers: BTreeSet<String>,
}

/// What an engine does, and when it exits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Bring the cluster to its desired state, and exit. Also exit when several rounds have not helped.
    Apply,
    /// Keep the cluster in its desired state, and never exit.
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
