//! Neutron: the operations that all its collections share, and networks with their subnets.

use super::FakeOpenStack;
use super::groups::has_group;
use super::refusal;
use super::routers::is_interface;
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use ipnet::Ipv4Net;
use serde_json::{Value, json};

/// The path of each collection, and the singular name of its objects.
const KINDS: [(&str, &str); 7] = [
    ("networks", "network"),
    ("subnets", "subnet"),
    ("routers", "router"),
    ("ports", "port"),
    ("floatingips", "floatingip"),
    ("security-groups", "security_group"),
    ("security-group-rules", "security_group_rule"),
];

const RULE: &str = "security_group_rule";

/// The query parameters of lists that are not filters.
const NON_FILTERS: [&str; 5] = ["fields", "limit", "marker", "sort_key", "sort_dir"];

/// The fields that requests may have, with their defaults.
fn defaults(kind: &str) -> Value {
    let mut fields = match kind {
        "network" => json!({"admin_state_up": true, "shared": false, "mtu": 1_450}),
        "subnet" => json!({
            "network_id": null,
            "ip_version": null,
            "cidr": null,
            // An empty string stands for the subnet's first address.
            "gateway_ip": "",
            "enable_dhcp": true,
            "dns_nameservers": [],
            "host_routes": [],
        }),
        "router" => json!({"admin_state_up": true, "external_gateway_info": null}),
        "port" => json!({
            "network_id": null,
            "admin_state_up": true,
            "fixed_ips": [],
            "security_groups": [],
            "device_id": "",
            "device_owner": "",
        }),
        "floatingip" => json!({"floating_network_id": null, "port_id": null}),
        "security_group_rule" => json!({
            "security_group_id": null,
            "direction": null,
            "ethertype": "IPv4",
            "protocol": null,
            "port_range_min": null,
            "port_range_max": null,
            "remote_ip_prefix": null,
            "remote_group_id": null,
        }),
        _ => json!({}),
    };
    fields["description"] = json!("");
    if !["floatingip", "security_group_rule"].contains(&kind) {
        fields["name"] = json!("");
    }
    fields
}

/// Copies the fields of a request into `object`, and refuses unknown fields.
fn set_fields(kind: &str, object: &mut Value, fields: &Value) -> VendorResult<()> {
    let allowed = defaults(kind);
    let fields = fields.as_object();
    let fields = fields.ok_or_else(|| VendorRefusal::new(400, "Unable to find the resource"))?;
    for (name, value) in fields {
        if allowed.get(name).is_none() {
            let why = format!("Unrecognized attribute(s) '{name}'");
            return Err(VendorRefusal::new(400, why));
        }
        object[name.as_str()] = value.clone();
    }
    let description = object["description"].as_str();
    if description.is_some_and(|text| text.chars().count() <= 255) {
        Ok(())
    } else {
        Err(VendorRefusal::new(
            400,
            "Invalid input for description. Reason: it exceeds maximum length of 255.",
        ))
    }
}

fn body(request: &VendorRequest) -> VendorResult<Value> {
    serde_json::from_slice(&request.body)
        .map_err(|_| VendorRefusal::new(400, "The body is not valid JSON."))
}

fn plural(kind: &str) -> String {
    format!("{kind}s")
}

impl FakeOpenStack {
    pub(super) fn route_network(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        parts: &[&str],
    ) -> VendorResult<VendorResponse> {
        let unknown = || VendorRefusal::new(404, "The resource could not be found.");
        let (collection, rest) = parts.split_first().ok_or_else(unknown)?;
        let mut kinds = KINDS.iter();
        let kind = kinds.find(|(path, _)| path == collection);
        let (_, kind) = *kind.ok_or_else(unknown)?;
        let request = context.request;
        let (status, id) = match (method, rest) {
            ("GET", []) => {
                let all = self.store.all(kind).map(|object| self.render(kind, object));
                let found: Vec<_> = all.filter(|rendered| matches(request, rendered)).collect();
                return Ok(VendorResponse::new(200, json!({plural(kind): found})));
            }
            ("POST", []) => {
                let body = body(request)?;
                if kind == RULE
                    && let Some(all) = body[plural(kind)].as_array()
                {
                    return self.create_rules(all);
                }
                (201, self.create(kind, &body[kind])?)
            }
            ("GET", [id]) => (200, json!(id)),
            ("PUT", [id]) => (200, self.update(kind, &json!(id), &body(request)?[kind])?),
            ("DELETE", [id]) => {
                self.delete(kind, &json!(id))?;
                return Ok(VendorResponse::no_content());
            }
            ("PUT", [id, action]) if kind == "router" => {
                let rendered = self.change_interface(&json!(id), action, &body(request)?)?;
                return Ok(VendorResponse::new(200, rendered));
            }
            (_, _) => return Err(unknown()),
        };
        let rendered = self.render(kind, self.object(kind, &id)?);
        Ok(VendorResponse::new(status, json!({ kind: rendered })))
    }

    pub(super) fn object(&self, kind: &str, id: &Value) -> VendorResult<&Value> {
        let found = self.store.get(kind, id);
        found.ok_or_else(|| refusal::not_found(kind, id.as_str().unwrap_or("None")))
    }

    /// Returns an object with its children: a network's subnets, or a security group's rules.
    fn render(&self, kind: &str, object: &Value) -> Value {
        let mut rendered = object.clone();
        let id = &object["id"];
        if kind == "network" {
            let subnets = self.store.all("subnet");
            let subnets = subnets.filter(|subnet| subnet["network_id"] == *id);
            rendered["subnets"] = subnets.map(|subnet| subnet["id"].clone()).collect();
        }
        if kind == "security_group" {
            let rules = self.store.all("security_group_rule");
            let rules = rules.filter(|rule| rule["security_group_id"] == *id);
            rendered["security_group_rules"] = rules.cloned().collect();
        }
        rendered
    }

