//! Checks that the data of a database replica fits on the disk of the replica that replaces it.
//!
//! A directory provisioner enforces no size, and the scheduler does not know about free disk space. So every node that
//! the scheduler may choose must have enough space.

use super::view::Databases;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::storage::node_lookup::NodeLookup;
use crate::storage::volumes::directory;
use futures_util::future::try_join_all;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass, VolumeUsage};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;

const MEASURE_SECONDS: u64 = 25;

impl<R: JobRunner> ClusterAccess<R> {
    /// Measures the replicas that would be removed from a machine next, and the disks that may get their data.
    ///
    /// # Errors
    /// `Refused`: a disk has too little free space, or a size is unknown. Errors of jobs on machines keep their class.
    pub(in crate::storage) async fn check_replica_space(
        &self,
        databases: &Databases<'_>,
        lookup: &NodeLookup<'_>,
        machine: &ResourceId,
        addresses: &PublicAddresses,
    ) -> Result<(), ApiError> {
        let retirements = databases.next_retirements(machine)?;
        let mut directories = Vec::new();
        for (replica, _) in retirements
            .iter()
            .filter(|(it, _)| !it.disk_nodes.is_empty())
        {
            let paths = replica.volumes.iter().filter_map(|it| directory(it));
            directories.extend(paths.map(|path| (*replica, path)));
        }
        if directories.is_empty() {
            return Ok(());
        }
        let paths = Vec::from_iter(directories.iter().map(|(_, path)| *path)).join("\n");
        let usage = self.volume_usage(machine, paths, MEASURE_SECONDS, addresses);
        let mut usage = usage.await?.into_iter();
        let mut demand = BTreeMap::<_, (Vec<&str>, VolumeUsage)>::new();
        for (replica, path) in directories {
            let Some(used) = usage.next().flatten() else {
                let message = format!(
                    "the size of {path} on {machine} cannot be measured within {MEASURE_SECONDS}s"
                );
                return Err(ApiError::new(ErrorClass::Refused, message));
            };
            for node in &replica.disk_nodes {
                let (paths, needed) = demand.entry(node).or_default();
                paths.push(path);
                needed.bytes += used.bytes;
                needed.files += used.files;
            }
        }
        let checks = demand
            .into_iter()
            .map(|(node, (paths, needed))| async move {
                let problem = match lookup.machine(node) {
                    Some(target) => {
                        self.space_shortage(&target, paths.join("\n"), needed, addresses)
                            .await?
                    }
                    None => Some("Quorate does not manage it".to_owned()),
                };
                problem.map_or(Ok(()), |problem| {
                let message = format!(
                    "the new replica may be scheduled to {node} and not fit there: {problem}; free \
                     up space, or cordon that node"
                );
                Err(ApiError::new(ErrorClass::Refused, message))
            })
            });
        try_join_all(checks.collect::<Vec<_>>()).await.map(drop)
    }
}
