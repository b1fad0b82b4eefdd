//! Derives the stage of a switchover from the objects of a CloudNativePG Cluster.

use crate::readiness::is_ready;
use crate::situation::Situation;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use quorate_failover::{PeerHealth, SWITCHOVER_INTERVAL_SECONDS};
use quorate_kubernetes::cloudnative_pg::{SETTLED, SUSPENSIONS, is_labelled_primary};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

/// The annotation of a primary's pod with the time at which an attempt to move it started.
pub(super) const ATTEMPT_KEY: &str = "quorate.dev/switchover";

/// A switchover is requested only during the first seconds of an attempt.
const REQUEST_SECONDS: u64 = 15;
/// Without a request, the fences are lifted after this time, and the primary continues.
const FENCE_SECONDS: u64 = 20;
/// A former primary stays fenced until this time, so that none of its clients keeps waiting for it.
const FINISH_SECONDS: u64 = 60;

/// An operator that cannot reach the instances sets a phase that starts with these words.
const CUT_OFF_PHASE: &str = "Instance Status Extraction Error";

/// A witness's view of the machines.
#[derive(Clone)]
pub(super) struct View {
    pub(super) situation: Situation,
    /// The machines that the witnesses avoid because their network is degraded.
    pub(super) avoided: BTreeSet<Ipv4Addr>,
    /// How long any machine has been avoided.
    pub(super) incident_duration: Duration,
    pub(super) node_addresses: BTreeMap<String, Ipv4Addr>,
}

/// A CloudNativePG Cluster with its pods.
pub(super) struct Database {
    /// The API path of the Cluster.
    pub(super) path: String,
    pub(super) cluster: Value,
    pub(super) pods: Vec<Pod>,
    pub(super) view: View,
}

