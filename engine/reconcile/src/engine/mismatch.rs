//! Detects where the world contradicts the journal: credentials for another account, an outdated state, or two copies
//! of one state. A plan would then create a second cluster, or give running machines different addresses.
//!
//! This module only finds and describes mismatches. `safeguards` decides what to do about them.

use super::Engine;
use crate::journal::{JournalEntry, JournalState};
use crate::seam::Effect;
use quorate_model::call::{AdapterId, ApiError, ErrorClass, StateSerial};
use quorate_model::observation::{HostAddresses, Observation};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::static_hosts;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// One contradiction between the journal and an observation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateMismatch {
    /// A provider lists nothing, although Quorate has created networks or firewalls there.
    #[error(
        "provider {provider} lists none of the resources that the state records for it{}: its \
         credentials {}belong to another account or project",
        .reachable.as_ref().map(|id| format!(", although {id} is reachable")).unwrap_or_default(),
        if .reachable.is_some() { "" } else { "probably " }
    )]
    EmptyProvider {
        /// The provider's name.
        provider: String,
        /// One of the provider's machines that still responds, if any.
        reachable: Option<ResourceId>,
    },
    /// A machine was changed in a run (a numbered plan execution) that this state has not reached.
    #[error(
        "this state is outdated: it ends with run {last_run}, but run {run} has changed {machine}"
    )]
    OldState {
        /// The machine.
        machine: ResourceId,
        /// The run that the machine has recorded.
        run: u32,
        /// The last run of this state.
        last_run: u32,
    },
    /// A machine was changed in a run for which this state records a different plan.
    #[error(
        "two copies of this state are in use: the other one has changed {machine} in its run {run}"
    )]
    OtherCopy {
        /// The machine.
        machine: ResourceId,
        /// The run that the machine has recorded.
        run: u32,
    },
    /// A machine has a mesh address that this state has not assigned to it.
    #[error(
        "this state is outdated, or was adopted while {machine} was unreachable: it does not \
         record that the machine has the mesh address {address}"
    )]
    OtherAddress {
        /// The machine.
        machine: ResourceId,
        /// The mesh address that the machine reports.
        address: Ipv4Addr,
    },
    /// A provider lists an unreachable machine of the cluster that this state has never tried to create.
    #[error(
        "this state is probably outdated: it has no record of creating {machine}, which is \
         unreachable"
    )]
    UnknownMachine {
        /// The machine.
        machine: ResourceId,
    },
}

impl StateMismatch {
    /// Whether the mismatch concerns the whole state, rather than one provider.
    #[must_use]
    pub fn is_other_state(&self) -> bool {
        !matches!(self, Self::EmptyProvider { .. })
    }

    /// What the user can do.
    #[must_use]
    pub fn fix(&self) -> String {
        let advice = "use the credentials that the cluster was created with";
        match self {
            Self::EmptyProvider {
                provider,
                reachable: None,
            } => format!(
                "{advice}; if all resources at this provider are really gone, pass \
                 `--lost-provider {provider}` to `quorate apply` or `quorate destroy`"
            ),
            Self::EmptyProvider { .. } => advice.to_owned(),
            Self::OldState { .. } | Self::OtherCopy { .. } | Self::OtherAddress { .. } | Self::UnknownMachine { .. } => {
                "use only the state that has changed the cluster last; if that one is lost, rebuild it \
                 in a new place with `quorate adopt FILE --state DIR`"
                    .to_owned()
            }
        }
    }
}

impl Engine {
    /// The contradictions between the last observation and the journal. Empty if safeguards are off.
    #[must_use]
    pub fn mismatches(&self) -> &[StateMismatch] {
        &self.mismatches
    }

    /// Compares an observation with the journal. An empty list that may come from the wrong account is replaced with an
    /// error, so that plans leave that provider alone and continue at the others.
    pub(super) fn find_mismatches(&mut self, observed: &mut Observation) {
        let Some(safeguards) = &self.task.safeguards else {
            return;
        };
        let mut found = Vec::from_iter(self.other_state(observed));
        for (provider, _) in self.empty_providers(observed) {
            let reachable = self.running_machine(&provider, observed);
            if reachable.is_none() && safeguards.lost_providers.contains(&provider) {
                continue;
            }
            let mismatch = StateMismatch::EmptyProvider {
                provider: provider.clone(),
                reachable,
            };
            let error = ApiError::new(ErrorClass::Auth, format!("{mismatch}; {}", mismatch.fix()));
            observed.providers.insert(provider, Err(error));
            found.push(mismatch);
        }
        self.mismatches = found;
    }

