//! Forgetting a machine that will never return, so that plans stop waiting for it.
//!
//! This module decides from the journal and the last observation whether a machine may be forgotten. It does not depend
//! on what else is stored about the machine.

use crate::journal::{JournalEntry, JournalState};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;

/// Why a machine cannot be forgotten.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ForgetRefusal {
    /// The journal does not know the machine.
    #[error("{machine} is unknown: `quorate state show --state DIR` lists the machines")]
    UnknownMachine {
        /// The name that was given.
        machine: ResourceId,
    },
    /// The machine responds.
    #[error("{machine} is reachable: remove it from the manifest, and the next apply resets it")]
    Reachable {
        /// The machine.
        machine: ResourceId,
    },
    /// The machine responds with an error.
    #[error("{machine} may still be running, because it responds with an error: {error}")]
    Failing {
        /// The machine.
        machine: ResourceId,
        /// The error that it returned.
        error: ApiError,
    },
    /// The machine's provider still lists it.
    #[error(
        "provider {provider} lists {machine}: if it is lost, delete it there, and the next apply replaces it"
    )]
    Listed {
        /// The machine.
        machine: ResourceId,
        /// The provider.
        provider: String,
    },
    /// A provider that may have the machine does not respond.
    #[error("cannot find out whether provider {provider} still has {machine}: {error}")]
    ProviderUnreachable {
        /// The machine.
        machine: ResourceId,
        /// The provider.
        provider: String,
        /// The error that the provider returned.
        error: ApiError,
    },
}

/// Returns the journal entry that forgets a machine, unless the observation shows a sign that it is still running.
/// Without an observation, signs of life are not checked. `at_ms` is the time since the Unix epoch.
///
/// # Errors
/// The reason why the machine must not be forgotten.
pub fn forget_machine(
    journal: &JournalState,
    observed: Option<&Observation>,
    machine: &ResourceId,
    reason: &str,
    at_ms: u64,
) -> Result<JournalEntry, ForgetRefusal> {
    if !journal.knows(machine) {
        let machine = machine.clone();
        return Err(ForgetRefusal::UnknownMachine { machine });
    }
    if let Some(observed) = observed {
        ensure_no_sign_of_life(journal, observed, machine)?;
    }
    Ok(JournalEntry::Forgotten {
        machine: machine.clone(),
        reason: reason.to_owned(),
        at_ms,
    })
}

/// Returns an error if the machine may still be running.
fn ensure_no_sign_of_life(
    journal: &JournalState,
    observed: &Observation,
    machine: &ResourceId,
) -> Result<(), ForgetRefusal> {
    let machine = machine.clone();
    if let Some((provider, _)) = observed
        .listed()
        .find(|(_, resource)| resource.id == machine)
    {
        let provider = provider.to_owned();
        return Err(ForgetRefusal::Listed { machine, provider });
    }
    match observed.machines.get(&machine) {
        Some(Ok(_)) => return Err(ForgetRefusal::Reachable { machine }),
        Some(Err(error)) if !means_unreachable(error.class) => {
            let error = error.clone();
            return Err(ForgetRefusal::Failing { machine, error });
        }
        // The machine is unreachable, or was never prepared and therefore not queried.
        Some(Err(_)) | None => {}
    }
    let created = journal.created.contains(&machine) || journal.in_flight.contains_key(&machine);
    let mut providers = observed.providers.iter().filter(|_| created);
    let unreachable = providers.find_map(|(name, list)| Some((name, list.as_ref().err()?)));
    match unreachable {
        None => Ok(()),
        Some((provider, error)) => Err(ForgetRefusal::ProviderUnreachable {
            machine,
            provider: provider.clone(),
            error: error.clone(),
        }),
    }
}

/// Whether an error means that the machine did not respond at all. A machine that refuses Quorate's login or has a full
/// disk is still running.
fn means_unreachable(class: ErrorClass) -> bool {
    match class {
        ErrorClass::Retryable | ErrorClass::Unknown => true,
        ErrorClass::Busy
        | ErrorClass::Exists
        | ErrorClass::Capacity
        | ErrorClass::Quota
        | ErrorClass::Policy
        | ErrorClass::Auth
        | ErrorClass::Invalid
        | ErrorClass::NotFound
        | ErrorClass::Refused => false,
    }
}
