//! Maps methods and paths to the functions that carry them out.

use super::refusal::{HetznerRefusal, HetznerResult};
use super::{FakeHetzner, VendorContext};
use crate::wire::VendorResponse;

/// Kinds of objects: the plural in paths, and the singular.
const KINDS: [(&str, &str); 10] = [
    ("servers", "server"),
    ("volumes", "volume"),
    ("networks", "network"),
    ("firewalls", "firewall"),
    ("ssh_keys", "ssh_key"),
    ("placement_groups", "placement_group"),
    ("primary_ips", "primary_ip"),
    ("locations", "location"),
    ("server_types", "server_type"),
    ("images", "image"),
];

/// Whether the path exists.
pub(super) fn known(path: &str) -> bool {
    let first = path.split('/').nth(1).unwrap_or_default();
    first == "actions" || KINDS.iter().any(|(plural, _)| *plural == first)
}

impl FakeHetzner {
    pub(super) fn route(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let request = context.request;
        let parts: Vec<&str> = request.path.split('/').skip(1).collect();
        let kind = KINDS.iter().find(|(plural, _)| *plural == parts[0]);
        let number = |text: &str, what: &str| {
            let id = text.parse::<u64>();
            id.map_err(|_| HetznerRefusal::not_found(what, text))
        };
        match (request.method.as_str(), parts.as_slice(), kind) {
            ("GET", ["actions"], _) => self.get_actions(context),
            ("GET", ["actions", id], _) => {
                let id = number(id, "action")?;
                self.get_action(context, id, None)
            }
            (method, [_], Some((plural, _))) => self.on_all(context, method, plural),
            ("GET", [_, "actions"], Some((_, one))) => self.list_actions(context, one, None),
            ("GET", [_, "actions", id], Some(_)) => {
                let id = number(id, "action")?;
                self.get_action(context, id, None)
            }
            (method, [_, id], Some((plural, one))) => {
                let id = number(id, one)?;
                self.on_one(context, method, plural, id)
            }
            ("GET", [_, id, "actions"], Some((_, one))) => {
                let id = number(id, one)?;
                self.list_actions(context, one, Some(id))
            }
            ("GET", [_, id, "actions", action], Some((_, one))) => {
                let (id, action) = (number(id, one)?, number(action, "action")?);
                self.get_action(context, action, Some((one, id)))
            }
            ("POST", [_, id, "actions", command], Some((plural, one))) => {
                let id = number(id, one)?;
                self.act(context, plural, id, command)
            }
            (_, _, _) => Err(no_such_method()),
        }
    }

    fn on_all(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        plural: &str,
    ) -> HetznerResult<VendorResponse> {
        match (method, plural) {
            ("GET", "servers") => self.list_servers(context),
            ("POST", "servers") => self.create_server(context),
            ("GET", "volumes") => self.list_volumes(context),
            ("POST", "volumes") => self.create_volume(context),
            ("GET", "networks") => self.list_networks(context),
            ("POST", "networks") => self.create_network(context),
            ("GET", "firewalls") => self.list_firewalls(context),
            ("POST", "firewalls") => self.create_firewall(context),
            ("GET", "ssh_keys") => self.list_keys(context),
            ("POST", "ssh_keys") => self.create_key(context),
            ("GET", "placement_groups") => self.list_groups(context),
            ("POST", "placement_groups") => self.create_group(context),
            ("GET", "primary_ips") => self.list_primary(context),
            ("POST", "primary_ips") => self.create_primary(context),
            ("GET", "locations" | "server_types" | "images") => self.list_offers(context, plural),
            (_, _) => Err(no_such_method()),
        }
    }

    fn on_one(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        plural: &str,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        match (method, plural) {
            ("GET", "servers") => self.get_server(id),
            ("PUT", "servers") => self.update_server(context, id),
            ("DELETE", "servers") => self.delete_server(context, id),
            ("GET", "volumes") => self.get_volume(id),
            ("PUT", "volumes") => self.update_volume(context, id),
            ("DELETE", "volumes") => self.delete_volume(context, id),
            ("GET", "networks") => self.get_network(id),
            ("PUT", "networks") => self.update_network(context, id),
            ("DELETE", "networks") => self.delete_network(context, id),
            ("GET", "firewalls") => self.get_firewall(id),
            ("PUT", "firewalls") => self.update_firewall(context, id),
            ("DELETE", "firewalls") => self.delete_firewall(context, id),
            ("GET", "ssh_keys") => self.get_key(id),
            ("PUT", "ssh_keys") => self.update_key(context, id),
            ("DELETE", "ssh_keys") => self.delete_key(context, id),
            ("GET", "placement_groups") => self.get_group(id),
            ("PUT", "placement_groups") => self.update_group(context, id),
            ("DELETE", "placement_groups") => self.delete_group(context, id),
            ("GET", "primary_ips") => self.get_primary(id),
            ("PUT", "primary_ips") => self.update_primary(context, id),
            ("DELETE", "primary_ips") => self.delete_primary(context, id),
            ("GET", "locations" | "server_types" | "images") => self.get_offer(context, plural, id),
            (_, _) => Err(no_such_method()),
        }
    }

    fn act(
        &mut self,
        context: &mut VendorContext<'_>,
        plural: &str,
        id: u64,
        command: &str,
    ) -> HetznerResult<VendorResponse> {
        match plural {
            "servers" => self.act_on_server(context, id, command),
            "networks" => self.act_on_network(context, id, command),
            "firewalls" => self.act_on_firewall(context, id, command),
            "primary_ips" => self.act_on_primary(context, id, command),
            _ => Err(no_such_method()),
        }
    }
}

/// The vendor's answer if a path does not support the method.
pub(super) fn no_such_method() -> HetznerRefusal {
    HetznerRefusal::new(405, "method_not_allowed", "method not allowed")
}
