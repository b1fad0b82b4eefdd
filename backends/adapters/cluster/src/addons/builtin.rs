//! The objects of built-in add-ons: their upstream releases, adapted to the cluster.
//!
//! Does not know how they are applied.

mod existing;
mod kube_router;
mod local_path;
mod metrics_server;

pub(super) use existing::respect_existing;

use super::manifest_text;
use quorate_manifest::manifest::{Builtin, Manifest};
use quorate_model::call::ApiError;
use quorate_model::graph::builtin::{BuiltinConfig, project, release_file, version};
use serde_json::Value;

/// The manifest field that names the user's own file for an add-on, instead of the default release.
fn release_field(builtin: Builtin) -> &'static str {
    match builtin {
        Builtin::NetworkPolicy => "spec.kubernetes.networkPolicy.manifest",
        Builtin::LocalStorage => "spec.kubernetes.localStorage.manifest",
        Builtin::MetricsServer => "spec.kubernetes.metricsServer.manifest",
    }
}

/// The URLs of the release that Quorate installs by default.
pub(super) fn release_urls(builtin: Builtin) -> Vec<String> {
    let (owner, files): (_, &[&str]) = match builtin {
        Builtin::NetworkPolicy => ("cloudnativelabs", &["daemonset/kubeadm-kuberouter"]),
        Builtin::LocalStorage => ("rancher", &["deploy/local-path-storage"]),
        Builtin::MetricsServer => (
            "kubernetes-sigs",
            &[
                "manifests/base/rbac",
                "manifests/base/service",
                "manifests/base/deployment",
                "manifests/base/apiservice",
            ],
        ),
    };
    let tag = format!("{owner}/{}/v{}", project(builtin), version(builtin));
    let url = |file| format!("https://raw.githubusercontent.com/{tag}/{file}.yaml");
    files.iter().map(url).collect()
}

/// Reads or downloads the release of an add-on, and adapts it.
pub(super) async fn objects(manifest: &Manifest, builtin: Builtin) -> Result<Vec<Value>, ApiError> {
    let mut objects = Vec::new();
    if let Some(path) = release_file(manifest, builtin) {
        objects = manifest_text::parse_objects(&manifest_text::read_file(path).await?)?;
    } else {
        for url in release_urls(builtin) {
            let text = manifest_text::fetch(&url, release_field(builtin)).await?;
            objects.extend(manifest_text::parse_objects(&text)?);
        }
    }
    let config = BuiltinConfig::of(manifest, builtin);
    adapt(
        objects,
        config.expect("a cluster with an add-on has Kubernetes"),
    )
}

/// Checks the user's file for a built-in add-on. Returns the error with the manifest field that names
/// the file. Downloads nothing.
pub async fn preflight_builtin(
    manifest: &Manifest,
    builtin: Builtin,
) -> Option<(&'static str, ApiError)> {
    release_file(manifest, builtin)?;
    let error = objects(manifest, builtin).await.err()?;
    Some((release_field(builtin), error))
}

fn adapt(mut objects: Vec<Value>, config: BuiltinConfig) -> Result<Vec<Value>, ApiError> {
    match config {
        BuiltinConfig::NetworkPolicy {
            services,
            node_ports,
            is_bridged,
        } => {
            let ranges = [
                format!("--service-cluster-ip-range={services}"),
                format!("--service-node-port-range={node_ports}"),
            ];
            kube_router::adapt(&mut objects, &ranges, is_bridged)?;
        }
        BuiltinConfig::LocalStorage { is_default } => local_path::adapt(&mut objects, is_default)?,
        BuiltinConfig::MetricsServer {
            repository,
            prefers_same_node,
        } => {
            metrics_server::adapt(&mut objects, repository.as_deref(), prefers_same_node)?;
        }
    }
    objects.iter_mut().for_each(existing::label_as_ours);
    Ok(objects)
}

#[cfg(test)]
mod tests;
