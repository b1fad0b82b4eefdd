//! Virtual machines as the API lists them, joined with their power state, interface and public address.

use super::arm::{self, ArmObject, same_id};
use super::images::image_name;
use super::{AzureAdapter, tags};
use crate::cloud::{CloudObject, MachineView};
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_vendor_http::azure::{policy_denial, policy_fix};
use quorate_vendor_http::http::{FieldError, Identified, typed};
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// The placeholder for a machine that is known to have no power state, because it never got a host.
const NO_POWER: &str = "none";

/// Converts a provisioning state and a power state to a machine state. `power` is `None` if unknown, for example
/// because the list of power states is older than the list of machines.
fn state(provisioning: &str, power: Option<&str>) -> MachineState {
    match (provisioning, power) {
        ("Creating", _) => MachineState::Building,
        ("Deleting", _) => MachineState::Error,
        (_, Some("running")) | ("Succeeded", None | Some(NO_POWER)) => MachineState::Running,
        (_, Some("stopping" | "stopped" | "deallocating" | "deallocated"))
        | ("Failed" | "Canceled", Some("starting")) => MachineState::Stopped,
        ("Failed" | "Canceled", Some(NO_POWER | "creating")) => MachineState::Error,
        _ => MachineState::Building,
    }
}

/// Lists machines, and adds the power state as `power`, the interface as `interface`, and the interface's public
/// address as `public`.
pub(super) async fn list(
    cloud: &AzureAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (api, vendor) = (cloud.api(), cloud.vendor());
    let path = vendor.collection_path("Microsoft.Compute/virtualMachines");
    let mut machines: Vec<Value> = arm::list(api, &path, &[]).await?;
    machines.retain(|machine| {
        let labels = tags::read(machine);
        let is_match = |(name, value): &(String, String)| match name.as_str() {
            "name" => machine["name"] == **value,
            _ => labels.get(name) == Some(value),
        };
        query.iter().all(is_match)
    });
    if machines.is_empty() {
        return Ok(machines);
    }
    let interfaces = vendor.collection_path("Microsoft.Network/networkInterfaces");
    let addresses = vendor.collection_path("Microsoft.Network/publicIPAddresses");
    let (states, interfaces, addresses): (Vec<Value>, Vec<Value>, Vec<Value>) = tokio::try_join!(
        arm::list(api, &path, &[("statusOnly", "true")]),
        arm::list(api, &interfaces, &[]),
        arm::list(api, &addresses, &[]),
    )?;
    for machine in &mut machines {
        let Identified::<String> { id } = typed(machine)?;
        let interface = find(&interfaces, "/properties/virtualMachine/id", &id);
        let ip_config = interface.map(ip_configuration).transpose()?;
        let public = ip_config
            .as_ref()
            .and_then(|it| find(&addresses, "/id", &it.public.as_ref()?.id));
        let public = public.map(typed::<ArmObject<PublicAddress>>).transpose()?;
        let status_entry = find(&states, "/id", &id);
        machine["power"] = json!(status_entry.map(power_state).transpose()?);
        machine["failure"] = json!(status_entry.and_then(failure));
        machine["public"] = json!(public.and_then(|it| it.properties.ip_address));
        machine["private"] = json!(ip_config.and_then(|it| it.private));
        machine["interface"] = json!(interface);
    }
    Ok(machines)
}

/// Finds the object that has this ID at a JSON pointer.
fn find<'a>(objects: &'a [Value], id_pointer: &str, id: &str) -> Option<&'a Value> {
    let has_id = |object: &&Value| {
        object
            .pointer(id_pointer)
            .and_then(Value::as_str)
            .is_some_and(|it| same_id(it, id))
    };
    objects.iter().find(has_id)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WithView {
    instance_view: Option<InstanceView>,
}

#[derive(Deserialize)]
struct InstanceView {
    statuses: Option<Vec<Status>>,
}

#[derive(Deserialize)]
struct Status {
    code: String,
}

/// Returns the power state, such as `running`, `stopped` or `deallocated`, or `None` while Azure does not know it.
fn power_state(machine: &Value) -> Result<Option<String>, FieldError> {
    let view = typed::<ArmObject<WithView>>(machine)?
        .properties
        .instance_view;
    Ok(view.and_then(|view| view.statuses).map(|statuses| {
        let state = statuses
            .iter()
            .find_map(|it| it.code.strip_prefix("PowerState/"));
        state.unwrap_or(NO_POWER).to_owned()
    }))
}

/// Returns the error with which the last operation on a machine failed.
fn failure(machine: &Value) -> Option<Value> {
    let statuses = machine["properties"]["instanceView"]["statuses"].as_array()?;
    statuses.iter().find_map(|status| {
        let code = status["code"]
            .as_str()?
            .strip_prefix("ProvisioningState/failed/")?;
        Some(json!({"code": code, "message": status["message"]}))
    })
}

