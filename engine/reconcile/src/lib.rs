//! The pure half of Quorate: from manifest to plan to effects.

pub mod call;
pub mod catalog;
pub mod check;
pub mod cluster_dns;
pub mod contract;
pub mod copies;
pub mod drift;
pub mod engine;
pub mod exec;
pub mod graph;
pub mod journal;
pub mod mesh;
pub mod observation;
pub mod plan;
pub mod quorum;
pub mod random;
pub mod resource;
pub mod scheduling;
pub mod seam;
pub mod storage;
pub mod timing;
pub mod topology;

pub use quorate_manifest::{diagnostic, document, manifest, text, time, units, yaml};
pub use quorate_placement as placement;
