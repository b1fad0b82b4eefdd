//! Kubernetes' own objects as typed values: a dump of a cluster, or the output of Helm or Kustomize.
//!
//! [`Objects::read`] takes JSON or YAML of any length, and keeps the fields that decide where pods run and what depends
//! on them. [`Objects::unknown`] lists what it does not understand. This crate does not evaluate failures, and does no
//! IO of its own.

mod addon;
mod admission;
mod autoscaling;
mod classification;
pub mod cloudnative_pg;
mod controller;
mod cursor;
mod custom;
mod error;
mod glob;
mod import;
mod kind;
mod limits;
mod metadata;
mod node;
mod objects;
mod pod;
mod pod_spec;
mod quantity;
mod resolve;
mod route;
mod secrets;
mod service;
mod settings;
pub mod software;
mod stream;
pub mod ties;
mod unknown;
mod volume;
mod webhook;

#[cfg(test)]
mod tests;

pub use addon::{HelmInput, ObjectId, whole_objects};
pub use autoscaling::NodePool;
pub use classification::{Class, class_of_field, class_of_kind};
pub use controller::{Autoscaler, Controller, JobRetry, PriorityClass};
pub use custom::CustomResource;
pub use error::ReadError;
pub use import::{ObjectFile, UNKNOWN_CODES, at_object, import, workload_at};
pub use kind::{Kind, are_objects, is_own_file};
pub use limits::Quota;
pub use metadata::{Name, OwnerKind, OwnerReference};
pub use node::{Node, node_from_json};
pub use objects::{Call, InputFile, Objects, ServiceResolver};
pub use pod::{Pod, pod_from_json};
pub use pod_spec::{ContainerImage, ContainerLifetime, ImagePull, PodSpec, peak_of_containers};
pub use quantity::thousandths;
pub use route::{Gateway, IngressClass, Route, RouteParent, RouteRule};
pub use secrets::{addon_secrets, object_secrets, without_secret_data};
pub use service::{PodDisruptionBudget, Service, ServicePort, ServiceType};
pub use unknown::{Unknown, UnknownReason};
pub use volume::{Claim, PersistentVolume, StorageClass};
pub use webhook::{ApiService, Webhook};
