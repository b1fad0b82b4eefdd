//! The machines that the state and the manifest know, and ssh to them. No provider is asked, so this works
//! without their credentials, and while they are down.

use super::{OpenedProviders, journal_state, print_problems, state_dir};
use crate::exit::Exit;
use crate::live::{joined, refuse};
use crate::terminal;
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_model::topology::static_hosts;
use quorate_node::node_name;
use quorate_state::StateStore;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// How many machines a message names.
const MOST_NAMES: usize = 20;

/// Why a name means no machine.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MachineNameError {
    #[error("{cluster} has no machines")]
    NoMachines { cluster: String },
    #[error("{cluster} has no machine `{name}`: use one of {}", first_names(.ids))]
    Unknown {
        cluster: String,
        name: String,
        ids: Vec<ResourceId>,
    },
    #[error("`{name}` matches several machines: use one of {}", first_names(.ids))]
    Ambiguous { name: String, ids: Vec<ResourceId> },
}

fn first_names(ids: &[ResourceId]) -> String {
    let more = if ids.len() > MOST_NAMES { ", ..." } else { "" };
    joined(ids.iter().take(MOST_NAMES), ", ") + more
}

/// The machines of a cluster.
pub(crate) struct KnownMachines {
    pub(crate) ids: BTreeSet<ResourceId>,
    pub(crate) hosts: Arc<MachineAdapter>,
    pub(crate) store: StateStore,
}

impl KnownMachines {
    /// Reads them from the state at the given or the usual place, or prints why it cannot.
    pub(crate) fn open(manifest: &Arc<Manifest>, state: Option<&Path>) -> Result<Self, Exit> {
        let name = &manifest.metadata.name;
        let place = state_dir(state, name);
        let store = journal_state(&place).map_err(|error| refuse(&error))?;
        let store = store.filter(|it| it.cluster() == name).ok_or_else(|| {
            refuse(&format!(
                "{} has no state of {name}: run `quorate apply` first, or name the state with `--state`",
                place.display()
            ))
        })?;
        let inventory = store.inventory();
        let inventory = inventory.map_err(|error| refuse(&error))?;
        let opened = OpenedProviders::open(manifest, Some(&store), None).map_err(|problems| {
            print_problems(&problems);
            Exit::Failed
        })?;
        for problem in &opened.key_problems {
            let (what, fix) = (plain(&problem.what), plain(&problem.fix));
            terminal::eprint(&format!("warning: {what}\n  fix: {fix}\n"));
        }
        let own = static_hosts(manifest).map(|(id, ..)| id);
        Ok(Self {
            ids: inventory.into_keys().chain(own).collect(),
            hosts: opened.hosts,
            store,
        })
    }

    /// The machine that a person means: by its id with or without the cluster, its node's name, or its address.
    pub(crate) fn named(&self, name: &str) -> Result<&ResourceId, MachineNameError> {
        let cluster = self.store.cluster();
        let ways: [&dyn Fn(&ResourceId) -> bool; 3] = [
            &|id| id.as_str() == name || id.as_str() == format!("{cluster}/{name}"),
            &|id| node_name(id) == name,
            &|id| (self.hosts.login(id)).is_ok_and(|it| it.destination.address == name),
        ];
        let fitting = |way: &&dyn Fn(&ResourceId) -> bool| -> Vec<_> {
            self.ids.iter().filter(|id| way(id)).collect()
        };
        let found = ways.iter().map(fitting).find(|it| !it.is_empty());
        let (cluster, name) = (cluster.to_owned(), name.to_owned());
        Err(match found {
            Some(found) if found.len() == 1 => return Ok(found[0]),
            Some(found) => {
                let ids = found.into_iter().cloned().collect();
                MachineNameError::Ambiguous { name, ids }
            }
            None if self.ids.is_empty() => MachineNameError::NoMachines { cluster },
            None => {
                let ids = self.ids.iter().cloned().collect();
                MachineNameError::Unknown { cluster, name, ids }
            }
        })
    }
}
