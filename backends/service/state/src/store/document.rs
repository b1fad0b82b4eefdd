//! Export and import of the whole state as one JSON document, for backups, other computers and other tools.
//!
//! The document contains the journal's checksum, so an import detects changes. An import replaces the state in one
//! transaction.

use super::accounts::Accounts;
use super::chain::JournalTip;
use super::error::StoreError;
use super::inventory::Inventory;
use super::pins::PinnedKeys;
use super::runs::{NO_RUN, RunRecord, TraceLine, oldest_kept_run};
use super::{STATE_FILE, StateStore, create, schema};
use crate::shared::IfHeld;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::migration::MigrationRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The value of `format` that identifies an exported state.
const FORMAT: &str = "quorate.dev/state";

/// The whole state of a cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateDocument {
    format: String,
    version: u32,
    /// The name of the cluster.
    pub cluster: String,
    /// See [`StateStore::lineage`].
    pub lineage: String,
    /// See [`StateStore::serial`].
    pub serial: u64,
    /// The journal's last checksum.
    chain: String,
    /// The journal.
    pub journal: Vec<JournalEntry>,
    /// Every run.
    pub runs: Vec<RunRecord>,
    /// The last observation of each machine.
    pub inventory: Inventory,
    #[serde(default, skip_serializing_if = "Accounts::is_empty")]
    accounts: Accounts,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    migration: Option<MigrationRecord>,
    trace: Vec<TraceLine>,
}

/// The fields that all versions of the document have. Parsing them allocates no memory for the rest.
#[derive(Default, Deserialize)]
struct DocumentHead {
    format: String,
    version: u64,
}

impl StateDocument {
    /// Reads a document.
    ///
    /// # Errors
    /// If it is not an export, comes from a newer version, or was changed.
    pub fn parse(text: &str) -> Result<Self, StoreError> {
        let invalid = |message: String| StoreError::Document(message);
        let head = match serde_json::from_str(text) {
            Ok(head) => head,
            Err(error) if error.is_data() => DocumentHead::default(),
            Err(error) => {
                return Err(invalid(format!(
                    "it is not valid JSON, or incomplete: {error}"
                )));
            }
        };
        if head.format != FORMAT {
            let message =
                "it is not an export of Quorate's state (`quorate state export --state DIR`)";
            return Err(invalid(message.to_owned()));
        }
        if head.version > u64::from(schema::VERSION) {
            let message = format!(
                "it has version {}, and this binary reads versions up to {}: use a newer release \
                 of Quorate",
                head.version,
                schema::VERSION
            );
            return Err(invalid(message));
        }
        let mut document: Self = serde_json::from_str(text)
            .map_err(|error| invalid(format!("it has an invalid part: {error}")))?;
        document.drop_old_traces();
        if document.chain != format!("{:016x}", document.journal_tip().chain) {
            let message = "its journal was changed after the export: the checksum does not match";
            return Err(invalid(message.to_owned()));
        }
        Ok(document)
    }

    /// Returns the text that [`Self::parse`] reads.
    #[must_use]
    pub fn to_text(&self) -> String {
        let text = serde_json::to_string_pretty(self).expect("a document is plain data");
        text + "\n"
    }

    /// Drops the traces beyond the retention limits, because earlier releases kept and exported traces of any size.
    fn drop_old_traces(&mut self) {
        let mut sizes = BTreeMap::new();
        for line in &self.trace {
            *sizes.entry(line.run).or_default() += line.bytes();
        }
        let oldest = oldest_kept_run(&sizes);
        self.trace.retain(|line| line.run >= oldest);
    }

    fn journal_tip(&self) -> JournalTip {
        let text = |entry| serde_json::to_string(entry).expect("an entry is plain data");
        let empty = JournalTip::empty(&self.lineage);
        self.journal
            .iter()
            .fold(empty, |tip, entry| tip.next(&text(entry)))
    }
}

impl StateStore {
    /// Exports the whole state, without the traces that the next run would delete.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn export(&self) -> Result<StateDocument, StoreError> {
        Ok(StateDocument {
            format: FORMAT.to_owned(),
            version: schema::VERSION,
            cluster: self.cluster.clone(),
            lineage: self.lineage.clone(),
            serial: self.serial,
            chain: format!("{:016x}", self.chain()),
            journal: self.journal()?,
            runs: self.runs()?,
            inventory: self.inventory()?,
            accounts: self.accounts()?,
            migration: self.migration()?,
            trace: self.trace(self.oldest_kept_trace()?..=NO_RUN)?,
        })
    }

    /// Replaces the state at `location` with the document. Without `force`, the document must be a later state with the
    /// same [`StateStore::lineage`].
    ///
    /// # Errors
    /// If the document has an impossible journal or is not a later state, or as with
    /// [`StateStore::open`].
    pub fn import(
        location: &Path,
        document: &StateDocument,
        command: &str,
        force: bool,
    ) -> Result<Self, StoreError> {
        // Anyone who edits the document can compute a new checksum, so the engine also validates the journal.
        JournalState::read(&document.journal)
            .map_err(|error| StoreError::Document(error.to_string()))?;
        let locked = Self::lock_location(location, command, IfHeld::Refuse)?;
        let path = locked.dir.join(STATE_FILE);
        let exists = path
            .try_exists()
            .map_err(|e| StoreError::io(&path, "look for", e))?;
        if !exists {
            let new_state = schema::NewState::with_lineage(&document.cluster, &document.lineage);
            create(&locked.dir, &new_state)?;
        }
        let mut store = Self::from_locked(locked, location)?;
        if store.cluster != document.cluster {
            return Err(StoreError::OtherCluster {
                path: store.location.clone(),
                found: store.cluster.clone(),
                expected: document.cluster.clone(),
            });
        }
        if store.lineage != document.lineage && !force {
            return Err(StoreError::Lineage {
                path: store.location.clone(),
                ours: store.lineage.clone(),
                theirs: document.lineage.clone(),
            });
        }
        if exists && document.serial <= store.serial && !force {
            if store.export()? == *document {
                return Ok(store);
            }
            return Err(StoreError::Older {
                path: store.location.clone(),
                ours: store.serial,
                theirs: document.serial,
            });
        }
        store.replace(document)?;
        Ok(store)
    }

    fn replace(&mut self, document: &StateDocument) -> Result<(), StoreError> {
        // The serial never decreases, so a process that has the old state notices the change.
        let serial = document.serial.max(self.serial + 1);
        self.write("import into", |transaction| {
            for table in ["trace", "runs", "inventory", "journal"] {
                transaction.execute(&format!("DELETE FROM {table}"), [])?;
            }
            transaction.lineage.clone_from(&document.lineage);
            transaction.serial = serial;
            transaction.tip = JournalTip::empty(&document.lineage);
            transaction.append(&document.journal)?;
            for run in &document.runs {
                transaction.put_run(run)?;
            }
            for line in &document.trace {
                transaction.put_line(line)?;
            }
            for (id, machine) in &document.inventory {
                transaction.put_machine(id, machine)?;
            }
            transaction.put_migration(document.migration.as_ref())?;
            transaction.put_accounts(&document.accounts)
        })?;
        self.pins = PinnedKeys::from_inventory(&document.inventory);
        Ok(())
    }
}
