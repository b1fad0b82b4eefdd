//! Faults of machines that keep running: slow disks and CPUs, expired certificates, and pods that are cut off.
//!
//! Models query this module for the effects of such a fault. For a machine without faults, a query costs one
//! comparison. No random draw depends on these faults. This module does not depend on how a fault picks its targets.

mod disk;
mod pods;
mod processor;

use super::SharedState;
use crate::cloud::SshFault;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use disk::SlowDisk;
use processor::SlowProcessor;
use std::collections::BTreeMap;

/// The effect of a fault on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MachineFault {
    /// Synced writes are slower by this factor.
    SlowDisk(u32),
    /// All computation is slower by this factor.
    SlowProcessor(u32),
    /// The certificate of a process has expired. The module `certificates` models the consequences.
    ExpiredCertificate(FaultProcess),
    /// The machine's pods and the pods of other machines cannot reach each other.
    PodsCutOff,
    /// The machine's pods are cut off, and its node ports do not respond either.
    NoForwarding,
    /// The machine's sshd refuses the orchestrator's key.
    LoginRefused,
    /// The machine's sshd does not respond.
    SshDown,
}

#[derive(Debug, Clone, Default)]
struct FaultyMachine {
    active: Vec<MachineFault>,
    disk: SlowDisk,
    processor: SlowProcessor,
}

impl FaultyMachine {
    /// The largest factor that `pick` finds, because the worse of two faults of one kind applies.
    fn factor(&self, pick: impl Fn(MachineFault) -> Option<u32>) -> Option<u64> {
        let factors = self.active.iter().filter_map(|fault| pick(*fault));
        factors.max().map(u64::from)
    }
}

/// All machines with faults, by endpoint.
#[derive(Debug, Clone, Default)]
pub(crate) struct MachineFaults(BTreeMap<EndpointId, FaultyMachine>);

impl MachineFaults {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn has(&self, endpoint: EndpointId, fault: MachineFault) -> bool {
        let machine = self.0.get(&endpoint);
        machine.is_some_and(|machine| machine.active.contains(&fault))
    }
}

impl SharedState {
    /// Starts a fault on a machine.
    pub(crate) fn set_machine_fault(&mut self, endpoint: EndpointId, fault: MachineFault) {
        let now = self.date();
        let machine = self.machine_faults.0.entry(endpoint).or_default();
        machine.active.push(fault);
        if let MachineFault::ExpiredCertificate(process) = fault {
            let machine = self.machine_mut(endpoint);
            machine.certificates.expire(process, now);
        }
    }

    /// Ends a fault on a machine. Another fault of the same kind may still be active.
    pub(crate) fn clear_machine_fault(&mut self, endpoint: EndpointId, fault: MachineFault) {
        let (now, life) = (self.date(), self.certificate_life);
        let faults = &mut self.machine_faults.0;
        let machine = faults.get_mut(&endpoint).expect("its fault is on");
        let at = machine.active.iter().position(|on| *on == fault);
        machine.active.remove(at.expect("a fault ends once"));
        let is_still_active = machine.active.contains(&fault);
        if machine.active.is_empty() {
            faults.remove(&endpoint);
        }
        if let MachineFault::ExpiredCertificate(process) = fault
            && !is_still_active
        {
            let machine = self.machine_mut(endpoint);
            machine.certificates.renew(process, now, life);
        }
    }

    /// Whether the results of backend health checks can change from one instant to the next.
    pub(crate) fn can_health_checks_fluctuate(&self) -> bool {
        let mut all = self.machine_faults.0.values().flat_map(|it| &it.active);
        all.any(|fault| {
            use MachineFault::{NoForwarding, PodsCutOff, SlowDisk, SlowProcessor};
            matches!(
                fault,
                SlowDisk(_) | SlowProcessor(_) | PodsCutOff | NoForwarding
            )
        })
    }

    /// The fault that keeps the orchestrator from logging in to a reachable machine.
    pub(crate) fn ssh_fault(&self, endpoint: EndpointId) -> Option<SshFault> {
        let has = |fault| self.machine_faults.has(endpoint, fault);
        let down = has(MachineFault::SshDown).then_some(SshFault::Down);
        down.or_else(|| has(MachineFault::LoginRefused).then_some(SshFault::RefusesKey))
    }
}
