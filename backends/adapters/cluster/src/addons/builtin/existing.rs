//! Prevents a built-in add-on from replacing what the user has installed.

use super::local_path::{CLASS, IS_DEFAULT};
use crate::addons::release_edits::find_object;
use crate::api::Pages;
use kube::Client;
use kube::api::ListParams;
use quorate_manifest::manifest::Builtin;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::graph::builtin::project;
use serde_json::{Value, json};

/// The label of the objects of built-in add-ons.
const BUILT_IN: &str = "quorate.dev/built-in";
/// Kubernetes still honors this older annotation of a default StorageClass.
const IS_DEFAULT_BETA: &str = "storageclass.beta.kubernetes.io/is-default-class";

/// An object that exists in every installation of an upstream project, and so reveals an existing installation.
struct Landmark {
    collection: &'static str,
    kind: &'static str,
    name: &'static str,
}

fn landmark(builtin: Builtin) -> Landmark {
    match builtin {
        Builtin::NetworkPolicy => Landmark {
            collection: "/apis/apps/v1/daemonsets",
            kind: "DaemonSet",
            name: "kube-router",
        },
        Builtin::LocalStorage => Landmark {
            collection: "/apis/storage.k8s.io/v1/storageclasses",
            kind: "StorageClass",
            name: CLASS,
        },
        Builtin::MetricsServer => Landmark {
            collection: "/apis/apiregistration.k8s.io/v1/apiservices",
            kind: "APIService",
            name: "v1beta1.metrics.k8s.io",
        },
    }
}

pub(super) fn label_as_ours(object: &mut Value) {
    object["metadata"]["labels"][BUILT_IN] = json!("true");
}

/// Changes the objects of an add-on so that the cluster keeps its default StorageClass.
///
/// # Errors
/// `Invalid`: the cluster has another installation of the same project. Errors of the Kubernetes API keep their class.
pub(in crate::addons) async fn respect_existing(
    client: &Client,
    builtin: Builtin,
    objects: &mut [Value],
) -> Result<(), ApiError> {
    let pages = Pages::new(client, landmark(builtin).collection, ListParams::default());
    let existing: Vec<Value> = pages.all(|_| ()).await?;
    respect(&existing, builtin, objects)
}

/// The pure part of [`respect_existing`]. `existing` has the cluster's objects of the [`Landmark`]'s kind.
pub(super) fn respect(
    existing: &[Value],
    builtin: Builtin,
    objects: &mut [Value],
) -> Result<(), ApiError> {
    let Landmark { kind, name, .. } = landmark(builtin);
    let all = existing.iter().map(|it| &it["metadata"]);
    for other in all.filter(|it| it["labels"][BUILT_IN].is_null()) {
        if other["name"] == name {
            let message = format!(
                "the cluster already has the {kind} {name} from another installation: remove \
                 spec.kubernetes.{} to keep it, or uninstall it so that Quorate can install {}",
                builtin.field(),
                project(builtin)
            );
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
        // Kubernetes uses the newest of several default classes, so new claims would lose their replication.
        let annotations = &other["annotations"];
        let is_default =
            annotations[IS_DEFAULT] == "true" || annotations[IS_DEFAULT_BETA] == "true";
        if builtin == Builtin::LocalStorage && is_default {
            find_object(objects, kind, name)?["metadata"]["annotations"][IS_DEFAULT] =
                json!("false");
        }
    }
    Ok(())
}
