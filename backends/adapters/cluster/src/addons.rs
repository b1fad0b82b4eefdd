//! Cluster add-ons: installs the network plugin, replicated storage, and the add-ons of the manifest, and spreads
//! CoreDNS.
//!
//! The submodules build the objects in pure functions. This file applies them, and writes a *marker*: a ConfigMap that
//! records what is installed.

mod addon_marker;
mod apply;
mod builtin;
mod chart;
mod chart_preview;
mod checksums;
mod cluster_dns;
mod cni;
mod controllers;
mod downloads;
mod dry_runs;
mod helm;
mod helm_history;
mod install;
mod installed;
mod longhorn;
mod manifest_text;
mod marker;
pub(crate) mod node_labels;
mod readiness;
mod redaction;
mod release_edits;
mod release_files;
mod releases;
mod rollout;
mod rook;
mod versions;

pub(crate) use apply::FIELD_MANAGER;
pub use builtin::preflight_builtin;
pub(crate) use cluster_dns::dns_machines;
pub use downloads::{check_chart, check_download};
pub(crate) use dry_runs::DryRuns;
pub use helm::check_helm;
pub(crate) use install::{ADDON_WAIT, AddonCall};
pub(crate) use marker::{STORAGE_MARKER, marked_fingerprint};
pub use releases::{is_network_manifest_missing, preflight};
pub(crate) use rook::{
    EVACUATING, NAMESPACE as CEPH_NAMESPACE, POOL as CEPH_POOL, class_of as ceph_class_of,
    provider_of as ceph_provider_of, replicated as ceph_replicated,
};

use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::ResourceClient;
use apply::REQUEST_TIMEOUT;
use k8s_openapi::api::core::v1::ConfigMap;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::{Manifest, StorageEngine};
use quorate_model::call::{ApiError, Call, CallResult, Reply};
use quorate_model::resource::ResourceSpec;
use quorate_model::storage::local_volumes;
use serde_json::{Value, json};

/// Returns Quorate's own objects for replicated storage: StorageClasses and, for Ceph, the cluster and pools. The
/// upstream release's objects are not included.
#[must_use]
pub fn storage(manifest: &Manifest) -> Vec<Value> {
    let Some(storage) = &manifest.spec.storage else {
        return Vec::new();
    };
    let local = local_volumes(manifest);
    match storage.engine {
        StorageEngine::Longhorn => longhorn::classes(&local),
        StorageEngine::RookCeph => {
            let version = releases::default_release(manifest, storage.engine);
            rook::cluster(&local, storage.replicas, storage.spread, version)
        }
    }
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Installs the network plugin, or updates its settings. Nodes become ready when its pods run.
    ///
    /// # Errors
    /// `Invalid`: the plugin's manifest is missing or has an unexpected form. `Retryable`: it cannot be downloaded.
    /// Errors of the Kubernetes API keep their class.
    pub(crate) async fn install_network(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<(), ApiError> {
        let mut objects = releases::network(&self.manifest).await?;
        if objects.is_empty() {
            return Ok(());
        }
        if let Some(pool) = cni::cilium_pool(&mut objects) {
            // Cilium cannot change an address pool that nodes use, so the installed pool is kept.
            let client = self.api(addresses).await?;
            let maps =
                ResourceClient::<ConfigMap>::namespaced(&client, "kube-system", REQUEST_TIMEOUT);
            let installed = maps.find(cni::CILIUM).await?;
            let data = installed.and_then(|map| map.data).unwrap_or_default();
            if let Some(cidr) = data.get(cni::CILIUM_POOL) {
                *pool = json!(cidr);
            }
        }
        controllers::spread(&self.manifest, &mut objects);
        self.apply_objects(addresses, &objects).await
    }

    /// Installs or updates the replicated storage, and writes its marker last.
    ///
    /// # Errors
    /// As [`Self::install_network`]; also `Invalid` if the manifest is older than the installed
    /// release.
    pub(crate) async fn install_storage(&self, call: &Call, spec: &ResourceSpec) -> CallResult {
        let client = self.api(&call.addresses).await?;
        let ResourceSpec::StoragePool { engine, .. } = spec else {
            unreachable!("the spec of a storage pool")
        };
        let installed =
            self.forget_route_on_error(installed::installed_release(&client, *engine).await)?;
        let loaded = releases::storage(&self.manifest, spec, installed.as_deref()).await;
        let (mut objects, release) = loaded?;
        self.forget_route_on_error(installed::keep_installed(&client, &mut objects).await)?;
        self.forget_route_on_error(Box::pin(self.label_for_storage(&call.addresses)).await)?;
        controllers::spread(&self.manifest, &mut objects);
        objects.push(marker::storage_marker(spec.fingerprint(), &release));
        self.forget_route_on_error(self.apply_objects(&call.addresses, &objects).await)?;
        Ok(Reply::Done)
    }
}

#[cfg(test)]
mod tests;
