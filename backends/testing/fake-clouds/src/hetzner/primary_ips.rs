//! Primary IPs: the public addresses of servers.
//!
//! IPv4 addresses come from the account's range, IPv6 addresses from the one for documentation
//! (RFC 3849).

use super::catalog::{HetznerLocation, LOCATIONS};
use super::reference::chosen;
use super::refusal::{self, HetznerFields};
use super::store::{HetznerAddress, HetznerEffect, HetznerKind, HetznerStatus, PrimaryIp};
use super::{FakeHetzner, VendorContext, labels};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The address that a new server gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PrimaryIpChoice {
    NewV4,
    NewV6,
    Given(u64),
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
    /// The vendor's reverse DNS name.
    pub(super) fn reverse(&self) -> String {
        match self.number {
            HetznerAddress::V4(ip) => {
                let [a, b, c, d] = ip.octets();
                format!("static.{d}.{c}.{b}.{a}.clients.your-server.example")
            }
            HetznerAddress::V6(_) => String::new(),
        }
    }
}

impl FakeHetzner {
    /// The addresses that a request asks for.
    pub(super) fn wanted_addresses(
        &self,
        fields: &HetznerFields,
        location: &HetznerLocation,
    ) -> VendorResult<(Option<PrimaryIpChoice>, Option<PrimaryIpChoice>)> {
        let Some(public) = fields.object("public_net")? else {
            return Ok((Some(PrimaryIpChoice::NewV4), Some(PrimaryIpChoice::NewV6)));
        };
        let one = |flag: &str,
                   field: &str,
                   new: PrimaryIpChoice|
         -> VendorResult<Option<PrimaryIpChoice>> {
            if !public.flag(flag, true)? {
                return Ok(None);
            }
            let Some(id) = public.maybe_number(field)? else {
                return Ok(Some(new));
            };
            let Some(given) = self.store.primary_ips.get(&id) else {
                return Err(refusal::not_found("primary_ip", id));
            };
            let v4 = matches!(given.number, HetznerAddress::V4(_));
            if v4 != (new == PrimaryIpChoice::NewV4) {
                let why = "the primary IP has the wrong version";
                return Err(VendorRefusal::coded(
                    412,
                    "primary_ip_version_mismatch",
                    why,
                ));
            }
            if given.server.is_some() {
                let why = "the primary IP is already assigned";
                return Err(VendorRefusal::coded(422, "primary_ip_assigned", why));
            }
            if given.location.id != location.id {
                let why = "the primary IP is in another location";
                return Err(VendorRefusal::coded(
                    422,
                    "primary_ip_datacenter_mismatch",
                    why,
                ));
            }
            Ok(Some(PrimaryIpChoice::Given(id)))
        };
        let ipv4 = one("enable_ipv4", "ipv4", PrimaryIpChoice::NewV4)?;
        Ok((ipv4, one("enable_ipv6", "ipv6", PrimaryIpChoice::NewV6)?))
    }

    /// Gives a server an address and returns the id of the primary IP.
    pub(super) fn assign(
        &mut self,
        context: &mut VendorContext<'_>,
        wanted: Option<PrimaryIpChoice>,
        server: u64,
        location: &'static HetznerLocation,
    ) -> Option<u64> {
        let id = match wanted? {
            PrimaryIpChoice::Given(id) => id,
            new @ (PrimaryIpChoice::NewV4 | PrimaryIpChoice::NewV6) => {
                let number = self.number(new == PrimaryIpChoice::NewV4);
                let name = format!("primary_ip-{}", self.store.next_id());
                let base = self.base(context, "primary_ip", name, labels::HetznerLabels::new());
                let id = base.id;
                let made = PrimaryIp {
                    base,
                    number,
                    location,
                    server: None,
                    auto_delete: true,
                };
                self.store.primary_ips.insert(id, made);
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

    /// The next free address. An address is reused as late as possible.
    fn number(&mut self, v4: bool) -> HetznerAddress {
        loop {
            let given = &mut self.store.numbers[usize::from(v4)];
            *given += 1;
            let number = if v4 {
                HetznerAddress::V4(self.account.public_address(u64::from(*given - 1)))
            } else {
                HetznerAddress::V6(*given as u16)
            };
            if self
                .store
                .primary_ips
                .values()
                .all(|it| it.number != number)
            {
                return number;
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
        let v4 = match fields.text("type")? {
            "ipv4" => true,
            "ipv6" => false,
            _ => return fields.wrong("type", "must be ipv4 or ipv6"),
        };
        if fields.get("assignee_id").is_some() {
            return fields.wrong(
                "assignee_id",
                "addresses are assigned when a server is made",
            );
        }
        let location = chosen(&fields, "location", LOCATIONS.iter(), |it| (it.id, it.name))?;
        let auto_delete = fields.flag("auto_delete", false)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        self.unused(HetznerKind::PrimaryIp, &name, None)?;
        let number = self.number(v4);
        let base = self.base(context, "primary_ip", name, labels);
        let id = base.id;
        let made = PrimaryIp {
            base,
            number,
            location,
            server: None,
            auto_delete,
        };
        self.store.primary_ips.insert(id, made);
        let shown = self.show_primary(self.primary(id)?);
        let body = json!({"primary_ip": shown});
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
            // Since 2026-05-01 the vendor does not unassign it automatically.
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
            return Err(refusal::no_such_method());
        };
        if self.store.servers[&server].status != HetznerStatus::Off {
            let why = "the server must be stopped";
            return Err(VendorRefusal::coded(422, "server_not_stopped", why));
        }
        self.unlocked(server)?;
        let holder = self.store.servers.get_mut(&server).expect("it was found");
        holder.ipv4 = holder.ipv4.filter(|held| *held != id);
        holder.ipv6 = holder.ipv6.filter(|held| *held != id);
        self.store
            .primary_ips
            .get_mut(&id)
            .expect("it was found")
            .server = None;
        let on = [("primary_ip", id), ("server", server)];
        let action = self.begin_short(context, "unassign_primary_ip", &on, HetznerEffect::Nothing);
        Ok(self.one_action(context, action))
    }

    pub(super) fn show_primary(&self, address: &PrimaryIp) -> Value {
        let reverse = match address.number {
            HetznerAddress::V4(ip) => json!([{"ip": ip, "dns_ptr": address.reverse()}]),
            HetznerAddress::V6(_) => json!([]),
        };
        json!({
            "id": address.base.id,
            "name": address.base.name,
            "type": if matches!(address.number, HetznerAddress::V4(_)) { "ipv4" } else { "ipv6" },
            "ip": address.number.text(),
            "labels": address.base.labels,
            "created": self.account.calendar.timestamp(address.base.made),
            "blocked": false,
            "protection": {"delete": address.base.protected},
            "dns_ptr": reverse,
            "location": address.location.shown(),
            "assignee_id": address.server,
            // `unassigned` exists since 2026-08-01.
            "assignee_type": if address.server.is_some() { "server" } else { "unassigned" },
            "auto_delete": address.auto_delete,
        })
    }
}
