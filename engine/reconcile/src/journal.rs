//! The journal: the only data that must survive a crash.
//!
//! A change is written here before it is made. [`JournalState`] is the result of applying all entries: a running engine
//! updates it entry by entry, and a restarted engine replays the whole journal. This module depends neither on how
//! entries are stored nor on what a plan does.

mod protection;
mod state;

pub use protection::Protection;
pub use state::{InvalidEntry, JournalState};

use quorate_model::call::{ApiError, ClusterCa, IdempotencyKey, Verb};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// One entry of the journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "entry", rename_all = "kebab-case")]
pub enum JournalEntry {
    /// The first entry: the identity of the cluster. Idempotency keys depend on it, so they differ
    /// between clusters of the same name. Until something is created, another entry may replace it
    /// with the identity of a cluster that is adopted.
    #[serde(rename = "founded")]
    Initialised {
        /// A random number.
        uid: u64,
    },
    /// A run starts. A run is one execution of a plan.
    RunStarted {
        /// The number of the run, from 1.
        run: u32,
        /// The fingerprint of the plan.
        plan: u64,
        /// The number of steps in the plan.
        steps: u32,
    },
    /// A machine got its mesh address, which it keeps forever.
    Allocated {
        /// The machine.
        machine: ResourceId,
        /// The address.
        address: Ipv4Addr,
    },
    /// A mesh peer is new, or its key or address has changed.
    #[serde(rename = "met")]
    PeerUpdated {
        /// The peer as it is now.
        peer: MeshPeer,
    },
    /// A mesh peer was removed.
    #[serde(rename = "parted")]
    PeerRemoved {
        /// The peer's machine.
        machine: ResourceId,
    },
    /// A user declared that a machine will never return. Plans no longer wait for it.
    Forgotten {
        /// The machine.
        machine: ResourceId,
        /// The reason that the user gave.
        reason: String,
        /// The time of the declaration, in milliseconds since the Unix epoch.
        at_ms: u64,
    },
    /// The cluster was destroyed completely.
    Destroyed,
    /// The cluster's CAs were observed for the first time, or have replaced the old ones everywhere. From now on,
    /// responses from machines that present other CAs are rejected.
    CaPinned {
        /// The pinned CAs.
        ca: ClusterCa,
    },
    /// The cluster has new CAs, and is going to use them. Until they are pinned, the cluster may present the old or the
    /// new ones.
    CaAnnounced {
        /// The new CAs.
        ca: ClusterCa,
    },
    /// A user declared that the cluster has new CAs. The next CAs that are observed get pinned.
    CaForgotten,
    /// The machines of an adopted cluster have recorded runs of the lost state. They now count as runs of this state.
    RunsAdopted {
        /// The number of the last adopted run.
        last: u32,
        /// A random number that makes later idempotency keys differ from those of the lost state.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key_salt: Option<u64>,
    },
    /// A user declared that the resources of a provider that no longer lists anything are gone.
    Vanished {
        /// The resources.
        resources: BTreeSet<ResourceId>,
    },
    /// The manifest has protected machines, or has lifted their protection.
    ProtectionChanged {
        /// What is protected now.
        protection: Protection,
    },
    /// The allowed removals have changed: some were confirmed, passed their notice period, finished or were reverted.
    RemovalsAllowed {
        /// All machines, etcd members and DNS records that plans may now remove.
        resources: BTreeSet<ResourceId>,
    },
    /// A mutating call is about to start.
    Started {
        /// The run.
        run: u32,
        /// The index of the step in the plan.
        step: u32,
        /// The resource.
        resource: ResourceId,
        /// What the call does.
        verb: Verb,
        /// The call's idempotency key.
        key: IdempotencyKey,
        /// The number of the attempt, from 1.
        attempt: u32,
    },
    /// A mutating call has returned.
    Finished {
        /// The run.
        run: u32,
        /// The index of the step in the plan.
        step: u32,
        /// The resource.
        resource: ResourceId,
        /// What the call does.
        verb: Verb,
        /// The call's result.
        outcome: Result<(), ApiError>,
    },
    /// An observation shows that a change with an unknown result has succeeded, or that an adopted cluster has the
    /// resource.
    #[serde(rename = "adopted")]
    Confirmed {
        /// The resource.
        resource: ResourceId,
        /// The change that has succeeded.
        verb: Verb,
    },
    /// A plan has finished.
    RunEnded {
        /// The run.
        run: u32,
        /// Steps that succeeded.
        done: u32,
        /// Steps that failed permanently.
        failed: u32,
        /// Steps that were not tried, because an earlier one failed or the run was cancelled.
        skipped: u32,
    },
}

impl JournalEntry {
    /// A short description for users, such as `finished create shop/cp/1`.
    #[must_use]
    pub fn title(&self) -> String {
        match self {
            Self::Initialised { .. } => "initialised".to_owned(),
            Self::RunStarted { run, .. } => format!("run {run} started"),
            Self::Allocated { machine, .. } => format!("allocated an address to {machine}"),
            Self::PeerUpdated { peer } => format!("updated peer {}", peer.machine),
            Self::PeerRemoved { machine } => format!("removed peer {machine}"),
            Self::Forgotten { machine, .. } => format!("forgot {machine}"),
            Self::Destroyed => "destroyed".to_owned(),
            Self::CaPinned { .. } => "pinned the certificate authorities".to_owned(),
            Self::CaAnnounced { .. } => "announced new certificate authorities".to_owned(),
            Self::CaForgotten => "forgot the certificate authorities".to_owned(),
            Self::RunsAdopted { last, .. } => format!("adopted {last} runs"),
            Self::Vanished { resources } => format!("{} resources vanished", resources.len()),
            Self::ProtectionChanged { .. } => "changed the protection".to_owned(),
            Self::RemovalsAllowed { resources } => format!("allowed {} removals", resources.len()),
            Self::Started { resource, verb, .. } => format!("started {verb} {resource}"),
            Self::Finished { resource, verb, .. } => format!("finished {verb} {resource}"),
            Self::Confirmed { resource, verb } => format!("confirmed {verb} {resource}"),
            Self::RunEnded { run, .. } => format!("run {run} ended"),
        }
    }
}

#[cfg(test)]
mod tests;
