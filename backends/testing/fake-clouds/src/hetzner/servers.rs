//! Servers after their creation.

use super::labels::{self, HetznerLabels};
use super::refusal::{HetznerFields, HetznerRefusal, HetznerResult};
use super::route::no_such_method;
use super::store::{
    HetznerAddress, HetznerEffect, HetznerEvent, HetznerObject, HetznerServer, HetznerStatus,
};
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::VendorResponse;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// How long a guest takes to shut down.
const SHUTDOWN: Span = Span::from_secs(5);
/// How long it takes to switch a server on or off.
const POWER: Span = Span::from_secs(3);

/// Parts of 1 to 63 letters, digits and hyphens, without a hyphen at either end (RFC 1123).
pub(super) fn is_host_name(name: &str) -> bool {
    let part = |part: &str| {
        let inner = part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        inner && (1..=63).contains(&part.len()) && !part.starts_with('-') && !part.ends_with('-')
    };
    name.len() <= 253 && name.split('.').all(part)
}

impl FakeHetzner {
    /// The common part of a new object.
    pub(super) fn base(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static str,
        name: String,
        labels: HetznerLabels,
    ) -> HetznerObject {
        self.account.count(kind, &name);
        HetznerObject {
            id: self.store.next_id(),
            listed: context.now + self.account.lag(context, kind, &name, "listed"),
            made: context.now,
            protected: false,
            name,
            labels,
        }
    }

