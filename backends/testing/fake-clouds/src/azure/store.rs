//! All objects of the subscription by their keys (lower-case resource IDs), and the operations that change them.

use crate::FakeCloudObject;
use crate::machines::SimulatedMachine;
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A type of object: its singular name, and its resource type as responses show it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ArmKind {
    pub(super) singular: &'static str,
    pub(super) name: &'static str,
}

const fn kind(singular: &'static str, name: &'static str) -> ArmKind {
    ArmKind { singular, name }
}

pub(super) static GROUP: ArmKind = kind("resourceGroup", "Microsoft.Resources/resourceGroups");
pub(super) static MACHINE: ArmKind = kind("virtualMachine", "Microsoft.Compute/virtualMachines");
pub(super) static DISK: ArmKind = kind("disk", "Microsoft.Compute/disks");
pub(super) static NETWORK: ArmKind = kind("virtualNetwork", "Microsoft.Network/virtualNetworks");
pub(super) static INTERFACE: ArmKind =
    kind("networkInterface", "Microsoft.Network/networkInterfaces");
pub(super) static ADDRESS: ArmKind = kind("publicIPAddress", "Microsoft.Network/publicIPAddresses");
pub(super) static FIREWALL: ArmKind = kind(
    "networkSecurityGroup",
    "Microsoft.Network/networkSecurityGroups",
);
pub(super) static APP_GROUP: ArmKind = kind(
    "applicationSecurityGroup",
    "Microsoft.Network/applicationSecurityGroups",
);
pub(super) static NAT: ArmKind = kind("natGateway", "Microsoft.Network/natGateways");
pub(super) static DISK_KEY: ArmKind =
    kind("diskEncryptionSet", "Microsoft.Compute/diskEncryptionSets");
static VAULT: ArmKind = kind("vault", "Microsoft.RecoveryServices/vaults");

/// Returns the type with this name, ignoring case.
pub(super) fn kind_named(name: &str) -> Option<&'static ArmKind> {
    let all = [
        &MACHINE, &DISK, &NETWORK, &INTERFACE, &ADDRESS, &FIREWALL, &APP_GROUP, &NAT, &DISK_KEY,
        &VAULT,
    ];
    all.into_iter()
        .find(|kind| kind.name.eq_ignore_ascii_case(name))
}

/// The outcome of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ArmOutcome {
    /// The creation of a machine has failed.
    Failed,
    /// The machine has this power state.
    Powered(&'static str),
    /// No host had capacity for the machine, which stays deallocated.
    Unallocated,
    /// The object is deleted, with its parts.
    Deleted,
}

pub(super) struct FakeArmObject {
    /// A number that increases in the order of creation.
    pub(super) serial: u64,
    pub(super) kind: &'static ArmKind,
    /// The object as responses show it.
    pub(super) body: Value,
    pub(super) user_data: Option<String>,
    /// The keys of the objects that are deleted with this one.
    pub(super) parts: Vec<String>,
    /// The power state of a machine whose creation has succeeded.
    pub(super) power: Option<&'static str>,
    /// The ID of the operation in progress.
    pub(super) operation: Option<u64>,
}

pub(super) struct ArmOperation {
    object_key: String,
    finishes_at: Time,
    pub(super) outcome: ArmOutcome,
    pub(super) is_finished: bool,
}

#[derive(Default)]
pub(super) struct ArmStore {
    last_serial: u64,
    pub(super) objects: BTreeMap<String, FakeArmObject>,
    pub(super) operations: BTreeMap<u64, ArmOperation>,
}

/// Returns the store's key for an ID in a request or a response.
pub(super) fn key(id: &Value) -> String {
    id.as_str().unwrap_or_default().to_ascii_lowercase()
}

/// The resource groups of the company's network and of its disk encryption set.
pub(super) const NETWORK_GROUP: &str = "company-network";
pub(super) const KEY_GROUP: &str = "company-keys";

/// Returns whether the object with this key is one of the company's groups, or is in one.
pub(super) fn belongs_to_company(key: &str) -> bool {
    let group = key.split('/').nth(4);
    group.is_some_and(|it| [NETWORK_GROUP, KEY_GROUP].contains(&it))
}

impl ArmStore {
    pub(super) fn next_serial(&mut self) -> u64 {
        self.last_serial += 1;
        self.last_serial
    }

    /// Adds an object, whose body must have its `id`. Returns its key.
    pub(super) fn add(&mut self, kind: &'static ArmKind, body: Value) -> String {
        let key = key(&body["id"]);
        let serial = self.next_serial();
        let object = FakeArmObject {
            serial,
            kind,
            body,
            user_data: None,
            parts: Vec::new(),
            power: None,
            operation: None,
        };
        self.objects.insert(key.clone(), object);
        key
    }

    pub(super) fn all(&self, kind: &ArmKind) -> impl Iterator<Item = &FakeArmObject> {
        self.objects
            .values()
            .filter(move |object| object.kind == kind)
    }

    /// Returns the object with this ID.
    pub(super) fn find(&self, id: &Value) -> Option<&FakeArmObject> {
        self.objects.get(&key(id))
    }

    /// Starts an operation on an object, replacing any operation in progress. Returns the operation's ID.
    pub(super) fn start_operation(
        &mut self,
        key: &str,
        now: Time,
        duration: Span,
        interim_state: &str,
        outcome: ArmOutcome,
    ) -> u64 {
        let id = self.next_serial();
        let operation = ArmOperation {
            object_key: key.to_owned(),
            finishes_at: now + duration.max(Span::from_ms(1)),
            outcome,
            is_finished: false,
        };
        self.operations.insert(id, operation);
        let object = self.objects.get_mut(key).expect("it was found");
        object.operation = Some(id);
        object.body["properties"]["provisioningState"] = json!(interim_state);
        id
    }

