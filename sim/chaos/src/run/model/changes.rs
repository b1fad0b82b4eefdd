//! Deliberate changes: a new manifest, an edit of the manifest, or the size of a workload.

use super::ModelRun;
use crate::scenario::{PoolSize, ScenarioChange};
use quorate_manifest::manifest::{Manifest, Provider};
use quorate_world::timeline::TimelineTrack;
use std::sync::Arc;

impl ModelRun<'_> {
    pub(super) fn make_change(&mut self, change: &ScenarioChange) {
        self.evidence.changes.push(self.world.now());
        if let Some(path) = &change.apply {
            let manifest = Arc::clone(&self.prepared.changed_manifests[path]);
            self.apply(format!("apply {path}"), manifest);
        }
        if let Some(version) = &change.upgrade {
            let manifest = Arc::new(upgraded(&self.manifest, version));
            self.apply(format!("upgrade to {version}"), manifest);
        }
        if let Some(size) = &change.resize {
            let manifest = Arc::new(resized(&self.manifest, size));
            self.apply(format!("resize {} to {}", size.pool, size.nodes), manifest);
        }
        if !change.replace.is_empty() {
            let manifest = Arc::new(with_newer_image(&self.manifest, &change.replace));
            self.apply(format!("replace {}", change.replace.join(", ")), manifest);
        }
        if let Some(provider) = &change.leave {
            let manifest = Arc::new(without_machines_at(&self.manifest, provider));
            self.apply(
                format!("move from {provider} to a second account"),
                manifest,
            );
        }
        if change.restore_volumes {
            self.world.restore_volumes();
        }
        if let Some(scale) = &change.scale {
            let text = format!("scale {} to {} pods", scale.workload, scale.replicas);
            self.world.note(TimelineTrack::Fault, text);
            self.world.scale(&scale.workload, scale.replicas);
        }
        if let Some(source) = change.restore {
            let heals = self.prepared.scenario.orchestrator.heals;
            self.world.restore_etcd(source, heals);
        }
    }

    fn apply(&mut self, note: String, manifest: Arc<Manifest>) {
        self.world.note(TimelineTrack::Fault, note);
        self.world.set_manifest(&manifest);
        self.manifest = manifest;
    }
}

fn upgraded(manifest: &Manifest, version: &str) -> Manifest {
    let mut next = manifest.clone();
    if let Some(kubernetes) = &mut next.spec.kubernetes {
        version.clone_into(&mut kubernetes.version);
    }
    next
}

fn with_newer_image(manifest: &Manifest, names: &[String]) -> Manifest {
    let mut next = manifest.clone();
    let pools = next.spec.node_pools.iter_mut();
    for pool in pools.filter(|pool| names.contains(&pool.name)) {
        pool.image.get_or_insert_default().push_str("-newer");
    }
    next
}

/// Moves the provider's node pools to a copy of the provider with a new name, which stands for a second account. The
/// old provider stays in the manifest, because its machines have to be deleted.
fn without_machines_at(manifest: &Manifest, provider: &str) -> Manifest {
    let mut next = manifest.clone();
    let (spec, mut name) = (&mut next.spec, format!("{provider}-2"));
    while spec.providers.iter().any(|other| other.name == name) {
        name.push_str("-2");
    }
    let old = spec
        .providers
        .iter()
        .find(|it| it.name == provider)
        .cloned();
    spec.providers.extend(old.map(|old| Provider {
        name: name.clone(),
        ..old
    }));
    let pools = spec.node_pools.iter_mut().map(|pool| &mut pool.provider);
    let preferences = spec.workloads.iter_mut().flat_map(|it| &mut it.prefer);
    let provider_references = pools.chain(preferences.map(|prefer| &mut prefer.provider));
    provider_references
        .filter(|it| *it == provider)
        .for_each(|it| it.clone_from(&name));
    next
}

fn resized(manifest: &Manifest, size: &PoolSize) -> Manifest {
    let mut next = manifest.clone();
    let mut pools = next.spec.node_pools.iter_mut();
    if let Some(pool) = pools.find(|pool| pool.name == size.pool) {
        let nodes = size.nodes.get();
        match &mut pool.autoscale {
            Some(bounds) => {
                bounds.min = nodes;
                bounds.max = bounds.max.max(nodes);
            }
            None => pool.count = Some(nodes),
        }
    }
    next
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest;
    use std::num::NonZeroU32;

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn resized_pool_has_as_many_nodes_as_asked_for() {
        let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
        let cluster = cluster.expect("the manifest is valid");
        let range = |pool: &str, nodes| {
            let size = PoolSize {
                pool: pool.to_owned(),
                nodes: NonZeroU32::new(nodes).expect("above zero"),
            };
            let next = resized(&cluster, &size);
            let pool = next.spec.node_pools.iter().find(|one| one.name == pool);
            pool.expect("it stays").node_range()
        };
        assert_eq!(range("workers-htz", 3), (3, 3));
        assert_eq!(range("workers-aws", 2), (2, 6));
        assert_eq!(range("workers-aws", 8), (8, 8));
    }
}
