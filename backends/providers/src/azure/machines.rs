//! Virtual machines as the API shows them, joined with what belongs to each: its power state, its
//! interface and its public address.

use super::arm::{self, same_id};
use super::images::image_name;
use super::power::{NO_POWER, state};
use super::{AzureAdapter, tags};
use crate::cloud::{ApiObject, FieldError, MachineView, typed};
use quorate_engine::seam::ApiError;
use serde::Deserialize;
use serde_json::{Value, json};

/// Machines with what belongs to them: their power state in `power`, their interface in `interface`, and
/// its public address in `public`.
pub(super) async fn list(
    cloud: &AzureAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (api, vendor) = (cloud.api(), cloud.vendor());
    let all = vendor.all("Microsoft.Compute/virtualMachines");
    let mut machines = arm::list(api, &all, &[]).await?;
    machines.retain(|machine| {
        let labels = tags::read(machine);
        let fits = |(name, value): &(String, String)| match name.as_str() {
            "name" => machine["name"] == **value,
            _ => labels.get(name) == Some(value),
        };
        query.iter().all(fits)
    });
    if machines.is_empty() {
        return Ok(machines);
    }
    let interfaces = vendor.all("Microsoft.Network/networkInterfaces");
    let addresses = vendor.all("Microsoft.Network/publicIPAddresses");
    let (states, interfaces, addresses) = tokio::try_join!(
        arm::list(api, &all, &[("statusOnly", "true")]),
        arm::list(api, &interfaces, &[]),
        arm::list(api, &addresses, &[]),
    )?;
    for machine in &mut machines {
        let state = states.iter().find(|it| same_id(&it["id"], &machine["id"]));
        let of_machine = |it: &&Value| {
            let machine_id = &it["properties"]["virtualMachine"]["id"];
            same_id(machine_id, &machine["id"])
        };
        let interface = interfaces.iter().find(of_machine);
        let public = interface.and_then(|interface| {
            let id = &ip_configuration(interface)["publicIPAddress"]["id"];
            addresses.iter().find(|it| same_id(&it["id"], id))
        });
        let power = state.and_then(power);
        let public = public.map(|it| it["properties"]["ipAddress"].clone());
        let interface = interface.cloned();
        machine["power"] = json!(power);
        machine["public"] = json!(public);
        machine["interface"] = json!(interface);
    }
    Ok(machines)
}

/// `running`, `stopped`, `deallocated`, ...
fn power(machine: &Value) -> Option<String> {
    let statuses = machine["properties"]["instanceView"]["statuses"].as_array()?;
    let mut codes = statuses.iter().filter_map(|status| status["code"].as_str());
    let state = codes.find_map(|code| code.strip_prefix("PowerState/"));
    Some(state.unwrap_or(NO_POWER).to_owned())
}

fn ip_configuration(interface: &Value) -> &Value {
    &interface["properties"]["ipConfigurations"][0]["properties"]
}

/// The fields of a virtual machine on which Quorate decides, beside those that [`list`] adds.
#[derive(Deserialize)]
struct VirtualMachine {
    location: String,
    properties: Properties,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Properties {
    provisioning_state: String,
    hardware_profile: HardwareProfile,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HardwareProfile {
    vm_size: String,
}

pub(super) fn view(machine: &ApiObject) -> Result<MachineView, FieldError> {
    let VirtualMachine {
        location,
        properties,
    } = typed(&machine.body)?;
    let provisioning = properties.provisioning_state.as_str();
    let address = |text: &Value| text.as_str()?.parse().ok();
    Ok(MachineView {
        state: state(provisioning, machine.text("/power")),
        deleting: provisioning == "Deleting",
        public: address(&machine.body["public"]),
        private: address(&ip_configuration(&machine.body["interface"])["privateIPAddress"]),
        region: Some(location),
        machine_type: Some(properties.hardware_profile.vm_size),
        image: image_name(&machine.body["properties"]["storageProfile"]["imageReference"]),
    })
}
