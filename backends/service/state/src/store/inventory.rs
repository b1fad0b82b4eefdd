//! The inventory: the last observation of each machine, and its pinned SSH host key.
//!
//! It is used for display and for SSH. The engine decides nothing from it, but observes the world itself.

use super::error::StoreError;
use super::pins::{PinSource, PinnedKey, PinnedKeys};
use super::runs::unix_ms;
use super::{StateStore, WriteTransaction};
use quorate_model::call::{
    AdapterId, Call, CallResult, ErrorClass, MachineReport, MachineState, ProviderResource, Reply,
    Verb,
};
use quorate_model::mesh::MeshKey;
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::journal::JournalEntry;
use rusqlite::{Row, params};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The last observation of each machine.
pub type Inventory = BTreeMap<ResourceId, MachineFacts>;

/// The last observation of a machine.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MachineFacts {
    /// The provider in the manifest, or `None` for a static host.
    pub provider: Option<String>,
    /// The machine's ID at the provider.
    pub external: Option<String>,
    /// The machine's state at the provider.
    pub state: Option<MachineState>,
    /// Public address.
    pub public: Option<Ipv4Addr>,
    /// Address in the provider's private network.
    pub private: Option<Ipv4Addr>,
    /// The SSH host key that the machine must present.
    pub pin: Option<PinnedKey>,
    /// Whether a user has unpinned the host key that the provider reports, so that it must not be pinned again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delivered_key_given_up: bool,
    /// The machine's public WireGuard key.
    pub mesh_key: Option<MeshKey>,
    /// The time of the observation, in milliseconds since the Unix epoch.
    pub seen_ms: u64,
}

/// What a response reveals about a machine.
#[derive(Debug, Clone)]
pub enum MachineObservation {
    /// The provider with this name has listed the machine.
    Listed(String, ProviderResource),
    /// The machine responded over SSH.
    Responded(ResourceId, MachineReport),
    /// The machine was removed.
    Removed(ResourceId),
}

impl MachineObservation {
    /// Extracts the observations of machines from the response to a call.
    pub fn from_response(call: &Call, outcome: &CallResult) -> Vec<Self> {
        let is_removal = call.verb == Verb::Delete && call.kind == Kind::Machine;
        let removed = || vec![Self::Removed(call.target.clone())];
        match (&call.adapter, outcome) {
            (_, Ok(Reply::Done | Reply::Absent)) if is_removal => removed(),
            (_, Err(error)) if is_removal && error.class == ErrorClass::NotFound => removed(),
            (AdapterId::Provider(name), Ok(Reply::Exists(resource))) => {
                Self::listed(name, std::slice::from_ref(resource))
            }
            (AdapterId::Provider(name), Ok(Reply::List(list))) => Self::listed(name, list),
            // Only probes and calls for mesh peers report facts. Other responses contain only notes for users.
            (AdapterId::Machines, Ok(Reply::Machine(view)))
                if call.verb == Verb::Probe || call.kind == Kind::Peer =>
            {
                vec![Self::Responded(call.target.machine(), view.clone())]
            }
            (AdapterId::Provider(_) | AdapterId::Machines | AdapterId::Cluster, Ok(_) | Err(_)) => {
                Vec::new()
            }
        }
    }

    fn listed(provider: &str, list: &[ProviderResource]) -> Vec<Self> {
        let machines = list
            .iter()
            .filter(|resource| resource.kind == Kind::Machine);
        machines
            .map(|resource| Self::Listed(provider.to_owned(), resource.clone()))
            .collect()
    }

    fn machine(&self) -> &ResourceId {
        match self {
            Self::Listed(_, resource) => &resource.id,
            Self::Responded(id, _) | Self::Removed(id) => id,
        }
    }

