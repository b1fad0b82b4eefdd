//! Creates a server: validates the request, checks quota and capacity, and starts the build.

use super::FakeOpenStack;
use super::catalog::{FLAVORS, REGION, has_image};
use super::ids::uuid;
use super::refusal::OpenStackFields;
use super::server_state::{OpenStackServer, OpenStackServerState};
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The properties of Nova's request schema that the model accepts.
const PROPERTIES: [&str; 13] = [
    "name",
    "flavorRef",
    "imageRef",
    "metadata",
    "user_data",
    "key_name",
    "availability_zone",
    "networks",
    "block_device_mapping_v2",
    "config_drive",
    "security_groups",
    "min_count",
    "max_count",
];

/// The maximum length of the user data in base64.
const USER_DATA_MAX: usize = 65_535;

/// The default availability zone of every deployment.
const ZONE: &str = "nova";

const NO_NETWORK: &str = "Failed to allocate the network(s), not rescheduling.";

const NO_HOST: &str = "No valid host was found. There are not enough hosts available.";

fn refuse<T>(status: u16, message: impl Into<String>) -> VendorResult<T> {
    Err(VendorRefusal::new(status, message))
}

/// Parses metadata. Keys consist of letters, digits and `-_:. `; keys and values have at most 255 characters.
pub(super) fn parse_metadata(input: &Value) -> VendorResult<BTreeMap<String, String>> {
    let mut metadata = BTreeMap::new();
    for (name, value) in input.as_object().into_iter().flatten() {
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_:. ".contains(letter);
        let value_within_limit = value.as_str().filter(|text| text.len() <= 255);
        let is_valid_key = !name.is_empty() && name.len() <= 255 && name.chars().all(is_allowed);
        let Some(value) = value_within_limit.filter(|_| is_valid_key) else {
            let why = format!("Invalid input for field/attribute metadata. Value: {name}.");
            return refuse(400, why);
        };
        metadata.insert(name.clone(), value.to_owned());
    }
    Ok(metadata)
}

fn decode_user_data(encoded: Option<&str>) -> VendorResult<Option<String>> {
    let Some(text) = encoded else {
        return Ok(None);
    };
    let decoded = BASE64_STANDARD.decode(text).ok();
    let decoded = decoded.and_then(|bytes| String::from_utf8(bytes).ok());
    match decoded.filter(|_| text.len() <= USER_DATA_MAX) {
        Some(text) => Ok(Some(text)),
        None => refuse(400, "Invalid input for field/attribute user_data."),
    }
}

/// Returns the sizes of the blank volumes that are deleted with the server.
fn volume_sizes(mapping: &Value) -> Vec<u64> {
    let all = mapping.as_array().into_iter().flatten();
    let all =
        all.filter(|it| it["destination_type"] == "volume" && it["delete_on_termination"] == true);
    let all = all.filter(|it| it["source_type"] == "blank");
    all.filter_map(|it| it["volume_size"].as_u64()).collect()
}

/// Checks the image of a new server, and returns the size of its boot volume, if it has one.
fn boot_volume_gib(request: &Value) -> VendorResult<Option<u64>> {
    let mut all = request["block_device_mapping_v2"]
        .as_array()
        .into_iter()
        .flatten();
    let volume = all.find(|it| it["boot_index"] == 0 && it["destination_type"] == "volume");
    let image = volume.map_or(&request["imageRef"], |it| &it["uuid"]);
    if !image.as_str().is_some_and(has_image) {
        return refuse(400, "Invalid imageRef provided.");
    }
    match volume.map(|it| it["volume_size"].as_u64()) {
        Some(None) => refuse(400, "A volume from an image needs a size."),
        size => Ok(size.flatten()),
    }
}

impl FakeOpenStack {
    pub(super) fn create_server(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = OpenStackFields::read(&context.request.body)?;
        let Some(request) = fields.get("server").cloned() else {
            return fields.reject("server", "is missing");
        };
        let mut server = self.parse_server(&request)?;
        server.created_at = context.now;
        let target = VendorFaultTarget {
            region: REGION,
            machine_type: server.flavor.name,
            ..context.target()
        };
        let used = self.store.servers.len() as u32;
        let shortage = self.account.shortage(context, target, used);
        if shortage == Some(MachineShortage::Quota) {
            let why = format!(
                "Quota exceeded for instances: Requested 1, but already used {used} of {used} \
                 instances"
            );
            return refuse(403, why);
        }
        let groups = self.requested_groups(&request)?;
        let has_ports = self.add_ports(&mut server, &groups);
        self.account.count_creation("server", &server.name);
        let (duration, succeeds) = self
            .account
            .build_time(context, target, "server", &server.name);
        server.id = self.store.next_id();
        let id = uuid(server.id);
        let failure = format!("Build of instance {id} aborted: Failed to provision instance");
        server.state = match shortage {
            // The scheduler detects the lack of capacity only after the request was accepted.
            Some(_) => OpenStackServerState::Failed(NO_HOST.to_owned()),
            None if !has_ports => OpenStackServerState::Failed(NO_NETWORK.to_owned()),
            None => {
                let end = context.now + duration.max(Span::from_ms(1));
                OpenStackServerState::Building(end, (!succeeds).then_some(failure))
            }
        };
        for port in &server.ports {
            if let Some(port) = self.store.get_mut("port", port) {
                port["device_id"] = json!(id);
                port["device_owner"] = json!(format!("compute:{ZONE}"));
            }
        }
        self.store.servers.insert(server.id, server);
        let body = json!({"id": id, "links": [], "adminPass": "adminPass", "security_groups": []});
        Ok(VendorResponse::new(202, json!({ "server": body })))
    }

