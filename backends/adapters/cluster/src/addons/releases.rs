//! Loads the releases of network plugins and storage systems, from the user's file or from upstream, and configures
//! them.
//!
//! Does not know how they are applied.

use super::marker::RELEASE_ANNOTATION;
use super::versions::{image, release_version, version_numbers};
use super::{cni, longhorn, manifest_text, rook};
use k8s_openapi::api::core::v1::ConfigMap;
use quorate_manifest::manifest::{CniName, Kubernetes, Manifest, StorageEngine};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceSpec;
use quorate_model::storage::{first_release, release};
use serde_json::Value;

/// Whether the network plugin has neither a user-supplied file nor a release to download.
#[must_use]
pub fn is_network_manifest_missing(kubernetes: &Kubernetes) -> bool {
    let settings = &kubernetes.cni;
    settings.name != CniName::Bridge
        && settings.manifest.is_none()
        && cni::release_url(settings.name).is_none()
}

/// The objects of the network plugin; none for the built-in bridge.
pub(super) async fn network(manifest: &Manifest) -> Result<Vec<Value>, ApiError> {
    let Some(kubernetes) = &manifest.spec.kubernetes else {
        return Ok(Vec::new());
    };
    let settings = &kubernetes.cni;
    if settings.name == CniName::Bridge {
        return Ok(Vec::new());
    }
    let text = match (&settings.manifest, cni::release_url(settings.name)) {
        (Some(path), _) => manifest_text::read_file(path).await?,
        (None, Some(url)) => manifest_text::fetch(url, "spec.kubernetes.cni.manifest").await?,
        (None, None) => {
            let message = "the Cilium project publishes no static manifest: create one with `helm \
                 template` and specify the file in spec.kubernetes.cni.manifest";
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
    };
    let mut objects = manifest_text::parse_objects(&text)?;
    if settings.name == CniName::Flannel && settings.manifest.is_none() {
        cni::label_flannel(&mut objects);
    }
    match settings.name {
        // A user-supplied file gets only the settings that depend on the mesh.
        CniName::Flannel => cni::flannel(objects, manifest),
        CniName::Calico => cni::calico(objects, manifest),
        CniName::Cilium => cni::cilium(objects, manifest),
        CniName::Bridge => Ok(objects),
    }
}

/// Returns the installed release according to the storage's marker ConfigMap.
pub(super) fn marked_release(engine: StorageEngine, marker: &ConfigMap) -> Option<String> {
    let annotations = marker.metadata.annotations.as_ref();
    let Some(release) = annotations.and_then(|all| all.get(RELEASE_ANNOTATION)) else {
        return Some(first_release(engine).to_owned());
    };
    let version = release.strip_prefix(image(engine))?;
    (!version.is_empty()).then(|| version.to_owned())
}

/// The release for the manifest's version of Kubernetes, or the nearest one.
pub(super) fn default_release(manifest: &Manifest, engine: StorageEngine) -> &'static str {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor).unwrap_or(u32::MAX);
    release(engine, minor).0
}

/// Returns the objects of the replicated storage, and its release for the marker. The `installed` release is kept until
/// the user names another one, because the projects support upgrades by one minor version only, and some upgrades need
/// manual steps.
pub(super) async fn storage(
    manifest: &Manifest,
    pool: &ResourceSpec,
    installed: Option<&str>,
) -> Result<(Vec<Value>, String), ApiError> {
    let ResourceSpec::StoragePool {
        engine,
        replicas,
        spread,
        manifest: file,
        local_volumes,
        keeps_pods,
    } = pool
    else {
        unreachable!("the spec of a storage pool")
    };
    let mut objects = Vec::new();
    if let Some(path) = file {
        objects = manifest_text::parse_objects(&manifest_text::read_file(path).await?)?;
    } else {
        let version = installed.unwrap_or_else(|| default_release(manifest, *engine));
        let urls = match engine {
            StorageEngine::Longhorn => longhorn::release_urls(version),
            StorageEngine::RookCeph => rook::release_urls(version),
        };
        for url in &urls {
            let text = manifest_text::fetch(url, "spec.storage.manifest").await?;
            objects.extend(manifest_text::parse_objects(&text)?);
        }
    }
    let version = release_version(*engine, &objects);
    if let Some(installed) = installed
        && let (Some(new), Some(old)) = (version_numbers(&version), version_numbers(installed))
        && new < old
    {
        let message = format!(
            "spec.storage.manifest has {}{version}, but the cluster has {installed}, and a downgrade is not \
             possible: use a file of that release or of a later one",
            image(*engine)
        );
        return Err(ApiError::new(ErrorClass::Invalid, message));
    }
    match engine {
        StorageEngine::Longhorn => {
            objects = longhorn::settings(objects, *replicas, *spread, *keeps_pods, &version)?;
            objects.extend(longhorn::classes(local_volumes));
        }
        StorageEngine::RookCeph => {
            objects.extend(rook::cluster(local_volumes, *replicas, *spread, &version));
        }
    }
    Ok((objects, format!("{}{version}", image(*engine))))
}

/// Checks the user's files for the network plugin and for a storage `pool` that are about to be installed. Returns
/// errors with the manifest field that names the file. Downloads nothing.
pub async fn preflight(
    manifest: &Manifest,
    installs_network: bool,
    pool: Option<&ResourceSpec>,
) -> Vec<(&'static str, ApiError)> {
    let mut errors = Vec::new();
    let settings = manifest.spec.kubernetes.as_ref().map(|k| &k.cni);
    let needs_no_download =
        settings.is_some_and(|it| it.manifest.is_some() || cni::release_url(it.name).is_none());
    if needs_no_download
        && installs_network
        && let Err(error) = network(manifest).await
    {
        errors.push(("spec.kubernetes.cni.manifest", error));
    }
    if let Some(pool) = pool
        && matches!(
            pool,
            ResourceSpec::StoragePool {
                manifest: Some(_),
                ..
            }
        )
        && let Err(error) = storage(manifest, pool, None).await
    {
        errors.push(("spec.storage.manifest", error));
    }
    errors
}

#[cfg(test)]
mod tests;
