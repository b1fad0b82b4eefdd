//! What the loss of each node, zone, region and pool does to a cluster that exists.
//!
//! [`assess`] starts from where the pods are, and places only the lost ones again. What it cannot
//! know is "not judged", and never "holds". Must not know manifests, nor where the objects come from.

mod admission;
mod assess;
mod control_plane;
mod domain;
mod drains;
mod eviction;
mod fate;
mod junit;
mod model;
mod needs;
mod notes;
mod obstacle;
mod page;
mod result;
mod summary;
mod webhooks;

#[cfg(test)]
mod tests;

pub use assess::{LossOptions, assess};
pub use domain::DomainKind;
pub use junit::junit;
pub use page::page;
pub use result::{Assessment, BlockedDrain, Hit, LossResult, LossVerdict, WaitingPods};
pub use summary::{opening, summary};
