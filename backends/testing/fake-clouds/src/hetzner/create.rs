//! Creates a server: validates the request, checks quota and capacity, and starts the actions.

use super::catalog::{HetznerLocation, IMAGES, LOCATIONS, SERVER_TYPES, ServerImage, ServerType};
use super::labels::{self, HetznerLabels};
use super::primary_ips::PrimaryIpChoice;
use super::reference::{refers_to, resolve};
use super::refusal::{self, HetznerFields};
use super::servers::is_host_name;
use super::store::{
    FirewallScope, HetznerAttachment, HetznerEffect, HetznerKind, HetznerServer, HetznerStatus,
};
use super::{FakeHetzner, VendorContext};
use crate::account::MachineShortage;
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::json;

/// The maximum size of user data (API reference, `user_data`).
const MAX_USER_DATA_BYTES: usize = 32 * 1024;

/// The maximum size of a placement group of type spread (Hetzner docs, "Placement Groups: limits").
const MAX_GROUP_SERVERS: usize = 10;

/// A validated request, with all names resolved.
struct ServerOrder {
    name: String,
    labels: HetznerLabels,
    server_type: &'static ServerType,
    image: &'static ServerImage,
    location: &'static HetznerLocation,
    group: Option<u64>,
    networks: Vec<u64>,
    firewalls: Vec<u64>,
    volumes: Vec<u64>,
    has_keys: bool,
    user_data: Option<String>,
    start_after_create: bool,
    ipv4: Option<PrimaryIpChoice>,
    ipv6: Option<PrimaryIpChoice>,
}

impl FakeHetzner {
    pub(super) fn create_server(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let order = self.parse_order(context, &fields)?;
        self.check_availability(context, &order)?;
        if order.ipv4 == Some(PrimaryIpChoice::NewV4) {
            self.check_ipv4_available()?;
        }
        let id = self.insert_server(context, &order)?;
        let (action, next) = self.start_build(context, id, &order);
        let next = next.into_iter().map(|id| self.action_json(context.now, id));
        let body = json!({
            "action": self.action_json(context.now, action),
            "next_actions": next.collect::<Vec<_>>(),
            "root_password": (!order.has_keys).then(|| self.password(&order.name)),
            "server": self.server_json(id),
        });
        Ok(VendorResponse::new(201, body))
    }

    fn parse_order(
        &self,
        context: &VendorContext<'_>,
        fields: &HetznerFields,
    ) -> VendorResult<ServerOrder> {
        let name = fields.text("name")?.to_owned();
        if !is_host_name(&name) {
            return fields.reject("name", "must be a valid hostname");
        }
        self.check_name_unused(HetznerKind::Server, &name, None)?;
        let server_type = resolve(fields, "server_type", SERVER_TYPES.iter(), |it| {
            (it.id, it.name)
        })?;
        let fits_type =
            |image: &&'static ServerImage| image.architecture == server_type.architecture();
        let images = IMAGES.iter().filter(fits_type);
        let image = resolve(fields, "image", images, |it| (it.id, it.name))?;
        let location = match fields.get("location") {
            Some(_) => resolve(fields, "location", LOCATIONS.iter(), |it| (it.id, it.name))?,
            None => {
                let has_capacity = |candidate: &&HetznerLocation| {
                    server_type.is_sold_in(candidate)
                        && !context.faults.is_sold_out(
                            context.now,
                            candidate.name,
                            server_type.name,
                        )
                };
                LOCATIONS.iter().find(has_capacity).unwrap_or(&LOCATIONS[0])
            }
        };
        if !server_type.is_sold_in(location) {
            return fields.reject("server_type", "unsupported location for server type");
        }
        let user_data = fields.maybe_text("user_data")?.map(str::to_owned);
        if user_data
            .as_ref()
            .is_some_and(|text| text.len() > MAX_USER_DATA_BYTES)
        {
            return fields.reject("user_data", "must not be longer than 32 KiB");
        }
        let (ipv4, ipv6) = self.requested_addresses(fields, location)?;
        let networks = fields.numbers("networks")?;
        if ipv4.is_none() && ipv6.is_none() && networks.is_empty() {
            return fields.reject("public_net", "no public or private network interfaces");
        }
        Ok(ServerOrder {
            volumes: self.requested_volumes(fields, location)?,
            labels: labels::read(fields)?.unwrap_or_default(),
            group: self.requested_group(fields)?,
            firewalls: self.requested_firewalls(fields)?,
            has_keys: self.check_keys(fields)?,
            start_after_create: fields.flag("start_after_create", true)?,
            name,
            server_type,
            image,
            location,
            networks,
            user_data,
            ipv4,
            ipv6,
        })
    }

    fn requested_group(&self, fields: &HetznerFields) -> VendorResult<Option<u64>> {
        let Some(id) = fields.maybe_number("placement_group")? else {
            return Ok(None);
        };
        if !self.store.groups.contains_key(&id) {
            return Err(refusal::not_found("placement_group", id));
        }
        let members = self
            .store
            .servers
            .values()
            .filter(|it| it.group == Some(id));
        if members.count() >= MAX_GROUP_SERVERS {
            let why = "the placement group is full";
            return Err(VendorRefusal::coded(422, "placement_error", why));
        }
        Ok(Some(id))
    }

