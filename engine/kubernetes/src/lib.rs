//! Kubernetes' own objects as typed values: a dump of a cluster, or the output of Helm or Kustomize.
//!
//! [`Objects::read`] takes JSON or YAML of any length, and keeps the fields that decide where pods
//! run and what depends on them. Of other kinds, Secrets among them, it reads only the name of the
//! kind. Must not know what a failure does, nor where the bytes come from.

pub mod cloudnative_pg;
mod controller;
mod error;
mod import;
mod kind;
mod metadata;
mod node;
mod objects;
mod pod;
mod pod_spec;
mod quantity;
mod resolve;
mod service;
mod stream;
mod volume;
mod webhook;

#[cfg(test)]
mod tests;

pub use controller::{Autoscaler, Controller, JobRetry, PriorityClass};
pub use error::ReadError;
pub use import::{ObjectFile, at_object, import, workload_at};
pub use kind::{Kind, are_objects};
pub use metadata::{Name, Owner, OwnerKind};
pub use node::{Node, node_from_json};
pub use objects::Objects;
pub use pod::{Pod, pod_from_json};
pub use pod_spec::PodSpec;
pub use service::{Budget, BudgetRule, PodAmount, Service};
pub use volume::{Claim, StorageClass, Volume};
pub use webhook::{ApiService, Webhook};
