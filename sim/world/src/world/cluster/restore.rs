//! `quorate etcd restore`: after the quorum was permanently lost, one control plane starts a new cluster from saved
//! data. The orchestrator then lets the others join normally.
//!
//! The steps are the same as on real machines. Kubernetes is not rolled back: its nodes and pods stay as they are, and
//! only clients' writes are counted as missing from the restored data.

use super::init::{place_first_member, remove_etcd};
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

/// How long the command waits for the first API server with the restored data, and how often it polls.
const API_TIMEOUT: Span = Span::from_secs(300);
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

/// A restore in progress.
#[derive(Debug, Clone, Copy)]
struct RunningRestore {
    source: EtcdRestore,
    /// The control plane that starts the new cluster, and its former member.
    target: (EndpointId, MemberId),
    /// The orchestrator's mode after the restore.
    next_mode: Mode,
    /// When the command stops waiting for the API. It is set once all steps are done.
    deadline: Time,
    /// The number of lost writes, known once the new cluster has started.
    lost_writes: Option<u64>,
}

/// The restores so far, and the data that they need.
#[derive(Debug, Clone, Default)]
pub(super) struct EtcdRestores {
    /// The newest snapshot.
    pub(super) snapshot: Option<EtcdSnapshot>,
    /// The number of acknowledged writes with which the current cluster started.
    pub(super) kept_writes: u64,
    lost_writes: u64,
    running: Option<RunningRestore>,
    refusals: Vec<String>,
}

impl SimCluster {
    /// Simulates a human operator who restores etcd. The orchestrator stops, and continues afterwards. Unless
    /// `keeps_running` is set, the orchestrator exits once all control planes have joined.
    pub(in crate::world) fn restore_etcd(
        &mut self,
        env: &mut impl ClusterEnv,
        source: EtcdRestore,
        keeps_running: bool,
    ) {
        match self.restore_target(env, source) {
            Ok(target) => self.begin_restore(
                env,
                RunningRestore {
                    source,
                    target,
                    next_mode: if keeps_running {
                        env.driver().mode()
                    } else {
                        Mode::Apply
                    },
                    deadline: Time::ZERO,
                    lost_writes: None,
                },
            ),
            Err(why) => self.refuse_restore(env, why),
        }
    }

    /// The number of acknowledged writes that restores have lost.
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

    /// The control plane that can start a new cluster, with its member, or the reason why there is none.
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
        let mut unreachable = env.world().unreachable_control_planes().into_iter();
        if let Some((machine, _)) = unreachable.find(|(_, static_host)| *static_host) {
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
                let age = env.shared().date().since(snapshot.taken_at);
                format!("a snapshot that is {age} old")
            }
            (EtcdRestore::Snapshot | EtcdRestore::Disk, _) => "the data on its disk".to_owned(),
        };
        let onto = env.shared().label(restore.target.0);
        let text = format!("etcd is restored on {onto} from {data}");
        env.shared_mut().note(TimelineTrack::Fault, text);
        // The restore command holds the state lock, so the orchestrator cannot run.
        env.pause_orchestrator();
        self.forget_calls();
        // An unreachable member could return with its old data, and would then serve as a second cluster.
        for (machine, _) in env.world().unreachable_control_planes() {
            let text = format!("{} is destroyed, so that it cannot return", label(&machine));
            env.shared_mut().note(TimelineTrack::Fault, text);
            env.destroy(&machine);
        }
        self.restores.running = Some(restore);
        let id = format!("{:016x}", env.shared().now().0);
        let steps = env.world().restore_steps(restore);
        let work_id = self.calls.next_work_id();
        self.begin_work(env, work_id, Work::Restore(id, steps));
    }

    /// Handles the end of the command's last step, or the failure of a step.
    pub(super) fn restore_steps_ended(&mut self, env: &mut impl ClusterEnv, outcome: CallResult) {
        if let Err(error) = outcome {
            self.restores.running = None;
            return self.refuse_restore(env, error.detail);
        }
        if let Some(restore) = &mut self.restores.running {
            restore.deadline = env.shared().now() + API_TIMEOUT;
        }
        self.await_restored_api(env);
    }

    /// Starts the orchestrator once the API responds.
    pub(in crate::world) fn await_restored_api(&mut self, env: &mut impl ClusterEnv) {
        let restore = self.restores.running.take().expect("it waits");
        let onto = env.shared().label(restore.target.0).to_owned();
        let responds = env.world().reachable_control_plane(None).is_some();
        if let Some(lost) = restore.lost_writes.filter(|_| responds) {
            let text = format!("{onto} serves the API again; acknowledged writes lost: {lost}");
            env.shared_mut().note(TimelineTrack::Fault, text);
            env.resume_orchestrator(restore.next_mode);
        } else if env.shared().now() >= restore.deadline {
            self.refuse_restore(env, format!("{onto} is no longer reachable"));
        } else {
            self.restores.running = Some(restore);
            let timer = WorldEvent::Control(DriverTimer::Restore);
            env.shared_mut().after(POLL, timer);
        }
    }

    /// Starts a new cluster, because a member is about to start with restored data.
    pub(in crate::world) fn start_restored(
        &mut self,
        env: &mut impl ClusterEnv,
        endpoint: EndpointId,
    ) {
        // A failed command may have left restored data. That case is not simulated, and the run has already failed.
        let Some(restore) = self.restores.running.filter(|it| it.target.0 == endpoint) else {
            return;
        };
        let member = restore.target.1;
        let etcd = env.world().etcd.expect("it was restored");
        let (options, total) = (*etcd.options(), self.acknowledged_writes(env));
        let restored = match (restore.source, self.restores.snapshot) {
            (EtcdRestore::Snapshot, Some(snapshot)) => snapshot.writes,
            (EtcdRestore::Snapshot | EtcdRestore::Disk, _) => {
                total - etcd.acknowledged_writes_missing_at(member)
            }
        };
        let lost = total.saturating_sub(restored);
        self.restores.lost_writes += lost;
        self.restores.kept_writes = restored;
        // A later restore can only lose writes that this one has kept.
        if let Some(snapshot) = &mut self.restores.snapshot {
            snapshot.writes = snapshot.writes.min(restored);
        }
        self.restores.running = Some(RunningRestore {
            lost_writes: Some(lost),
            ..restore
        });
        env.observer().check_all_stopped(endpoint);
        for machine in env.world().machines_by_member() {
            if env.shared().find(&machine) != Some(endpoint) {
                env.unmark_installed(&machine, &machine.child("etcd"));
            }
        }
        remove_etcd(env);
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
        let onto = &self
            .shared
            .machine(restore.target.0)
            .expect("it answers")
            .id;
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

    /// The unreachable machines that have a member, and whether each is a static host.
    fn unreachable_control_planes(&self) -> Vec<(ResourceId, bool)> {
        let machines = self.shared.by_machine.iter();
        let unreachable = machines.filter(move |(_, endpoint)| {
            self.shared.member_at(**endpoint).is_some()
                && !self.shared.orchestrator_reaches(**endpoint)
        });
        unreachable
            .filter_map(move |(machine, _)| {
                let spec = &self.cloud.machine(machine)?.resource.spec;
                let is_static =
                    matches!(spec, ResourceSpec::Machine { existing, .. } if existing.is_some());
                Some((machine.clone(), is_static))
            })
            .collect()
    }
}
