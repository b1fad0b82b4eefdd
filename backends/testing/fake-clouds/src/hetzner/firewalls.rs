//! Firewalls: their rules, and the servers to which they apply.

use super::firewall_rules::parse_rules;
use super::labels::{self, HetznerSelector};
use super::refusal::{self, HetznerFields};
use super::store::{FirewallScope, HetznerEffect, HetznerFirewall, HetznerKind, HetznerServer};
use super::{FakeHetzner, VendorContext};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Maximum number of firewalls per server (Hetzner docs, "Firewalls: limits").
const MAX_FIREWALLS: usize = 5;

impl FirewallScope {
    fn includes(&self, server: &HetznerServer) -> bool {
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
        let rules = parse_rules(&fields)?;
        let applied = self.parse_scopes(&fields, "apply_to", 422)?;
        let labels = labels::read(&fields)?.unwrap_or_default();
        for (index, scope) in applied.iter().enumerate() {
            if applied[..index].contains(scope) {
                let why = "the server was added more than once";
                return Err(VendorRefusal::coded(422, "server_already_added", why));
            }
            self.check_firewall_limit(scope)?;
        }
        self.check_name_unused(HetznerKind::Firewall, &name, None)?;
        let base = self.new_object(context, "firewall", name, labels);
        let id = base.id;
        let firewall = HetznerFirewall {
            base,
            rules,
            scopes: Vec::new(),
            pending: Vec::new(),
        };
        self.store.firewalls.insert(id, firewall);
        let subjects = [("firewall", id)];
        let mut actions = vec![self.start_short_action(
            context,
            "set_firewall_rules",
            &subjects,
            HetznerEffect::Nothing,
        )];
        actions.extend(self.apply_to_scopes(context, id, applied));
        let actions = actions.into_iter();
        let actions = actions.map(|action| self.action_json(context.now, action));
        let body = json!({
            "actions": actions.collect::<Vec<_>>(),
            "firewall": self.firewall_json(self.firewall(id)?),
        });
        Ok(VendorResponse::new(201, body))
    }

