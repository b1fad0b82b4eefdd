//! Primary IPs: the public addresses of servers.
//!
//! IPv4 addresses come from the account's range, and IPv6 addresses from the documentation range (RFC 3849).

use super::catalog::{HetznerLocation, LOCATIONS};
use super::reference::resolve;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerAddress, HetznerEffect, HetznerKind, HetznerStatus, PrimaryIp};
use super::{FakeHetzner, VendorContext, labels};
use crate::account::address_count;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The address that a new server gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PrimaryIpChoice {
    NewV4,
    NewV6,
    Existing(u64),
}

impl HetznerAddress {
    pub(super) fn text(self) -> String {
        match self {
            Self::V4(ip) => ip.to_string(),
            Self::V6(nth) => format!("2001:db8:0:{nth:x}::/64"),
        }
    }
}

impl PrimaryIp {
    pub(super) fn reverse_dns_name(&self) -> String {
        match self.ip {
            HetznerAddress::V4(ip) => {
                let [a, b, c, d] = ip.octets();
                format!("static.{d}.{c}.{b}.{a}.clients.your-server.example")
            }
            HetznerAddress::V6(_) => String::new(),
        }
    }
}

impl FakeHetzner {
    /// Returns the IPv4 and IPv6 addresses that a new server requests.
    pub(super) fn requested_addresses(
        &self,
        fields: &HetznerFields,
        location: &HetznerLocation,
    ) -> VendorResult<(Option<PrimaryIpChoice>, Option<PrimaryIpChoice>)> {
        let Some(public) = fields.object("public_net")? else {
            return Ok((Some(PrimaryIpChoice::NewV4), Some(PrimaryIpChoice::NewV6)));
        };
        let parse_choice = |enable_field: &str,
                            id_field: &str,
                            new: PrimaryIpChoice|
         -> VendorResult<Option<PrimaryIpChoice>> {
            if !public.flag(enable_field, true)? {
                return Ok(None);
            }
            let Some(id) = public.maybe_number(id_field)? else {
                return Ok(Some(new));
            };
            let Some(existing) = self.store.primary_ips.get(&id) else {
                return Err(refusal::not_found("primary_ip", id));
            };
            let is_v4 = matches!(existing.ip, HetznerAddress::V4(_));
            if is_v4 != (new == PrimaryIpChoice::NewV4) {
                let why = "the primary IP has the wrong version";
                return Err(VendorRefusal::coded(
                    412,
                    "primary_ip_version_mismatch",
                    why,
                ));
            }
            if existing.server.is_some() {
                let why = "the primary IP is already assigned";
                return Err(VendorRefusal::coded(422, "primary_ip_assigned", why));
            }
            if existing.location.id != location.id {
                let why = "the primary IP is in another location";
                return Err(VendorRefusal::coded(
                    422,
                    "primary_ip_datacenter_mismatch",
                    why,
                ));
            }
            Ok(Some(PrimaryIpChoice::Existing(id)))
        };
        let ipv4 = parse_choice("enable_ipv4", "ipv4", PrimaryIpChoice::NewV4)?;
        Ok((
            ipv4,
            parse_choice("enable_ipv6", "ipv6", PrimaryIpChoice::NewV6)?,
        ))
    }

    /// Assigns an address to a server, and returns the ID of the primary IP.
    pub(super) fn assign_primary_ip(
        &mut self,
        context: &mut VendorContext<'_>,
        choice: Option<PrimaryIpChoice>,
        server: u64,
        location: &'static HetznerLocation,
    ) -> Option<u64> {
        let id = match choice? {
            PrimaryIpChoice::Existing(id) => id,
            new @ (PrimaryIpChoice::NewV4 | PrimaryIpChoice::NewV6) => {
                let ip = self.allocate_address(new == PrimaryIpChoice::NewV4);
                let name = format!("primary_ip-{}", self.store.next_id());
                let base =
                    self.new_object(context, "primary_ip", name, labels::HetznerLabels::new());
                let id = base.id;
                let primary_ip = PrimaryIp {
                    base,
                    ip,
                    location,
                    server: None,
                    auto_delete: true,
                };
                self.store.primary_ips.insert(id, primary_ip);
                id
            }
        };
        let address = self
            .store
            .primary_ips
            .get_mut(&id)
            .expect("it was found or made");
        assert!(address.server.is_none(), "an address has one server");
        address.server = Some(server);
        Some(id)
    }

    /// Refuses a request for a new IPv4 address if the account's range is used up.
    pub(super) fn check_ipv4_available(&self) -> VendorResult<()> {
        let all = self.store.primary_ips.values();
        let used = all
            .filter(|it| matches!(it.ip, HetznerAddress::V4(_)))
            .count() as u64;
        if used >= address_count(self.account.public_range) {
            return Err(refusal::limit_exceeded("primary_ip"));
        }
        Ok(())
    }

