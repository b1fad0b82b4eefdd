//! Checks that add-ons can be downloaded, without installing anything.

use super::{builtin, cni, helm, releases};
use quorate_kubernetes::HelmInput;
use quorate_manifest::manifest::{Addon, AddonFiles, Manifest};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::graph::builtin::release_file;
use quorate_model::resource::{AddonSpec, ResourceSpec};
use tokio::process::Command;

/// Downloads the release that a resource installs, unless the manifest names a file for it. For a control plane
/// resource, that release is the network plugin.
///
/// # Errors
/// The download fails or has the wrong checksum.
pub async fn check_download(manifest: &Manifest, spec: &ResourceSpec) -> Result<(), ApiError> {
    let plugin = manifest.spec.kubernetes.as_ref().map(|it| &it.cni);
    let downloads_plugin =
        plugin.is_some_and(|it| it.manifest.is_none() && cni::release_url(it.name).is_some());
    match spec {
        ResourceSpec::ControlPlane { .. } if downloads_plugin => {
            releases::network(manifest).await.map(drop)
        }
        ResourceSpec::StoragePool { manifest: None, .. } => {
            releases::storage(manifest, spec, None).await.map(drop)
        }
        ResourceSpec::Addon(AddonSpec {
            builtin: Some(addon),
            ..
        }) if release_file(manifest, *addon).is_none() => {
            builtin::objects(manifest, *addon).await.map(drop)
        }
        _ => Ok(()),
    }
}

/// Lets Helm download the chart of an add-on, if it is in a repository.
///
/// # Errors
/// Helm cannot download it.
pub async fn check_chart(addon: &Addon) -> Result<(), ApiError> {
    let Some(chart) = addon.chart.as_ref().filter(|it| it.repository.is_some()) else {
        return Ok(());
    };
    // Helm would prefer a local directory that has the name of the chart.
    let empty_dir = tempfile::tempdir()
        .map_err(|error| ApiError::new(ErrorClass::Invalid, error.to_string()))?;
    // The first argument is the name of the release.
    let arguments = HelmInput::of(addon, chart, &AddonFiles::default()).arguments;
    let mut command = Command::new("helm");
    command
        .current_dir(empty_dir.path())
        .args(["show", "chart"])
        .args(&arguments[1..]);
    helm::output(&mut command).await.map(drop)
}