    /// Returns the facts after this observation, or `None` if the machine was removed.
    fn apply_to(&self, previous: Option<MachineFacts>, now_ms: u64) -> Option<MachineFacts> {
        match self {
            Self::Removed(_) => None,
            Self::Responded(_, view) => Some(MachineFacts {
                mesh_key: view.mesh_key,
                seen_ms: now_ms,
                ..previous.unwrap_or_default()
            }),
            Self::Listed(provider, resource) => {
                // A new id at the provider means a new machine: the old facts do not apply to it.
                let is_same_machine = |facts: &MachineFacts| {
                    facts
                        .external
                        .as_ref()
                        .is_none_or(|id| *id == resource.provider_id)
                };
                let facts = previous.filter(is_same_machine).unwrap_or_default();
                let provider_pin = resource
                    .host_key
                    .as_ref()
                    .filter(|_| !facts.delivered_key_given_up);
                let provider_pin = provider_pin.map(|key| PinnedKey {
                    key: key.clone(),
                    source: PinSource::Provider,
                });
                Some(MachineFacts {
                    provider: Some(provider.clone()),
                    external: Some(resource.provider_id.clone()),
                    state: Some(resource.state),
                    public: resource.address,
                    private: resource.private,
                    pin: provider_pin.or(facts.pin),
                    delivered_key_given_up: facts.delivered_key_given_up,
                    mesh_key: facts.mesh_key,
                    seen_ms: now_ms,
                })
            }
        }
    }
}

impl StateStore {
    /// The last observation of each machine.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn inventory(&self) -> Result<Inventory, StoreError> {
        let rows = self.query_all(&format!("{SELECT} ORDER BY machine"), read_row)?;
        let mut inventory = Inventory::new();
        for (id, text) in rows {
            inventory.insert(ResourceId::new(&id), parse(self, &id, &text)?);
        }
        Ok(inventory)
    }

    /// Returns the pinned SSH host keys. The handle stays up to date while the driver runs.
    #[must_use]
    pub fn pins(&self) -> PinnedKeys {
        self.pins.clone()
    }

    /// Removes the pinned host key of a machine, so that its next key is trusted. Returns whether a key was pinned.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn unpin(&mut self, machine: &ResourceId) -> Result<bool, StoreError> {
        let was_pinned = self.pins.get(machine).is_some();
        self.pins.set(machine, None);
        let row = self.inventory()?.remove(machine);
        if let Some(row) = row {
            let unpinned = MachineFacts {
                pin: None,
                delivered_key_given_up: row.external.is_some(),
                ..row
            };
            self.write("drop a host key in", |transaction| {
                transaction.put_machine(machine, &unpinned)
            })?;
        }
        Ok(was_pinned)
    }

    /// Appends the entry that forgets a machine, and removes the machine's facts and host key.
    ///
    /// # Errors
    /// If it cannot be written, or another process has written since. Then nothing was changed.
    ///
    /// # Panics
    /// If it is another kind of entry.
    pub fn forget(&mut self, entry: &JournalEntry) -> Result<(), StoreError> {
        let JournalEntry::Forgotten { machine, .. } = entry else {
            panic!("not an entry that forgets a machine: {}", entry.title())
        };
        self.write("forget a machine in", |transaction| {
            transaction.append(std::slice::from_ref(entry))?;
            transaction.record_observations(&[MachineObservation::Removed(machine.clone())])
        })
    }
}

const SELECT: &str = "SELECT machine, facts FROM inventory";

fn read_row(row: &Row<'_>) -> rusqlite::Result<(String, String)> {
    Ok((row.get(0)?, row.get(1)?))
}

fn parse(store: &StateStore, id: &str, text: &str) -> Result<MachineFacts, StoreError> {
    serde_json::from_str(text).map_err(|error| {
        StoreError::corrupt(
            &store.path,
            format!("the inventory's entry of {id}: {error}"),
        )
    })
}

