//! Measurements and invariants of a run.
//!
//! The monitor never influences the world. A violation is recorded as a value, so that the run ends with a verdict and
//! a timeline instead of a panic.

mod invariants;
mod orchestrator;
mod sometimes;
#[cfg(test)]
mod tests;

use super::driver::SimDriver;
use super::view::WorldView;
use crate::etcd::SimEtcd;
use crate::sometimes::Sometimes;
use invariants::InvariantMemory;
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Time;
use quorate_model::call::Verb;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalEntry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// An invariant of every run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// Raft has one leader in each term, equal committed prefixes, and loses no acknowledged write.
    Raft,
    /// Members change one at a time, and no change or restart leaves fewer healthy members than a quorum.
    Guard,
    /// The orchestrator never destroys the last replica of a volume, unless the manifest allows it.
    DataGuard,
    /// The orchestrator deletes a machine only if an accepted manifest has dropped it, the autoscaler has removed it,
    /// or it has been unreachable for the whole repair timeout.
    Deletion,
    /// With `failover.volumes` no volume ever has two writers.
    OneWriter,
    /// Everything that exists at providers is desired, exists once, and is known to the journal. No network is
    /// created, changed or deleted in a region with existing subnets.
    Owned,
    /// After a complete plan, and in a converged world, all machines have tunnels to each other.
    Mesh,
    /// Every plan passes the plan check and keeps capacity for pods. The plan for a converged world is empty.
    Plan,
    /// The engine does not use up its budget of events without converging.
    Progress,
    /// Failover agents keep traffic off at most one provider, only if a fault justifies it, only while that is safe,
    /// and without flapping.
    Avoidance,
}

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvariantViolation {
    /// The invariant.
    pub invariant: Invariant,
    /// The time of the violation.
    pub at: Time,
    /// What happened.
    pub text: String,
}

/// Measurements and violated invariants.
#[derive(Debug, Clone, Default)]
pub struct WorldMonitor {
    violations: Vec<InvariantViolation>,
    /// The history of the etcd leader that has a quorum; `None` means no leader.
    leader: Vec<(Time, Option<String>)>,
    /// The history of the numbers of voters and healthy voters.
    quorum: Vec<(Time, u32, u32)>,
    elections: Vec<Time>,
    addresses: BTreeMap<ResourceId, Ipv4Addr>,
    /// Machines that the orchestrator deleted or recreated.
    replaced: Vec<(Time, ResourceId)>,
    /// Machines that were deleted and not recreated.
    deleted: BTreeSet<ResourceId>,
    created: BTreeSet<ResourceId>,
    /// Claims whose data was lost, from any cause.
    lost_volumes: Vec<(Time, String)>,
    /// The name of each population (a group of clients), by number.
    populations: Vec<String>,

    /// When the orchestrator found nothing left to do.
    converged: Vec<Time>,
    reached_states: BTreeSet<Sometimes>,
    memory: InvariantMemory,
}

impl WorldMonitor {
    /// Violated invariants, in order of time.
    #[must_use]
    pub fn violations(&self) -> &[InvariantViolation] {
        &self.violations
    }

    /// The history of the etcd leader that has a quorum; `None` means no leader.
    #[must_use]
    pub fn leader(&self) -> &[(Time, Option<String>)] {
        &self.leader
    }

    /// The history of the numbers of voters and healthy voters.
    #[must_use]
    pub fn quorum(&self) -> &[(Time, u32, u32)] {
        &self.quorum
    }

    /// The times of elections.
    #[must_use]
    pub fn elections(&self) -> &[Time] {
        &self.elections
    }

    /// Machines that the orchestrator deleted or recreated, with the time.
    #[must_use]
    pub fn replaced(&self) -> &[(Time, ResourceId)] {
        &self.replaced
    }

    /// Claims whose data was lost, with the time.
    #[must_use]
    pub fn lost_volumes(&self) -> &[(Time, String)] {
        &self.lost_volumes
    }

    /// The times by which the failover agents must stop avoiding machines, because that has become unsafe.
    pub(super) fn reaction_deadlines(&self) -> Vec<Time> {
        self.memory.reaction_deadlines()
    }

    pub(super) fn note_lost_volume(&mut self, at: Time, claim: String) {
        self.lost_volumes.push((at, claim));
    }

    pub(super) fn add_violation(
        &mut self,
        invariant: Invariant,
        at: Time,
        text: impl Into<String>,
    ) {
        let violation = InvariantViolation {
            invariant,
            at,
            text: text.into(),
        };
        if !self
            .violations
            .iter()
            .any(|known| known.text == violation.text)
        {
            self.violations.push(violation);
        }
    }

    /// When the orchestrator found nothing to do.
    #[must_use]
    pub fn converged(&self) -> &[Time] {
        &self.converged
    }

    /// The rare states that the run reached. A `sometimes` assertion requires that some run reaches its state.
    #[must_use]
    pub fn reached(&self) -> &BTreeSet<Sometimes> {
        &self.reached_states
    }

    pub(super) fn note_reached(&mut self, state: Sometimes) {
        self.reached_states.insert(state);
    }

