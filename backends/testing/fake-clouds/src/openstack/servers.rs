//! Nova: servers after their creation, flavors and key pairs.

use super::FakeOpenStack;
use super::catalog::{FLAVORS, OpenStackFlavor};
use super::ids::{of_uuid, uuid};
use super::refusal::{self, OpenStackFields};
use super::server_state::{OpenStackServer, OpenStackServerState};
use crate::account::VendorContext;
use crate::key_fingerprint::fingerprint;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Time;
use serde_json::{Map, Value, json};

/// An answer to a request whose work goes on.
pub(super) fn accepted() -> VendorResponse {
    VendorResponse {
        status: 202,
        ..VendorResponse::nothing()
    }
}

impl FakeOpenStack {
    /// Completes what has ended by now.
    pub(super) fn pass(&mut self, now: Time) {
        let mut gone = Vec::new();
        for server in self.store.servers.values_mut() {
            match &server.state {
                OpenStackServerState::Building(until, failed) if *until <= now => {
                    server.state = match failed.clone() {
                        Some(why) => OpenStackServerState::Failed(why),
                        None => OpenStackServerState::Active,
                    };
                }
                OpenStackServerState::Switching(task) if task.until <= now => {
                    server.state = task.result();
                }
                OpenStackServerState::Deleting(until) if *until <= now => gone.push(server.id),
                _ => {}
            }
        }
        for id in gone {
            self.remove_server(id);
        }
    }

    /// Ports that Nova has not created stay.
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

