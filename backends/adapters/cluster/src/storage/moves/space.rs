//! Measures local volumes, and the disk space that nodes can spare for them.

use super::record::paths;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt as _;
use quorate_hosts::{JobRunner, MachineJob};
use quorate_manifest::text::bytes_text;
use quorate_model::call::{ApiError, VolumeGroupView, VolumePlacement, VolumeUsage};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const SCRIPT: &str = include_str!("../../../scripts/volume_space.sh");

/// How long a node may count files during an observation, and how long this process caches the result.
const OBSERVATION_SECONDS: u64 = 3;
const USAGE_LIFETIME: Duration = Duration::from_secs(600);

impl<R: JobRunner> ClusterAccess<R> {
    /// Sets the usage of the movable groups, and removes the node pools whose disks are too small for a group. Usage
    /// that cannot be measured quickly stays unknown.
    pub(in crate::storage) async fn measure_groups(
        &self,
        groups: &mut [VolumeGroupView],
        volumes: &[PersistentVolume],
        addresses: &PublicAddresses,
    ) {
        let volumes: BTreeMap<_, _> = volumes.iter().map(|it| (it.name_any(), it)).collect();
        let is_movable =
            |group: &VolumeGroupView| group.moving.is_none() && group.placement.is_ok();
        self.volume_memory
            .lock()
            .usage
            .retain(|_, (measured_at, _)| measured_at.elapsed() < USAGE_LIFETIME);
        let mut unmeasured = Vec::from_iter(groups.iter().filter(|it| is_movable(it)));
        unmeasured.retain(|it| !self.volume_memory.lock().usage.contains_key(&it.id()));
        let mut jobs = Vec::new();
        for groups in unmeasured.chunk_by(|a, b| a.machine == b.machine) {
            let paths = paths(
                groups
                    .iter()
                    .flat_map(|it| &it.volumes)
                    .map(|it| volumes[it]),
            );
            jobs.push(async move {
                let measured =
                    self.volume_usage(&groups[0].machine, paths, OBSERVATION_SECONDS, addresses);
                let measured =
                    tokio::time::timeout(Duration::from_secs(OBSERVATION_SECONDS + 1), measured)
                        .await;
                let mut usages = measured.into_iter().flatten().flatten();
                for group in groups {
                    let usage = total(
                        group
                            .volumes
                            .iter()
                            .map(|_| usages.next().flatten())
                            .collect(),
                    );
                    self.volume_memory
                        .lock()
                        .usage
                        .insert(group.id(), (Instant::now(), usage));
                }
            });
        }
        join_all(jobs).await;
        let spec = &self.manifest.spec;
        for group in groups.iter_mut().filter(|it| is_movable(it)) {
            group.usage = self
                .volume_memory
                .lock()
                .usage
                .get(&group.id())
                .and_then(|it| it.1);
            if let (
                Some(usage),
                Ok(VolumePlacement {
                    pools: Some(pools), ..
                }),
            ) = (group.usage, &mut group.placement)
            {
                pools.retain(|name| {
                    let pool = spec.node_pools.iter().find(|it| it.name == *name);
                    pool.and_then(|it| spec.local_capacity(it).bytes())
                        .is_none_or(|capacity| usage.bytes <= capacity)
                });
            }
        }
    }

    /// Returns the usage of each directory in `paths` (one per line), if it can be measured within `seconds`.
    pub(in crate::storage) async fn volume_usage(
        &self,
        machine: &ResourceId,
        paths: String,
        seconds: u64,
        addresses: &PublicAddresses,
    ) -> Result<Vec<Option<VolumeUsage>>, ApiError> {
        let job = MachineJob::reading(
            "measure local volumes",
            &[SCRIPT],
            Duration::from_secs(seconds + 10),
        );
        let job = job
            .with("Q_DO", "usage".to_owned())
            .with("Q_SECONDS", seconds.to_string());
        let output = self
            .run(machine, addresses, job.with("Q_PATHS", paths))
            .await?;
        Ok(output.stdout.lines().map(parse).collect())
    }

    /// Returns why a machine cannot store `needed` in the directories in `paths` (one per line), which need not exist.
    pub(in crate::storage) async fn space_shortage(
        &self,
        machine: &ResourceId,
        paths: String,
        needed: VolumeUsage,
        addresses: &PublicAddresses,
    ) -> Result<Option<String>, ApiError> {
        let job = MachineJob::reading(
            "measure free disk space",
            &[SCRIPT],
            Duration::from_secs(10),
        );
        let job = job.with("Q_DO", "free".to_owned()).with("Q_PATHS", paths);
        let output = self.run(machine, addresses, job).await?;
        Ok(output
            .stdout
            .trim()
            .split('\n')
            .find_map(|line| match parse(line) {
                None => Some(format!("the free disk space of {machine} is unknown")),
                Some(free) if free.bytes < needed.bytes => Some(format!(
                    "{machine} can spare {} of disk space, but {} are needed",
                    bytes_text(free.bytes),
                    bytes_text(needed.bytes)
                )),
                Some(free) => (free.files < needed.files).then(|| {
                    format!(
                        "{machine} can spare {} inodes, but {} are needed",
                        free.files, needed.files
                    )
                }),
            }))
    }
}

/// Sums the usages. Returns `None` if any of them is unknown.
pub(super) fn total(parts: Vec<Option<VolumeUsage>>) -> Option<VolumeUsage> {
    let add = |sum: Option<VolumeUsage>, part: Option<VolumeUsage>| {
        Some(VolumeUsage {
            bytes: sum?.bytes.saturating_add(part?.bytes),
            files: sum?.files.saturating_add(part?.files),
        })
    };
    parts.into_iter().reduce(add)?
}

fn parse(line: &str) -> Option<VolumeUsage> {
    let (bytes, files) = line.split_once(' ')?;
    Some(VolumeUsage {
        bytes: bytes.parse().ok()?,
        files: files.parse().ok()?,
    })
}