    fn requested_firewalls(&self, fields: &HetznerFields) -> VendorResult<Vec<u64>> {
        let ids = fields.objects("firewalls")?.into_iter().map(|entry| {
            let id = entry.number("firewall")?;
            if self.store.firewalls.contains_key(&id) {
                Ok(id)
            } else {
                Err(refusal::not_found("firewall", id))
            }
        });
        ids.collect()
    }

    /// Checks that all SSH keys in the request exist, and returns whether there are any.
    fn check_keys(&self, fields: &HetznerFields) -> VendorResult<bool> {
        let references = fields.list("ssh_keys")?;
        for reference in references {
            let found = self
                .store
                .keys
                .values()
                .any(|key| refers_to(reference, key.base.id, &key.base.name));
            if !found {
                return Err(refusal::not_found("ssh_key", reference));
            }
        }
        Ok(!references.is_empty())
    }

    /// Refuses a valid request if the account has reached its quota or the location has no capacity.
    fn check_availability(
        &mut self,
        context: &mut VendorContext<'_>,
        order: &ServerOrder,
    ) -> VendorResult<()> {
        let server_count = self.store.servers.len() as u32;
        let target = VendorFaultTarget {
            region: order.location.name,
            machine_type: order.server_type.name,
            ..context.target()
        };
        match self.account.shortage(context, target, server_count) {
            None => Ok(()),
            Some(MachineShortage::Quota) => Err(refusal::limit_exceeded("server")),
            Some(MachineShortage::SoldOut(Some(code))) if code == "placement_error" => {
                Err(VendorRefusal::coded(422, &code, "error during placement"))
            }
            // Hetzner has no separate code for a disabled location: only the message differs.
            Some(MachineShortage::SoldOut(Some(code))) if code == "location_disabled" => Err(
                VendorRefusal::coded(412, "resource_unavailable", "server location disabled"),
            ),
            Some(MachineShortage::SoldOut(code)) => {
                let code = code.as_deref().unwrap_or("resource_unavailable");
                let why = "the requested resource is currently unavailable";
                Err(VendorRefusal::coded(412, code, why))
            }
        }
    }

    /// Stores the new server and assigns its addresses.
    fn insert_server(
        &mut self,
        context: &mut VendorContext<'_>,
        order: &ServerOrder,
    ) -> VendorResult<u64> {
        let mut nets: Vec<HetznerAttachment> = Vec::new();
        for network in &order.networks {
            let attachment = self.new_attachment(*network, order.location, None, None, &nets)?;
            nets.push(attachment);
        }
        let labels = order.labels.clone();
        let base = self.new_object(context, "server", order.name.clone(), labels);
        let id = base.id;
        let ipv4 = self.assign_primary_ip(context, order.ipv4, id, order.location);
        let ipv6 = self.assign_primary_ip(context, order.ipv6, id, order.location);
        let server = HetznerServer {
            base,
            status: HetznerStatus::Initializing,
            server_type: order.server_type,
            image: order.image,
            location: order.location,
            group: order.group,
            nets,
            volumes: order.volumes.clone(),
            ipv4,
            ipv6,
            rebuild_protected: false,
            user_data: order.user_data.clone(),
            generation: 0,
            linger: Span::ZERO,
        };
        self.store.servers.insert(id, server);
        for firewall in &order.firewalls {
            let firewall = self
                .store
                .firewalls
                .get_mut(firewall)
                .expect("it was found");
            firewall.scopes.push(FirewallScope::Server(id));
        }
        Ok(id)
    }

    /// Starts the actions that create, attach and start the server. Returns the ID of the `create_server` action, and
    /// the IDs for the response's `next_actions`.
    fn start_build(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        order: &ServerOrder,
    ) -> (u64, Vec<u64>) {
        let target = VendorFaultTarget {
            region: order.location.name,
            machine_type: order.server_type.name,
            ..context.target()
        };
        let (build_time, succeeds) =
            self.account
                .build_time(context, target, "server", &order.name);
        let time_until = |share: f64| Span((build_time.0 as f64 * share) as u64);
        let subject = ("server", id);
        let starts = order.start_after_create;
        let effect = if succeeds {
            HetznerEffect::Created { server: id, starts }
        } else {
            HetznerEffect::Failed { server: id }
        };
        // Creating the disk takes 60% of the build time. Networks are attached at 80%, and the server runs at 100%.
        let create_action = self.start_action(
            context.now,
            "create_server",
            &[subject],
            time_until(0.6),
            effect,
        );
        let mut next_actions = Vec::new();
        if !succeeds {
            return (create_action, next_actions);
        }
        for network in &order.networks {
            let effect = HetznerEffect::Attached {
                server: id,
                network: *network,
            };
            let subjects = [subject, ("network", *network)];
            next_actions.push(self.start_action(
                context.now,
                "attach_to_network",
                &subjects,
                time_until(0.8),
                effect,
            ));
        }
        if starts {
            let effect = HetznerEffect::Power {
                server: id,
                generation: 0,
                status: HetznerStatus::Running,
            };
            next_actions.push(self.start_action(
                context.now,
                "start_server",
                &[subject],
                time_until(1.0),
                effect,
            ));
        }
        (create_action, next_actions)
    }

    fn password(&self, name: &str) -> String {
        let bits = self.account.rng("server", name, "password").bits();
        format!("{bits:016x}")
    }
}