    /// Refuses a name that another object of the kind has.
    pub(super) fn unused<'a>(
        &self,
        mut all: impl Iterator<Item = &'a HetznerObject>,
        name: &str,
        kind: &str,
        except: Option<u64>,
    ) -> HetznerResult<()> {
        if all.any(|base| base.name == name && Some(base.id) != except) {
            Err(HetznerRefusal::taken(kind, "name"))
        } else {
            Ok(())
        }
    }

    /// Name and labels after an update.
    pub(super) fn renamed(
        fields: &HetznerFields,
        base: &HetznerObject,
    ) -> HetznerResult<(String, HetznerLabels)> {
        let name = match fields.get("name") {
            Some(_) => fields.name(128)?,
            None => base.name.clone(),
        };
        let labels = labels::read(fields)?;
        Ok((name, labels.unwrap_or_else(|| base.labels.clone())))
    }

    fn server(&self, id: u64) -> HetznerResult<&HetznerServer> {
        let found = self.store.servers.get(&id);
        found.ok_or_else(|| HetznerRefusal::not_found("server", id))
    }

    pub(super) fn list_servers(
        &self,
        context: &VendorContext<'_>,
    ) -> HetznerResult<VendorResponse> {
        let all = self.store.servers.values();
        let all = all.map(|it| (it.base.listed, self.show_server(it.base.id)));
        let all = self.account.listed(context, "servers", all);
        listing::answer(context.request, "servers", &["name", "status"], all)
    }

    pub(super) fn get_server(&self, id: u64) -> HetznerResult<VendorResponse> {
        self.server(id)?;
        let body = json!({"server": self.show_server(id)});
        Ok(VendorResponse::new(200, body))
    }

    pub(super) fn update_server(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = Self::renamed(&fields, &self.server(id)?.base)?;
        if !is_host_name(&name) {
            return fields.wrong("name", "must be a valid hostname");
        }
        self.unused(
            self.store.servers.values().map(|it| &it.base),
            &name,
            "server",
            Some(id),
        )?;
        let base = &mut self.store.servers.get_mut(&id).expect("it was found").base;
        (base.name, base.labels) = (name, labels);
        self.get_server(id)
    }

    pub(super) fn delete_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> HetznerResult<VendorResponse> {
        let server = self.server(id)?;
        if server.base.protected {
            return Err(HetznerRefusal::protected("server"));
        }
        self.unlocked(id)?;
        let name = self.server(id)?.base.name.clone();
        let mut rng = self.account.rng("server", &name, "delete");
        let slow = context.faults.slow_factor(context.now, context.target());
        let lasts = Span((self.account.profile.delete.draw(&mut rng).0 as f64 * slow) as u64);
        let linger = self.account.lag(context, "server", &name, "linger");
        let server = self.store.servers.get_mut(&id).expect("it was found");
        assert_ne!(server.status, HetznerStatus::Deleting, "it would be locked");
        server.status = HetznerStatus::Deleting;
        server.turn += 1;
        server.linger = linger;
        let effect = HetznerEffect::Deleted { server: id };
        let action = self.begin(
            context.now,
            "delete_server",
            &[("server", id)],
            lasts,
            effect,
        );
        let body = json!({"action": self.show_action(context.now, action)});
        Ok(VendorResponse::new(200, body))
    }

    /// Removes a server at the end of its deletion, with everything that belongs only to it.
    pub(super) fn remove_server(&mut self, at: Time, id: u64) {
        let shown = self.show_server(id);
        let server = self.store.servers.remove(&id).expect("it is removed once");
        assert_eq!(
            server.status,
            HetznerStatus::Deleting,
            "it was being deleted"
        );
        if server.linger > Span::ZERO {
            self.account
                .list_until(at + server.linger, "servers", shown);
        }
        for firewall in self.store.firewalls.values_mut() {
            firewall
                .applied
                .retain(|on| *on != super::store::FirewallScope::Server(id));
            firewall.pending.retain(|pending| *pending != id);
        }
        let stays = |auto_delete: bool, of: Option<u64>| of != Some(id) || !auto_delete;
        self.store
            .primary_ips
            .retain(|_, it| stays(it.auto_delete, it.server));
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
    ) -> HetznerResult<VendorResponse> {
        self.server(id)?;
        self.unlocked(id)?;
        let fields = HetznerFields::read(&context.request.body)?;
        let action = match command {
            "poweron" => self.power(context, id, "start_server", HetznerStatus::Running),
            "poweroff" => self.power(context, id, "stop_server", HetznerStatus::Off),
            "reboot" => self.power(context, id, "reboot_server", HetznerStatus::Running),
            "reset" => self.power(context, id, "reset_server", HetznerStatus::Running),
            "shutdown" => self.shut_down(context, id),
            "change_protection" => self.protect_server(context, id, &fields)?,
            "attach_to_network" => self.attach(context, id, &fields)?,
            "detach_from_network" => self.detach(context, id, &fields)?,
            "add_to_placement_group" => self.join_group(context, id, &fields)?,
            "remove_from_placement_group" => self.leave_group(context, id),
            _ => return Err(no_such_method()),
        };
        Ok(self.one_action(context, action))
    }

    fn power(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &'static str,
        to: HetznerStatus,
    ) -> u64 {
        let slow = context.faults.slow_factor(context.now, context.target());
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.turn += 1;
        server.status = match (to, server.status) {
            (HetznerStatus::Off, HetznerStatus::Running) => HetznerStatus::Stopping,
            (HetznerStatus::Running, HetznerStatus::Off) => HetznerStatus::Starting,
            (_, as_it_is) => as_it_is,
        };
        let turn = server.turn;
        let effect = HetznerEffect::Power {
            server: id,
            turn,
            to,
        };
        let lasts = Span((POWER.0 as f64 * slow) as u64);
        self.begin(context.now, command, &[("server", id)], lasts, effect)
    }

    /// The action ends when the guest has received the signal; the guest itself takes longer.
    fn shut_down(&mut self, context: &mut VendorContext<'_>, id: u64) -> u64 {
        let on = [("server", id)];
        let action = self.begin_short(context, "shutdown_server", &on, HetznerEffect::Nothing);
        let server = self.store.servers.get_mut(&id).expect("it was found");
        server.turn += 1;
        let down = HetznerEvent::Down {
            server: id,
            turn: server.turn,
        };
        if server.status == HetznerStatus::Running {
            let number = self.store.next_id();
            self.store
                .due
                .insert((context.now + SHUTDOWN, number), down);
        }
        action
    }

    fn protect_server(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        fields: &HetznerFields,
    ) -> HetznerResult<u64> {
        let server = self.store.servers.get_mut(&id).expect("it was found");
        let delete = fields.flag("delete", server.base.protected)?;
        let rebuild = fields.flag("rebuild", server.rebuild_protected)?;
        if delete != rebuild {
            return fields.wrong("rebuild", "must be the same as delete");
        }
        (server.base.protected, server.rebuild_protected) = (delete, rebuild);
        let on = [("server", id)];
        Ok(self.begin_short(context, "change_protection", &on, HetznerEffect::Nothing))
    }

    pub(super) fn show_server(&self, id: u64) -> Value {
        let server = &self.store.servers[&id];
        let nets = server.nets.iter().filter(|net| net.done);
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
            "status": server.status.word(),
            "created": self.account.calendar.timestamp(server.base.made),
            "public_net": self.show_public(server),
            "private_net": nets.collect::<Vec<_>>(),
            "server_type": server.kind.shown(|_| true),
            "location": server.location.shown(),
            "image": server.image.shown(),
            "iso": null,
            "rescue_enabled": false,
            "locked": self.locked(("server", id)),
            "backup_window": null,
            "outgoing_traffic": 0,
            "ingoing_traffic": 0,
            "included_traffic": 20_u64 << 40,
            "protection": {"delete": server.base.protected, "rebuild": server.rebuild_protected},
            "labels": server.base.labels,
            "volumes": server.volumes,
            "load_balancers": [],
            "primary_disk_size": server.kind.disk_gb,
            "placement_group": server.group.map(|group| self.show_group(group)),
        })
    }

    fn show_public(&self, server: &HetznerServer) -> Value {
        let address = |id: Option<u64>| id.map(|id| &self.store.primary_ips[&id]);
        let shown = |id| {
            address(id).map(|it| match it.number {
                HetznerAddress::V4(ip) => json!({
                    "id": it.base.id,
                    "ip": ip,
                    "blocked": false,
                    "dns_ptr": it.reverse(),
                }),
                HetznerAddress::V6(_) => json!({
                    "id": it.base.id,
                    "ip": it.number.text(),
                    "blocked": false,
                    "dns_ptr": [],
                }),
            })
        };
        json!({
            "ipv4": shown(server.ipv4),
            "ipv6": shown(server.ipv6),
            "floating_ips": [],
            "firewalls": self.filters_of(server),
        })
    }
}

/// A locally administered address, derived from server and IP address.
fn mac(server: u64, address: Ipv4Addr) -> String {
    let bits = mix(server ^ (u64::from(u32::from(address)) << 24)).to_be_bytes();
    format!("86:00:00:{:02x}:{:02x}:{:02x}", bits[5], bits[6], bits[7])
}
