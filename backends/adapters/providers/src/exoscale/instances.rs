//! Instances. A creation request cannot include a private network or volumes, so an instance is created stopped,
//! attached to them, and then started. A repeated call continues where the previous one stopped.

use super::zones::{self, invalid, path_of, put, zone_of};
use super::{ApiResult, Cloud, INSTANCES, NETWORKS, VOLUMES, offers};
use crate::cloud::{
    CloudObject, MachineOrder, MachineView, PowerOptions, PowerRequest, is_final_creation_error,
    volumes,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::catalog::DEFAULT_BOOT_GIB;
use quorate_vendor_http::http::{FieldError, typed, typed_field, unless_missing};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// Lists instances. Ours also get `type-name`, `private-ip` and `firewalls`, which are read from other objects.
pub(super) async fn list(cloud: &Cloud, with_firewalls: bool) -> ApiResult<Vec<Value>> {
    let mut instances = zones::list(cloud, &INSTANCES).await?;
    let (mut networks, mut firewalls) = (BTreeMap::<String, Value>::new(), Value::Null);
    for instance in &mut instances {
        if zones::our_id(cloud, instance).is_none() {
            continue;
        }
        if with_firewalls && firewalls.is_null() {
            let groups = zones::our_groups(cloud).await?;
            firewalls = json!(groups);
        }
        let type_id = instance["instance-type"]["id"].as_str();
        let type_name = offers::type_name(cloud, type_id.unwrap_or_default()).await?;
        (instance["type-name"], instance["firewalls"]) = (json!(type_name), firewalls.clone());
        let zone: String = typed_field(instance, "zone")?;
        for id in zones::ids(instance, &NETWORKS) {
            if let Entry::Vacant(entry) = networks.entry(id.clone()) {
                let found = unless_missing(zones::get(cloud, &zone, &NETWORKS, &id).await)?;
                let ours = found.filter(|it| zones::our_id(cloud, it).is_some());
                entry.insert(ours.unwrap_or_default());
            }
            let mut leases = networks[&id]["leases"].as_array().into_iter().flatten();
            if let Some(lease) = leases.find(|it| it["instance-id"] == instance["id"]) {
                instance["private-ip"] = lease["ip"].clone();
            }
        }
    }
    Ok(instances)
}

pub(super) fn view(machine: &CloudObject) -> Result<MachineView, FieldError> {
    let state: &str = typed_field(&machine.body, "state")?;
    let deleting = matches!(state, "destroying" | "expunging");
    Ok(MachineView {
        state: match state {
            _ if deleting => MachineState::Error,
            "running" | "migrating" => MachineState::Running,
            // An instance in the error state may hold data. The engine replaces a stopped instance only if it is new.
            "stopping" | "stopped" | "error" => MachineState::Stopped,
            _ => MachineState::Building,
        },
        powered_off: state == "stopped",
        deleting,
        public: typed(&machine.body["public-ip"])?,
        private: typed(&machine.body["private-ip"])?,
        region: Some(zone_of(machine).to_owned()),
        machine_type: typed(&machine.body["type-name"])?,
        image: None,
    })
}

/// Returns the possible power action. A restart is `:reboot`. Never use `:reset`, which reinstalls the instance and
/// erases its disk.
pub(super) fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
    let request = |verb: &str, body, permission| PowerRequest {
        change: put(format!("{}:{verb}", path_of(&INSTANCES, machine)), body),
        permission,
    };
    Ok(match typed_field::<&str>(&machine.body, "state")? {
        "running" => PowerOptions::On(request("reboot", Value::Null, "reboot-instance")),
        "stopped" => PowerOptions::Off(request("start", json!({}), "start-instance")),
        "starting" => PowerOptions::Starting,
        other => PowerOptions::Changing(other.to_owned()),
    })
}

/// Returns the request for an instance, with the network and the volumes to attach.
pub(super) async fn body(cloud: &Cloud, order: &MachineOrder<'_>) -> ApiResult<Value> {
    let (zone, image, type_name) = (order.region, order.image, order.machine_type);
    let missing_error =
        |what: &str, name: &str| invalid(format!("Exoscale has no {what} {name} in {zone}"));
    let mut types = offers::types(cloud).await?.into_iter();
    let instance_type = types.find(|it| it.name() == type_name);
    let instance_type = instance_type.ok_or_else(|| missing_error("instance type", type_name))?;
    if !instance_type.zones.iter().any(|it| it == zone) {
        let detail = missing_error("instance type", type_name).detail;
        return Err(ApiError::new(ErrorClass::Capacity, detail));
    }
    let template = offers::template(cloud, zone, image).await?;
    let template = template.ok_or_else(|| missing_error("template", image))?;
    let mut groups = vec![json!({"id": order.firewall.id})];
    for firewall in order.role_firewalls() {
        let found = zones::our_groups(cloud).await?.remove(&firewall);
        groups.extend(found.map(|id| json!({"id": id})));
    }
    let volumes = volumes::ensure(cloud, order).await?.into_iter();
    let volumes: Vec<Value> = volumes.map(|it| it.body).collect();
    let instance = json!({
        "zone": zone, "name": order.machine.name, "labels": order.machine.labels,
        "instance-type": {"id": instance_type.id}, "template": {"id": template},
        "disk-size": order.system_disk_gib.unwrap_or(DEFAULT_BOOT_GIB),
        "security-groups": groups, "public-ip-assignment": "inet4", "auto-start": false,
        "user-data": STANDARD.encode(order.user_data.reveal()),
    });
    Ok(json!({"instance": instance, "network": order.network.id, "volumes": volumes}))
}

pub(super) async fn create(cloud: &Cloud, body: &Value) -> ApiResult<Value> {
    let (mut machine, is_new) =
        match zones::find_earlier(cloud, &INSTANCES, &body["instance"]).await? {
            Some(machine) if view(&machine)?.deleting => {
                let detail = format!("an earlier {} is still being deleted", machine.name);
                return Err(ApiError::new(ErrorClass::Busy, detail));
            }
            Some(machine) => (machine, false),
            None => (
                zones::create(cloud, &INSTANCES, body["instance"].clone()).await?,
                true,
            ),
        };
    let Err(mut error) = attach_and_start(cloud, &machine, body).await else {
        machine.body["state"] = json!("starting");
        return Ok(machine.body);
    };
    if is_new && is_final_creation_error(&error) {
        // The instance has never run, so delete it. Another type may replace it.
        zones::send(cloud, &zones::delete(path_of(&INSTANCES, &machine))).await?;
    } else if error.class == ErrorClass::Unknown || is_final_creation_error(&error) {
        // The instance is known to exist, and only a repeated creation completes it.
        error.class = ErrorClass::Retryable;
    }
    Err(error)
}

async fn attach_and_start(cloud: &Cloud, machine: &CloudObject, body: &Value) -> ApiResult<()> {
    for volume in typed_field::<Vec<Value>>(body, "volumes")? {
        if volume["instance"]["id"] != machine.id {
            let change = zones::link(machine, "attach", &VOLUMES, typed_field(&volume, "id")?);
            zones::send(cloud, &change).await?;
        }
    }
    let network: String = typed_field(body, "network")?;
    if !zones::ids(&machine.body, &NETWORKS).contains(&network) {
        zones::send(cloud, &zones::link(machine, "attach", &NETWORKS, &network)).await?;
    }
    if let PowerOptions::Off(start) = power(machine)? {
        zones::send(cloud, &start.change).await?;
    }
    Ok(())
}
