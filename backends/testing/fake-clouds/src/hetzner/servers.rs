//! Updates, deletes and renders servers, and runs actions on them.

use super::refusal::{self, HetznerFields};
use super::store::{
    HetznerAddress, HetznerEffect, HetznerEvent, HetznerKind, HetznerServer, HetznerStatus,
};
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// How long a guest takes to shut down.
const SHUTDOWN_TIME: Span = Span::from_secs(5);
/// How long it takes to power a server on or off.
const POWER_CHANGE_TIME: Span = Span::from_secs(3);

/// Returns whether a name is a valid RFC 1123 host name: each label has 1 to 63 letters, digits and hyphens, and does
/// not start or end with a hyphen.
pub(super) fn is_host_name(name: &str) -> bool {
    let is_valid_label = |label: &str| {
        let has_valid_chars = label
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b == b'-');
        has_valid_chars
            && (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    name.len() <= 253 && name.split('.').all(is_valid_label)
}

impl FakeHetzner {
    fn server(&self, id: u64) -> VendorResult<&HetznerServer> {
        let found = self.store.servers.get(&id);
        found.ok_or_else(|| refusal::not_found("server", id))
    }

    pub(super) fn update_server(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = self.name_and_labels(&fields, HetznerKind::Server, id)?;
        if !is_host_name(&name) {
            return fields.reject("name", "must be a valid hostname");
        }
        self.rename(HetznerKind::Server, id, name, labels)?;
        self.get_object(HetznerKind::Server, id)
    }

    pub(super) fn delete_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let server = self.server(id)?;
        if server.base.protected {
            return Err(refusal::protected("server"));
        }
        self.check_unlocked(id)?;
        let name = self.server(id)?.base.name.clone();
        let duration = self.account.deletion_time(context, "server", &name);
        let linger = self.account.lag(context, "server", &name, "linger");
        let server = self.store.servers.get_mut(&id).expect("it was found");
        assert_ne!(server.status, HetznerStatus::Deleting, "it would be locked");
        server.status = HetznerStatus::Deleting;
        server.generation += 1;
        server.linger = linger;
        let effect = HetznerEffect::Deleted { server: id };
        let action = self.start_action(
            context.now,
            "delete_server",
            &[("server", id)],
            duration,
            effect,
        );
        let body = json!({"action": self.action_json(context.now, action)});
        Ok(VendorResponse::new(200, body))
    }

    /// Removes a server at the end of its deletion, with everything that belongs only to it.
    pub(super) fn remove_server(&mut self, at: Time, id: u64) {
        let body = self.server_json(id);
        let server = self.store.servers.remove(&id).expect("it is removed once");
        assert_eq!(
            server.status,
            HetznerStatus::Deleting,
            "it was being deleted"
        );
        if server.linger > Span::ZERO {
            self.account.list_until(at + server.linger, "servers", body);
        }
        for firewall in self.store.firewalls.values_mut() {
            firewall
                .scopes
                .retain(|scope| *scope != super::store::FirewallScope::Server(id));
            firewall.pending.retain(|pending| *pending != id);
        }
        let is_kept = |auto_delete: bool, owner: Option<u64>| owner != Some(id) || !auto_delete;
        self.store
            .primary_ips
            .retain(|_, it| is_kept(it.auto_delete, it.server));
        for address in self.store.primary_ips.values_mut() {
            if address.server == Some(id) {
                address.server = None;
            }
        }
    }

    pub(super) fn act_on_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &str,
    ) -> VendorResult<VendorResponse> {
        self.server(id)?;
        self.check_unlocked(id)?;
        let fields = HetznerFields::read(&context.request.body)?;
        let action = match command {
            "poweron" => self.change_power(context, id, "start_server", HetznerStatus::Running),
            "poweroff" => self.change_power(context, id, "stop_server", HetznerStatus::Off),
            "reboot" => self.change_power(context, id, "reboot_server", HetznerStatus::Running),
            "reset" => self.change_power(context, id, "reset_server", HetznerStatus::Running),
            "shutdown" => self.shut_down(context, id),
            "change_protection" => self.protect_server(context, id, &fields)?,
            "attach_to_network" => self.attach(context, id, &fields)?,
            "detach_from_network" => self.detach(context, id, &fields)?,
            "add_to_placement_group" => self.join_group(context, id, &fields)?,
            "remove_from_placement_group" => self.leave_group(context, id),
            _ => return Err(refusal::method_not_allowed()),
        };
        Ok(self.action_response(context, action))
    }

    fn change_power(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &'static str,
        status: HetznerStatus,
    ) -> u64 {
        let duration = context.slowed(POWER_CHANGE_TIME);
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.generation += 1;
        server.status = match (status, server.status) {
            (HetznerStatus::Off, HetznerStatus::Running) => HetznerStatus::Stopping,
            (HetznerStatus::Running, HetznerStatus::Off) => HetznerStatus::Starting,
            (_, unchanged) => unchanged,
        };
        let generation = server.generation;
        let effect = HetznerEffect::Power {
            server: id,
            generation,
            status,
        };
        self.start_action(context.now, command, &[("server", id)], duration, effect)
    }

    /// Starts a graceful shutdown. The action finishes when the guest has received the signal; the server stops later.
    fn shut_down(&mut self, context: &mut VendorContext<'_>, id: u64) -> u64 {
        let subjects = [("server", id)];
        let action = self.start_short_action(
            context,
            "shutdown_server",
            &subjects,
            HetznerEffect::Nothing,
        );
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.generation += 1;
        let event = HetznerEvent::ShutDown {
            server: id,
            generation: server.generation,
        };
        if server.status == HetznerStatus::Running {
            let event_id = self.store.next_id();
            self.store
                .events
                .insert((context.now + SHUTDOWN_TIME, event_id), event);
        }
        action
    }

    fn protect_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        fields: &HetznerFields,
    ) -> VendorResult<u64> {
        let server = self.store.servers.get_mut(&id).expect("it was found");
        let delete = fields.flag("delete", server.base.protected)?;
        let rebuild = fields.flag("rebuild", server.rebuild_protected)?;
        if delete != rebuild {
            return fields.reject("rebuild", "must be the same as delete");
        }
        (server.base.protected, server.rebuild_protected) = (delete, rebuild);
        let subjects = [("server", id)];
        Ok(self.start_short_action(
            context,
            "change_protection",
            &subjects,
            HetznerEffect::Nothing,
        ))
    }

    pub(super) fn server_json(&self, id: u64) -> Value {
        let server = &self.store.servers[&id];
        let nets = server.nets.iter().filter(|net| net.is_complete);
        let nets = nets.map(|net| {
            json!({
                "network": net.network,
                "ip": net.address,
                "alias_ips": net.aliases,
                "mac_address": mac(id, net.address),
            })
        });
        json!({
            "id": id,
            "name": server.base.name,
            "status": server.status.as_str(),
            "created": self.account.calendar.timestamp(server.base.created_at),
            "public_net": self.public_net_json(server),
            "private_net": nets.collect::<Vec<_>>(),
            "server_type": server.server_type.to_json(|_| true),
            "location": server.location.to_json(),
            "image": server.image.to_json(),
            "iso": null,
            "rescue_enabled": false,
            "locked": self.is_locked(("server", id)),
            "backup_window": null,
            "outgoing_traffic": 0,
            "ingoing_traffic": 0,
            "included_traffic": 20_u64 << 40,
            "protection": {"delete": server.base.protected, "rebuild": server.rebuild_protected},
            "labels": server.base.labels,
            "volumes": server.volumes,
            "load_balancers": [],
            "primary_disk_size": server.server_type.disk_gb,
            "placement_group": server.group.map(|group| self.group_json(group)),
        })
    }

    fn public_net_json(&self, server: &HetznerServer) -> Value {
        let address = |id: Option<u64>| id.map(|id| &self.store.primary_ips[&id]);
        let render = |id| {
            address(id).map(|it| match it.ip {
                HetznerAddress::V4(ip) => json!({
                    "id": it.base.id,
                    "ip": ip,
                    "blocked": false,
                    "dns_ptr": it.reverse_dns_name(),
                }),
                HetznerAddress::V6(_) => json!({
                    "id": it.base.id,
                    "ip": it.ip.text(),
                    "blocked": false,
                    "dns_ptr": [],
                }),
            })
        };
        json!({
            "ipv4": render(server.ipv4),
            "ipv6": render(server.ipv6),
            "floating_ips": [],
            "firewalls": self.firewalls_of(server),
        })
    }
}

/// Returns a locally administered MAC address, derived from the server's ID and IP address.
fn mac(server: u64, address: Ipv4Addr) -> String {
    let bits = mix(server ^ (u64::from(u32::from(address)) << 24)).to_be_bytes();
    format!("86:00:00:{:02x}:{:02x}:{:02x}", bits[5], bits[6], bits[7])
}
