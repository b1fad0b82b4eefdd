//! A search for failures: runs with random faults, changes and variations of one manifest.
//!
//! A run has three phases. First anything may fail, and only safety counts. Then all works again but one
//! failure domain that the cluster can do without, and clients have to be served. At last everything works,
//! and the cluster has to become as desired.
//!
//! There are nine kinds of worlds. In the second the cluster is in the middle of an operation in every run, such as an
//! upgrade or a move to new machines, and faults aim at what that needs. In the third few faults come together, at one
//! moment of an operation. In the fourth workers fail while they are replaced, upgraded or rebooted, and their data
//! move. In the fifth the procedures of nodes are interrupted between two of their changes. In the sixth workers fail
//! while a database on local volumes moves. The seventh has safeguards and standbys, and an operator who makes mistakes.
//! In the eighth workers fail while other local volumes are copied. The last one repeats the first three in a company's
//! account, with existing subnets and private workers.
//! If the cluster avoids degraded providers, half of the runs in the first kind have partial failures.
//!
//! All of it is a function of the manifest and a [`SwarmSeed`]. Knows no world, thread or file.

mod block;
mod corpus;
mod data_fit;
mod databases;
mod existing_subnets;
mod faults;
mod local_volumes;
mod mistakes;
mod moments;
mod operations;
mod partial_failures;
mod plan;
mod procedures;
mod rest;
mod routines;
mod seed;
mod storage;
#[cfg(test)]
mod tests;
mod topology;

pub use block::{RUNS_PER_BLOCK, SwarmBlock};
pub use corpus::SwarmCorpus;
pub use seed::{InvalidSwarmSeed, SwarmSeed};

use crate::scenario::Scenario;
use crate::suite::clients;
use plan::SwarmPlan;
use quorate_manifest::manifest::{Domain, Manifest};
use quorate_model::random::Seed;
use quorate_model::topology::{MeshFull, Topology, TopologyInputs};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One world in so many is empty: its cluster is built under faults.
const EMPTY_WORLDS: u64 = 6;

/// Worlds that change have the numbers above this one, which no search reaches by counting.
const CHANGING_WORLDS: u64 = 1_000_000_000;

/// Of these, the worlds whose faults come at one moment have the numbers above this one.
const MOMENT_WORLDS: u64 = 2_000_000_000;

/// The worlds whose faults aim at workers and their data have the numbers above this one.
const STORAGE_WORLDS: u64 = 3_000_000_000;

/// The worlds whose faults aim at procedures have the numbers above this one.
const PROCEDURE_WORLDS: u64 = 4_000_000_000;

/// The worlds with a database on local volumes have the numbers above this one.
const DATABASE_WORLDS: u64 = 5_000_000_000;

/// The worlds with an operator have the numbers above this one.
const OPERATOR_WORLDS: u64 = 6_000_000_000;

/// The worlds with local volumes that are copied have the numbers above this one.
const VOLUME_WORLDS: u64 = 7_000_000_000;

/// The worlds with existing subnets have the numbers above this one. The remainder gives their faults and changes.
const SUBNET_WORLDS: u64 = 8_000_000_000;

/// The cluster of a block of runs, before its faults. Equal numbers give equal worlds.
#[derive(Debug, Clone)]
pub struct SwarmWorld {
    number: u64,
    /// By which scenarios name the manifest.
    path: String,
    topology: Topology,
    clients: Vec<Value>,
    /// The largest domain of which it can lose any one.
    survives: Option<Domain>,
    /// The cluster exists when the first phase begins.
    is_built: bool,
    /// Manifests that its runs may apply, by name.
    next: BTreeMap<String, Manifest>,
}

/// Whether providers use existing subnets in the world with this number.
fn has_existing_subnets(world: u64) -> bool {
    world > SUBNET_WORLDS
}

/// The number of the world without existing subnets that is of the same kind.
fn plain(world: u64) -> u64 {
    world % SUBNET_WORLDS
}