    /// Allocates the next free address, which must exist. An address is reused as late as possible.
    fn allocate_address(&mut self, is_v4: bool) -> HetznerAddress {
        loop {
            let count = &mut self.store.address_counts[usize::from(is_v4)];
            *count += 1;
            let ip = if is_v4 {
                HetznerAddress::V4(self.account.public_address(u64::from(*count - 1)))
            } else {
                HetznerAddress::V6(*count as u16)
            };
            if self.store.primary_ips.values().all(|it| it.ip != ip) {
                return ip;
            }
        }
    }

    fn primary(&self, id: u64) -> VendorResult<&PrimaryIp> {
        let found = self.store.primary_ips.get(&id);
        found.ok_or_else(|| refusal::not_found("primary_ip", id))
    }

    pub(super) fn create_primary(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        let is_v4 = match fields.text("type")? {
            "ipv4" => true,
            "ipv6" => false,
            _ => return fields.reject("type", "must be ipv4 or ipv6"),
        };
        if fields.get("assignee_id").is_some() {
            return fields.reject(
                "assignee_id",
                "addresses are assigned when a server is made",
            );
        }
        let location = resolve(&fields, "location", LOCATIONS.iter(), |it| (it.id, it.name))?;
        let auto_delete = fields.flag("auto_delete", false)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        self.check_name_unused(HetznerKind::PrimaryIp, &name, None)?;
        if is_v4 {
            self.check_ipv4_available()?;
        }
        let ip = self.allocate_address(is_v4);
        let base = self.new_object(context, "primary_ip", name, labels);
        let id = base.id;
        let primary_ip = PrimaryIp {
            base,
            ip,
            location,
            server: None,
            auto_delete,
        };
        self.store.primary_ips.insert(id, primary_ip);
        let rendered = self.primary_json(self.primary(id)?);
        let body = json!({"primary_ip": rendered});
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn update_primary(
        &mut self,
        context: &VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let (name, labels) = self.name_and_labels(&fields, HetznerKind::PrimaryIp, id)?;
        let auto_delete = fields.flag("auto_delete", self.primary(id)?.auto_delete)?;
        self.rename(HetznerKind::PrimaryIp, id, name, labels)?;
        let address = self.store.primary_ips.get_mut(&id).expect("it was found");
        address.auto_delete = auto_delete;
        self.get_object(HetznerKind::PrimaryIp, id)
    }

    pub(super) fn delete_primary(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let address = self.primary(id)?;
        if address.base.protected {
            return Err(refusal::protected("primary_ip"));
        }
        if address.server.is_some() {
            // Since 2026-05-01, the vendor no longer unassigns the address automatically.
            let why = "the primary IP must be unassigned";
            return Err(VendorRefusal::coded(422, "must_be_unassigned", why));
        }
        self.delete_object(context, HetznerKind::PrimaryIp, id)
    }

    pub(super) fn act_on_primary(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &str,
    ) -> VendorResult<VendorResponse> {
        let address = self.primary(id)?;
        let Some(server) = address.server.filter(|_| command == "unassign") else {
            return Err(refusal::method_not_allowed());
        };
        if self.store.servers[&server].status != HetznerStatus::Off {
            let why = "the server must be stopped";
            return Err(VendorRefusal::coded(422, "server_not_stopped", why));
        }
        self.check_unlocked(server)?;
        let owner = self.store.servers.get_mut(&server).expect("it was found");
        owner.ipv4 = owner.ipv4.filter(|assigned| *assigned != id);
        owner.ipv6 = owner.ipv6.filter(|assigned| *assigned != id);
        self.store
            .primary_ips
            .get_mut(&id)
            .expect("it was found")
            .server = None;
        let subjects = [("primary_ip", id), ("server", server)];
        let action = self.start_short_action(
            context,
            "unassign_primary_ip",
            &subjects,
            HetznerEffect::Nothing,
        );
        Ok(self.action_response(context, action))
    }

    pub(super) fn primary_json(&self, address: &PrimaryIp) -> Value {
        let dns_ptr = match address.ip {
            HetznerAddress::V4(ip) => json!([{"ip": ip, "dns_ptr": address.reverse_dns_name()}]),
            HetznerAddress::V6(_) => json!([]),
        };
        json!({
            "id": address.base.id,
            "name": address.base.name,
            "type": if matches!(address.ip, HetznerAddress::V4(_)) { "ipv4" } else { "ipv6" },
            "ip": address.ip.text(),
            "labels": address.base.labels,
            "created": self.account.calendar.timestamp(address.base.created_at),
            "blocked": false,
            "protection": {"delete": address.base.protected},
            "dns_ptr": dns_ptr,
            "location": address.location.to_json(),
            "assignee_id": address.server,
            // The type `unassigned` was added on 2026-08-01.
            "assignee_type": if address.server.is_some() { "server" } else { "unassigned" },
            "auto_delete": address.auto_delete,
        })
    }
}
