//! Describes the world as facts for a recording. Read-only.

use super::monitor::WorldMonitor;
use super::shared::ProcessState;
use super::view::WorldView;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kube::{PodId, PodProgress};
use crate::obstacle::{Obstacle, ObstacleKind};
use crate::recording::{
    ClusterFact, MemberState, RecordedMachine, RecordedMachineState, RecordedPod, RecordedReplica,
};
use quorate_manifest::manifest::{Workload, WorkloadNeed};
use quorate_model::call::{VolumeSystem, VolumeView};
use quorate_model::graph::record_ids;
use std::collections::{BTreeMap, BTreeSet};

impl WorldView<'_> {
    /// Every machine that has ever existed.
    pub(super) fn recorded_machines(&self) -> BTreeMap<EndpointId, RecordedMachine> {
        let machines = self.shared.endpoints().zip(&self.shared.machines);
        let recorded = machines.filter_map(|(endpoint, machine)| {
            let machine = machine.as_ref()?;
            let recorded = RecordedMachine {
                label: machine.label.clone(),
                provider: machine.place.provider.clone(),
                zone: machine.place.zone.clone(),
            };
            Some((endpoint, recorded))
        });
        recorded.collect()
    }

    /// The most recently created pod.
    pub(super) fn last_pod(&self) -> Option<PodId> {
        let workloads = self.manifest.spec.workloads.iter();
        let deployed = workloads.filter_map(|it| self.kube.workload(&it.name));
        let pods = deployed.flat_map(|id| self.kube.pod_statuses(id));
        pods.map(|status| status.pod).max()
    }

    /// All facts that are true now. Pods after `last_old_pod` are new.
    pub(super) fn facts(
        &self,
        monitor: &WorldMonitor,
        obstacles: &[&Obstacle],
        last_old_pod: Option<PodId>,
    ) -> Vec<ClusterFact> {
        let lost = self.lost_machines();
        let mut facts = self.machine_facts(&lost);
        facts.extend(self.member_facts(monitor, &lost));
        facts.extend(self.dns_facts(&lost));
        facts.extend(self.replica_facts(&lost));
        let workloads = &self.manifest.spec.workloads;
        for workload in workloads {
            let outage = first_outage(workload, workloads, obstacles);
            facts.extend(self.pod_facts(&workload.name, outage, &lost, last_old_pod));
        }
        // A lost address remains an obstacle as long as the loss lasts, even after DNS has stopped returning it.
        let is_published = facts.iter().any(publishes_lost_address);
        let current = obstacles
            .iter()
            .filter(|it| is_published || !is_dns_obstacle(it));
        facts.extend(current.map(|it| obstacle_fact(it)));
        for (_, claim) in monitor.lost_volumes() {
            let text = format!("{claim} has lost its last replica");
            facts.push(ClusterFact::Obstacle(text, true));
        }
        facts
    }

    fn machine_facts(&self, lost: &BTreeSet<EndpointId>) -> Vec<ClusterFact> {
        let mut facts = Vec::new();
        for (id, &machine) in &self.shared.by_machine {
            let is_lost = lost.contains(&machine);
            let state = match (is_lost, self.kube.status(machine)) {
                (true, _) if self.cloud.machine(id).is_none() => RecordedMachineState::Deleted,
                (true, Some(node)) if node.ready => RecordedMachineState::LostUnnoticed,
                (true, _) => RecordedMachineState::Lost,
                (false, Some(node)) if !node.ready => RecordedMachineState::NotReady,
                (false, Some(node)) if !node.schedulable => RecordedMachineState::Cordoned,
                (false, None) if !self.load_balancers.is_configured(machine) => {
                    RecordedMachineState::Idle
                }
                (false, _) => RecordedMachineState::Works,
            };
            facts.push(ClusterFact::Machine(machine, state));
            for listener in self.load_balancers.listeners_of(machine) {
                let listener_id = self.listeners.find(listener);
                let is_up = listener_id
                    .is_some_and(|listener| self.traffic.has_live_backend(machine, listener));
                facts.push(ClusterFact::Forward {
                    machine,
                    listener: listener.to_owned(),
                    has_backend: (!is_lost).then_some(is_up),
                });
            }
        }
        facts
    }

    fn member_facts(
        &self,
        monitor: &WorldMonitor,
        lost: &BTreeSet<EndpointId>,
    ) -> Vec<ClusterFact> {
        let Some(etcd) = self.etcd else {
            return Vec::new();
        };
        let config = etcd.config();
        let leader = monitor.leader().last().and_then(|it| it.1.as_deref());
        let voters = config.voters.map(|member| (member, true));
        let members = voters.chain(config.learners.map(|member| (member, false)));
        let facts = members.map(|(member, votes)| {
            let machine = self.shared.machine_of(member);
            let process = self.shared.process_state(machine, FaultProcess::Etcd);
            let state = match leader {
                _ if lost.contains(&machine) || process != ProcessState::Running => {
                    MemberState::Lost
                }
                _ if !votes => MemberState::Learner,
                None => MemberState::Leaderless,
                Some(leader) if leader == self.shared.label(machine) => MemberState::Leader,
                Some(_) => MemberState::Voter,
            };
            ClusterFact::Member(machine, state)
        });
        facts.collect()
    }

    fn dns_facts(&self, lost: &BTreeSet<EndpointId>) -> Vec<ClusterFact> {
        let unreachable = self.name_servers.lost_providers(self.manifest);
        let facts = record_ids(self.manifest).filter_map(|id| {
            let record = self.dns_records.id_of(&id)?;
            let (provider, name) = id.as_str().split_once("/dns.")?.1.split_once('/')?;
            let machines = self.traffic.published(record).into_iter();
            let addresses = machines.map(|machine| (machine, lost.contains(&machine)));
            Some(ClusterFact::Name {
                name: name.to_owned(),
                provider: provider.to_owned(),
                addresses: (!unreachable.contains(&provider)).then(|| addresses.collect()),
            })
        });
        facts.collect()
    }

    fn replica_facts(&self, lost: &BTreeSet<EndpointId>) -> Vec<ClusterFact> {
        if !self.storage.is_active() {
            return Vec::new();
        }
        let mut counts: BTreeMap<RecordedReplica, u32> = BTreeMap::new();
        for volume in &self.data_view().volumes {
            for replica in &volume.replicas {
                let Some(machine) = self.shared.find(&replica.machine) else {
                    continue;
                };
                let recorded = RecordedReplica {
                    owner: owner(volume).to_owned(),
                    machine,
                    state: (!lost.contains(&machine)).then_some(replica.state),
                };
                let count = counts.entry(recorded).or_default();
                // A Ceph entry represents any number of placement groups.
                *count = match volume.system {
                    VolumeSystem::Ceph => 1,
                    _ => *count + 1,
                };
            }
        }
        let counts = counts.into_iter();
        counts
            .map(|(it, n)| ClusterFact::VolumeReplicas(it, n))
            .collect()
    }

    /// Facts about a workload and its pods. Empty if the workload is not deployed.
    fn pod_facts(
        &self,
        name: &str,
        outage: Option<String>,
        lost: &BTreeSet<EndpointId>,
        last_old_pod: Option<PodId>,
    ) -> Vec<ClusterFact> {
        let Some(id) = self.kube.workload(name) else {
            return Vec::new();
        };
        let primary = self.databases.get(id).and_then(|it| it.primary_pod());
        let mut counts: BTreeMap<RecordedPod, u32> = BTreeMap::new();
        let mut working = 0;
        for status in self.kube.pod_statuses(id) {
            let is_lost = status.machine.is_some_and(|it| lost.contains(&it));
            working += u32::from(!is_lost && status.progress == PodProgress::Ready);
            let pod = RecordedPod {
                workload: name.to_owned(),
                machine: status.machine,
                progress: (!is_lost).then_some(status.progress),
                is_new: Some(status.pod) > last_old_pod,
                is_primary: primary.is_some_and(|(_, pod)| pod == status.pod),
            };
            *counts.entry(pod).or_default() += 1;
        }
        let summary = ClusterFact::Workload {
            name: name.to_owned(),
            working,
            desired: self.kube.counts(id).desired,
            down: outage,
        };
        let pods = counts.into_iter().map(|(it, n)| ClusterFact::Pods(it, n));
        pods.chain([summary]).collect()
    }
}

