//! `quorate etcd restore`: after a quorum was lost for good, one control plane starts a new cluster with
//! saved data. The orchestrator lets the others join it as usual.
//!
//! The steps are those of real machines. Kubernetes is not set back: its nodes and pods stay as they are, and of
//! what the data lack only clients' writes are counted.

use super::init::{end_etcd, place_first_member};
use super::snapshots::EtcdSnapshot;
use super::{ClusterEnv, SimCluster};
use crate::etcd::MemberId;
use crate::ids::EndpointId;
use crate::timeline::TimelineTrack;
use crate::world::events::{DriverTimer, WorldEvent};
use crate::world::shared::label;
use crate::world::view::WorldView;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::CallResult;
use quorate_model::resource::{ResourceId, ResourceSpec};
use quorate_node::{EtcdRestoreSource, RestoreStep, restore_plan};
use quorate_node_model::Work;
use quorate_reconcile::engine::Mode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// How long the command waits for the first API server with the restored data, and how often it asks.
const API_PATIENCE: Span = Span::from_secs(300);
const POLL: Span = Span::from_secs(2);

/// The data that etcd is restored from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EtcdRestore {
    /// The newest snapshot. Writes since then are lost.
    Snapshot,
    /// The disk with the newest data among the remaining control plane nodes.
    Disk,
}

/// A restore under way.
#[derive(Debug, Clone, Copy)]
struct RunningRestore {
    source: EtcdRestore,
    /// The control plane that starts the new cluster, and its former member.
    onto: (EndpointId, MemberId),
    /// What the orchestrator does afterwards.
    then: Mode,
    /// When the command stops waiting for the API, once all steps are taken.
    gives_up_at: Time,
    /// The writes that are lost, once the new cluster has started.
    lost: Option<u64>,
}

/// Restores so far, and what they need.
#[derive(Debug, Clone, Default)]
pub(super) struct EtcdRestores {
    /// The newest snapshot.
    pub(super) snapshot: Option<EtcdSnapshot>,
    /// Acknowledged writes that the current cluster began with.
    pub(super) kept_writes: u64,
    lost_writes: u64,
    running: Option<RunningRestore>,
    refusals: Vec<String>,
}

impl SimCluster {
    /// A person restores etcd. The orchestrator stops, and then continues; if it does not `heal`, it ends
    /// once all control planes have joined.
    pub(in crate::world) fn restore_etcd(
        &mut self,
        env: &mut impl ClusterEnv,
        source: EtcdRestore,
        heals: bool,
    ) {
        match self.restore_target(env, source) {
            Ok(onto) => self.begin_restore(
                env,
                RunningRestore {
                    source,
                    onto,
                    then: if heals {
                        env.driver().mode()
                    } else {
                        Mode::Apply
                    },
                    gives_up_at: Time::ZERO,
                    lost: None,
                },
            ),
            Err(why) => self.refuse_restore(env, why),
        }
    }

    /// Acknowledged writes that restores have given up.
    pub(in crate::world) fn writes_lost_by_restores(&self) -> u64 {
        self.restores.lost_writes
    }

    /// Why etcd was not restored, for each restore that did not succeed.
    pub(in crate::world) fn failed_restores(&self) -> Vec<String> {
        let unfinished = self
            .restores
            .running
            .map(|_| "the run ended before the restore finished".to_owned());
        let refusals = self.restores.refusals.iter().cloned();
        let reasons = refusals.chain(unfinished);
        reasons
            .map(|why| format!("etcd was not restored: {why}"))
            .collect()
    }

    fn refuse_restore(&mut self, env: &mut impl ClusterEnv, why: String) {
        let text = format!("etcd is not restored: {why}");
        env.shared_mut().note(TimelineTrack::Fault, text);
        self.restores.refusals.push(why);
    }

    /// The control plane that can start a new cluster, with its member; or why there is none.
    fn restore_target(
        &self,
        env: &impl ClusterEnv,
        source: EtcdRestore,
    ) -> Result<(EndpointId, MemberId), String> {
        let Some(etcd) = env.world().etcd else {
            return Err("there is no etcd".to_owned());
        };
        if self.restores.running.is_some() {
            return Err("another restore is under way".to_owned());
        }
        let leader = env.monitor().leader().last();
        if leader.is_some_and(|(_, leader)| leader.is_some()) {
            return Err("it has a quorum".to_owned());
        }
        let mut silent = env.world().silent_control_planes().into_iter();
        if let Some((machine, _)) = silent.find(|(_, static_host)| *static_host) {
            let machine = label(&machine);
            return Err(format!(
                "{machine} is unreachable, and may return with its old data"
            ));
        }
        let members = env.shared().by_machine.values();
        let members = members.filter(|endpoint| env.shared().orchestrator_reaches(**endpoint));
        let mut members = members.filter_map(|at| Some((*at, env.shared().member_at(*at)?)));
        let found = match source {
            EtcdRestore::Snapshot if self.restores.snapshot.is_none() => {
                return Err("there is no snapshot".to_owned());
            }
            EtcdRestore::Snapshot => members.next(),
            EtcdRestore::Disk => {
                members.min_by_key(|(_, member)| etcd.acknowledged_writes_missing_at(*member))
            }
        };
        found.ok_or_else(|| "no control plane node is left that could start it".to_owned())
    }

