//! Nova: existing servers, flavors and key pairs.

use super::FakeOpenStack;
use super::catalog::{FLAVORS, OpenStackFlavor};
use super::ids::{id_from_uuid, uuid};
use super::refusal::{self, OpenStackFields};
use super::server_state::{OpenStackServer, OpenStackServerState};
use crate::account::VendorContext;
use crate::key_fingerprint::fingerprint;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Time;
use serde_json::{Map, Value, json};

/// Returns a 202 response for a request whose work continues.
pub(super) fn accepted() -> VendorResponse {
    VendorResponse {
        status: 202,
        ..VendorResponse::no_content()
    }
}

impl FakeOpenStack {
    /// Completes the builds, power tasks and deletions that are due.
    pub(super) fn complete_tasks(&mut self, now: Time) {
        let mut deleted = Vec::new();
        for server in self.store.servers.values_mut() {
            match &server.state {
                OpenStackServerState::Building(until, failure) if *until <= now => {
                    server.state = match failure.clone() {
                        Some(why) => OpenStackServerState::Failed(why),
                        None => OpenStackServerState::Active,
                    };
                }
                OpenStackServerState::Switching(task) if task.ends_at <= now => {
                    server.state = task.final_state();
                }
                OpenStackServerState::Deleting(until) if *until <= now => deleted.push(server.id),
                _ => {}
            }
        }
        for id in deleted {
            self.remove_server(id);
        }
    }

    /// Removes a server with the ports that Nova created for it. Its other ports are only detached.
    fn remove_server(&mut self, id: u64) {
        let server = self.store.servers.remove(&id);
        for port in server.into_iter().flat_map(|server| server.own_ports) {
            self.release_floating_address(&port);
            self.store.remove("port", |it| it["id"] == port);
        }
        let device = uuid(id);
        for port in self.store.all_mut("port") {
            if port["device_id"] == *device {
                port["device_id"] = json!("");
                port["device_owner"] = json!("");
            }
        }
    }

    pub(super) fn route_compute(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        parts: &[&str],
    ) -> VendorResult<VendorResponse> {
        match (method, parts) {
            ("GET", ["flavors", "detail"]) => {
                let all: Vec<_> = FLAVORS.iter().map(OpenStackFlavor::to_json).collect();
                Ok(VendorResponse::new(200, json!({ "flavors": all })))
            }
            ("GET", ["limits"]) => Ok(self.get_limits()),
            ("GET", ["servers", "detail"]) => Ok(self.list_servers(context)),
            ("POST", ["servers"]) => self.create_server(context),
            ("GET", ["servers", id]) => {
                let body = self.server_json(self.server(id)?);
                Ok(VendorResponse::new(200, json!({ "server": body })))
            }
            ("DELETE", ["servers", id]) => self.delete_server(context, id),
            ("POST", ["servers", id, "action"]) => {
                let response = self.change_power(context, id)?;
                response.map_or_else(|| self.change_groups(context, id), Ok)
            }
            ("PUT", ["servers", id, "metadata"]) => self.replace_metadata(context, id),
            ("GET", ["os-keypairs"]) => {
                let all = self.store.all("keypair");
                let all: Vec<_> = all.map(|pair| json!({ "keypair": pair })).collect();
                Ok(VendorResponse::new(200, json!({ "keypairs": all })))
            }
            ("POST", ["os-keypairs"]) => self.create_key_pair(context),
            ("DELETE", ["os-keypairs", name]) => {
                // Of the characters that key pair names may have, only spaces are percent-encoded.
                let name = name.replace("%20", " ");
                if !self.has_key_pair(&name) {
                    return Err(refusal::not_found("Keypair", &name));
                }
                self.store.remove("keypair", |pair| pair["name"] == *name);
                Ok(VendorResponse::no_content())
            }
            (_, _) => Err(VendorRefusal::new(404, "The resource could not be found.")),
        }
    }

    fn replace_metadata(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let server = self.server(id)?;
        if matches!(server.state, OpenStackServerState::Building(..)) {
            let why = "Cannot update metadata while the instance is building";
            return Err(VendorRefusal::new(409, why));
        }
        let (id, fields) = (server.id, OpenStackFields::read(&context.request.body)?);
        let Some(metadata) = fields.get("metadata") else {
            return fields.reject("metadata", "is required");
        };
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.metadata = super::create::parse_metadata(metadata)?;
        Ok(VendorResponse::new(200, json!({ "metadata": metadata })))
    }

    pub(super) fn server(&self, id: &str) -> VendorResult<&OpenStackServer> {
        let found = id_from_uuid(id).and_then(|id| self.store.servers.get(&id));
        found.ok_or_else(|| refusal::not_found("Instance", id))
    }

    /// Lists servers. Nova treats the `name` filter as a pattern; the model matches it as a substring.
    fn list_servers(&self, context: &VendorContext<'_>) -> VendorResponse {
        let filter = context.request.parameter("name").unwrap_or_default();
        let all = self.store.servers.values();
        let found = all.filter(|server| server.name.contains(filter));
        let body: Vec<_> = found.map(|server| self.server_json(server)).collect();
        VendorResponse::new(200, json!({ "servers": body }))
    }