    pub(super) fn delete_firewall(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let firewall = self.firewall(id)?;
        if !firewall.scopes.is_empty() {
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
                fields.required_list("rules")?;
                self.firewall_mut(id).rules = parse_rules(&fields)?;
                let subjects = [("firewall", id)];
                vec![self.start_short_action(
                    context,
                    "set_firewall_rules",
                    &subjects,
                    HetznerEffect::Nothing,
                )]
            }
            "apply_to_resources" => {
                fields.required_list("apply_to")?;
                let added = self.parse_scopes(&fields, "apply_to", 404)?;
                for scope in &added {
                    if self.firewall(id)?.scopes.contains(scope) {
                        let why = "the firewall is already applied";
                        return Err(VendorRefusal::coded(422, "firewall_already_applied", why));
                    }
                    self.check_firewall_limit(scope)?;
                }
                self.apply_to_scopes(context, id, added)
            }
            "remove_from_resources" => {
                fields.required_list("remove_from")?;
                let removed = self.parse_scopes(&fields, "remove_from", 404)?;
                self.remove_from_scopes(context, id, &removed)?
            }
            _ => return Err(refusal::method_not_allowed()),
        };
        let actions = actions.into_iter();
        let actions = actions.map(|action| self.action_json(context.now, action));
        let body = json!({"actions": actions.collect::<Vec<_>>()});
        Ok(VendorResponse::new(201, body))
    }

    /// Parses the resources to which a firewall is applied, or from which it is removed.
    fn parse_scopes(
        &self,
        fields: &HetznerFields,
        name: &str,
        not_found_status: u16,
    ) -> VendorResult<Vec<FirewallScope>> {
        let scopes = fields.objects(name)?.into_iter().map(|scope| {
            let nested = |name: &str| match scope.object(name)? {
                Some(object) => Ok(object),
                None => scope.reject(name, "is missing"),
            };
            match scope.text("type")? {
                "server" => {
                    let id = nested("server")?.number("id")?;
                    if self.store.servers.contains_key(&id) {
                        return Ok(FirewallScope::Server(id));
                    }
                    let why = format!("server with ID '{id}' not found");
                    Err(VendorRefusal::coded(
                        not_found_status,
                        "firewall_resource_not_found",
                        why,
                    ))
                }
                "label_selector" => {
                    let text = nested("label_selector")?.text("selector")?.to_owned();
                    HetznerSelector::parse(&text)?;
                    Ok(FirewallScope::Selector(text))
                }
                _ => scope.reject("type", "must be server or label_selector"),
            }
        });
        scopes.collect()
    }

    /// Refuses another firewall for a server that has no public interface or has reached the limit.
    fn check_firewall_limit(&self, scope: &FirewallScope) -> VendorResult<()> {
        let FirewallScope::Server(id) = scope else {
            return Ok(());
        };
        let server = &self.store.servers[id];
        if server.ipv4.is_none() && server.ipv6.is_none() {
            let why = "the server has no public interface";
            return Err(VendorRefusal::coded(422, "private_net_only_server", why));
        }
        if self.firewalls_of(server).len() >= MAX_FIREWALLS {
            return Err(refusal::limit_exceeded("firewalls_per_server"));
        }
        Ok(())
    }

    fn apply_to_scopes(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        added: Vec<FirewallScope>,
    ) -> Vec<u64> {
        let mut actions = Vec::new();
        for scope in added {
            let FirewallScope::Server(server) = scope else {
                self.firewall_mut(id).scopes.push(scope);
                continue;
            };
            let firewall = self.firewall_mut(id);
            firewall.scopes.push(scope);
            firewall.pending.push(server);
            let subjects = [("server", server), ("firewall", id)];
            let effect = HetznerEffect::FirewallChanged {
                server,
                firewall: id,
            };
            actions.push(self.start_short_action(context, "apply_firewall", &subjects, effect));
        }
        actions
    }

    fn remove_from_scopes(
        &mut self,
        context: &mut VendorContext<'_>,
        id: u64,
        removed: &[FirewallScope],
    ) -> VendorResult<Vec<u64>> {
        for scope in removed {
            let firewall = self.firewall(id)?;
            if firewall.scopes.contains(scope) {
                continue;
            }
            let by_selector = match scope {
                FirewallScope::Server(server) => {
                    let server = &self.store.servers[server];
                    firewall.scopes.iter().any(|other| other.includes(server))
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
        for scope in removed {
            let firewall = self.firewall_mut(id);
            firewall.scopes.retain(|other| other != scope);
            if let FirewallScope::Server(server) = *scope {
                firewall.pending.retain(|pending| *pending != server);
                let subjects = [("server", server), ("firewall", id)];
                let effect = HetznerEffect::FirewallChanged {
                    server,
                    firewall: id,
                };
                actions.push(self.start_short_action(
                    context,
                    "remove_firewall",
                    &subjects,
                    effect,
                ));
            }
        }
        Ok(actions)
    }

    /// Returns the firewalls of a server, as responses show them.
    pub(super) fn firewalls_of(&self, server: &HetznerServer) -> Vec<Value> {
        let all = self.store.firewalls.values();
        let applying = all.filter(|it| it.scopes.iter().any(|applied| applied.includes(server)));
        let entries = applying.map(|it| {
            let pending = it.pending.contains(&server.base.id);
            let status = if pending { "pending" } else { "applied" };
            json!({"id": it.base.id, "status": status})
        });
        entries.collect()
    }

    pub(super) fn firewall_json(&self, firewall: &HetznerFirewall) -> Value {
        let applied = firewall.scopes.iter().map(|scope| match scope {
            FirewallScope::Server(id) => json!({"type": "server", "server": {"id": id}}),
            FirewallScope::Selector(text) => {
                let servers = self.store.servers.values().filter(|it| scope.includes(it));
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
            "created": self.account.calendar.timestamp(firewall.base.created_at),
            "rules": firewall.rules,
            "applied_to": applied.collect::<Vec<_>>(),
        })
    }
}
