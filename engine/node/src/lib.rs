//! The procedures of a Kubernetes node: init, join, upgrade, settings, certificates, CAs, encryption keys, etcd
//! restore, and reboots. [`handle_call`] chooses the procedures for a call from the engine.
//!
//! A procedure reads its node's *facts* (the files that show its state), and then asks a [`NodeDriver`] to execute one
//! [`NodeStep`] at a time. Each step depends only on the responses so far: a procedure has no clock, entropy or
//! runtime, and is `async` only so that it reads from top to bottom. It keeps no state after it returns. After an
//! interruption at any step it starts again, and the node's files show what is left to do.
//!
//! This crate does not know how a step reaches a machine, or in which order nodes are changed.

mod api;
mod ca_rotation;
mod calls;
mod certificates;
mod config;
mod control_plane;
mod credentials;
mod encryption;
mod files;
mod init;
mod join;
mod key_file;
mod kubeadm;
mod kubeconfig;
mod kubelet;
mod node;
pub mod paths;
mod pem;
mod pods;
mod proxy;
mod reboot;
mod release;
mod restore;
mod serving_certificate;
mod settings;
mod static_pod;
mod step;
mod upgrade;
mod volume_move;
mod worker;
mod workloads;
mod yaml;

pub use ca_rotation::{CaFiles, generate_cas, put_cas, rotate_cas};
pub use calls::{
    ClusterDriver, ClusterStep, SHORT_TIMEOUT, ServingControlPlane, handle_call, key_file,
    needs_procedures,
};
pub use certificates::renew_certificates;
pub use config::{
    JoinCredentials, KEY_FILE, KubeadmConfig, LocalValues, NodeRegistration, ServerFile,
    has_bundled_images,
};
pub use control_plane::{change_etcd_timing, stop_api_server, update_control_plane};
pub use credentials::{IssuedCertificate, create_join_credentials, issue_certificate};
pub use encryption::{
    KeySource, NEW_KEY_NAME, NEW_KEY_SECRET, NodeKeys, mark_keys, read_keys, restore_keys,
    rewrite_secrets, sha256, write_keys,
};
pub use files::{FileChange, NodeFiles};
pub use init::{InitialCas, init};
pub use join::{JoinState, join, join_state};
pub use key_file::{EncryptionKey, KeyFile};
pub use kubeconfig::Kubeconfig;
pub use node::{Finished, NodeResult, NodeRole, NodeSession, mark_node, node_name};
pub use reboot::{MaintenanceStage, finish_maintenance, maintenance_stage, start_maintenance};
pub use restore::{
    EtcdPaths, EtcdRestoreSource, RestoreAction, RestoreStep, StoppedMember, restore, restore_plan,
    survey,
};
pub use static_pod::{Component, StaticPod};
pub use step::{
    ApiRoute, ClientCertificate, ClusterObject, ClusterRequest, EtcdStep, KubeadmCommand,
    KubeadmRun, NodeDriver, NodeResponse, NodeStep, Pending, SystemStep,
};
pub use volume_move::{MoveAction, MoveFacts, MoveNode, MoveState, VolumeBinding};
pub use worker::{region_and_zone, update_worker};
pub use workloads::restart_workloads;