/// The workload that owns a volume. Claims are named `default/data-WORKLOAD-NUMBER`.
fn owner(volume: &VolumeView) -> &str {
    match (volume.system, volume.claims.first()) {
        (VolumeSystem::Ceph, _) => "Ceph",
        (VolumeSystem::CephMonitors, _) => "Ceph's monitor",
        (_, claim) => claim
            .and_then(|claim| claim.split_once("/data-")?.1.rsplit_once('-'))
            .map_or(volume.name.as_str(), |(workload, _)| workload),
    }
}

/// Returns the workload's name if it is down, or else the name of its first dependency that is down.
fn first_outage(
    workload: &Workload,
    workloads: &[Workload],
    obstacles: &[&Obstacle],
) -> Option<String> {
    obstacles.iter().find(|it| it.kind.is_outage())?;
    let own = WorkloadNeed::Workload(&workload.name);
    let mut needs = [own].into_iter().chain(workload.all_needs(workloads));
    needs.find_map(|need| {
        let (kind, name) = match need {
            WorkloadNeed::Workload(name) => (ObstacleKind::Pods(name.to_owned()), name),
            WorkloadNeed::Api | WorkloadNeed::Etcd => (ObstacleKind::Leader, "etcd"),
        };
        let is_down = obstacles.iter().any(|it| it.kind == kind);
        is_down.then(|| name.to_owned())
    })
}

fn publishes_lost_address(fact: &ClusterFact) -> bool {
    let ClusterFact::Name { addresses, .. } = fact else {
        return false;
    };
    addresses.iter().flatten().any(|(_, is_lost)| *is_lost)
}

fn is_dns_obstacle(obstacle: &Obstacle) -> bool {
    matches!(obstacle.kind, ObstacleKind::LostAddress(_))
        && obstacle.path.as_str().starts_with("spec.dns")
}

fn obstacle_fact(obstacle: &Obstacle) -> ClusterFact {
    let Obstacle {
        text, waiting_for, ..
    } = obstacle;
    let text = match &obstacle.kind {
        ObstacleKind::Pods(name) => format!("{name} is down: {text}, and {waiting_for}"),
        // The text is the same for all workloads, because other facts identify the pods.
        ObstacleKind::LostPods(_) => {
            "lost pods get requests until Kubernetes notices the loss".to_owned()
        }
        _ => text.clone(),
    };
    ClusterFact::Obstacle(text, obstacle.kind.is_outage())
}
