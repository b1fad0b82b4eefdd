//! A model of etcd in virtual time: raft as etcd's library implements it, and the server around it.
//!
//! Reading order: [`member_id`], [`log`], [`message`], [`raft`] (one member, pure), [`cluster`] (processes, disks,
//! connections, requests), [`database`] (how long requests wait for a slow disk), [`safety`] (checks raft's
//! guarantees), [`comparison`] (our numbers beside published ones). This module does not depend on Kubernetes,
//! providers or scenarios.
//!
//! # Why a model of our own, with raft-rs as its oracle
//!
//! raft-rs (crate `raft` 0.7) is a port of etcd's library to Rust. It is faithful and can be driven
//! step by step. Inside the simulator it has four disadvantages:
//!
//! - Determinism: it draws timeouts from a thread-local generator; `set_randomized_election_timeout` can only replace a
//!   timeout afterwards.
//! - Speed: it is four times slower in the same queue with three members, because its messages are protobuf values with
//!   vectors and its entries are bytes. Per simulated second, in a release build on a 2-core x86-64 machine under other
//!   load: 20 us against our 4 to 5 with heartbeats alone, and 280 us against 60 to 70 with 50 writes.
//! - It differs from etcd: vote messages carry commit hints (`maybe_commit_by_vote`), and a leader that has applied its
//!   own removal panics at its next write.
//! - Its codecs need `protoc` at build time: `prost-codec` needs it installed, and `protobuf-codec` ships a binary for
//!   common platforms. That is acceptable for tests, but not for the product.
//!
//! So raft-rs serves as a test oracle. `sim/chaos/tests/world/raft_oracle.rs` feeds the same schedules of ticks,
//! deliveries, losses, slow disks, crashes, proposals, membership changes and leadership transfers to raft-rs nodes and
//! to ours, with our timeouts set in both. It compares each message, and the state of the member after each of 800,000
//! steps (2.4 million in the ignored test). Snapshots are not in these schedules; the tests of [`cluster`] cover them.
//!
//! # What is left out
//!
//! Linearizable reads, which `world/reads.rs` handles; leases and watches; the size of a snapshot and the time to send
//! it; flow control; rolling upgrades (all members run one version). A TCP connection is either up or down: a cut path
//! loses every message, and a one-way cut leaves the other direction intact.
pub mod cluster;
pub mod comparison;
pub mod database;
pub mod log;
pub mod member_id;
pub mod message;
pub mod progress;
pub mod raft;
pub mod safety;
pub mod version;

pub use cluster::{
    EtcdEnv, EtcdEvent, EtcdNote, MemberLife, MembershipError, MembershipRequest, MembershipResult,
    MembershipRules, MembershipView, RaftStatus, SimEtcd,
};
pub use member_id::{ConfigChange, MemberConfig, MemberId, MemberSet};
pub use version::{EtcdOptions, EtcdRelease};