    fn delete_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let server = self.server(id)?;
        let (id, has_failed) = (server.id, server.status() == "ERROR");
        if let OpenStackServerState::Deleting(_) = server.state {
            return Ok(VendorResponse::no_content());
        }
        let duration = self.account.deletion_time(context, "server", &server.name);
        if has_failed {
            // A failed server is on no host, so it is deleted immediately.
            self.remove_server(id);
        } else if let Some(server) = self.store.servers.get_mut(&id) {
            server.state = OpenStackServerState::Deleting(context.now + duration);
        }
        Ok(VendorResponse::no_content())
    }

    /// Adds a security group to all ports of a server, or removes it from them.
    fn change_groups(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let ports = self.server(id)?.ports.clone();
        let fields = OpenStackFields::read(&context.request.body)?;
        let (should_add, group) = match (
            fields.object("addSecurityGroup")?,
            fields.object("removeSecurityGroup")?,
        ) {
            (Some(group), None) => (true, group),
            (None, Some(group)) => (false, group),
            (_, _) => return Err(VendorRefusal::new(400, "There is no such action")),
        };
        let name = group.text("name")?;
        let group_id = self.find_group_id(name);
        let group_id = group_id.ok_or_else(|| refusal::not_found("Security group", name))?;
        for port in &ports {
            let port = self.store.get_mut("port", port);
            if let Some(groups) = port.and_then(|port| port["security_groups"].as_array_mut()) {
                groups.retain(|group| *group != group_id);
                groups.extend(should_add.then(|| group_id.clone()));
            }
        }
        Ok(accepted())
    }

    pub(super) fn has_key_pair(&self, name: &str) -> bool {
        self.store.all("keypair").any(|pair| pair["name"] == name)
    }

    fn create_key_pair(&mut self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let fields = OpenStackFields::read(&context.request.body)?;
        let Some(pair) = fields.object("keypair")? else {
            return fields.reject("keypair", "is missing");
        };
        let (name, line) = (pair.text("name")?, pair.text("public_key")?);
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_- ".contains(letter);
        if name.is_empty() || name.len() > 255 || !name.chars().all(is_allowed) {
            return pair.reject("name", "Keypair name contains unsafe characters");
        }
        let Some(fingerprint) = fingerprint(line) else {
            return pair.reject("public_key", "Keypair data is invalid");
        };
        if self.has_key_pair(name) {
            let why = format!("Key pair '{name}' already exists.");
            return Err(VendorRefusal::new(409, why));
        }
        let body = json!({
            "name": name,
            "public_key": line,
            "fingerprint": fingerprint,
            "type": "ssh",
        });
        self.account.count_creation("keypair", name);
        self.store.add("keypair", body.clone());
        Ok(VendorResponse::new(201, json!({ "keypair": body })))
    }

    /// Returns the server's addresses by network name. A server that is still building has none.
    fn addresses(&self, server: &OpenStackServer) -> Value {
        let mut networks = Map::new();
        if let OpenStackServerState::Building(..) = server.state {
            return Value::Object(networks);
        }
        for port in server
            .ports
            .iter()
            .filter_map(|id| self.store.get("port", id))
        {
            let network = self.store.get("network", &port["network_id"]);
            let name = network.and_then(|network| network["name"].as_str());
            let address = |address: &Value, kind: &str| json!({"addr": address, "version": 4, "OS-EXT-IPS:type": kind});
            let mut entries = vec![address(&port["fixed_ips"][0]["ip_address"], "fixed")];
            let floating = self.store.all("floatingip");
            let floating = floating.filter(|it| it["port_id"] == port["id"]);
            entries.extend(floating.map(|it| address(&it["floating_ip_address"], "floating")));
            networks.insert(name.unwrap_or_default().to_owned(), json!(entries));
        }
        Value::Object(networks)
    }

    fn server_json(&self, server: &OpenStackServer) -> Value {
        let groups = self.store.groups_of(server).into_iter();
        let groups: Vec<_> = groups.map(|name| json!({ "name": name })).collect();
        let task = match server.state {
            OpenStackServerState::Deleting(_) => Some("deleting"),
            OpenStackServerState::Building(..) => Some("spawning"),
            OpenStackServerState::Switching(task) => Some(task.name),
            _ => None,
        };
        let has_run = !matches!(server.status(), "BUILD" | "ERROR");
        let created_at = self.account.calendar.timestamp(server.created_at);
        let flavor = server.flavor;
        let mut body = json!({
            "id": uuid(server.id),
            "name": server.name,
            "status": server.status(),
            "OS-EXT-STS:task_state": task,
            "OS-EXT-AZ:availability_zone": server.zone,
            "OS-SRV-USG:launched_at": has_run.then_some(&created_at),
            "created": created_at,
            "tenant_id": uuid(1),
            "flavor": {
                "original_name": flavor.name,
                "vcpus": flavor.cores,
                "ram": flavor.memory_mb,
                "disk": flavor.disk_gb,
                "ephemeral": 0,
                "swap": 0,
                "extra_specs": {},
            },
            "image": server.system_disk_gib.map_or(json!({"id": server.image, "links": []}), |_| json!("")),
            "metadata": server.metadata,
            "key_name": server.key_name,
            "addresses": self.addresses(server),
            "security_groups": groups,
            "links": [],
        });
        if let OpenStackServerState::Failed(why) = &server.state {
            body["fault"] = json!({"code": 500, "message": why, "created": created_at});
        }
        body
    }
}
