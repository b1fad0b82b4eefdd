//! Converts a controller's claims into a workload's data set, in which each pod has its own volumes.

use super::source::ImportSource;
use crate::objects::Objects;
use crate::volume::Claim;
use quorate_manifest::manifest::{Builtin, DataSet, LOCAL_CLASS, Manifest, StorageEngine};
use quorate_manifest::units::Bytes;
use quorate_model::storage::{local_volumes, longhorn_class};

/// Whether this is Longhorn's class for the provider that has all worker nodes. Such a class is equivalent to the
/// default class.
fn is_on_all_workers(manifest: &Manifest, class: &str) -> bool {
    manifest
        .spec
        .storage
        .iter()
        .any(|it| it.engine == StorageEngine::Longhorn)
        && local_volumes(manifest)
            .iter()
            .all(|it| longhorn_class(it) == class)
}

/// The data set of a controller's claims, or `None` if it has no claims.
///
/// # Errors
/// The reason why its volumes do not fit Quorate's models.
pub(super) fn data(
    manifest: &Manifest,
    objects: &Objects,
    source: &ImportSource<'_>,
    sources: &[ImportSource<'_>],
) -> Result<Option<DataSet>, String> {
    let templates = &source.controller.claim_templates;
    let mut claims: Vec<(&String, &Claim)> = templates.iter().collect();
    // A claim template overrides a volume with the same name.
    let mounted_claims = source.controller.pod.claims.iter();
    for name in mounted_claims.filter(|name| !templates.contains_key(*name)) {
        let mounts = |it: &&ImportSource<'_>| {
            it.name.namespace == source.name.namespace && it.controller.pod.claims.contains(name)
        };
        let claim = objects.claims.get(&source.name.sibling(name));
        claims.push((
            name,
            claim.ok_or(format!("its PersistentVolumeClaim {name} is missing"))?,
        ));
        if source.replicas > 1 || sources.iter().filter(mounts).count() > 1 {
            return Err(format!(
                "several pods share its PersistentVolumeClaim {name}"
            ));
        }
    }
    let is_local = |it: &(&String, &Claim)| it.1.class.as_deref() == Some(LOCAL_CLASS);
    let local = manifest.spec.has_builtin(Builtin::LocalStorage) && claims.iter().all(is_local);
    let storage = manifest.spec.storage.as_ref().filter(|_| !local);
    let engine_class = storage.map(|it| it.engine.class());
    for (name, claim) in &claims {
        if let Some((class, expected)) = claim
            .class
            .as_ref()
            .zip(engine_class)
            .filter(|it| it.0 != it.1 && !is_on_all_workers(manifest, it.0))
        {
            return Err(format!(
                "its PersistentVolumeClaim {name} has the StorageClass `{class}` instead of \
                 `{expected}`"
            ));
        }
        if claim.size() == 0 {
            return Err(format!("its PersistentVolumeClaim {name} has no size"));
        }
    }
    let size = claims.iter().map(|(_, claim)| claim.size());
    Ok(size.reduce(u64::saturating_add).map(|size| DataSet {
        size: Bytes(size),
        local,
        writes: None,
        write_size: None,
        replication: None,
    }))
}