impl WriteTransaction<'_> {
    pub(crate) fn record_observations(
        &self,
        observations: &[MachineObservation],
    ) -> Result<(), StoreError> {
        for observation in observations {
            let id = observation.machine();
            let updated = observation.apply_to(self.machine(id)?, unix_ms());
            self.pins
                .set(id, updated.as_ref().and_then(|m| m.pin.as_ref()));
            match updated {
                Some(machine) => self.put_machine(id, &machine)?,
                None => {
                    let sql = "DELETE FROM inventory WHERE machine = ?1";
                    self.execute(sql, [id.as_str()])?;
                }
            }
        }
        Ok(())
    }

    /// Writes the host keys that were pinned since the last write.
    pub(super) fn put_unsaved_pins(&self) -> Result<(), StoreError> {
        for (id, pin) in self.pins.take_unsaved() {
            let facts = self.machine(&id)?.unwrap_or_default();
            self.put_machine(&id, &MachineFacts { pin, ..facts })?;
        }
        Ok(())
    }

    fn machine(&self, id: &ResourceId) -> Result<Option<MachineFacts>, StoreError> {
        let sql = "SELECT facts FROM inventory WHERE machine = ?1";
        let text: Option<String> = self.query_row(sql, [id.as_str()], |row| row.get(0))?;
        // An unreadable entry is replaced by the next observation.
        Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
    }

    pub(super) fn put_machine(
        &self,
        id: &ResourceId,
        machine: &MachineFacts,
    ) -> Result<(), StoreError> {
        let sql = "INSERT INTO inventory (machine, facts) VALUES (?1, ?2)
                   ON CONFLICT (machine) DO UPDATE SET facts = excluded.facts";
        let facts = serde_json::to_string(machine).expect("a machine is plain data");
        self.execute(sql, params![id.as_str(), facts])?;
        Ok(())
    }
}

impl PinnedKeys {
    pub(super) fn from_inventory(inventory: &Inventory) -> Self {
        let pins = Self::default();
        for (id, machine) in inventory {
            pins.set(id, machine.pin.as_ref());
        }
        pins
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(external: &str, host_key: Option<&str>) -> MachineObservation {
        let resource = ProviderResource {
            id: ResourceId::new("shop/w/1"),
            kind: Kind::Machine,
            provider_id: external.to_owned(),
            fingerprint: 1,
            state: MachineState::Running,
            address: Some(Ipv4Addr::new(192, 0, 2, 1)),
            private: None,
            powered_off: false,
            partly_deleted: false,
            host_key: host_key.map(str::to_owned),
            fields: BTreeMap::new(),
        };
        MachineObservation::Listed("a".to_owned(), resource)
    }

    fn pinned_key(machine: Option<&MachineFacts>) -> Option<&str> {
        machine?.pin.as_ref().map(|pin| pin.key.as_str())
    }

    #[test]
    fn unpinned_key_is_not_pinned_again_by_the_next_list() {
        let dir = tempfile::tempdir().unwrap();
        let mut store = StateStore::open(dir.path(), "shop", "test").unwrap();
        let machine = ResourceId::new("shop/w/1");
        let list = |store: &mut StateStore, external: &str| {
            let listed = [resource(external, Some("ssh-ed25519 A"))];
            let written = store.write("list", |transaction| {
                transaction.record_observations(&listed)
            });
            written.unwrap();
            store
                .pins()
                .get(&ResourceId::new("shop/w/1"))
                .map(|pin| pin.key)
        };
        list(&mut store, "i-1");
        assert!(store.unpin(&machine).unwrap());
        assert_eq!(list(&mut store, "i-1"), None);
        store.pins().trust(&machine, "ssh-ed25519 B").unwrap();
        store.append(&[]).unwrap();
        assert_eq!(list(&mut store, "i-1").as_deref(), Some("ssh-ed25519 B"));
        let successor = list(&mut store, "i-2");
        assert_eq!(successor.as_deref(), Some("ssh-ed25519 A"));
    }

    #[test]
    fn apply_to_keeps_the_pinned_key_of_the_same_machine() {
        let first = resource("i-1", Some("ssh-ed25519 A")).apply_to(None, 1);
        assert_eq!(pinned_key(first.as_ref()), Some("ssh-ed25519 A"));
        let later = resource("i-1", None).apply_to(first.clone(), 2);
        assert_eq!(
            pinned_key(later.as_ref()),
            Some("ssh-ed25519 A"),
            "not shown"
        );
        let other = resource("i-2", None).apply_to(first.clone(), 3);
        assert_eq!(
            pinned_key(other.as_ref()),
            None,
            "it is another machine with the same name"
        );
        let host =
            MachineObservation::Responded(ResourceId::new("shop/w/1"), MachineReport::default());
        let responded = host.apply_to(first.clone(), 4).unwrap();
        assert_eq!(pinned_key(Some(&responded)), Some("ssh-ed25519 A"));
        assert_eq!(
            (responded.seen_ms, responded.external.as_deref()),
            (4, Some("i-1"))
        );
        let gone = MachineObservation::Removed(ResourceId::new("shop/w/1"));
        assert_eq!(gone.apply_to(first, 5), None);
    }
}
