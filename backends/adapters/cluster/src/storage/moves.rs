//! Moves local volumes to another node with their pods. `quorate_node::MoveState` decides each action.

mod driver;
mod facts;
mod groups;
mod placement;
mod pods;
mod prepare;
pub(super) mod record;
mod space;
mod transfer;

pub(super) use groups::MoveResponses;
