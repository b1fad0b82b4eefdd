//! Instances of Compute Engine: their creation, their state and their network tags.

use super::GoogleAdapter;
use super::names::{labels_of, last_part, path_of, region_of, restore_name, role_tag, unique_tag};
use super::networks::network_name;
use super::requests::{self, NewObject, list_everywhere};
use crate::cloud::{ApiChange, CloudObject, MachineView};
use quorate_adapter_contract::{Owner, labels};
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::catalog::{GCP_BOOT_GIB, gcp_disk_type};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::{FieldError, Named, typed};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

const GPU_SERIES: [&str; 6] = ["a2", "a3", "a4", "a4x", "g2", "g4"];

/// Lists the matching instances in all zones.
pub(super) async fn machines(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let mut instances: Vec<Value> = list_everywhere(cloud, "instances", query).await?;
    for machine in &mut instances {
        let Named { name } = typed(machine)?;
        let full_name = restore_name(&name, &labels_of(machine));
        machine["name"] = json!(full_name);
    }
    Ok(instances)
}

/// The instance fields that Quorate uses. An instance that is not running may have no addresses.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Instance {
    pub(super) status: String,
    self_link: Option<String>,
    zone: Option<String>,
    machine_type: Option<String>,
    network_interfaces: Vec<Interface>,
}

impl Instance {
    /// Returns the region from the zone or else from the self link. It is needed to find the instance's firewall.
    fn region(&self) -> Option<&str> {
        let zone_in_link = || path_of(self.self_link.as_deref()?).split('/').nth(2);
        self.zone
            .as_deref()
            .map(last_part)
            .or_else(zone_in_link)
            .map(region_of)
    }
}

/// Returns whether an instance is in this region of a VPC network. An existing network can span several regions.
pub(super) fn is_in_regional_network(
    machine: &CloudObject,
    vpc: &str,
    region: &str,
) -> Result<bool, FieldError> {
    #[derive(Deserialize)]
    struct Attachment {
        network: String,
    }
    let attachments: Vec<Attachment> = machine.field("networkInterfaces")?;
    let is_in_region = machine
        .read::<Instance>()?
        .region()
        .is_none_or(|it| it == region);
    Ok(is_in_region && attachments.iter().any(|it| last_part(&it.network) == vpc))
}

#[derive(Deserialize)]
struct Tags {
    #[serde(default)]
    items: Vec<String>,
    fingerprint: String,
}

#[derive(Deserialize)]
struct Interface {
    #[serde(rename = "networkIP")]
    private: Option<Ipv4Addr>,
    #[serde(rename = "accessConfigs", default)]
    access: Vec<AccessConfig>,
}

#[derive(Deserialize)]
struct AccessConfig {
    #[serde(rename = "natIP")]
    public: Option<Ipv4Addr>,
}

pub(super) fn view(machine: &CloudObject) -> Result<MachineView, FieldError> {
    let machine: Instance = machine.read()?;
    let interface = machine.network_interfaces.first();
    let public = interface.and_then(|it| it.access.first()?.public);
    let private = interface.and_then(|it| it.private);
    let is_private = interface.is_some_and(|it| it.access.is_empty());
    let status = machine.status.as_str();
    let state = match status {
        "RUNNING" if (is_private || public.is_some()) && private.is_some() => MachineState::Running,
        "PENDING_STOP" | "STOPPING" | "DEPROVISIONING" | "STOPPED" | "TERMINATED" => {
            MachineState::Stopped
        }
        "SUSPENDING" | "SUSPENDED" => MachineState::Stopped,
        // The instance is starting or being repaired.
        _ => MachineState::Building,
    };
    Ok(MachineView {
        powered_off: matches!(status, "STOPPED" | "TERMINATED"),
        state,
        // A deletion is indistinguishable from a stop.
        deleting: false,
        public,
        private,
        region: machine.region().map(str::to_owned),
        machine_type: machine
            .machine_type
            .as_deref()
            .map(|it| last_part(it).to_owned()),
        // The API does not show the image's name, and a family moves on to newer images.
        image: None,
    })
}

pub(super) fn has_gpus(machine_type: &str) -> bool {
    let series = machine_type.split('-').next();
    series.is_some_and(|series| GPU_SERIES.contains(&series))
}

/// Returns how much of the SSD quota a machine's disks use. Only `pd-balanced` disks count; the newer disk type has its
/// own quota.
pub(super) fn ssd_gb(machine_type: &str, boot_gib: Option<u64>, additional_gib: &[u64]) -> u64 {
    match gcp_disk_type(machine_type) {
        "pd-balanced" => boot_gib.unwrap_or(GCP_BOOT_GIB) + additional_gib.iter().sum::<u64>(),
        _ => 0,
    }
}

/// Creates an instance. Returns when the instance has started, or when the vendor reports that it is sold out.
pub(super) async fn create_machine(cloud: &GoogleAdapter, body: &Value) -> Result<Value, ApiError> {
    let zone = body["zone"].as_str().unwrap_or_default();
    let instance = &body["instance"];
    let new = NewObject {
        collection: &format!("/zones/{zone}/instances"),
        name: instance["name"].as_str().unwrap_or_default(),
        body: instance,
        key: body["key"].as_str().unwrap_or_default(),
    };
    let result = requests::create(cloud, new).await;
    result.map_err(|error| match error.class {
        // The missing object is the image.
        ErrorClass::NotFound => ApiError {
            class: ErrorClass::Invalid,
            ..error
        },
        _ => error,
    })
}

/// Returns the change that adds or removes the network tag by which a role's firewall selects a machine.
pub(super) fn role_change(
    owner: &Owner,
    machine: &CloudObject,
    firewall: &ResourceId,
    is_member: bool,
) -> Result<Option<ApiChange>, FieldError> {
    let Some((_, role)) = labels::role_of_firewall(firewall) else {
        return Ok(None);
    };
    let region = labels::region_of(firewall);
    let tag = if is_in_regional_network(machine, &network_name(owner, region), region)? {
        role_tag(role)
    } else {
        unique_tag(owner.uid, firewall)
    };
    let Tags {
        mut items,
        fingerprint,
    } = machine.field("tags")?;
    if items.contains(&tag) == is_member {
        return Ok(None);
    }
    if is_member {
        items.push(tag)
    } else {
        items.retain(|other| *other != tag)
    }
    Ok(Some(ApiChange {
        method: Method::POST,
        path: format!("{}/setTags", path_of(machine.field("selfLink")?)),
        // The fingerprint makes the change fail if somebody else has changed the tags since they were read.
        body: json!({"items": items, "fingerprint": fingerprint}),
    }))
}