    /// Validates a request to create a server. All objects that the request refers to must exist.
    fn parse_server(&self, request: &Value) -> VendorResult<OpenStackServer> {
        let names = request.as_object().into_iter().flatten();
        let mut names = names.map(|(name, _)| name.as_str());
        if let Some(name) = names.find(|name| !PROPERTIES.contains(name)) {
            let why = format!("Additional properties are not allowed ('{name}' was unexpected)");
            return refuse(400, why);
        }
        let text = |name: &str| request[name].as_str();
        let Some(name) = text("name").filter(|name| (1..=255).contains(&name.len())) else {
            return refuse(400, "Invalid input for field/attribute name.");
        };
        let flavor = text("flavorRef").unwrap_or_default();
        let Some(flavor) = FLAVORS.iter().find(|known| known.id == flavor) else {
            return refuse(400, format!("Flavor {flavor} could not be found."));
        };
        let system_disk_gib = boot_volume_gib(request)?;
        if flavor.disk_gb == 0 && system_disk_gib.is_none() {
            return refuse(
                403,
                "Only volume-backed servers are allowed for flavors with zero disk.",
            );
        }
        if text("key_name").is_some_and(|name| !self.has_key_pair(name)) {
            return refuse(400, "Invalid key_name provided.");
        }
        let counts = ["min_count", "max_count"].map(|name| request[name].as_u64());
        if counts
            .iter()
            .any(|count| count.is_some_and(|count| count != 1))
        {
            return refuse(400, "only one server at once can be simulated");
        }
        let zone = text("availability_zone").unwrap_or(ZONE);
        if zone != ZONE {
            return refuse(400, "The requested availability zone is not available");
        }
        Ok(OpenStackServer {
            id: 0,
            name: name.to_owned(),
            created_at: Time::ZERO,
            flavor,
            image: request["imageRef"].clone(),
            metadata: parse_metadata(&request["metadata"])?,
            user_data: decode_user_data(text("user_data"))?,
            key_name: request["key_name"].clone(),
            zone: json!(zone),
            system_disk_gib,
            disks_gib: volume_sizes(&request["block_device_mapping_v2"]),
            ports: self.interfaces(&request["networks"])?,
            own_ports: Vec::new(),
            state: OpenStackServerState::Active,
        })
    }

    /// Returns the IDs of the networks and ports that a new server requests. A port must not be in use.
    fn interfaces(&self, requested: &Value) -> VendorResult<Vec<Value>> {
        let mut ids = Vec::new();
        for entry in requested.as_array().into_iter().flatten() {
            let (id, network) = (&entry["port"], &entry["uuid"]);
            if id.is_null() && self.store.get("network", network).is_some() {
                ids.push(network.clone());
                continue;
            }
            let Some(port) = self.store.get("port", id) else {
                let missing = if id.is_null() { network } else { id };
                return refuse(
                    400,
                    format!("Port or network {missing} could not be found."),
                );
            };
            if port["device_id"] != "" {
                return refuse(409, format!("Port {id} is still in use."));
            }
            ids.push(id.clone());
        }
        if ids.is_empty() {
            refuse(
                400,
                "'networks' is a required property, with ports or networks",
            )
        } else {
            Ok(ids)
        }
    }

    /// Returns the IDs of the security groups for the ports of a new server.
    fn requested_groups(&self, request: &Value) -> VendorResult<Value> {
        let mut ids = Vec::new();
        for group in request["security_groups"].as_array().into_iter().flatten() {
            let name = group["name"].as_str().unwrap_or_default();
            match self.find_group_id(name) {
                Some(id) => ids.push(id),
                None => return refuse(400, format!("Security group {name} not found.")),
            }
        }
        Ok(json!(ids))
    }

    /// Creates a port in each network that a new server requests. Returns false if a network has no free address.
    fn add_ports(&mut self, server: &mut OpenStackServer, groups: &Value) -> bool {
        for id in &mut server.ports {
            if self.store.get("network", id).is_none() {
                continue;
            }
            let request = json!({"network_id": id, "security_groups": groups});
            let Ok(port) = self.create("port", &request) else {
                return false;
            };
            server.own_ports.push(port.clone());
            *id = port;
        }
        true
    }
}
