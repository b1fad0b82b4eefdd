//! Routes requests to their handlers by method and path.

use super::FakeDigitalOcean;
use super::refusal;
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};

impl FakeDigitalOcean {
    pub(super) fn route(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let parts: Vec<&str> = request.path.split('/').skip(1).collect();
        match (request.method.as_str(), parts.as_slice()) {
            ("GET", [offers @ ("regions" | "sizes" | "images")]) => {
                self.list_offers(context, offers)
            }
            ("GET", ["images", reference]) => self.get_image(reference),
            ("GET", ["actions"]) => self.list_actions(context, None),
            ("GET", ["actions", id]) => self.get_action(id),
            (method, ["droplets", rest @ ..]) => self.route_droplets(context, method, rest),
            (method, ["vpcs", rest @ ..]) => self.route_vpcs(context, method, rest),
            ("GET", ["firewalls"]) => self.list_firewalls(context),
            ("POST", ["firewalls"]) => self.create_firewall(context),
            ("GET", ["firewalls", id]) => self.get_firewall(id),
            ("PUT", ["firewalls", id]) => self.update_firewall(context, id),
            ("DELETE", ["firewalls", id]) => self.delete_firewall(context, id),
            ("GET", ["account"]) => {
                let account = serde_json::json!({
                    "droplet_limit": self.account.quota.unwrap_or(10_000), "floating_ip_limit": 3,
                    "email": "shop@example.com", "uuid": "0", "email_verified": true,
                    "status": "active", "status_message": "", "team": {"uuid": "5ca1ab1e", "name": "Shop"},
                });
                Ok(VendorResponse::new(
                    200,
                    serde_json::json!({ "account": account }),
                ))
            }
            ("GET", ["account", "keys"]) => self.list_keys(context),
            ("POST", ["account", "keys"]) => self.create_key(context),
            ("GET", ["account", "keys", reference]) => self.get_key(reference),
            ("PUT", ["account", "keys", reference]) => self.update_key(context, reference),
            ("DELETE", ["account", "keys", reference]) => self.delete_key(context, reference),
            ("GET", ["tags"]) => self.list_tags(context),
            ("POST", ["tags"]) => self.create_tag(context),
            ("GET", ["tags", name]) => self.get_tag(name),
            ("DELETE", ["tags", name]) => self.delete_tag(name),
            ("POST", ["tags", name, "resources"]) => self.retag(context, name, true),
            ("DELETE", ["tags", name, "resources"]) => self.retag(context, name, false),
            (_, _) => Err(refusal::not_found()),
        }
    }

    fn route_droplets(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        segments: &[&str],
    ) -> VendorResult<VendorResponse> {
        match (method, segments) {
            ("GET", []) => self.list_droplets(context),
            ("POST", []) => self.create_droplet(context),
            ("GET", [id]) => self.get_droplet(id),
            ("DELETE", [id]) => self.delete_droplet(context, id),
            ("GET", [id, "actions"]) => {
                let id = self.droplet(id)?.id;
                self.list_actions(context, Some(id))
            }
            ("POST", [id, "actions"]) => {
                let id = self.droplet(id)?.id;
                self.handle_action(context, id)
            }
            (_, _) => Err(refusal::not_found()),
        }
    }

    fn route_vpcs(
        &mut self,
        context: &mut VendorContext<'_>,
        method: &str,
        segments: &[&str],
    ) -> VendorResult<VendorResponse> {
        match (method, segments) {
            ("GET", []) => self.list_vpcs(context),
            ("POST", []) => self.create_vpc(context),
            ("GET", [id]) => self.get_vpc(id),
            ("PUT", [id]) => self.update_vpc(context, id, true),
            ("PATCH", [id]) => self.update_vpc(context, id, false),
            ("DELETE", [id]) => self.delete_vpc(context, id),
            ("GET", [id, "members"]) => self.list_members(context, id),
            (_, _) => Err(refusal::not_found()),
        }
    }
}