    pub(super) fn forget_reached(&mut self) {
        self.reached_states.clear();
    }

    fn note_converged(&mut self, at: Time) {
        self.converged.push(at);
    }

    pub(super) fn note_election(&mut self, at: Time) {
        self.elections.push(at);
    }

    pub(super) fn note_machine_up(&mut self, machine: &ResourceId, address: Ipv4Addr) {
        self.addresses.insert(machine.clone(), address);
    }

    pub(super) fn address_of(&self, machine: &ResourceId) -> Option<Ipv4Addr> {
        self.addresses.get(machine).copied()
    }

    pub(super) fn add_population(&mut self, name: &str) {
        self.populations.push(name.to_owned());
    }

    /// The name of a population (a group of clients).
    #[must_use]
    pub fn population(&self, number: u16) -> &str {
        self.populations
            .get(usize::from(number))
            .map_or("?", String::as_str)
    }

    /// Names of all populations, by number.
    #[must_use]
    pub fn populations(&self) -> &[String] {
        &self.populations
    }

    /// Records the machines that a durable journal entry reports as deleted or recreated, and membership changes.
    fn note_journal_entry(&mut self, at: Time, entry: &JournalEntry) {
        let JournalEntry::Finished {
            resource,
            verb,
            outcome: Ok(()),
            ..
        } = entry
        else {
            return;
        };
        match verb {
            Verb::Promote => self.note_reached(Sometimes::VoterAdded),
            Verb::RemoveMember => self.note_reached(Sometimes::MemberRemoved),
            _ => {}
        }
        if *resource != resource.machine() || resource.as_str().matches('/').count() != 2 {
            return;
        }
        let is_network_resource = resource
            .as_str()
            .split('/')
            .nth(1)
            .is_some_and(|part| part.contains('.'));
        let replaced = match verb {
            _ if is_network_resource => false,
            // Recreating the machine later is part of the same replacement.
            Verb::Delete => {
                self.created.remove(resource);
                // After a crash, the orchestrator may delete what is already gone.
                self.deleted.insert(resource.clone())
            }
            Verb::Create => {
                self.deleted.remove(resource);
                !self.created.insert(resource.clone())
            }
            _ => false,
        };
        if replaced {
            self.replaced.push((at, resource.clone()));
        }
    }
}

/// The active part of the monitor. It reads the world and the orchestrator, and changes only the monitor's records.
pub(super) struct Observer<'a> {
    world: WorldView<'a>,
    driver: &'a SimDriver,
    monitor: &'a mut WorldMonitor,
}

impl<'a> Observer<'a> {
    pub(super) fn new(
        world: WorldView<'a>,
        driver: &'a SimDriver,
        monitor: &'a mut WorldMonitor,
    ) -> Self {
        Self {
            world,
            driver,
            monitor,
        }
    }

    /// Measures etcd's leader and healthy voters, and records changes.
    pub(super) fn observe_etcd(&mut self) {
        self.check_members();
        let Some(etcd) = self.world.etcd else { return };
        let now = self.world.shared.now();
        let voters = etcd.config().voters;
        // A leader can commit only if a quorum of running voters follows it and is connected to it.
        let leader = etcd.leader().filter(|leader| {
            let follows = |m: &crate::etcd::MemberId| {
                let is_connected = m == leader || etcd.are_connected(*leader, *m, now);
                let status = etcd.status(*m);
                is_connected && !status.paused && status.leader == Some(*leader)
            };
            // A single member remains the leader while it is cut off, but no client can reach it.
            voters.filter(follows).count() as u32 >= quorum(voters.len() as u32)
                && !self
                    .world
                    .is_in_outage(self.world.shared.machine_of(*leader))
        });
        let label = leader.map(|leader| {
            self.world
                .shared
                .label(self.world.shared.machine_of(leader))
                .to_owned()
        });
        let healthy = healthy_voters(etcd, leader, now);
        let has_quorum = healthy >= quorum(voters.len() as u32);
        if self.monitor.leader.last().map(|(_, previous)| previous) != Some(&label) {
            let is_lost = label.is_none();
            self.monitor.leader.push((now, label));
            if is_lost {
                self.on_leader_lost();
            }
        }
        if !has_quorum {
            self.monitor.note_reached(Sometimes::QuorumLost);
        }
        let quorum = (now, voters.len() as u32, healthy);
        let previous = self
            .monitor
            .quorum
            .last()
            .map(|(_, voters, healthy)| (*voters, *healthy));
        if previous != Some((quorum.1, quorum.2)) {
            self.monitor.quorum.push(quorum);
        }
    }
}

/// The number of running voters that are connected to the leader, or of all running voters if there is no leader.
fn healthy_voters(etcd: &SimEtcd, leader: Option<crate::etcd::MemberId>, now: Time) -> u32 {
    let runs = |m: crate::etcd::MemberId| {
        let status = etcd.status(m);
        status.running && !status.paused
    };
    let is_connected = |m: crate::etcd::MemberId| {
        leader.is_none_or(|leader| m == leader || etcd.are_connected(leader, m, now))
    };
    etcd.config()
        .voters
        .filter(|m| runs(*m) && is_connected(*m))
        .count() as u32
}
