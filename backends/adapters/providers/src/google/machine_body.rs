//! Builds the request that creates an instance.

use super::firewall_rules::GoogleFirewall;
use super::gpus::zone_with_gpus;
use super::images::image_path;
use super::machines::has_gpus;
use super::names::{HOST_KEY_ENTRY, role_tag, unique_tag, vendor_labels, vendor_name};
use super::subnets::{check_firewall_network, network_of};
use super::zones::zone_of;
use super::{GoogleAdapter, GoogleApi};
use crate::cloud::{LabelMap, MachineOrder, VendorApi};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, HOST_KEY};
use quorate_manifest::manifest::Role;
use quorate_model::call::ApiError;
use quorate_model::catalog::{GCP_BOOT_GIB, gcp_disk_type};
use serde_json::{Value, json};

/// The roles that have their own firewalls.
const TAGGED_ROLES: [Role; 2] = [Role::ControlPlane, Role::LoadBalancer];

/// Returns the network tags by which firewall rules select the machine.
fn network_tags(owner: &Owner, order: &MachineOrder<'_>) -> Vec<String> {
    let roles = TAGGED_ROLES.into_iter();
    let roles = roles.filter(|role| order.machine.labels.contains_key(labels::role_label(*role)));
    if order.subnets.is_empty() {
        return roles.map(role_tag).collect();
    }
    let region_firewall = labels::firewall_id(owner, order.region);
    let roles = roles.map(|role| labels::role_firewall(&region_firewall, role));
    let firewalls = roles.chain([region_firewall.clone()]);
    firewalls.map(|id| unique_tag(owner.uid, &id)).collect()
}

fn interface(order: &MachineOrder<'_>) -> Value {
    let own_subnet = || {
        let name = vendor_name(&order.network.name);
        format!("regions/{}/subnetworks/{name}", order.region)
    };
    let subnet = order
        .subnets
        .first()
        .map_or_else(own_subnet, |it| it.id.clone());
    let mut interface = json!({ "subnetwork": subnet });
    if order.has_public_address {
        interface["accessConfigs"] = json!([{"name": "External NAT", "type": "ONE_TO_ONE_NAT"}]);
    }
    interface
}

fn metadata(order: &MachineOrder<'_>, allows_os_login: bool) -> Vec<Value> {
    let host_key = order.machine.labels.get(HOST_KEY);
    let mut entries = vec![
        ("user-data", order.user_data.reveal()),
        (HOST_KEY_ENTRY, host_key.map_or("", String::as_str)),
        // By default, only the manifest's keys can log in, not the project's keys or Google accounts.
        ("block-project-ssh-keys", "TRUE"),
    ];
    if !allows_os_login {
        entries.push(("enable-oslogin", "FALSE"));
    }
    let entries = entries.into_iter();
    entries
        .map(|(key, value)| json!({"key": key, "value": value}))
        .collect()
}

/// Returns the boot disk and the additional disks. Google's "GB" means GiB.
fn disks(order: &MachineOrder<'_>, zone: &str, tags: &LabelMap) -> Vec<Value> {
    let disk_type = format!(
        "zones/{zone}/diskTypes/{}",
        gcp_disk_type(order.machine_type)
    );
    let disk = |size: &str| {
        let parameters = json!({"diskSizeGb": size, "diskType": disk_type});
        let mut disk = json!({"autoDelete": true, "initializeParams": parameters});
        // Labels require the permission `compute.disks.setLabels`, which clusters without tags do not need.
        if !tags.is_empty() {
            disk["initializeParams"]["labels"] = json!(vendor_labels(tags));
        }
        if let Some(key) = order.disk_key {
            disk["diskEncryptionKey"] = json!({ "kmsKeyName": key });
        }
        disk
    };
    let mut boot = disk(&order.system_disk_gib.unwrap_or(GCP_BOOT_GIB).to_string());
    boot["boot"] = json!(true);
    boot["initializeParams"]["sourceImage"] = json!(image_path(order.image));
    let additional = order.disks_gib.iter().map(|gib| disk(&gib.to_string()));
    std::iter::once(boot).chain(additional).collect()
}

/// Returns the body for [`super::machines::create_machine`].
pub(super) async fn machine_body(
    cloud: &GoogleAdapter,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let firewall: GoogleFirewall = order.firewall.read()?;
    let network = network_of(cloud, order.region, &order.subnets);
    check_firewall_network(cloud, order.region, &firewall.main.network, &network)?;
    let creation = order.machine.resource.spec.creation();
    let gpus = creation.and_then(|it| it.gpus.as_ref());
    let zone = match gpus {
        Some(gpus) => zone_with_gpus(cloud, order, gpus).await?,
        None => zone_of(cloud, order).await?,
    };
    let machine_labels = order.machine.labels;
    let tags = cloud.with_tags(&GoogleApi::MACHINES, LabelMap::new());
    let mut instance = json!({
        "name": vendor_name(order.machine.name),
        "labels": vendor_labels(machine_labels),
        "tags": {"items": network_tags(cloud.owner(), order)},
        "machineType": format!("zones/{zone}/machineTypes/{}", order.machine_type),
        "disks": disks(order, &zone, &tags),
        "networkInterfaces": [interface(order)],
        "metadata": {"items": metadata(order, cloud.provider().os_login)},
    });
    if order.secure_boot {
        instance["shieldedInstanceConfig"] = json!({"enableSecureBoot": true, "enableVtpm": true, "enableIntegrityMonitoring": true});
    }
    if let Some(gpus) = gpus {
        let kind = format!("zones/{zone}/acceleratorTypes/{}", gpus.kind);
        instance["guestAccelerators"] =
            json!([{"acceleratorType": kind, "acceleratorCount": gpus.count}]);
    }
    if order.spot {
        instance["scheduling"] = json!({
            "provisioningModel": "SPOT",
            "instanceTerminationAction": "DELETE",
            "onHostMaintenance": "TERMINATE",
            "automaticRestart": false,
        });
    } else if gpus.is_some() || has_gpus(order.machine_type) {
        // Machines with GPUs cannot be live-migrated, so the vendor rejects the default maintenance policy.
        instance["scheduling"] =
            json!({"onHostMaintenance": "TERMINATE", "automaticRestart": true});
    }
    let key = machine_labels.get(labels::KEY);
    Ok(json!({"zone": zone, "key": key, "instance": instance}))
}