/// Whether every run of the world with this number has an operation.
fn is_changing(world: u64) -> bool {
    plain(world) > CHANGING_WORLDS
}

/// Whether the faults of a run come at one moment in the world with this number.
fn has_moments(world: u64) -> bool {
    plain(world) > MOMENT_WORLDS && plain(world) <= STORAGE_WORLDS
}

/// Whether the faults of a run aim at workers and their data in the world with this number.
fn aims_at_storage(world: u64) -> bool {
    plain(world) > STORAGE_WORLDS && !aims_at_procedures(world) && !has_operator(world)
}

/// Whether procedures are interrupted in the world with this number.
fn aims_at_procedures(world: u64) -> bool {
    plain(world) > PROCEDURE_WORLDS && plain(world) <= DATABASE_WORLDS
}

/// Whether data on local volumes moves in the world with this number.
fn moves_local_data(world: u64) -> bool {
    plain(world) > DATABASE_WORLDS && !has_operator(world)
}

/// Whether an operator makes mistakes in the world with this number.
fn has_operator(world: u64) -> bool {
    plain(world) > OPERATOR_WORLDS && plain(world) <= VOLUME_WORLDS
}

impl SwarmWorld {
    /// The world with this number, of a valid manifest. Its scenarios name the manifest by `path`.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn new(manifest: &Arc<Manifest>, path: &str, number: u64) -> Result<Self, MeshFull> {
        let inputs = TopologyInputs::default();
        let own = || Topology::resolve(manifest, &inputs);
        let adapted = if plain(number) > VOLUME_WORLDS {
            local_volumes::with_local_volumes(manifest)
        } else if moves_local_data(number) {
            databases::with_local_database(manifest, number)
        } else if has_operator(number) {
            mistakes::with_standbys(manifest)
        } else if has_existing_subnets(number) {
            existing_subnets::with_existing_subnets(manifest, number)
        } else {
            Manifest::clone(manifest)
        };
        let varied = Arc::new(topology::varied(&adapted, number));
        let topology = Topology::resolve(&varied, &inputs).or_else(|_| own())?;
        let mut rng = Seed(number).stream("world", "swarm-start");
        let has_cluster = manifest.spec.kubernetes.is_some();
        let changes = is_changing(number);
        let is_built = rng.below(EMPTY_WORLDS) > 0 || !has_cluster || changes;
        let mut next = BTreeMap::new();
        if changes {
            next = operations::next_manifests(&topology.manifest, number);
        }
        if plain(number) > MOMENT_WORLDS && !has_operator(number) {
            next.extend(routines::next_manifests(&topology.manifest));
        }
        if aims_at_procedures(number) {
            next.extend(procedures::next_manifests(&topology.manifest));
        }
        if changes && has_existing_subnets(number) {
            next.extend(existing_subnets::with_other_addresses(&topology.manifest));
        }
        next.retain(|_, next| data_fit::can_follow(&topology.manifest, next));
        Ok(Self {
            number,
            path: path.to_owned(),
            clients: if is_built {
                clients(&topology.manifest)
            } else {
                Vec::new()
            },
            survives: rest::survived_domain(&topology.manifest),
            next,
            topology,
            is_built,
        })
    }

    /// Its manifest.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.topology.manifest
    }

    /// All manifests that its scenarios name.
    #[must_use]
    pub fn manifests(&self) -> BTreeMap<String, Manifest> {
        let mut all = self.next.clone();
        all.insert(self.path.clone(), self.manifest().clone());
        all
    }

    /// The scenario of a run in this world. To be run with the number of the world as its seed.
    #[must_use]
    pub fn scenario(&self, seed: &SwarmSeed) -> Scenario {
        let mut plan = SwarmPlan::draw(self, seed.faults);
        for variation in &seed.variations {
            plan.vary(self, *variation);
        }
        plan.scenario(self)
    }
}
