//! All objects of a project. Neutron's objects and key pairs are stored as the JSON that the API returns.

use super::ids::{id_from_uuid, uuid};
use super::server_state::OpenStackServer;
use crate::FakeCloudObject;
use crate::machines::{PrivateAddress, SimulatedMachine};
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The name of the external network.
pub(super) const EXTERNAL: &str = "public";

#[derive(Default)]
pub(super) struct OpenStackStore {
    last_id: u64,
    /// Each object with its kind, such as `network` or `port`.
    objects: BTreeMap<u64, (&'static str, Value)>,
    pub(super) servers: BTreeMap<u64, OpenStackServer>,
}

impl OpenStackStore {
    /// Creates a store with the external network, which has the range `addresses` and is visible to every project.
    pub(super) fn new(addresses: Ipv4Net) -> Self {
        let mut store = Self {
            // The lowest IDs are reserved for images.
            last_id: 1_000,
            ..Self::default()
        };
        let external = json!({
            "name": EXTERNAL,
            "description": "",
            "status": "ACTIVE",
            "shared": false,
            "router:external": true,
            "is_default": true,
        });
        let network = store.add("network", external);
        let subnet = json!({
            "name": EXTERNAL,
            "network_id": network,
            "ip_version": 4,
            "cidr": addresses,
            "gateway_ip": addresses.hosts().next(),
        });
        store.add("subnet", subnet);
        store
    }

    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Adds an object and returns its new UUID.
    pub(super) fn add(&mut self, kind: &'static str, mut value: Value) -> Value {
        let id = self.next_id();
        let uuid = json!(uuid(id));
        value["id"] = uuid.clone();
        self.objects.insert(id, (kind, value));
        uuid
    }

    pub(super) fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        let all = self
            .objects
            .values()
            .filter(move |(stored_kind, _)| *stored_kind == kind);
        all.map(|(_, value)| value)
    }

    pub(super) fn all_mut<'a>(&'a mut self, kind: &'a str) -> impl Iterator<Item = &'a mut Value> {
        let all = self
            .objects
            .values_mut()
            .filter(move |(stored_kind, _)| *stored_kind == kind);
        all.map(|(_, value)| value)
    }

    pub(super) fn get(&self, kind: &str, id: &Value) -> Option<&Value> {
        let (stored_kind, value) = self.objects.get(&id_from_uuid(id.as_str()?)?)?;
        (*stored_kind == kind).then_some(value)
    }

    pub(super) fn get_mut(&mut self, kind: &str, id: &Value) -> Option<&mut Value> {
        let (stored_kind, value) = self.objects.get_mut(&id_from_uuid(id.as_str()?)?)?;
        (*stored_kind == kind).then_some(value)
    }

    /// Removes all objects of a kind for which `predicate` returns true.
    pub(super) fn remove(&mut self, kind: &str, predicate: impl Fn(&Value) -> bool) {
        self.objects
            .retain(|_, (stored_kind, value)| *stored_kind != kind || !predicate(value));
    }

    /// Returns the names of a server's security groups.
    pub(super) fn groups_of(&self, server: &OpenStackServer) -> Vec<String> {
        let ports = server.ports.iter();
        let ports = ports.filter_map(|port| self.get("port", port));
        let groups = ports.filter_map(|port| port["security_groups"].as_array());
        let groups = groups
            .flatten()
            .filter_map(|id| self.get("security_group", id));
        let mut names: Vec<_> = groups
            .filter_map(|group| Some(group["name"].as_str()?.to_owned()))
            .collect();
        names.sort();
        names.dedup();
        names
    }

    /// Returns the servers that have not failed. Their public address is a floating or external network address.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let built = self.servers.values();
        let built = built.filter(|server| server.status() != "ERROR");
        built.map(|server| self.machine(server)).collect()
    }

    fn machine(&self, server: &OpenStackServer) -> SimulatedMachine {
        let address = |value: &Value| value.as_str().and_then(|it| it.parse::<Ipv4Addr>().ok());
        let mut machine = SimulatedMachine {
            id: server.id.to_string(),
            name: server.name.clone(),
            public: None,
            nat: true,
            private: Vec::new(),
            system_disk_gib: server.system_disk_gib,
            disks_gib: server.disks_gib.clone(),
            user_data: server.user_data.clone().unwrap_or_default(),
        };
        let ports = server.ports.iter();
        for port in ports.filter_map(|port| self.get("port", port)) {
            let fixed = &port["fixed_ips"][0];
            let network = self.get("network", &port["network_id"]);
            let subnet = self.get("subnet", &fixed["subnet_id"]);
            let range = subnet.and_then(|subnet| subnet["cidr"].as_str()?.parse().ok());
            let (Some(fixed_ip), Some(range)) = (address(&fixed["ip_address"]), range) else {
                continue;
            };
            if network.is_some_and(|network| network["router:external"] == true) {
                (machine.public, machine.nat) = (Some(fixed_ip), false);
                continue;
            }
            let mut floating = self.all("floatingip");
            let floating = floating.find(|it| it["port_id"] == port["id"]);
            let floating = floating.and_then(|it| address(&it["floating_ip_address"]));
            machine.public = machine.public.or(floating);
            machine.private.push(PrivateAddress {
                network: port["network_id"].as_str().unwrap_or_default().to_owned(),
                range,
                address: fixed_ip,
            });
        }
        machine
    }

    /// Describes all objects that the project has created, in the order of their creation. Subnets and rules are
    /// omitted, because they are parts of other objects.
    pub(super) fn describe_objects(&self) -> Vec<FakeCloudObject> {
        let own = self.objects.iter().filter(|(_, (kind, value))| {
            !["subnet", "security_group_rule"].contains(kind) && value["router:external"] != true
        });
        let mut all: Vec<_> = own
            .map(|(id, (kind, value))| {
                let name = value["name"].as_str();
                let name = name.or(value["floating_ip_address"].as_str());
                FakeCloudObject::named(kind, *id, name.unwrap_or_default())
            })
            .collect();
        all.extend(self.servers.values().map(|server| {
            // Security groups count as labels, because they select the servers to which they apply.
            let groups = self.groups_of(server).into_iter();
            let mut labels = server.metadata.clone();
            labels.extend(groups.map(|group| (group, String::new())));
            let ports = server.ports.iter();
            let ports = ports.filter_map(|port| self.get("port", port));
            let addresses = ports.map(|port| port["fixed_ips"][0]["ip_address"].as_str());
            FakeCloudObject {
                labels,
                private: addresses.filter_map(|it| it?.parse().ok()).collect(),
                state: server.status().to_owned(),
                user_data: server.user_data.clone(),
                ..FakeCloudObject::named("server", server.id, &server.name)
            }
        }));
        all.sort_by_key(|object| object.id);
        all
    }
}
