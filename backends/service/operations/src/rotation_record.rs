//! The file that lists the mesh keys that the user has asked to replace.

use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalState;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

pub(crate) fn file(dir: &Path) -> PathBuf {
    dir.join("mesh-rotation.json")
}

/// Returns the machines whose key still has to be rotated, because it equals the key in the file. Machines that were
/// replaced or removed are omitted.
pub(crate) fn pending(dir: &Path, state: &JournalState) -> io::Result<Vec<ResourceId>> {
    let mut keys: BTreeMap<ResourceId, MeshKey> = match fs::read(file(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
        bytes => serde_json::from_slice(&bytes?)?,
    };
    keys.retain(|id, key| state.peers.get(id).is_some_and(|it| it.key == *key));
    Ok(keys.into_keys().collect())
}

/// Durably adds the public keys of these machines. If the file cannot be read, the keys of all machines are added.
pub(crate) fn add(dir: &Path, state: &JournalState, machines: &[ResourceId]) -> io::Result<()> {
    let already_pending =
        pending(dir, state).unwrap_or_else(|_| state.peers.keys().cloned().collect());
    let to_rotate = already_pending.iter().chain(machines);
    let keys: BTreeMap<_, _> = to_rotate.map(|id| (id, state.peers[id].key)).collect();
    let temp_path = file(dir).with_extension("new");
    let mut output = File::create(&temp_path)?;
    output.write_all(&serde_json::to_vec(&keys)?)?;
    output.sync_all()?;
    fs::rename(temp_path, file(dir))?;
    File::open(dir)?.sync_all()
}