pub(super) enum Stage<'a> {
    Idle,
    /// This primary is on an avoided machine, so an attempt should start.
    Due(&'a Pod),
    /// The primary is on an avoided machine, but a switchover was already attempted.
    AlreadyAttempted,
    /// The nodes disconnect the replicas from this primary.
    Fencing(&'a Pod),
    /// It is too late to request the switchover, but the primary stays fenced because a request may be in flight.
    Expiring(&'a Pod),
    /// The switchover was requested, and the replica is not the primary yet. `is_late` is true once the attempt is
    /// older than [`REQUEST_SECONDS`].
    Promoting {
        former: &'a Pod,
        is_late: bool,
    },
    /// The replica is now the primary, and the role labels and endpoints are being updated.
    Promoted {
        former: &'a Pod,
        primary: &'a Pod,
    },
}

impl Database {
    pub(super) fn status(&self, field: &str) -> &str {
        self.cluster["status"][field].as_str().unwrap_or_default()
    }

    fn primary(&self) -> Option<&Pod> {
        self.pods
            .iter()
            .find(|it| it.name_any() == self.status("currentPrimary"))
    }

    fn machine_of(&self, pod: &Pod) -> Option<Ipv4Addr> {
        self.view
            .node_addresses
            .get(pod.spec.as_ref()?.node_name.as_ref()?)
            .copied()
    }

    fn is_avoided(&self, pod: &Pod) -> bool {
        self.machine_of(pod)
            .is_some_and(|it| self.view.avoided.contains(&it))
    }

    /// Returns the pod of the latest attempt, and the attempt's age in seconds. The age is an absolute value, because
    /// the clock of the witness that started the attempt may be ahead.
    fn attempt(&self) -> Option<(&Pod, u64)> {
        let attempts = self.pods.iter().filter_map(|pod| {
            let started: Timestamp = pod.annotations().get(ATTEMPT_KEY)?.parse().ok()?;
            Some((
                pod,
                Timestamp::now()
                    .duration_since(started)
                    .as_secs()
                    .unsigned_abs(),
            ))
        });
        attempts.min_by_key(|it| it.1)
    }

    pub(super) fn stage(&self) -> Stage<'_> {
        let Some(primary) = self.primary() else {
            return Stage::Idle;
        };
        let interval = SWITCHOVER_INTERVAL_SECONDS.max(self.view.incident_duration.as_secs());
        let Some((former, age)) = self.attempt().filter(|it| it.1 <= interval) else {
            return if self.is_avoided(primary) {
                Stage::Due(primary)
            } else {
                Stage::Idle
            };
        };
        let is_requested =
            former.annotations()[ATTEMPT_KEY] == self.status("targetPrimaryTimestamp");
        let is_late = age >= REQUEST_SECONDS;
        match (is_requested, former.metadata.name == primary.metadata.name) {
            (true, true) => Stage::Promoting { former, is_late },
            (true, false) if age < FINISH_SECONDS || !is_labelled_primary(primary.labels()) => {
                Stage::Promoted { former, primary }
            }
            (false, true) if !is_late => Stage::Fencing(former),
            (false, true) if age < FENCE_SECONDS => Stage::Expiring(former),
            _ if self.is_avoided(primary) => Stage::AlreadyAttempted,
            _ => Stage::Idle,
        }
    }

    pub(super) fn address_to_fence(&self) -> Option<Ipv4Addr> {
        match self.stage() {
            Stage::Idle | Stage::Due(_) | Stage::AlreadyAttempted => None,
            Stage::Fencing(former)
            | Stage::Expiring(former)
            | Stage::Promoting { former, .. }
            | Stage::Promoted { former, .. } => address_of(former),
        }
    }

    /// The names, addresses and machines of the ready replicas on healthy machines.
    pub(super) fn healthy_replicas(&self) -> Vec<(String, Ipv4Addr, Ipv4Addr)> {
        let replicas = self.pods.iter().filter(|it| {
            it.name_any() != self.status("currentPrimary")
                && is_running(it)
                && !self.is_avoided(it)
                && self.view.situation.state_of(self.machine_of(it)) == PeerHealth::Responds
        });
        replicas
            .filter_map(|it| Some((it.name_any(), address_of(it)?, self.machine_of(it)?)))
            .collect()
    }

    /// Counts the instances, including those that are being added or removed.
    pub(super) fn instances(&self) -> usize {
        let counts = ["spec", "status"].map(|it| count(&self.cluster[it]["instances"]));
        counts.into_iter().fold(self.pods.len(), usize::max)
    }

    /// Returns how many of the Cluster's own replicas have stored each acknowledged commit. The operator lowers
    /// `minSyncReplicas` when replicas fail, so that field guarantees nothing.
    pub(super) fn synchronous_replicas(&self) -> usize {
        let postgresql = &self.cluster["spec"]["postgresql"];
        let (synchronous, commit) = (
            &postgresql["synchronous"],
            &postgresql["parameters"]["synchronous_commit"],
        );
        let is_required = synchronous["dataDurability"] != "preferred"
            && matches!(commit.as_str(), None | Some("on" | "remote_apply"))
            && ["standbyNamesPre", "standbyNamesPost"]
                .iter()
                .all(|it| synchronous[it][0].is_null());
        if is_required {
            count(&synchronous["number"])
        } else {
            0
        }
    }

    /// Returns why the Cluster's settings or state rule out a switchover, if they do.
    pub(super) fn obstacle(&self) -> Option<String> {
        let (metadata, spec) = (&self.cluster["metadata"], &self.cluster["spec"]);
        let (phase, replica) = (self.status("phase"), &spec["replica"]);
        let own_name = replica.get("self").unwrap_or(&metadata["name"]);
        let is_replica = replica["enabled"]
            .as_bool()
            .unwrap_or(replica.is_object() && replica["primary"] != *own_name);
        let synchronous = &spec["postgresql"]["synchronous"];
        let suspension = SUSPENSIONS.iter().find(|(key, harmless)| {
            metadata["annotations"]
                .get(key)
                .is_some_and(|it| it != harmless)
        });
        Some(if let Some((key, _)) = suspension {
            format!("the Cluster has the annotation {key}")
        } else if is_replica {
            "it belongs to a replica cluster".to_owned()
        } else if synchronous["method"] == "first"
            || !synchronous["maxStandbyNamesFromCluster"].is_null()
        {
            "commits wait for particular replicas, which could include this instance after a switchover".to_owned()
        } else if self.status("targetPrimary") != self.status("currentPrimary") {
            "another switchover or a failover is in progress".to_owned()
        } else if !self.primary().is_some_and(is_running) {
            "it is not ready, so the operator decides on a failover".to_owned()
        } else if !SETTLED.contains(&phase) && !phase.starts_with(CUT_OFF_PHASE) {
            format!("the Cluster's phase is \"{phase}\"")
        } else {
            return None;
        })
    }
}

fn count(value: &Value) -> usize {
    value.as_u64().unwrap_or(0) as usize
}

fn is_running(pod: &Pod) -> bool {
    is_ready(pod) && pod.metadata.deletion_timestamp.is_none()
}

/// Returns the pod's IP address, or `None` if it uses the host's network and so cannot be fenced separately.
fn address_of(pod: &Pod) -> Option<Ipv4Addr> {
    let status = pod.status.as_ref().filter(|it| it.pod_ip != it.host_ip)?;
    status.pod_ip.as_ref()?.parse().ok()
}