    /// Completes all operations that are due, in the order of their finish times.
    pub(super) fn advance(&mut self, now: Time) {
        let operations = self.operations.iter();
        let due = operations
            .filter(|(_, operation)| !operation.is_finished && operation.finishes_at <= now);
        let mut due: Vec<_> = due
            .map(|(id, operation)| (operation.finishes_at, *id))
            .collect();
        due.sort_unstable();
        for (_, id) in due {
            let operation = self.operations.get_mut(&id);
            let operation = operation.expect("operations are kept");
            operation.is_finished = true;
            let (key, outcome) = (operation.object_key.clone(), operation.outcome);
            self.complete(id, &key, outcome);
        }
    }

    fn complete(&mut self, operation_id: u64, key: &str, outcome: ArmOutcome) {
        let object = self.objects.get_mut(key);
        // Do nothing if another operation has replaced this operation, or if the object was deleted with its group.
        let Some(object) = object.filter(|object| object.operation == Some(operation_id)) else {
            return;
        };
        object.operation = None;
        let state = match outcome {
            ArmOutcome::Failed => "Failed",
            ArmOutcome::Powered(power) => {
                object.power = Some(power);
                "Succeeded"
            }
            ArmOutcome::Unallocated => {
                object.power = Some("deallocated");
                "Failed"
            }
            ArmOutcome::Deleted => {
                self.remove(key);
                return;
            }
        };
        object.body["properties"]["provisioningState"] = json!(state);
    }

    /// Detaches the interfaces that outlive a machine.
    fn detach_interfaces(&mut self, machine_key: &str) {
        let interfaces = self.objects.values_mut();
        for interface in interfaces.filter(|it| it.kind == &INTERFACE) {
            let properties = &mut interface.body["properties"];
            if key(&properties["virtualMachine"]["id"]) == machine_key
                && let Some(properties) = properties.as_object_mut()
            {
                properties.remove("virtualMachine");
            }
        }
    }

    /// Removes an object with its parts, or a group with everything in it.
    pub(super) fn remove(&mut self, key: &str) {
        let Some(object) = self.objects.remove(key) else {
            return;
        };
        for part in object.parts {
            self.objects.remove(&part);
        }
        if object.kind == &MACHINE {
            self.detach_interfaces(key);
        }
        if object.kind == &GROUP {
            let prefix = format!("{key}/");
            self.objects.retain(|key, _| !key.starts_with(&prefix));
        }
    }

    fn non_company_objects(&self) -> impl Iterator<Item = &FakeArmObject> {
        let objects = self.objects.iter();
        objects
            .filter(|(key, _)| !belongs_to_company(key))
            .map(|(_, object)| object)
    }

    /// Returns all objects except the company's, in the order of their creation.
    pub(super) fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        let mut all: Vec<_> = self.non_company_objects().collect();
        all.sort_by_key(|object| object.serial);
        all.into_iter()
            .map(|object| self.cloud_object(object))
            .collect()
    }

    fn cloud_object(&self, object: &FakeArmObject) -> FakeCloudObject {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let tags = object.body["tags"].as_object().into_iter().flatten();
        FakeCloudObject {
            kind: object.kind.singular.to_owned(),
            id: object.serial,
            name: text(&object.body["name"]),
            labels: tags
                .map(|(name, value)| (name.clone(), text(value)))
                .collect(),
            state: match object.power {
                None | Some("running") => text(&object.body["properties"]["provisioningState"]),
                Some(power) => power.to_owned(),
            },
            private: self.private_address(object).into_iter().collect(),
            user_data: object.user_data.clone(),
        }
    }

    /// Returns all machines that have an interface, each in the network of its subnet.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let machines = self.non_company_objects().filter(|it| it.kind == &MACHINE);
        let machines = machines.filter_map(|machine| {
            let configuration = self.ip_configuration(machine)?;
            let public = self.find(&configuration["publicIPAddress"]["id"]);
            let public = public.map(|address| &address.body["properties"]["ipAddress"]);
            let subnet = key(&configuration["subnet"]["id"]);
            let (network, _) = subnet.split_once("/subnets/")?;
            let subnets = &self.objects.get(network)?.body["properties"]["subnets"];
            let mut subnets = subnets.as_array()?.iter();
            let found = subnets.find(|it| key(&it["id"]) == subnet)?;
            let storage = &machine.body["properties"]["storageProfile"];
            let disks = storage["dataDisks"].as_array();
            let disks = disks.into_iter().flatten();
            let disks = disks.filter(|disk| disk["deleteOption"] == "Delete");
            let mut simulated = SimulatedMachine::behind_nat(
                self.cloud_object(machine),
                public.unwrap_or(&Value::Null),
                subnet.as_str(),
                &found["properties"]["addressPrefix"],
                disks.filter_map(|it| it["diskSizeGB"].as_u64()).collect(),
            );
            simulated.system_disk_gib = storage["osDisk"]["diskSizeGB"].as_u64();
            Some(simulated)
        });
        machines.collect()
    }

    fn private_address(&self, machine: &FakeArmObject) -> Option<Ipv4Addr> {
        let address = &self.ip_configuration(machine)?["privateIPAddress"];
        address.as_str()?.parse().ok()
    }

    /// Returns the properties of the IP configuration of a machine's interface.
    fn ip_configuration(&self, machine: &FakeArmObject) -> Option<&Value> {
        let interfaces = &machine.body["properties"]["networkProfile"]["networkInterfaces"];
        let interface = self.find(&interfaces[0]["id"])?;
        Some(&interface.body["properties"]["ipConfigurations"][0]["properties"])
    }
}
