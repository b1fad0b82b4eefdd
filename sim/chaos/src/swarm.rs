//! A search for failures: runs with random faults, changes and variations of one manifest.
//!
//! A run has three phases. In the first, anything may fail, and only safety is checked. In the second, everything works
//! again except one failure domain that the cluster can survive losing, and clients must be served. In the third,
//! everything works, and the cluster must converge.
//!
//! There are nine kinds of worlds. The first has only the basic faults; if the cluster avoids degraded providers, half
//! of its runs have partial failures. In the second, every run has an operation, such as an upgrade or a move to new
//! machines, and faults target what it depends on. In the third, a few faults coincide at one moment of an operation.
//! In the fourth, workers fail while they are replaced, upgraded or rebooted and their data moves. In the fifth, node
//! procedures are interrupted between two changes. In the sixth, workers fail while a database on local volumes moves.
//! The seventh has safeguards, standbys and an operator who makes mistakes. In the eighth, workers fail while other
//! local volumes are copied. The ninth repeats the first three in a company account, with existing subnets and private
//! workers.
//!
//! Here, a *world* is a numbered variation of the manifest's cluster, and its number is the seed of its runs.
//! Everything is a function of the manifest and a [`SwarmSeed`]. This module uses no `SimWorld`, thread or file.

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

/// One in this many worlds starts empty, and its cluster is built under faults.
const EMPTY_WORLD_ONE_IN: u64 = 6;

/// Worlds with an operation in every run are numbered above this value, which no search reaches by counting.
const CHANGING_WORLDS: u64 = 1_000_000_000;

/// Worlds whose faults coincide at one moment of the operation are numbered above this value.
const MOMENT_WORLDS: u64 = 2_000_000_000;

/// Worlds whose faults target workers and their data are numbered above this value.
const STORAGE_WORLDS: u64 = 3_000_000_000;

/// Worlds whose faults interrupt procedures are numbered above this value.
const PROCEDURE_WORLDS: u64 = 4_000_000_000;

/// Worlds with a database on local volumes are numbered above this value.
const DATABASE_WORLDS: u64 = 5_000_000_000;

/// Worlds with an operator are numbered above this value.
const OPERATOR_WORLDS: u64 = 6_000_000_000;

/// Worlds in which local volumes are copied are numbered above this value.
const VOLUME_WORLDS: u64 = 7_000_000_000;

/// Worlds with existing subnets are numbered above this value. A number's offset from this value selects the kind of
/// faults and changes, as in worlds without existing subnets.
const SUBNET_WORLDS: u64 = 8_000_000_000;

/// A cluster that several runs share, before any faults. The same number always gives the same world.
#[derive(Debug, Clone)]
pub struct SwarmWorld {
    number: u64,
    /// The path by which scenarios refer to the manifest.
    manifest_path: String,
    topology: Topology,
    clients: Vec<Value>,
    /// The largest kind of failure domain whose loss the cluster survives.
    survived_domain: Option<Domain>,
    /// Whether the cluster exists when the first phase starts.
    is_built: bool,
    /// The manifests that runs in this world may apply, by name.
    next_manifests: BTreeMap<String, Manifest>,
}

fn has_existing_subnets(world: u64) -> bool {
    world > SUBNET_WORLDS
}

/// Returns the number of the corresponding world without existing subnets.
fn base_number(world: u64) -> u64 {
    world % SUBNET_WORLDS
}

/// Whether every run of the world with this number has an operation.
fn is_changing(world: u64) -> bool {
    base_number(world) > CHANGING_WORLDS
}

/// Whether the faults of each run coincide at one moment in this world.
fn has_moments(world: u64) -> bool {
    base_number(world) > MOMENT_WORLDS && base_number(world) <= STORAGE_WORLDS
}

/// Whether faults target workers and their data in this world.
fn targets_storage(world: u64) -> bool {
    base_number(world) > STORAGE_WORLDS && !targets_procedures(world) && !has_operator(world)
}

/// Whether faults interrupt node procedures in this world.
fn targets_procedures(world: u64) -> bool {
    base_number(world) > PROCEDURE_WORLDS && base_number(world) <= DATABASE_WORLDS
}

/// Whether data on local volumes moves in the world with this number.
fn moves_local_data(world: u64) -> bool {
    base_number(world) > DATABASE_WORLDS && !has_operator(world)
}

/// Whether an operator makes mistakes in the world with this number.
fn has_operator(world: u64) -> bool {
    base_number(world) > OPERATOR_WORLDS && base_number(world) <= VOLUME_WORLDS
}

impl SwarmWorld {
    /// Creates the world with this number from a valid manifest, which its scenarios refer to as `path`.
    ///
    /// # Errors
    /// If the mesh has fewer addresses than there are nodes.
    pub fn new(manifest: &Arc<Manifest>, path: &str, number: u64) -> Result<Self, MeshFull> {
        let inputs = TopologyInputs::default();
        let unvaried = || Topology::resolve(manifest, &inputs);
        let adapted = if base_number(number) > VOLUME_WORLDS {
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
        let topology = Topology::resolve(&varied, &inputs).or_else(|_| unvaried())?;
        let mut rng = Seed(number).stream("world", "swarm-start");
        let has_cluster = manifest.spec.kubernetes.is_some();
        let has_operation = is_changing(number);
        let is_built = rng.below(EMPTY_WORLD_ONE_IN) > 0 || !has_cluster || has_operation;
        let mut next_manifests = BTreeMap::new();
        if has_operation {
            next_manifests = operations::next_manifests(&topology.manifest, number);
        }
        if base_number(number) > MOMENT_WORLDS && !has_operator(number) {
            next_manifests.extend(routines::next_manifests(&topology.manifest));
        }
        if targets_procedures(number) {
            next_manifests.extend(procedures::next_manifests(&topology.manifest));
        }
        if has_operation && has_existing_subnets(number) {
            next_manifests.extend(existing_subnets::with_other_addresses(&topology.manifest));
        }
        next_manifests.retain(|_, next| data_fit::can_move_data(&topology.manifest, next));
        Ok(Self {
            number,
            manifest_path: path.to_owned(),
            clients: if is_built {
                clients(&topology.manifest)
            } else {
                Vec::new()
            },
            survived_domain: rest::survived_domain(&topology.manifest),
            next_manifests,
            topology,
            is_built,
        })
    }

    /// Returns the manifest that runs start with.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.topology.manifest
    }

    /// Returns all manifests that the world's scenarios refer to.
    #[must_use]
    pub fn manifests(&self) -> BTreeMap<String, Manifest> {
        let mut all = self.next_manifests.clone();
        all.insert(self.manifest_path.clone(), self.manifest().clone());
        all
    }

    /// Returns the scenario of a run in this world. It must be run with the world's number as its seed.
    #[must_use]
    pub fn scenario(&self, seed: &SwarmSeed) -> Scenario {
        let mut plan = SwarmPlan::draw(self, seed.faults);
        for variation in &seed.variations {
            plan.vary(self, *variation);
        }
        plan.scenario(self)
    }
}
