//! Evaluates the impact of losing each node, zone, region and pool of an existing cluster.
//!
//! [`assess`] starts from the current placement of the pods, and reschedules only the lost ones. Missing information
//! gives the verdict "unknown", never "survives". This crate does not read manifests, and does not depend on where the
//! objects come from.

mod assess;
mod assessor;
mod baseline;
mod behavior;
mod cloud;
mod control_plane;
mod dependency;
mod domain;
mod drains;
pub mod evaluator;
mod fixes;
mod hits;
mod model;
mod needs;
mod notes;
mod options;
mod overlay;
mod pending;
mod portable;
mod report;
mod result;
mod upgrade;
mod volume_limits;
mod volumes;
mod webhooks;

#[cfg(test)]
mod tests;

pub use assess::assess;
pub use baseline::{
    Baseline, BaselineError, Comparison, GateFinding, GateScope, NOT_UNDERSTOOD, Recovery,
};
pub use dependency::{Certainty, ChainStep, Dependency, Dependents, Relation};
pub use domain::LossKind;
pub use evaluator::CauseKind;
pub use fixes::{Fix, Patch, fixes};
pub use model::owners;
pub use options::LossOptions;
pub use overlay::{Overlaid, overlay};
pub use portable::{
    DATABASE_ROLE, GPU, NodeGroup, ObjectKey, PortableDatabase, PortableWorkloads, SurvivedLosses,
};
pub use report::{
    Check, HostReport, Impact, ImpactReport, PageUse, WorkloadReport, comment, junit, metrics,
    opening, page, summary,
};
pub use result::{
    Assessment, BlockedDrain, Hit, HostOutage, LossResult, LossVerdict, LostNodes, NodeLayout,
    NotUnderstood, OtherResult, WaitingPods,
};
