//! Where the world contradicts the journal: credentials of another account, an old state, or two copies of
//! one. A plan from such a pair would make a second cluster, or give living machines other addresses.
//!
//! Finds and names them. `safeguards` decides what follows.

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
    /// A provider lists nothing, although we have created networks or firewalls there.
    #[error(
        "provider {provider} lists none of the resources that the state records for it{}: its \
         credentials {}belong to another account or project",
        .living.as_ref().map(|id| format!(", although {id} is reachable")).unwrap_or_default(),
        if .living.is_some() { "" } else { "probably " }
    )]
    EmptyProvider {
        /// Its name.
        provider: String,
        /// One of its machines that answers.
        living: Option<ResourceId>,
    },
    /// A machine was changed in a run that this state has not reached.
    #[error("this state is outdated: it ends with run {own}, but run {run} has changed {machine}")]
    OldState {
        /// The machine.
        machine: ResourceId,
        /// The run that it knows.
        run: u32,
        /// The last run of this state.
        own: u32,
    },
    /// A machine was changed in a run for which this state has another plan.
    #[error(
        "two copies of this state are in use: the other one has changed {machine} in its run {run}"
    )]
    OtherCopy {
        /// The machine.
        machine: ResourceId,
        /// The run that it knows.
        run: u32,
    },
    /// A machine has a mesh address that this state has not given it.
    #[error(
        "this state is outdated, or was adopted while {machine} was unreachable: it does not \
         record that the machine has the mesh address {address}"
    )]
    OtherAddress {
        /// The machine.
        machine: ResourceId,
        /// Its address.
        address: Ipv4Addr,
    },
    /// A provider has a machine of the cluster that this state has never ordered, and it cannot be asked.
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
    /// Whether the state is in doubt, and not only one provider.
    #[must_use]
    pub fn is_other_state(&self) -> bool {
        !matches!(self, Self::EmptyProvider { .. })
    }

    /// What the user can do.
    #[must_use]
    pub fn fix(&self) -> String {
        let right = "use the credentials that the cluster was created with";
        match self {
            Self::EmptyProvider {
                provider,
                living: None,
            } => format!(
                "{right}; if all resources at this provider are really gone, pass \
                 `--lost-provider {provider}` to `quorate apply` or `quorate destroy`"
            ),
            Self::EmptyProvider { .. } => right.to_owned(),
            Self::OldState { .. } | Self::OtherCopy { .. } | Self::OtherAddress { .. } | Self::UnknownMachine { .. } => {
                "use only the state that has changed the cluster last; if that one is lost, rebuild it \
                 in a new place with `quorate adopt FILE --state DIR`"
                    .to_owned()
            }
        }
    }
}

impl Engine {
    /// Where the last observation contradicts the journal. Empty without safeguards.
    #[must_use]
    pub fn mismatches(&self) -> &[StateMismatch] {
        &self.mismatches
    }

    /// Compares an observation with the journal. The empty list of what may be another account becomes an
    /// error: then plans leave that provider alone, and go on at the others.
    pub(super) fn find_mismatches(&mut self, observed: &mut Observation) {
        let Some(safeguards) = &self.task.safeguards else {
            return;
        };
        let mut found = Vec::from_iter(self.other_state(observed));
        for (provider, _) in self.empty_providers(observed) {
            let living = self.running_machine(&provider, observed);
            if living.is_none() && safeguards.lost_providers.contains(&provider) {
                continue;
            }
            let mismatch = StateMismatch::EmptyProvider {
                provider: provider.clone(),
                living,
            };
            let error = ApiError::new(ErrorClass::Auth, format!("{mismatch}; {}", mismatch.fix()));
            observed.providers.insert(provider, Err(error));
            found.push(mismatch);
        }
        self.mismatches = found;
    }

    /// Records what providers have lost whose empty list a user has accepted.
    pub(super) fn record_vanished(&mut self, observed: &Observation, out: &mut Vec<Effect>) {
        if self.task.safeguards.is_some() {
            for (_, resources) in self.empty_providers(observed) {
                self.record(JournalEntry::Vanished { resources }, out);
            }
        }
    }

    /// Providers that list nothing, with the networks and firewalls that they should have. These outlast
    /// every machine there, and only their ids name the provider.
    fn empty_providers(&self, observed: &Observation) -> Vec<(String, BTreeSet<ResourceId>)> {
        let lists = observed.providers.iter();
        let empty = lists.filter(|(_, list)| list.as_ref().is_ok_and(Vec::is_empty));
        let known = empty.map(|(provider, _)| {
            let cluster = &self.task.manifest.metadata.name;
            let places = ["network", "firewall"].map(|it| format!("{cluster}/{it}.{provider}/"));
            let is_there = |id: &&ResourceId| places.iter().any(|at| id.as_str().starts_with(at));
            let certain = self.journal.created.difference(&self.journal.deleting);
            let known: BTreeSet<_> = certain.filter(is_there).cloned().collect();
            (provider.clone(), known)
        });
        known.filter(|(_, known)| !known.is_empty()).collect()
    }

    /// A machine of a provider's pools that no provider lists, and that answers as ours.
    fn running_machine(&self, provider: &str, observed: &Observation) -> Option<ResourceId> {
        let pools = &self.task.manifest.spec.node_pools;
        let mut machines = observed.machines.keys();
        let living = machines.find(|id| {
            let mut here = pools.iter().filter(|pool| pool.provider == provider);
            here.any(|pool| pool.name == id.pool())
                && observed.installed(id, Kind::Host).is_some()
                && observed.listed().all(|(_, listed)| listed.id != **id)
        });
        living.cloned()
    }

    /// The clearest sign that machines know another state.
    fn other_state(&self, observed: &Observation) -> Option<StateMismatch> {
        let reports = observed.machines.iter();
        let serials = reports
            .filter_map(|(id, report)| Some((id, *report.as_ref().ok()?.serial.as_deref()?)));
        let foreign = serials.filter(|(_, serial)| !self.journal.has_run(*serial));
        let Some((machine, StateSerial { run, .. })) = foreign.max_by_key(|(_, it)| it.run) else {
            return (self.other_address(observed)).or_else(|| self.unknown_machine(observed));
        };
        let (machine, own) = (machine.clone(), self.journal.runs);
        Some(if run > own {
            StateMismatch::OldState { machine, run, own }
        } else {
            StateMismatch::OtherCopy { machine, run }
        })
    }

    /// This sign needs no machine that answers. Without it, an old state would take the machines that it lacks for new and
    /// empty ones while ssh is broken.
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

    /// This sign needs no serial, which machines of earlier releases lack.
    fn other_address(&self, observed: &Observation) -> Option<StateMismatch> {
        let hosts = HostAddresses::of(&observed.history);
        // The plan holds a static host that has got the number of another one.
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

/// Lets the calls that change machines leave the serial of the current run there.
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
