//! Reads and prints what data are left, and has `choice` decide what is restored.

use super::choice::{RestoreRequest, RestoreSources, choose};
use super::{RestoreContext, RestoreError};
use crate::messages::size;
use crate::restore::RestoreOptions;
use quorate_cluster::{RestoreProgress, SnapshotDir, StoredSnapshot, SurveyedMachine};
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_state::random_u64;
use std::path::Path;

impl RestoreContext {
    /// Reads what data are left, prints them, and decides what to restore.
    pub(super) async fn decide(
        &self,
        options: &RestoreOptions,
    ) -> Result<RestoreProgress, RestoreError> {
        if self.planes.is_empty() {
            return Err(RestoreError::NoControlPlanes);
        }
        let machines: Vec<_> = self.planes.keys().cloned().collect();
        self.messages.write(&format!(
            "cluster {}: reading the etcd data of {} control plane nodes\n",
            self.name,
            machines.len()
        ));
        let found = self.cluster.survey(&self.addresses, &machines).await;
        self.messages
            .write(&found.iter().map(shown).collect::<String>());
        let snapshots = self.snapshots(options.snapshot.as_deref())?;
        for one in &snapshots {
            let state = one.damage.as_deref().unwrap_or("intact");
            self.messages.write(&format!(
                "  {}: {:.0}, revision {}, {}, {}\n",
                one.path.display(),
                one.taken,
                one.revision,
                size(one.bytes),
                plain(state)
            ));
        }
        let wish = RestoreRequest {
            snapshot: options.snapshot.is_some(),
            survivor: options.survivor.as_deref(),
            onto: options.onto.as_deref(),
            gone: &options.gone,
            despite_quorum: options.despite_quorum,
        };
        let given = RestoreSources {
            found: &found,
            snapshot: snapshots.iter().rev().find(|one| one.damage.is_none()),
        };
        let chosen = choose(&given, &wish)?;
        self.messages.write(&format!("\n{}\n", plain(&chosen.loss)));
        let reached = |machine: &ResourceId| !chosen.gone.contains(machine);
        let planes = self.planes.clone().into_iter();
        Ok(RestoreProgress {
            id: format!("{:016x}", random_u64()),
            cluster: self.name.clone(),
            source: chosen.source,
            revision: chosen.revision,
            onto: chosen.onto,
            control_planes: planes.filter(|(machine, _)| reached(machine)).collect(),
            gone: chosen.gone,
            done: 0,
        })
    }

    /// The given snapshot, or all local ones, oldest first. Each file is read completely.
    fn snapshots(&self, given: Option<&Path>) -> Result<Vec<StoredSnapshot>, RestoreError> {
        let Some(path) = given else {
            let kept = SnapshotDir::new(&self.snapshots, 1).list(&self.name);
            return match kept {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
                kept => kept.map_err(RestoreError::SnapshotFolder),
            };
        };
        let path = std::path::absolute(path).map_err(RestoreError::SnapshotPath)?;
        let one = StoredSnapshot::at(&self.name, &path)
            .map_err(|error| RestoreError::File(path.clone(), error))?;
        match &one.damage {
            None => Ok(vec![one]),
            Some(why) => Err(RestoreError::Damaged {
                snapshot: path,
                damage: why.to_string(),
            }),
        }
    }
}

/// Describes the data of one control plane.
fn shown(one: &SurveyedMachine) -> String {
    let what = match &one.member {
        Err(why) => format!("UNREACHABLE: {}", plain(&why.to_string())),
        Ok(member) => {
            let runs = match (member.running, member.leader) {
                (true, true) => "is running and has a leader",
                (true, false) => "is running without a leader",
                (false, _) => "is not running",
            };
            match member.revision {
                Some(revision) => format!("etcd {runs}; its disk has revision {revision}"),
                None => format!("etcd {runs}; the data on its disk could not be read"),
            }
        }
    };
    format!("  {}: {what}\n", one.machine)
}