    fn begin_restore(&mut self, env: &mut impl ClusterEnv, restore: RunningRestore) {
        let data = match (restore.source, self.restores.snapshot) {
            (EtcdRestore::Snapshot, Some(snapshot)) => {
                let age = env.shared().date().since(snapshot.taken);
                format!("a snapshot that is {age} old")
            }
            (EtcdRestore::Snapshot | EtcdRestore::Disk, _) => "the data on its disk".to_owned(),
        };
        let onto = env.shared().label(restore.onto.0);
        let text = format!("etcd is restored on {onto} from {data}");
        env.shared_mut().note(TimelineTrack::Fault, text);
        // The command holds the lock of the state.
        env.pause_orchestrator();
        self.forget_calls();
        // Two clusters must never serve under one name.
        for (machine, _) in env.world().silent_control_planes() {
            let text = format!("{} is destroyed, so that it cannot return", label(&machine));
            env.shared_mut().note(TimelineTrack::Fault, text);
            env.destroy(&machine);
        }
        self.restores.running = Some(restore);
        let id = format!("{:016x}", env.shared().now().0);
        let steps = env.world().restore_steps(restore);
        let number = self.calls.next_number();
        self.begin_work(env, number, Work::Restore(id, steps));
    }

    /// The command has taken its last step, or one has failed.
    pub(super) fn restore_steps_ended(&mut self, env: &mut impl ClusterEnv, outcome: CallResult) {
        if let Err(error) = outcome {
            self.restores.running = None;
            return self.refuse_restore(env, error.detail);
        }
        if let Some(restore) = &mut self.restores.running {
            restore.gives_up_at = env.shared().now() + API_PATIENCE;
        }
        self.await_restored_api(env);
    }

    /// Starts the orchestrator when the API answers.
    pub(in crate::world) fn await_restored_api(&mut self, env: &mut impl ClusterEnv) {
        let restore = self.restores.running.take().expect("it waits");
        let onto = env.shared().label(restore.onto.0).to_owned();
        let answers = env.world().reachable_control_plane(None).is_some();
        if let Some(lost) = restore.lost.filter(|_| answers) {
            let text = format!("{onto} serves the API again; acknowledged writes lost: {lost}");
            env.shared_mut().note(TimelineTrack::Fault, text);
            env.resume_orchestrator(restore.then);
        } else if env.shared().now() >= restore.gives_up_at {
            self.refuse_restore(env, format!("{onto} is no longer reachable"));
        } else {
            self.restores.running = Some(restore);
            let timer = WorldEvent::Control(DriverTimer::Restore);
            env.shared_mut().after(POLL, timer);
        }
    }

    /// A member is about to start with restored data: a new cluster begins.
    pub(in crate::world) fn start_restored(
        &mut self,
        env: &mut impl ClusterEnv,
        endpoint: EndpointId,
    ) {
        // A command that has failed may have left them. They are not played, and the run has failed with it.
        let Some(restore) = self.restores.running.filter(|it| it.onto.0 == endpoint) else {
            return;
        };
        let member = restore.onto.1;
        let etcd = env.world().etcd.expect("it was restored");
        let (options, had) = (*etcd.options(), self.acknowledged_writes(env));
        let keeps = match (restore.source, self.restores.snapshot) {
            (EtcdRestore::Snapshot, Some(snapshot)) => snapshot.writes,
            (EtcdRestore::Snapshot | EtcdRestore::Disk, _) => {
                had - etcd.acknowledged_writes_missing_at(member)
            }
        };
        let lost = had.saturating_sub(keeps);
        self.restores.lost_writes += lost;
        self.restores.kept_writes = keeps;
        // A later restore can lose only what this one has kept.
        if let Some(snapshot) = &mut self.restores.snapshot {
            snapshot.writes = snapshot.writes.min(keeps);
        }
        self.restores.running = Some(RunningRestore {
            lost: Some(lost),
            ..restore
        });
        env.observer().check_all_stopped(endpoint);
        for machine in env.world().machines_by_member() {
            if env.shared().find(&machine) != Some(endpoint) {
                env.unmark_installed(&machine, &machine.child("etcd"));
            }
        }
        end_etcd(env);
        place_first_member(env, options, endpoint);
    }
}

impl WorldView<'_> {
    /// The steps of a restore, each with the mesh address of its machine.
    fn restore_steps(&self, restore: RunningRestore) -> Vec<(RestoreStep, Ipv4Addr)> {
        let takes_part = |at: EndpointId| {
            self.shared.member_at(at).is_some() && self.shared.orchestrator_reaches(at)
        };
        let machines = self.shared.by_machine.iter().filter(|it| takes_part(*it.1));
        let machines: Vec<_> = machines.map(|(machine, _)| machine.clone()).collect();
        let source = match restore.source {
            EtcdRestore::Snapshot => EtcdRestoreSource::Snapshot("snapshot.db".into()),
            EtcdRestore::Disk => EtcdRestoreSource::Disk,
        };
        let onto = &self.shared.machine(restore.onto.0).expect("it answers").id;
        let with_address = |step: RestoreStep| {
            let mut installed = self.cloud.installed(&step.machine);
            let address = installed.find_map(|it| match it.spec {
                ResourceSpec::Peer { address, .. } => Some(address),
                _ => None,
            });
            drop(installed);
            (step, address.unwrap_or(Ipv4Addr::UNSPECIFIED))
        };
        let steps = restore_plan(&source, onto, &machines);
        steps.into_iter().map(with_address).collect()
    }

    /// Machines with a member that do not answer, and whether each is a static host.
    fn silent_control_planes(&self) -> Vec<(ResourceId, bool)> {
        let machines = self.shared.by_machine.iter();
        let silent = machines.filter(move |(_, endpoint)| {
            self.shared.member_at(**endpoint).is_some()
                && !self.shared.orchestrator_reaches(**endpoint)
        });
        silent
            .filter_map(move |(machine, _)| {
                let spec = &self.cloud.machine(machine)?.resource.spec;
                let exists =
                    matches!(spec, ResourceSpec::Machine { existing, .. } if existing.is_some());
                Some((machine.clone(), exists))
            })
            .collect()
    }
}
