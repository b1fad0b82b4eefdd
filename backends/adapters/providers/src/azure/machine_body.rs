//! The body of a request that creates a machine. Its interface, public address and disks are created and deleted with
//! it.

use super::arm::group_of;
use super::images::image_reference;
use super::networks::SUBNET;
use super::rules::{SecurityGroup, ensure_role_group, role_group};
use super::{AzureAdapter, firewalls, isolation, tags};
use crate::cloud::MachineOrder;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::catalog::azure_has_premium_disks;
use quorate_model::resource::ResourceSpec;
use serde_json::{Value, json};

/// Azure requires an admin user and rejects `root`. The first boot creates the manifest's user instead.
const API_USER: &str = "quorate";

/// The key types that the API accepts. The first boot installs keys of all types.
const KEY_TYPES: [&str; 2] = ["ssh-ed25519", "ssh-rsa"];

/// Creates the application security groups of a new machine, and returns its body.
pub(super) async fn body(
    cloud: &AzureAdapter,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let ResourceSpec::Machine { roles, .. } = &order.machine.resource.spec else {
        panic!("{} is a machine", order.machine.name);
    };
    let firewall_id = &order.firewall.id;
    let firewall = SecurityGroup::read(&order.firewall.body)?;
    let mut groups: Vec<_> = roles
        .iter()
        .filter_map(|role| role_group(firewall_id, *role))
        .collect();
    let needs_isolation = !order.subnets.is_empty() && !firewall.is_isolated();
    if firewall.is_isolated() || needs_isolation {
        groups.push(isolation::machine_group(firewall_id));
    }
    let body = request(
        cloud,
        order,
        &groups,
        &public_keys(&cloud.vendor().ssh_keys)?,
    )?;
    for group in &groups {
        ensure_role_group(cloud, group, order.region, &order.extra_labels).await?;
    }
    if needs_isolation {
        cloud
            .send_change(&firewalls::isolation_change(&order.firewall, &firewall))
            .await?;
    }
    Ok(body)
}

/// Returns the body of a new machine in its firewall's resource group. The interface, address and disks are parts of
/// the machine, so a single request creates or deletes them all.
pub(super) fn request(
    cloud: &AzureAdapter,
    order: &MachineOrder<'_>,
    app_groups: &[String],
    keys: &[Value],
) -> Result<Value, ApiError> {
    let image = image_reference(order.image)?;
    let (name, tags) = (order.machine.name, tags::write(order.machine.labels));
    let app_groups: Vec<_> = app_groups
        .iter()
        .map(|resource_group| json!({ "id": resource_group }))
        .collect();
    let resource_group = group_of(&order.firewall.id);
    let mut body = json!({
        "id": format!("{resource_group}/providers/microsoft.compute/virtualmachines/{name}"),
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
                    "ssh": {"publicKeys": keys},
                },
            },
            "networkProfile": {
                "networkApiVersion": "2022-11-01",
                "networkInterfaceConfigurations": [interface(order, &tags, &app_groups)],
            },
        },
    });
    if order.spot {
        body["properties"]["priority"] = json!("Spot");
        body["properties"]["evictionPolicy"] = json!("Delete");
        // Pay up to the price of a regular machine.
        body["properties"]["billingProfile"] = json!({"maxPrice": -1.0});
    }
    if order.secure_boot {
        body["properties"]["securityProfile"] = json!({
            "securityType": "TrustedLaunch",
            "uefiSettings": {"secureBootEnabled": true, "vTpmEnabled": true},
        });
    }
    // In a region without zones, `zone` is the region's name.
    if order.zone != order.region {
        let zones = cloud.offered_zones().get(order.region, order.machine_type);
        let zones = zones.unwrap_or_default();
        body["zones"] = json!([order.effective_zone(ProviderKind::Azure, &zones)]);
    }
    Ok(body)
}

/// Returns the disks of a new machine, which get the machine's tags. Azure's "GB" means GiB.
fn storage(order: &MachineOrder<'_>, image: &Value) -> Value {
    let class = if azure_has_premium_disks(order.machine_type) {
        "Premium_LRS"
    } else {
        "StandardSSD_LRS"
    };
    let mut managed = json!({"storageAccountType": class});
    if let Some(key) = order.disk_key {
        managed["diskEncryptionSet"] = json!({"id": key});
    }
    let disk = |from: &str| json!({"createOption": from, "deleteOption": "Delete", "managedDisk": managed});
    let mut profile = json!({"imageReference": image, "osDisk": disk("FromImage")});
    if let Some(gib) = order.system_disk_gib {
        profile["osDisk"]["diskSizeGB"] = json!(gib);
    }
    let data_disks = order.disks_gib.iter().enumerate().map(|(lun, gib)| {
        let mut disk = disk("Empty");
        (disk["lun"], disk["diskSizeGB"]) = (json!(lun), json!(gib));
        disk
    });
    if !order.disks_gib.is_empty() {
        profile["dataDisks"] = data_disks.collect();
    }
    profile
}

/// The interface of a new machine, with its public address if it gets one.
fn interface(order: &MachineOrder<'_>, tags: &Value, groups: &[Value]) -> Value {
    let name = order.machine.name;
    let address = json!({
        "name": name,
        "sku": {"name": "Standard", "tier": "Regional"},
        "tags": tags,
        "properties": {"deleteOption": "Delete", "publicIPAllocationMethod": "Static"},
    });
    let subnet = match order.subnets.first() {
        Some(existing) => existing.id.clone(),
        None => format!("{}/subnets/{SUBNET}", order.network.id),
    };
    let mut ip_configuration = json!({
        "name": name,
        "properties": {
            "primary": true,
            "subnet": {"id": subnet},
            "applicationSecurityGroups": groups,
        },
    });
    if order.has_public_address {
        ip_configuration["properties"]["publicIPAddressConfiguration"] = address;
    }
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

/// Returns the `authorized_keys` lines in the API's format. Fails if none is usable, because the API requires a key.
fn public_keys(lines: &[String]) -> Result<Vec<Value>, ApiError> {
    let keys = lines.iter().filter_map(|line| {
        let mut words = line.split_whitespace();
        let kind = words.find(|word| KEY_TYPES.contains(word))?;
        let key = format!("{kind} {}", words.next()?);
        let path = format!("/home/{API_USER}/.ssh/authorized_keys");
        Some(json!({"path": path, "keyData": key}))
    });
    let keys: Vec<_> = keys.collect();
    if keys.is_empty() {
        let detail = "Azure needs a key of type ssh-ed25519 or ssh-rsa among the SSH keys";
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    }
    Ok(keys)
}