    pub(super) fn create(&mut self, kind: &'static str, fields: &Value) -> VendorResult<Value> {
        let mut object = defaults(kind);
        set_fields(kind, &mut object, fields)?;
        match kind {
            "network" => object["router:external"] = json!(false),
            "subnet" => self.complete_subnet(&mut object)?,
            "router" => self.check_gateway(&object)?,
            "port" => self.complete_port(&mut object)?,
            "floatingip" => self.complete_floating_address(&mut object)?,
            "security_group_rule" => self.check_rule(&object)?,
            _ => {}
        }
        if ["network", "router", "floatingip"].contains(&kind) {
            object["status"] = json!("ACTIVE");
        }
        let name = object["name"].as_str().unwrap_or_default();
        self.account.count_creation(kind, name);
        let id = self.store.add(kind, object);
        if kind == "security_group" {
            self.add_default_egress(&id);
        }
        Ok(id)
    }

    /// Creates security group rules atomically: all or none.
    fn create_rules(&mut self, specs: &[Value]) -> VendorResult<VendorResponse> {
        let kind = RULE;
        let mut created: Vec<Value> = Vec::new();
        for fields in specs {
            match self.create(kind, fields) {
                Ok(id) => created.push(id),
                Err(refusal) => {
                    self.store
                        .remove(kind, |rule| created.contains(&rule["id"]));
                    return Err(refusal);
                }
            }
        }
        let rules = created.iter().filter_map(|id| self.store.get(kind, id));
        let rules: Vec<_> = rules.collect();
        Ok(VendorResponse::new(
            201,
            json!({"security_group_rules": rules}),
        ))
    }

    fn update(&mut self, kind: &str, id: &Value, fields: &Value) -> VendorResult<Value> {
        let mut object = self.object(kind, id)?.clone();
        set_fields(kind, &mut object, fields)?;
        if kind == "port" {
            self.check_groups(&object)?;
        }
        let stored = self.store.get_mut(kind, id);
        *stored.expect("it was found") = object;
        Ok(id.clone())
    }

    /// If a port still uses the object, returns Neutron's error type for the refused deletion.
    fn in_use_error(&self, kind: &str, id: &Value) -> Option<&'static str> {
        let mut ports = self.store.all("port");
        let (code, is_used) = match kind {
            "network" => ("NetworkInUse", ports.any(|it| it["network_id"] == *id)),
            "subnet" => (
                "SubnetInUse",
                ports.any(|it| it["fixed_ips"][0]["subnet_id"] == *id),
            ),
            "router" => ("RouterInUse", ports.any(|it| it["device_id"] == *id)),
            "security_group" => ("SecurityGroupInUse", ports.any(|it| has_group(it, id))),
            "port" => (
                "ServicePortInUse",
                ports.any(|it| it["id"] == *id && is_interface(it)),
            ),
            _ => return None,
        };
        is_used.then_some(code)
    }

    fn delete(&mut self, kind: &str, id: &Value) -> VendorResult<()> {
        self.object(kind, id)?;
        if let Some(code) = self.in_use_error(kind, id) {
            let why = format!("Unable to complete operation on {kind} {id}. It is in use.");
            return Err(VendorRefusal::coded(409, code, why));
        }
        match kind {
            "network" => self.store.remove("subnet", |it| it["network_id"] == *id),
            "port" => self.release_floating_address(id),
            "security_group" => {
                self.store.remove(RULE, |it| it["security_group_id"] == *id);
            }
            _ => {}
        }
        self.store.remove(kind, |it| it["id"] == *id);
        Ok(())
    }

    fn complete_subnet(&self, subnet: &mut Value) -> VendorResult<()> {
        let network = self.object("network", &subnet["network_id"])?;
        let text = subnet["cidr"].as_str().unwrap_or_default();
        let Ok(block) = text.parse::<Ipv4Net>() else {
            let why = format!("Invalid input for cidr. Reason: '{text}' is not a valid IP subnet.");
            return Err(VendorRefusal::new(400, why));
        };
        let others = self.store.all("subnet");
        let mut others = others.filter(|other| other["network_id"] == network["id"]);
        let overlaps = |other: &Value| {
            let other = other["cidr"]
                .as_str()
                .and_then(|text| text.parse::<Ipv4Net>().ok());
            other.is_some_and(|other| other.contains(&block) || block.contains(&other))
        };
        if others.any(overlaps) {
            let why = format!("Requested subnet with cidr: {block} overlaps with another subnet.");
            return Err(VendorRefusal::coded(400, "InvalidInput", why));
        }
        if subnet["gateway_ip"] == "" {
            subnet["gateway_ip"] = json!(block.hosts().next());
        }
        Ok(())
    }
}

/// Returns whether the object matches the query. If a field has several values in the query, one must match.
fn matches(request: &VendorRequest, rendered: &Value) -> bool {
    let names = request.query.iter().map(|(name, _)| name.as_str());
    let mut filters = names.filter(|name| !NON_FILTERS.contains(name));
    filters.all(|name| {
        let value = &rendered[name];
        request
            .parameters(name)
            .any(|expected| match value.as_str() {
                Some(text) => text == expected,
                // Python clients write `True`.
                None => value.to_string().eq_ignore_ascii_case(expected),
            })
    })
}
