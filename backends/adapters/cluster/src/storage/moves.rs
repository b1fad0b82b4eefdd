//! Moves local volumes to another node with their pods. `quorate_node::MoveState` decides each action.

mod begin;
mod driver;
mod facts;
mod groups;
mod placement;
mod pods;
pub(super) mod record;
mod space;
mod transfer;

pub(super) use groups::MoveAnswers;
