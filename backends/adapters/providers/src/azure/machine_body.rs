//! The body of a request that creates a machine, with an interface, a public address and disks that come
//! and go with it.

use super::arm::group_of;
use super::images::image_reference;
use super::networks::SUBNET;
use super::rules::{ensure_role_group, role_group};
use super::{AzureAdapter, tags};
use crate::cloud::MachineOrder;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::catalog::azure_has_premium_disks;
use quorate_model::resource::ResourceSpec;
use serde_json::{Value, json};

/// Azure wants a user of its own and refuses `root`. The first boot makes the user of the manifest
/// instead.
const API_USER: &str = "quorate";

/// The types of keys that the API takes. The first boot installs all.
const KEY_TYPES: [&str; 2] = ["ssh-ed25519", "ssh-rsa"];

/// The body of a new machine. Interface, address and disk are parts of it, so that one request makes all or
/// nothing, and one deletes them.
pub(super) async fn body(
    cloud: &AzureAdapter,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let image = image_reference(order.image)?;
    let (name, tags) = (order.machine.name, tags::write(order.machine.labels));
    let ResourceSpec::Machine { roles, .. } = &order.machine.resource.spec else {
        panic!("{name} is a machine");
    };
    let groups = roles
        .iter()
        .map(|role| role_group(&order.network.id, *role));
    let groups: Vec<String> = groups.flatten().collect();
    for group in &groups {
        ensure_role_group(cloud, group, order.region, &order.extra_labels).await?;
    }
    let groups: Vec<_> = groups.iter().map(|group| json!({ "id": group })).collect();
    let group = group_of(&order.network.id);
    let mut body = json!({
        "id": format!("{group}/providers/microsoft.compute/virtualmachines/{name}"),
        "location": order.region,
        "tags": tags,
        "properties": {
            "hardwareProfile": {"vmSize": order.machine_type},
            "storageProfile": storage(order, &image),
            "osProfile": {
                "computerName": name,
                "adminUsername": API_USER,
                "customData": STANDARD.encode(order.user_data.reveal()),
                "linuxConfiguration": {
                    "disablePasswordAuthentication": true,
                    "ssh": {"publicKeys": public_keys(&cloud.vendor().ssh_keys)?},
                },
            },
            "networkProfile": {
                "networkApiVersion": "2022-11-01",
                "networkInterfaceConfigurations": [interface(order, &tags, &groups)],
            },
        },
    });
    if order.spot {
        body["properties"]["priority"] = json!("Spot");
        body["properties"]["evictionPolicy"] = json!("Delete");
        // Up to the price of a machine that is not taken back.
        body["properties"]["billingProfile"] = json!({"maxPrice": -1.0});
    }
    // A region without zones has the region's name there.
    if order.zone != order.region {
        let offered = cloud.offered_zones().get(order.region, order.machine_type);
        let offered = offered.unwrap_or_default();
        body["zones"] = json!([order.open_zone(ProviderKind::Azure, &offered)]);
    }
    Ok(body)
}

/// The disks of a new machine. Azure's GB are GiB.
fn storage(order: &MachineOrder<'_>, image: &Value) -> Value {
    let class = match azure_has_premium_disks(order.machine_type) {
        true => "Premium_LRS",
        false => "StandardSSD_LRS",
    };
    let disk = |from: &str| {
        json!({"createOption": from, "deleteOption": "Delete",
            "managedDisk": {"storageAccountType": class}})
    };
    let mut profile = json!({"imageReference": image, "osDisk": disk("FromImage")});
    if let Some(gib) = order.system_disk_gib {
        profile["osDisk"]["diskSizeGB"] = json!(gib);
    }
    let further = order.disks_gib.iter().enumerate().map(|(lun, gib)| {
        let mut disk = disk("Empty");
        (disk["lun"], disk["diskSizeGB"]) = (json!(lun), json!(gib));
        disk
    });
    if !order.disks_gib.is_empty() {
        profile["dataDisks"] = further.collect();
    }
    profile
}

/// The interface of a new machine, with its public address.
fn interface(order: &MachineOrder<'_>, tags: &Value, groups: &[Value]) -> Value {
    let name = order.machine.name;
    let address = json!({
        "name": name,
        "sku": {"name": "Standard", "tier": "Regional"},
        "tags": tags,
        "properties": {"deleteOption": "Delete", "publicIPAllocationMethod": "Static"},
    });
    let ip_configuration = json!({
        "name": name,
        "properties": {
            "primary": true,
            "subnet": {"id": format!("{}/subnets/{}", order.network.id, SUBNET)},
            "publicIPAddressConfiguration": address,
            "applicationSecurityGroups": groups,
        },
    });
    json!({
        "name": name,
        "tags": tags,
        "properties": {
            "primary": true,
            "deleteOption": "Delete",
            "networkSecurityGroup": {"id": order.firewall.id},
            "ipConfigurations": [ip_configuration],
        },
    })
}

/// The API refuses a machine without a key and without a password.
fn public_keys(lines: &[String]) -> Result<Vec<Value>, ApiError> {
    let plain = lines.iter().filter_map(|line| {
        let mut words = line.split_whitespace();
        let kind = words.find(|word| KEY_TYPES.contains(word))?;
        let key = format!("{kind} {}", words.next()?);
        let path = format!("/home/{API_USER}/.ssh/authorized_keys");
        Some(json!({"path": path, "keyData": key}))
    });
    let plain: Vec<_> = plain.collect();
    if plain.is_empty() {
        let detail = "Azure needs a key of type ssh-ed25519 or ssh-rsa among the SSH keys";
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    }
    Ok(plain)
}
