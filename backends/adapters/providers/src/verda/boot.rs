//! An instance's startup script and SSH key, which are separate objects in the project.
//!
//! The script contains the private host key. Verda copies the script when it accepts the instance, so the script is
//! deleted right afterwards. The SSH key is deleted with the instance.

use super::{VerdaAdapter, VerdaApi, api};
use crate::cloud::{ObjectFilter, VendorApi};
use quorate_adapter_contract::labels::object_name;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::unless_missing;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

const SCRIPTS: &str = "/scripts";
const KEYS: &str = "/ssh-keys";

#[derive(Deserialize)]
struct BootObject {
    id: String,
    name: String,
}

/// Uploads the script and the SSH key, and replaces the field `script` of the instance request with their IDs. Returns
/// the script's ID.
pub(super) async fn upload(
    cloud: &VerdaAdapter,
    hostname: &str,
    request: &mut Value,
) -> Result<String, ApiError> {
    let (client, name) = (cloud.api(), api::owned_name(cloud.owner(), hostname));
    // An earlier attempt may have left a key.
    remove_matching(cloud, KEYS, |it| it == name).await?;
    let key = json!({"name": name, "key": cloud.vendor().ssh_key});
    let key = api::create(client, KEYS, &key).await?;
    let script = request.as_object_mut().and_then(|it| it.remove("script"));
    let script = json!({"name": name, "script": script});
    let script = api::create(client, SCRIPTS, &script).await?;
    request["ssh_key_ids"] = json!([key]);
    request["startup_script_id"] = json!(script);
    Ok(script)
}

/// Deletes a script by its ID, because a paginated list may skip it while other scripts are being deleted.
pub(super) async fn remove_script(cloud: &VerdaAdapter, id: &str) -> Result<(), ApiError> {
    delete(cloud, SCRIPTS, id).await
}

/// Removes the scripts that interrupted creations of an instance have left.
pub(super) async fn remove_scripts(cloud: &VerdaAdapter, hostname: &str) -> Result<(), ApiError> {
    let name = api::owned_name(cloud.owner(), hostname);
    remove_matching(cloud, SCRIPTS, |it| it == name).await
}

/// Removes the script and the key of an instance that was refused.
pub(super) async fn remove_script_and_key(
    cloud: &VerdaAdapter,
    hostname: &str,
) -> Result<(), ApiError> {
    let name = api::owned_name(cloud.owner(), hostname);
    remove_matching(cloud, SCRIPTS, |it| it == name).await?;
    remove_matching(cloud, KEYS, |it| it == name).await
}

/// Removes the scripts and keys of a deleted machine, and of all other machines that no longer exist, such as reclaimed
/// spot instances.
pub(super) async fn remove_unused(
    cloud: &VerdaAdapter,
    deleted: &ResourceId,
) -> Result<(), ApiError> {
    let _no_creations = cloud.vendor().creation_lock.write().await;
    let mut used_names = Vec::new();
    for machine in cloud
        .search(&VerdaApi::MACHINES, ObjectFilter::Ours)
        .await?
    {
        if let Some(labels) = machine.ownership.filter(|it| it.id != *deleted) {
            used_names.push(api::owned_name(cloud.owner(), &object_name(&labels.id)));
        }
    }
    let prefix = api::owner_prefix(cloud.owner());
    let is_unused =
        |name: &str| name.starts_with(&prefix) && used_names.iter().all(|it| it != name);
    tokio::try_join!(
        remove_matching(cloud, SCRIPTS, is_unused),
        remove_matching(cloud, KEYS, is_unused)
    )?;
    Ok(())
}

async fn remove_matching(
    cloud: &VerdaAdapter,
    path: &str,
    is_selected: impl Fn(&str) -> bool + Send,
) -> Result<(), ApiError> {
    // Only the list of scripts is known to take a page size.
    let page_size = Vec::from_iter((path == SCRIPTS).then_some(("pageSize", "100")));
    for object in api::list::<BootObject>(cloud.api(), path, &page_size).await? {
        if is_selected(&object.name) {
            delete(cloud, path, &object.id).await?;
        }
    }
    Ok(())
}

async fn delete(cloud: &VerdaAdapter, path: &str, id: &str) -> Result<(), ApiError> {
    let path = format!("{path}/{id}");
    unless_missing(cloud.api().change(Method::DELETE, &path, None).await).map(drop)
}
