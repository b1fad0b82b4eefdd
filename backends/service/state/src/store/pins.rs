//! Pinned SSH host keys. The store writes them into the inventory, and SSH connections read them while the driver is
//! using the store.

use quorate_model::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The SSH host key that a machine must present.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedKey {
    /// The key in the format of an OpenSSH public key file.
    pub key: String,
    /// How the key became known.
    pub source: PinSource,
}

/// How a host key became known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PinSource {
    /// The provider installed the key on the machine, so a man in the middle cannot have replaced it.
    Provider,
    /// The machine presented the key at the first connection (trust on first use).
    FirstUse,
}

/// All pinned host keys. Shared by the store and by the code that opens ssh connections.
#[derive(Debug, Clone, Default)]
pub struct PinnedKeys(Arc<Mutex<PinTable>>);

#[derive(Debug, Default)]
struct PinTable {
    keys: BTreeMap<ResourceId, PinnedKey>,
    /// Machines whose keys were pinned since the last write.
    unsaved: BTreeSet<ResourceId>,
}

/// A machine presents a host key that differs from the pinned one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the SSH host key of {machine} has changed: it was reinstalled, or another machine responds \
     at its address. If you have reinstalled it, `quorate forget --host-key {machine} --state \
     DIR` removes the old key"
)]
pub struct HostKeyChanged {
    /// The machine.
    pub machine: ResourceId,
}

impl PinnedKeys {
    fn lock_table(&self) -> MutexGuard<'_, PinTable> {
        // Every change is a single insertion or removal, so a panic cannot leave half a change.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The pinned key of a machine.
    #[must_use]
    pub fn get(&self, machine: &ResourceId) -> Option<PinnedKey> {
        self.lock_table().keys.get(machine).cloned()
    }

    /// Pins the key that a machine presents. The pin becomes durable with the driver's next write.
    ///
    /// # Errors
    /// If another key is pinned.
    pub fn trust(&self, machine: &ResourceId, key: &str) -> Result<(), HostKeyChanged> {
        let mut table = self.lock_table();
        match table.keys.get(machine) {
            Some(pin) if pin.key == key => Ok(()),
            Some(_) => Err(HostKeyChanged {
                machine: machine.clone(),
            }),
            None => {
                let pin = PinnedKey {
                    key: key.to_owned(),
                    source: PinSource::FirstUse,
                };
                table.keys.insert(machine.clone(), pin);
                table.unsaved.insert(machine.clone());
                Ok(())
            }
        }
    }

    /// Takes the keys that were pinned since the last write.
    pub(super) fn take_unsaved(&self) -> Vec<(ResourceId, Option<PinnedKey>)> {
        let mut table = self.lock_table();
        let ids = std::mem::take(&mut table.unsaved);
        let pin = |id: ResourceId| (id.clone(), table.keys.get(&id).cloned());
        ids.into_iter().map(pin).collect()
    }

    pub(super) fn set(&self, machine: &ResourceId, pin: Option<&PinnedKey>) {
        let mut table = self.lock_table();
        match pin {
            Some(pin) => table.keys.insert(machine.clone(), pin.clone()),
            None => table.keys.remove(machine),
        };
        table.unsaved.remove(machine);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trust_refuses_a_second_host_key() {
        let (pins, machine) = (PinnedKeys::default(), ResourceId::new("home/pi/1"));
        pins.trust(&machine, "ssh-ed25519 A").unwrap();
        pins.trust(&machine, "ssh-ed25519 A").unwrap();
        let refused = pins.trust(&machine, "ssh-ed25519 B").unwrap_err();
        assert!(refused.to_string().contains("home/pi/1"));
        assert_eq!(pins.get(&machine).unwrap().source, PinSource::FirstUse);
    }
}
