//! The procedure that moves data and traffic between an existing cluster and this one.
//!
//! The procedure's whole state is its journal and the traffic share (the percentage of new connections that go to the
//! new cluster), and all its actions go through a [`MigrationWorld`]. So real migrations and simulated rehearsals run
//! the same code. The procedure depends neither on a specific database nor on HAProxy.
//!
//! Reading order: `world`, `record` (the phases), `switchover` (their transitions), `data_set`, `shift`.

mod data_set;
mod record;
mod shift;
mod switchover;
mod world;

pub use data_set::DataSetCommands;
pub use record::{MigrationRecord, ShiftGoal, SwitchoverEntry, SwitchoverPhase, unfinished};
pub use world::{
    BalancerCall, BalancerResponses, DataCommand, MigrationError, MigrationResult, MigrationWorld,
};

use quorate_manifest::manifest::Migration;
use quorate_model::traffic::ClusterSide;

/// The goal that a user requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MigrationGoal {
    /// The new cluster gets this percentage of new connections. Its data sets become writable before its share rises.
    Share(u8),
    /// All data sets are writable on this side.
    Data(ClusterSide),
}

/// Reaches the goal, continuing from wherever an earlier process stopped. With `accept_changes`, an unfinished
/// switchover continues even if its commands have changed.
pub fn migrate(
    world: &mut dyn MigrationWorld,
    settings: &Migration,
    goal: MigrationGoal,
    accept_changes: bool,
) -> MigrationResult<()> {
    match goal {
        MigrationGoal::Share(0) => shift::roll_back(world, settings),
        MigrationGoal::Share(percent) => {
            let started = world.now();
            // An unfinished switchover may have paused writes, so it is resumed before any load balancer is called.
            switchover::resume(world, settings, ClusterSide::New, accept_changes)?;
            shift::shift(world, settings, percent, started)
        }
        MigrationGoal::Data(to) => {
            switchover::resume(world, settings, to, accept_changes)?;
            switchover::switch_all(world, settings, to, &|_| Ok(()))
        }
    }
}
