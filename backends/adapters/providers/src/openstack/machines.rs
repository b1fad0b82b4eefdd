//! Servers. A server's port and public address are created before it, so that the server is complete as soon as it
//! exists.

use super::creation::find_unfinished;
use super::dependents::delete_if_exists;
use super::networks::public_network;
use super::ownership::{dependent_description, key_pair_name, metadata};
use super::ports::{
    PORT_SUFFIX, PUBLIC_PORT_SUFFIX, ServerDependents, delete_floating_addresses, delete_ports,
    ensure_floating_address, ensure_port,
};
use super::responses::{Server, is_uuid};
use super::services::{Services, services};
use super::{OpenStackAdapter, OpenStackApi, power};
use crate::cloud::{
    CloudObject, LabelMap, MachineOrder, MachineView, ObjectFilter, VendorApi,
    is_final_creation_error,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::random::hash_name;
use quorate_vendor_http::http::{ApiRefusal, FieldError, Identified, typed_field, unless_missing};
use reqwest::Method;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::{IpAddr, Ipv4Addr};

/// A server to create.
#[derive(Serialize, Deserialize)]
pub(super) struct NewServer {
    name: String,
    labels: LabelMap,
    /// The request for Nova, without the ports.
    server: Value,
    /// The ID of the server's private network.
    network: String,
    dependents: ServerDependents,
}

#[derive(Deserialize)]
pub(super) struct Flavor {
    id: String,
    pub(super) name: String,
    pub(super) vcpus: u64,
    pub(super) ram: u64,
}

#[derive(Deserialize)]
pub(super) struct Image {
    id: String,
    status: String,
}

impl Image {
    pub(super) fn is_ready(&self) -> bool {
        self.status == "active"
    }
}

/// Reads a server. Nova lists addresses by network name.
pub(super) fn view(server: &CloudObject) -> Result<MachineView, FieldError> {
    let parsed: Server = server.read()?;
    let region = server.all_labels.get(labels::REGION);
    let private_net = private_network_name(server, region.map_or("", String::as_str));
    let private_net = private_net.as_ref();
    let addresses = parsed.addresses.iter().flat_map(|(network, entries)| {
        entries.iter().filter_map(move |entry| {
            let IpAddr::V4(address) = entry.addr else {
                return None;
            };
            let floating = entry.kind.as_deref() == Some("floating");
            Some((address, floating, Some(network) == private_net))
        })
    });
    let addresses: Vec<_> = addresses.collect();
    let find = |matches: fn(&(Ipv4Addr, bool, bool)) -> bool| {
        let found = addresses.iter().find(|address| matches(address));
        found.map(|(address, ..)| *address)
    };
    let floating = find(|(_, floating, _)| *floating);
    let public = floating.or_else(|| find(|(_, _, private)| !private));
    let private = match floating {
        // Take the fixed address, which also works if the private network has been renamed.
        Some(_) => find(|(_, floating, _)| !floating),
        None => find(|(_, _, private)| *private),
    };
    Ok(MachineView {
        powered_off: matches!(
            parsed.status.as_str(),
            "SHUTOFF" | "SHELVED" | "SHELVED_OFFLOADED"
        ),
        state: power::state(&parsed, public.is_some() && private.is_some()),
        deleting: power::is_deleting(&parsed),
        public,
        private,
        region: region.cloned(),
        machine_type: parsed.flavor.and_then(|it| it.original_name),
        // Nova returns only the image's ID, not its name.
        image: None,
    })
}

/// Returns the name of the private network of a server that Quorate owns.
fn private_network_name(server: &CloudObject, region: &str) -> Option<String> {
    let owner = &server.ownership.as_ref()?.owner;
    Some(labels::object_name(&labels::network_id(owner, region)))
}

pub(super) async fn flavors(cloud: &OpenStackAdapter) -> Result<Vec<Flavor>, ApiError> {
    let Services { compute, .. } = services(cloud).await?;
    compute.list("/flavors/detail", &[], "flavors").await
}

/// Returns the images with this name or ID, newest first.
pub(super) async fn images(cloud: &OpenStackAdapter, image: &str) -> Result<Vec<Image>, ApiError> {
    let Services { image: api, .. } = services(cloud).await?;
    if !is_uuid(image) {
        let query = [("name", image), ("sort", "created_at:desc")];
        return api.list("/images", &query, "images").await;
    }
    let found = unless_missing(
        api.get_as::<Image>(&format!("/images/{image}"), &[], None)
            .await,
    )?;
    Ok(found.into_iter().collect())
}

fn missing_error(what: &str, name: &str) -> ApiError {
    let detail = format!("OpenStack has no {what} {name}");
    ApiError::new(ErrorClass::Invalid, detail)
}

pub(super) async fn body(
    cloud: &OpenStackAdapter,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let flavor = flavors(cloud)
        .await?
        .into_iter()
        .find(|flavor| flavor.name == order.machine_type);
    let flavor = flavor.ok_or_else(|| missing_error("flavor", order.machine_type))?;
    let images = images(cloud, order.image).await?;
    let image = images.iter().find(|image| image.is_ready());
    let image = image.ok_or_else(|| missing_error("active image", order.image))?;
    let mut label_map = order.machine.labels.clone();
    label_map.insert(labels::REGION.to_owned(), order.region.to_owned());
    let mut server = json!({
        "name": order.machine.name,
        "flavorRef": flavor.id,
        "metadata": metadata(&label_map),
        "user_data": STANDARD.encode(order.user_data.reveal()),
    });
    if order.zone != order.region {
        server["availability_zone"] = json!(order.zone);
    }
    // A server that boots from a volume has no image of its own.
    if order.system_disk_gib.is_none() {
        server["imageRef"] = json!(image.id);
    }
    if order.system_disk_gib.is_some() || !order.disks_gib.is_empty() {
        server["block_device_mapping_v2"] = block_devices(&image.id, order);
    }
    let key = cloud.vendor().ssh_key.as_ref();
    let key_name = key.map(|key| key_pair_name(cloud.owner(), order.region, hash_name(key)));
    if let Some(name) = &key_name {
        server["key_name"] = json!(name);
    }
    let dependents = ServerDependents {
        description: dependent_description(cloud.owner(), order.region),
        groups: group_ids(cloud, order).await?,
        key_name,
    };
    Ok(json!(NewServer {
        name: order.machine.name.to_owned(),
        labels: label_map,
        server,
        network: order.network.id.clone(),
        dependents
    }))
}

/// Returns the block device mapping: the image on the flavor's local disk or on a volume, then empty data volumes. Nova
/// creates and deletes the volumes in Cinder.
fn block_devices(image_id: &str, order: &MachineOrder<'_>) -> Value {
    let mut root = json!({"source_type": "image", "uuid": image_id, "destination_type": "local",
        "boot_index": 0, "delete_on_termination": true});
    if let Some(gib) = order.system_disk_gib {
        root["destination_type"] = json!("volume");
        root["volume_size"] = json!(gib);
    }
    let data_volumes = order.disks_gib.iter().map(|gib| {
        json!({"source_type": "blank", "destination_type": "volume", "volume_size": gib,
            "boot_index": -1, "delete_on_termination": true})
    });
    std::iter::once(root).chain(data_volumes).collect()
}

/// Returns the IDs of the security groups of the region and of the machine's roles.
async fn group_ids(
    cloud: &OpenStackAdapter,
    order: &MachineOrder<'_>,
) -> Result<Vec<String>, ApiError> {
    let mut groups = vec![order.firewall.id.clone()];
    let role_firewalls = order.role_firewalls();
    if !role_firewalls.is_empty() {
        let collection = OpenStackApi::FIREWALLS;
        let ours = cloud.search(&collection, ObjectFilter::Ours).await?;
        let role_groups = ours.into_iter().filter(|group| {
            let labels = group.ownership.as_ref();
            labels.is_some_and(|labels| role_firewalls.contains(&labels.id))
        });
        groups.extend(role_groups.map(|group| group.id));
    }
    Ok(groups)
}

/// Creates a server after its port and public address, which are deleted if the server cannot be created.
pub(super) async fn create(cloud: &OpenStackAdapter, new: &NewServer) -> Result<Value, ApiError> {
    let created = create_with_ports(cloud, new).await;
    if created.as_ref().is_err_and(is_final_creation_error) {
        let name = &new.name;
        // Anything that cannot be deleted now is deleted with the network.
        if let Ok(ports) = delete_floating_addresses(cloud, name).await {
            let _ = delete_ports(cloud, &ports).await;
        }
    }
    created
}

async fn create_with_ports(cloud: &OpenStackAdapter, new: &NewServer) -> Result<Value, ApiError> {
    let public = public_network(cloud).await?;
    let Services { compute, .. } = services(cloud).await?;
    let collection = &OpenStackApi::MACHINES;
    // Nova would create a second server of the same name.
    find_unfinished::<IgnoredAny>(compute, collection, cloud.owner(), &new.name, &new.labels)
        .await?;
    let name = &new.name;
    let port = ensure_port(
        cloud,
        &new.dependents,
        &format!("{name}{PORT_SUFFIX}"),
        &new.network,
    )
    .await?;
    let mut networks = vec![json!({ "port": port })];
    if public.direct {
        let port = ensure_port(
            cloud,
            &new.dependents,
            &format!("{name}{PUBLIC_PORT_SUFFIX}"),
            &public.id,
        )
        .await?;
        networks.insert(0, json!({ "port": port }));
    } else {
        ensure_floating_address(cloud, &new.dependents, &port, public).await?;
    }
    let mut body = new.server.clone();
    body["networks"] = json!(networks);
    let body = json!({ "server": body });
    let created = compute
        .change(Method::POST, "/servers", Some(&body))
        .await?;
    let Identified::<String> { id } =
        typed_field(&created, "server").map_err(FieldError::after_change)?;
    let path = format!("/servers/{id}");
    // The server now exists, so any later error is an unknown outcome.
    let to_unknown = |error: ApiError| ApiError {
        class: ErrorClass::Unknown,
        ..error
    };
    let response = compute.get(&path, &[]).await.map_err(to_unknown)?;
    let server = typed_field(&response, "server").map_err(FieldError::after_change)?;
    if let Some(refusal) = no_host_error(&server) {
        delete_if_exists(compute, &path).await.map_err(to_unknown)?;
        return Err(compute.action_error(&refusal, "OpenStack: POST /servers"));
    }
    Ok(response)
}

/// Returns the error of a server that will never run because no host has capacity for it.
fn no_host_error(server: &Server) -> Option<ApiRefusal> {
    let message = &server.fault.as_ref()?.message;
    let failed = server.status == "ERROR" && message.contains("No valid host");
    failed.then(|| ApiRefusal {
        code: "NoValidHost".to_owned(),
        message: message.clone(),
    })
}

/// Deletes a server with its ports and addresses. Floating IPs cost money, so they are deleted first; a leftover port
/// is deleted with its network.
pub(super) async fn delete(
    cloud: &OpenStackAdapter,
    server: &CloudObject,
) -> Result<Value, ApiError> {
    let Services { compute, .. } = services(cloud).await?;
    let labels = server.ownership.as_ref();
    let name = labels.map_or_else(
        || server.name.clone(),
        |labels| labels::object_name(&labels.id),
    );
    let ports = delete_floating_addresses(cloud, &name).await?;
    delete_if_exists(compute, &format!("/servers/{}", server.id)).await?;
    delete_ports(cloud, &ports).await?;
    Ok(Value::Null)
}
