//! The procedures of a Kubernetes node: init, join, upgrade, settings, certificates, authorities, keys for encryption,
//! the restore of etcd, and reboots. [`answer_call`] chooses those that a call of the engine needs.
//!
//! A procedure reads the facts of its node, and asks a [`NodeDriver`] for one [`NodeStep`] after the other. Its next
//! step follows from the answers so far, and from nothing else: it has no clock, no entropy and no runtime, and `async`
//! only lets it read from top to bottom. It remembers nothing beyond its end. So after an interruption at any step it
//! begins again, and the node's files say what is left to do.
//!
//! Must not know how a step reaches a machine, nor whose turn it is.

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
    ClusterDriver, ClusterStep, SHORT_TIMEOUT, ServingControlPlane, answer_call, key_file,
    needs_procedures,
};
pub use certificates::renew_certificates;
pub use config::{
    JoinCredentials, KEY_FILE, KubeadmConfig, LocalValues, NodeRegistration, ServerFile,
    brings_images,
};
pub use control_plane::{change_etcd_timing, stop_api_server, update_control_plane};
pub use credentials::{IssuedCertificate, invite, issue_certificate};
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
pub use reboot::{MaintenanceStage, begin_maintenance, end_maintenance, maintenance_stage};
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