/// Returns the error if Azure accepted a machine, but a policy then denied one of its parts, such as a disk.
pub(super) fn denial(machine: &CloudObject) -> Option<ApiError> {
    view(machine)
        .ok()
        .filter(|it| it.state == MachineState::Error && !it.deleting)?;
    let denial = policy_denial(&machine.body["failure"])?;
    let fix = policy_fix(&denial.message);
    let detail = format!("Azure could not create {}: {denial}; {fix}", machine.name);
    Some(ApiError::new(ErrorClass::Policy, detail))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Interface {
    ip_configurations: Vec<ArmObject<IpConfiguration>>,
}

#[derive(Deserialize)]
pub(super) struct IpConfiguration {
    #[serde(rename = "privateIPAddress")]
    private: Option<Ipv4Addr>,
    #[serde(rename = "publicIPAddress")]
    pub(super) public: Option<Identified>,
    #[serde(rename = "applicationSecurityGroups", default)]
    pub(super) groups: Vec<Identified>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublicAddress {
    /// Missing until Azure has assigned the address.
    ip_address: Option<String>,
}

/// Returns the first IP configuration of an interface.
pub(super) fn ip_configuration(interface: &Value) -> Result<IpConfiguration, FieldError> {
    let all = typed::<ArmObject<Interface>>(interface)?
        .properties
        .ip_configurations;
    let first = all.into_iter().next().map(|it| it.properties);
    first.ok_or_else(|| FieldError::missing("ipConfigurations"))
}

/// The fields of a virtual machine that Quorate uses. [`list`] adds the last three.
#[derive(Deserialize)]
pub(super) struct VirtualMachine {
    pub(super) location: String,
    pub(super) properties: Properties,
    pub(super) power: Option<String>,
    public: Option<String>,
    private: Option<Ipv4Addr>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Properties {
    pub(super) provisioning_state: String,
    hardware_profile: Option<HardwareProfile>,
    storage_profile: Option<StorageProfile>,
    additional_capabilities: Option<Capabilities>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Capabilities {
    /// A hibernated machine is shown as deallocated.
    #[serde(default)]
    hibernation_enabled: Value,
}

impl Capabilities {
    /// Returns whether hibernation may be enabled. Azure has been seen to send this boolean as a string. An unknown
    /// value counts as true, so that fencing does not assume that the machine is powered off.
    fn may_hibernate(&self) -> bool {
        match &self.hibernation_enabled {
            Value::Null | Value::Bool(false) => false,
            Value::String(text) => !text.eq_ignore_ascii_case("false"),
            _ => true,
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StorageProfile {
    #[serde(default)]
    image_reference: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HardwareProfile {
    vm_size: Option<String>,
}

pub(super) fn view(machine: &CloudObject) -> Result<MachineView, FieldError> {
    let machine: VirtualMachine = machine.read()?;
    let properties = machine.properties;
    let provisioning = properties.provisioning_state.as_str();
    Ok(MachineView {
        powered_off: matches!(machine.power.as_deref(), Some("stopped" | "deallocated"))
            && properties
                .additional_capabilities
                .is_none_or(|it| !it.may_hibernate()),
        state: state(provisioning, machine.power.as_deref()),
        deleting: provisioning == "Deleting",
        public: machine.public.and_then(|text| text.parse().ok()),
        private: machine.private,
        region: Some(machine.location),
        machine_type: properties.hardware_profile.and_then(|it| it.vm_size),
        image: properties
            .storage_profile
            .and_then(|it| image_name(&it.image_reference)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_follow_provisioning_and_power() {
        use MachineState::{Building, Error, Running, Stopped};
        let table = [
            ("Creating", Some("running"), Building),
            ("Succeeded", Some("running"), Running),
            ("Updating", Some("running"), Running),
            ("Failed", Some("running"), Running),
            ("Failed", Some(NO_POWER), Error),
            ("Failed", Some("deallocated"), Stopped),
            ("Failed", Some("starting"), Stopped),
            ("Failed", Some("unknown"), Building),
            ("Failed", None, Building),
            ("Succeeded", Some("deallocated"), Stopped),
            ("Succeeded", Some("starting"), Building),
            ("Succeeded", None, Running),
            ("Deleting", Some("running"), Error),
        ];
        for (provisioning, power, expected) in table {
            let state = state(provisioning, power);
            assert_eq!(state, expected, "{provisioning} {power:?}");
        }
    }

    #[test]
    fn hibernation_is_read_from_a_boolean_or_from_text() {
        let may_hibernate = |value: &str| {
            let text = format!(r#"{{"hibernationEnabled": {value}}}"#);
            serde_json::from_str::<Capabilities>(&text)
                .unwrap()
                .may_hibernate()
        };
        assert_eq!(
            ["null", "false", r#""False""#].map(may_hibernate),
            [false; 3]
        );
        assert_eq!(["true", r#""True""#, "1"].map(may_hibernate), [true; 3]);
    }
}