    pub(super) fn on_compute(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        parts: &[&str],
    ) -> VendorResult<VendorResponse> {
        match (method, parts) {
            ("GET", ["flavors", "detail"]) => {
                let all: Vec<_> = FLAVORS.iter().map(OpenStackFlavor::shown).collect();
                Ok(VendorResponse::new(200, json!({ "flavors": all })))
            }
            ("GET", ["limits"]) => Ok(self.show_limits()),
            ("GET", ["servers", "detail"]) => Ok(self.list_servers(context)),
            ("POST", ["servers"]) => self.create_server(context),
            ("GET", ["servers", id]) => {
                let shown = self.show_server(self.server(id)?);
                Ok(VendorResponse::new(200, json!({ "server": shown })))
            }
            ("DELETE", ["servers", id]) => self.delete_server(context, id),
            ("POST", ["servers", id, "action"]) => {
                let switched = self.switch(context, id)?;
                switched.map_or_else(|| self.change_groups(context, id), Ok)
            }
            ("PUT", ["servers", id, "metadata"]) => self.replace_metadata(context, id),
            ("GET", ["os-keypairs"]) => {
                let all = self.store.all("keypair");
                let all: Vec<_> = all.map(|pair| json!({ "keypair": pair })).collect();
                Ok(VendorResponse::new(200, json!({ "keypairs": all })))
            }
            ("POST", ["os-keypairs"]) => self.create_key_pair(context),
            ("DELETE", ["os-keypairs", name]) => {
                // Names may have spaces, and nothing else that a URL encodes.
                let name = name.replace("%20", " ");
                if !self.has_key_pair(&name) {
                    return Err(refusal::not_found("Keypair", &name));
                }
                self.store.remove("keypair", |pair| pair["name"] == *name);
                Ok(VendorResponse::nothing())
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
        let Some(given) = fields.get("metadata") else {
            return fields.wrong("metadata", "is required");
        };
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.metadata = super::create::metadata(given)?;
        Ok(VendorResponse::new(200, json!({ "metadata": given })))
    }

    pub(super) fn server(&self, id: &str) -> VendorResult<&OpenStackServer> {
        let found = of_uuid(id).and_then(|id| self.store.servers.get(&id));
        found.ok_or_else(|| refusal::not_found("Instance", id))
    }

    /// Nova takes the name as a pattern; a part of it is one.
    fn list_servers(&self, context: &VendorContext<'_>) -> VendorResponse {
        let part = context.request.parameter("name").unwrap_or_default();
        let all = self.store.servers.values();
        let found = all.filter(|server| server.name.contains(part));
        let shown: Vec<_> = found.map(|server| self.show_server(server)).collect();
        VendorResponse::new(200, json!({ "servers": shown }))
    }

    fn delete_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let server = self.server(id)?;
        let (id, failed) = (server.id, server.status() == "ERROR");
        if let OpenStackServerState::Deleting(_) = server.state {
            return Ok(VendorResponse::nothing());
        }
        let lasts = self.account.deletion_time(context, "server", &server.name);
        if failed {
            // It is on no host.
            self.remove_server(id);
        } else if let Some(server) = self.store.servers.get_mut(&id) {
            server.state = OpenStackServerState::Deleting(context.now + lasts);
        }
        Ok(VendorResponse::nothing())
    }

    /// Adds a security group to all ports of a server, or removes it.
    fn change_groups(
        &mut self,
        context: &VendorContext<'_>,
        id: &str,
    ) -> VendorResult<VendorResponse> {
        let ports = self.server(id)?.ports.clone();
        let fields = OpenStackFields::read(&context.request.body)?;
        let (adds, group) = match (
            fields.object("addSecurityGroup")?,
            fields.object("removeSecurityGroup")?,
        ) {
            (Some(group), None) => (true, group),
            (None, Some(group)) => (false, group),
            (_, _) => return Err(VendorRefusal::new(400, "There is no such action")),
        };
        let name = group.text("name")?;
        let found = self.group_named(name);
        let found = found.ok_or_else(|| refusal::not_found("Security group", name))?;
        for port in &ports {
            let port = self.store.get_mut("port", port);
            if let Some(groups) = port.and_then(|port| port["security_groups"].as_array_mut()) {
                groups.retain(|group| *group != found);
                groups.extend(adds.then(|| found.clone()));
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
            return fields.wrong("keypair", "is missing");
        };
        let (name, line) = (pair.text("name")?, pair.text("public_key")?);
        let allowed = |letter: char| letter.is_ascii_alphanumeric() || "_- ".contains(letter);
        if name.is_empty() || name.len() > 255 || !name.chars().all(allowed) {
            return pair.wrong("name", "Keypair name contains unsafe characters");
        }
        let Some(fingerprint) = fingerprint(line) else {
            return pair.wrong("public_key", "Keypair data is invalid");
        };
        if self.has_key_pair(name) {
            let why = format!("Key pair '{name}' already exists.");
            return Err(VendorRefusal::new(409, why));
        }
        let shown = json!({
            "name": name,
            "public_key": line,
            "fingerprint": fingerprint,
            "type": "ssh",
        });
        self.account.count("keypair", name);
        self.store.add("keypair", shown.clone());
        Ok(VendorResponse::new(201, json!({ "keypair": shown })))
    }

    /// Addresses by network, as soon as the server has them.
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
            let mut shown = vec![address(&port["fixed_ips"][0]["ip_address"], "fixed")];
            let floating = self.store.all("floatingip");
            let floating = floating.filter(|it| it["port_id"] == port["id"]);
            shown.extend(floating.map(|it| address(&it["floating_ip_address"], "floating")));
            networks.insert(name.unwrap_or_default().to_owned(), json!(shown));
        }
        Value::Object(networks)
    }

    fn show_server(&self, server: &OpenStackServer) -> Value {
        let groups = self.store.groups_of(server).into_iter();
        let groups: Vec<_> = groups.map(|name| json!({ "name": name })).collect();
        let task = match server.state {
            OpenStackServerState::Deleting(_) => Some("deleting"),
            OpenStackServerState::Building(..) => Some("spawning"),
            OpenStackServerState::Switching(task) => Some(task.name),
            _ => None,
        };
        let has_run = !matches!(server.status(), "BUILD" | "ERROR");
        let made = self.account.calendar.timestamp(server.made);
        let flavor = server.flavor;
        let mut shown = json!({
            "id": uuid(server.id),
            "name": server.name,
            "status": server.status(),
            "OS-EXT-STS:task_state": task,
            "OS-EXT-AZ:availability_zone": server.zone,
            "OS-SRV-USG:launched_at": has_run.then_some(&made),
            "created": made,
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
            shown["fault"] = json!({"code": 500, "message": why, "created": made});
        }
        shown
    }
}