    /// Records the resources of a provider as lost, once a user has accepted its empty list.
    pub(super) fn record_vanished(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        if self.task.safeguards.is_some() {
            for (_, resources) in self.empty_providers(observed) {
                self.record(JournalEntry::Vanished { resources }, out);
            }
        }
    }

    /// Providers that list nothing, each with the networks and firewalls that it should have. Only networks and
    /// firewalls are considered, because they outlive all machines at the provider, and only their IDs contain the
    /// provider's name.
    fn empty_providers(&self, observed: &Observation) -> Vec<(String, BTreeSet<ResourceId>)> {
        let lists = observed.providers.iter();
        let empty = lists.filter(|(_, list)| list.as_ref().is_ok_and(Vec::is_empty));
        let expected = empty.map(|(provider, _)| {
            let cluster = &self.task.manifest.metadata.name;
            let prefixes = ["network", "firewall"].map(|it| format!("{cluster}/{it}.{provider}/"));
            let has_prefix =
                |id: &&ResourceId| prefixes.iter().any(|at| id.as_str().starts_with(at));
            let undeleted = self.journal.created.difference(&self.journal.deleting);
            let expected: BTreeSet<_> = undeleted.filter(has_prefix).cloned().collect();
            (provider.clone(), expected)
        });
        expected
            .filter(|(_, expected)| !expected.is_empty())
            .collect()
    }

    /// Finds a machine in a provider's pools that no provider lists, but that responds and was prepared by Quorate.
    fn running_machine(&self, provider: &str, observed: &Observation) -> Option<ResourceId> {
        let pools = &self.task.manifest.spec.node_pools;
        let mut machines = observed.machines.keys();
        let running = machines.find(|id| {
            let mut own_pools = pools.iter().filter(|pool| pool.provider == provider);
            own_pools.any(|pool| pool.name == id.pool())
                && observed.installed(id, Kind::Host).is_some()
                && observed.listed().all(|(_, listed)| listed.id != **id)
        });
        running.cloned()
    }

    /// Returns the strongest evidence that machines were changed from a different state.
    fn other_state(&self, observed: &Observation) -> Option<StateMismatch> {
        let reports = observed.machines.iter();
        let serials = reports
            .filter_map(|(id, report)| Some((id, *report.as_ref().ok()?.serial.as_deref()?)));
        let unknown_serials = serials.filter(|(_, serial)| !self.journal.has_run(*serial));
        let Some((machine, StateSerial { run, .. })) = unknown_serials.max_by_key(|(_, it)| it.run)
        else {
            return (self.other_address(observed)).or_else(|| self.unknown_machine(observed));
        };
        let (machine, last_run) = (machine.clone(), self.journal.runs);
        Some(if run > last_run {
            StateMismatch::OldState {
                machine,
                run,
                last_run,
            }
        } else {
            StateMismatch::OtherCopy { machine, run }
        })
    }

    /// Finds a listed machine that the journal does not know. This is the only check that works without SSH. Without
    /// it, an outdated state would, while SSH is broken, treat such machines as new and empty.
    fn unknown_machine(&self, observed: &Observation) -> Option<StateMismatch> {
        let journal = &self.journal;
        let mut unreachable = observed.machines.iter().filter(|(_, it)| it.is_err());
        let (machine, _) = unreachable.find(|(id, _)| {
            !journal.attempted.contains(*id)
                && !journal.incarnations.contains_key(*id)
                && observed.listed().any(|(_, listed)| listed.id == **id)
        })?;
        let machine = machine.clone();
        Some(StateMismatch::UnknownMachine { machine })
    }

    /// Finds an unrecorded mesh address. This also works on machines from earlier releases, which record no run.
    fn other_address(&self, observed: &Observation) -> Option<StateMismatch> {
        let hosts = HostAddresses::of(&observed.history);
        // A static host that the manifest has moved to another host's machine ID is blocked by the plan instead.
        let is_renumbered = |machine: &ResourceId| {
            static_hosts(&self.task.manifest)
                .any(|(id, _, host)| id == *machine && hosts.other_at(&id, &host.address).is_some())
        };
        observed.machines.iter().find_map(|(machine, report)| {
            let address = report.as_ref().ok()?.mesh_address?;
            let is_known = self.journal.addresses.get(machine) == Some(&address);
            (!is_known && !is_renumbered(machine)).then(|| StateMismatch::OtherAddress {
                machine: machine.clone(),
                address,
            })
        })
    }
}

/// Adds the serial number that identifies the current run to calls that change machines, so that the machines store
/// that number.
pub(super) fn add_serial(effects: &mut [Effect], journal: &JournalState) {
    for effect in effects {
        if let Effect::Call { call, .. } = effect
            && call.adapter == AdapterId::Machines
            && call.verb.mutates()
        {
            Arc::make_mut(call).serial = journal.serial();
        }
    }
}
