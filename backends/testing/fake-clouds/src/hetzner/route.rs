//! Routes requests to their handlers by method and path.

use super::refusal;
use super::store::HetznerKind;
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorResponse, VendorResult};

/// The collections of the catalog, which clients can only read.
const OFFERS: [&str; 3] = ["locations", "server_types", "images"];

fn kind_of(plural: &str) -> Option<HetznerKind> {
    HetznerKind::ALL
        .into_iter()
        .find(|kind| kind.plural() == plural)
}

/// Returns the plural and singular names of a collection, if it exists.
fn collection(name: &str) -> Option<(&'static str, &'static str)> {
    let kinds = HetznerKind::ALL.map(HetznerKind::plural);
    let plural = kinds.into_iter().chain(OFFERS).find(|it| *it == name)?;
    Some((plural, plural.trim_end_matches('s')))
}

pub(super) fn is_known_path(path: &str) -> bool {
    let first = path.split('/').nth(1).unwrap_or_default();
    first == "actions" || collection(first).is_some()
}

impl FakeHetzner {
    pub(super) fn route(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let parts: Vec<&str> = request.path.split('/').skip(1).collect();
        let names = collection(parts[0]);
        let parse_id = |text: &str, noun: &str| {
            let id = text.parse::<u64>();
            id.map_err(|_| refusal::not_found(noun, text))
        };
        match (request.method.as_str(), parts.as_slice(), names) {
            ("GET", ["actions"], _) => self.get_actions(context),
            ("GET", ["actions", id], _) => {
                let id = parse_id(id, "action")?;
                self.get_action(context, id, None)
            }
            (method, [_], Some((plural, _))) => self.route_collection(context, method, plural),
            ("GET", [_, "actions"], Some((_, singular))) => {
                self.list_actions(context, singular, None)
            }
            ("GET", [_, "actions", id], Some(_)) => {
                let id = parse_id(id, "action")?;
                self.get_action(context, id, None)
            }
            (method, [_, id], Some((plural, singular))) => {
                let id = parse_id(id, singular)?;
                self.route_object(context, method, plural, id)
            }
            ("GET", [_, id, "actions"], Some((_, singular))) => {
                let id = parse_id(id, singular)?;
                self.list_actions(context, singular, Some(id))
            }
            ("GET", [_, id, "actions", action], Some((_, singular))) => {
                let (id, action) = (parse_id(id, singular)?, parse_id(action, "action")?);
                self.get_action(context, action, Some((singular, id)))
            }
            ("POST", [_, id, "actions", command], Some((plural, singular))) => {
                let id = parse_id(id, singular)?;
                self.route_action(context, plural, id, command)
            }
            (_, _, _) => Err(refusal::method_not_allowed()),
        }
    }

    fn route_collection(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        plural: &str,
    ) -> VendorResult<VendorResponse> {
        match (method, kind_of(plural)) {
            ("GET", None) => self.list_offers(context, plural),
            ("GET", Some(kind)) => self.list_objects(context, kind),
            ("POST", Some(HetznerKind::Server)) => self.create_server(context),
            ("POST", Some(HetznerKind::Volume)) => self.create_volume(context),
            ("POST", Some(HetznerKind::Network)) => self.create_network(context),
            ("POST", Some(HetznerKind::Firewall)) => self.create_firewall(context),
            ("POST", Some(HetznerKind::SshKey)) => self.create_key(context),
            ("POST", Some(HetznerKind::PlacementGroup)) => self.create_group(context),
            ("POST", Some(HetznerKind::PrimaryIp)) => self.create_primary(context),
            (_, _) => Err(refusal::method_not_allowed()),
        }
    }

    fn route_object(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        plural: &str,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        match (method, kind_of(plural)) {
            ("GET", None) => self.get_offer(context, plural, id),
            ("GET", Some(kind)) => self.get_object(kind, id),
            ("PUT", Some(HetznerKind::Server)) => self.update_server(context, id),
            ("PUT", Some(HetznerKind::Network)) => self.update_network(context, id),
            ("PUT", Some(HetznerKind::PrimaryIp)) => self.update_primary(context, id),
            ("PUT", Some(kind)) => self.update_object(context, kind, id),
            ("DELETE", Some(HetznerKind::Server)) => self.delete_server(context, id),
            ("DELETE", Some(HetznerKind::Volume)) => self.delete_volume(context, id),
            ("DELETE", Some(HetznerKind::Network)) => self.delete_network(context, id),
            ("DELETE", Some(HetznerKind::Firewall)) => self.delete_firewall(context, id),
            ("DELETE", Some(HetznerKind::PlacementGroup)) => self.delete_group(context, id),
            ("DELETE", Some(HetznerKind::PrimaryIp)) => self.delete_primary(context, id),
            ("DELETE", Some(kind @ HetznerKind::SshKey)) => self.delete_object(context, kind, id),
            (_, _) => Err(refusal::method_not_allowed()),
        }
    }

    fn route_action(
        &mut self,
        context: &mut VendorContext<'_>,
        plural: &str,
        id: u64,
        command: &str,
    ) -> VendorResult<VendorResponse> {
        match plural {
            "servers" => self.act_on_server(context, id, command),
            "networks" => self.act_on_network(context, id, command),
            "firewalls" => self.act_on_firewall(context, id, command),
            "primary_ips" => self.act_on_primary(context, id, command),
            _ => Err(refusal::method_not_allowed()),
        }
    }
}
