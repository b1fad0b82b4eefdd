//! Reads and prints the remaining etcd data, and lets `choice` decide what is restored.

use super::choice::{RestoreRequest, RestoreSources, choose};
use super::{RestoreContext, RestoreError};
use crate::messages::format_size;
use crate::restore::RestoreOptions;
use quorate_cluster::{RestoreProgress, SnapshotDir, StoredSnapshot, SurveyedMachine};
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_state::random_u64;
use std::path::Path;

impl RestoreContext {
    pub(super) async fn survey_and_choose(
        &self,
        options: &RestoreOptions,
    ) -> Result<RestoreProgress, RestoreError> {
        if self.control_planes.is_empty() {
            return Err(RestoreError::NoControlPlanes);
        }
        let machines: Vec<_> = self.control_planes.keys().cloned().collect();
        self.messages.write(&format!(
            "cluster {}: reading the etcd data of {} control plane nodes\n",
            self.cluster_name,
            machines.len()
        ));
        let surveyed = self.cluster.survey(&self.addresses, &machines).await;
        self.messages
            .write(&surveyed.iter().map(describe_machine).collect::<String>());
        let snapshots = self.snapshots(options.snapshot.as_deref())?;
        for snapshot in &snapshots {
            let state = snapshot.damage.as_deref().unwrap_or("intact");
            self.messages.write(&format!(
                "  {}: {:.0}, revision {}, {}, {}\n",
                snapshot.path.display(),
                snapshot.taken,
                snapshot.revision,
                format_size(snapshot.bytes),
                plain(state)
            ));
        }
        let request = RestoreRequest {
            has_snapshot: options.snapshot.is_some(),
            survivor: options.survivor.as_deref(),
            onto: options.onto.as_deref(),
            lost_nodes: &options.lost_nodes,
            despite_quorum: options.despite_quorum,
        };
        let sources = RestoreSources {
            machines: &surveyed,
            snapshot: snapshots
                .iter()
                .rev()
                .find(|snapshot| snapshot.damage.is_none()),
        };
        let chosen = choose(&sources, &request)?;
        self.messages.write(&format!("\n{}\n", plain(&chosen.loss)));
        let is_reachable = |machine: &ResourceId| !chosen.lost_nodes.contains(machine);
        let nodes = self.control_planes.clone().into_iter();
        Ok(RestoreProgress {
            id: format!("{:016x}", random_u64()),
            cluster: self.cluster_name.clone(),
            source: chosen.source,
            revision: chosen.revision,
            onto: chosen.onto,
            control_planes: nodes.filter(|(machine, _)| is_reachable(machine)).collect(),
            gone: chosen.lost_nodes,
            done: 0,
        })
    }

    /// Returns the snapshot at `file`, or all local snapshots, oldest first. Each file is read completely.
    fn snapshots(&self, file: Option<&Path>) -> Result<Vec<StoredSnapshot>, RestoreError> {
        let Some(path) = file else {
            let result = SnapshotDir::new(&self.snapshot_dir, 1).list(&self.cluster_name);
            return match result {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
                result => result.map_err(RestoreError::SnapshotDir),
            };
        };
        let path = std::path::absolute(path).map_err(RestoreError::SnapshotPath)?;
        let snapshot = StoredSnapshot::from_path(&self.cluster_name, &path)
            .map_err(|error| RestoreError::File(path.clone(), error))?;
        match &snapshot.damage {
            None => Ok(vec![snapshot]),
            Some(why) => Err(RestoreError::Damaged {
                snapshot: path,
                damage: why.to_string(),
            }),
        }
    }
}

/// Describes the etcd data of one control plane node.
fn describe_machine(surveyed: &SurveyedMachine) -> String {
    let what = match &surveyed.member {
        Err(why) => format!("UNREACHABLE: {}", plain(&why.to_string())),
        Ok(member) => {
            let status = match (member.running, member.leader) {
                (true, true) => "is running and has a leader",
                (true, false) => "is running without a leader",
                (false, _) => "is not running",
            };
            match member.revision {
                Some(revision) => format!("etcd {status}; its disk has revision {revision}"),
                None => format!("etcd {status}; the data on its disk could not be read"),
            }
        }
    };
    format!("  {}: {what}\n", surveyed.machine)
}
