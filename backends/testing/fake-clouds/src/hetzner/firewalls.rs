//! Firewalls: their rules, and the servers to which they apply.

use super::firewall_rules::rules;
use super::labels::{self, HetznerSelector};
use super::refusal::{self, HetznerFields};
use super::store::{FirewallScope, HetznerEffect, HetznerFirewall, HetznerKind, HetznerServer};
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Maximum number of firewalls per server (Hetzner docs, "Firewalls: limits").
const FIREWALLS: usize = 5;

impl FirewallScope {
    fn is_on(&self, server: &HetznerServer) -> bool {
        match self {
            Self::Server(id) => *id == server.base.id,
            Self::Selector(text) => {
                let selector = HetznerSelector::parse(text).expect("it was parsed when it was set");
                selector.matches(&server.base.labels)
            }
        }
    }
}

impl FakeHetzner {
    fn firewall(&self, id: u64) -> VendorResult<&HetznerFirewall> {
        let found = self.store.firewalls.get(&id);
        found.ok_or_else(|| refusal::not_found("firewall", id))
    }

    fn firewall_mut(&mut self, id: u64) -> &mut HetznerFirewall {
        let found = self.store.firewalls.get_mut(&id);
        found.expect("it was found before")
    }

    pub(super) fn create_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let fields = HetznerFields::read(&context.request.body)?;
        let name = fields.name(128)?;
        let rules = rules(&fields)?;
        let applied = self.resources(&fields, "apply_to", 422)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        for (at, one) in applied.iter().enumerate() {
            if applied[..at].contains(one) {
                let why = "the server was added more than once";
                return Err(VendorRefusal::coded(422, "server_already_added", why));
            }
            self.check_firewall_limit(one)?;
        }
        self.unused(HetznerKind::Firewall, &name, None)?;
        let base = self.base(context, "firewall", name, labels);
        let id = base.id;
        let firewall = HetznerFirewall {
            base,
            rules,
            applied: Vec::new(),
            pending: Vec::new(),
        };
        self.store.firewalls.insert(id, firewall);
        let on = [("firewall", id)];
        let mut actions =
            vec![self.begin_short(context, "set_firewall_rules", &on, HetznerEffect::Nothing)];
        actions.extend(self.apply(context, id, applied));
        let actions = actions.into_iter();
        let actions = actions.map(|action| self.show_action(context.now, action));
        let body = json!({
            "actions": actions.collect::<Vec<_>>(),
            "firewall": self.show_firewall(self.firewall(id)?),
        });
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn delete_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let firewall = self.firewall(id)?;
        if !firewall.applied.is_empty() {
            let why = format!("firewall with ID '{id}' is still in use");
            return Err(VendorRefusal::coded(422, "resource_in_use", why));
        }
        self.delete_object(context, HetznerKind::Firewall, id)
    }

    pub(super) fn act_on_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        command: &str,
    ) -> VendorResult<VendorResponse> {
        self.firewall(id)?;
        let fields = HetznerFields::read(&context.request.body)?;
        let actions = match command {
            "set_rules" => {
                fields.given_list("rules")?;
                self.firewall_mut(id).rules = rules(&fields)?;
                let on = [("firewall", id)];
                vec![self.begin_short(context, "set_firewall_rules", &on, HetznerEffect::Nothing)]
            }
            "apply_to_resources" => {
                fields.given_list("apply_to")?;
                let wanted = self.resources(&fields, "apply_to", 404)?;
                for one in &wanted {
                    if self.firewall(id)?.applied.contains(one) {
                        let why = "the firewall is already applied";
                        return Err(VendorRefusal::coded(422, "firewall_already_applied", why));
                    }
                    self.check_firewall_limit(one)?;
                }
                self.apply(context, id, wanted)
            }
            "remove_from_resources" => {
                fields.given_list("remove_from")?;
                let unwanted = self.resources(&fields, "remove_from", 404)?;
                self.withdraw(context, id, &unwanted)?
            }
            _ => return Err(refusal::no_such_method()),
        };
        let actions = actions.into_iter();
        let actions = actions.map(|action| self.show_action(context.now, action));
        let body = json!({"actions": actions.collect::<Vec<_>>()});
        Ok(VendorResponse::new(201, body))
    }

    /// Reads the resources to which a firewall is applied, or from which it is removed.
    fn resources(
        &self,
        fields: &HetznerFields,
        name: &str,
        missing: u16,
    ) -> VendorResult<Vec<FirewallScope>> {
        let each = fields.objects(name)?.into_iter().map(|one| {
            let within = |name: &str| match one.object(name)? {
                Some(object) => Ok(object),
                None => one.wrong(name, "is missing"),
            };
            match one.text("type")? {
                "server" => {
                    let id = within("server")?.number("id")?;
                    if self.store.servers.contains_key(&id) {
                        return Ok(FirewallScope::Server(id));
                    }
                    let why = format!("server with ID '{id}' not found");
                    Err(VendorRefusal::coded(
                        missing,
                        "firewall_resource_not_found",
                        why,
                    ))
                }
                "label_selector" => {
                    let text = within("label_selector")?.text("selector")?.to_owned();
                    HetznerSelector::parse(&text)?;
                    Ok(FirewallScope::Selector(text))
                }
                _ => one.wrong("type", "must be server or label_selector"),
            }
        });
        each.collect()
    }

    /// Refuses one more firewall than a server can have.
    fn check_firewall_limit(&self, on: &FirewallScope) -> VendorResult<()> {
        let FirewallScope::Server(id) = on else {
            return Ok(());
        };
        let server = &self.store.servers[id];
        if server.ipv4.is_none() && server.ipv6.is_none() {
            let why = "the server has no public interface";
            return Err(VendorRefusal::coded(422, "private_net_only_server", why));
        }
        if self.filters_of(server).len() >= FIREWALLS {
            return Err(refusal::too_many("firewalls_per_server"));
        }
        Ok(())
    }

    fn apply(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        wanted: Vec<FirewallScope>,
    ) -> Vec<u64> {
        let mut actions = Vec::new();
        for one in wanted {
            let FirewallScope::Server(server) = one else {
                self.firewall_mut(id).applied.push(one);
                continue;
            };
            let firewall = self.firewall_mut(id);
            firewall.applied.push(one);
            firewall.pending.push(server);
            let on = [("server", server), ("firewall", id)];
            let effect = HetznerEffect::Filtered {
                server,
                firewall: id,
            };
            actions.push(self.begin_short(context, "apply_firewall", &on, effect));
        }
        actions
    }

    fn withdraw(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        unwanted: &[FirewallScope],
    ) -> VendorResult<Vec<u64>> {
        for one in unwanted {
            let firewall = self.firewall(id)?;
            if firewall.applied.contains(one) {
                continue;
            }
            let by_selector = match one {
                FirewallScope::Server(server) => {
                    let server = &self.store.servers[server];
                    firewall.applied.iter().any(|other| other.is_on(server))
                }
                FirewallScope::Selector(_) => false,
            };
            return Err(if by_selector {
                VendorRefusal::coded(
                    422,
                    "firewall_managed_by_label_selector",
                    "the firewall is applied by a label selector",
                )
            } else {
                VendorRefusal::coded(
                    404,
                    "firewall_resource_not_found",
                    "the firewall is not applied to this resource",
                )
            });
        }
        let mut actions = Vec::new();
        for one in unwanted {
            let firewall = self.firewall_mut(id);
            firewall.applied.retain(|other| other != one);
            if let FirewallScope::Server(server) = *one {
                firewall.pending.retain(|pending| *pending != server);
                let on = [("server", server), ("firewall", id)];
                let effect = HetznerEffect::Filtered {
                    server,
                    firewall: id,
                };
                actions.push(self.begin_short(context, "remove_firewall", &on, effect));
            }
        }
        Ok(actions)
    }

    /// The firewalls of a server, as its answer shows them.
    pub(super) fn filters_of(&self, server: &HetznerServer) -> Vec<Value> {
        let all = self.store.firewalls.values();
        let on = all.filter(|it| it.applied.iter().any(|applied| applied.is_on(server)));
        let shown = on.map(|it| {
            let pending = it.pending.contains(&server.base.id);
            let status = if pending { "pending" } else { "applied" };
            json!({"id": it.base.id, "status": status})
        });
        shown.collect()
    }

    pub(super) fn show_firewall(&self, firewall: &HetznerFirewall) -> Value {
        let applied = firewall.applied.iter().map(|one| match one {
            FirewallScope::Server(id) => json!({"type": "server", "server": {"id": id}}),
            FirewallScope::Selector(text) => {
                let servers = self.store.servers.values().filter(|it| one.is_on(it));
                let servers = servers.map(|it| {
                    let id = it.base.id;
                    json!({"type": "server", "server": {"id": id}})
                });
                json!({
                    "type": "label_selector",
                    "label_selector": {"selector": text},
                    "applied_to_resources": servers.collect::<Vec<_>>(),
                })
            }
        });
        json!({
            "id": firewall.base.id,
            "name": firewall.base.name,
            "labels": firewall.base.labels,
            "created": self.account.calendar.timestamp(firewall.base.made),
            "rules": firewall.rules,
            "applied_to": applied.collect::<Vec<_>>(),
        })
    }
}
