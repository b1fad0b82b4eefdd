//! Firewalls for machines with one role, beside the firewall of their region.
//!
//! The engine knows only the firewall of a region. Vendors apply a firewall to whole machines, so the
//! ports that only load balancers or only control planes have open are in firewalls of their own. These
//! are created before that of the region and deleted with it. Machines show their roles by labels or
//! tags, so a new machine changes no firewall.

use super::firewall_rule::{FirewallRule, show_rules, without_closed};
use super::region_extras::leftover;
use super::{CloudAdapter, CloudObject, DesiredObject, ObjectFilter, VendorApi};
use quorate_adapter_contract::labels::{self, role_firewall, role_of_firewall};
use quorate_manifest::manifest::Role;
use quorate_model::call::{ApiError, Call, ErrorClass, ProviderResource};
use quorate_model::drift::RULES;
use quorate_model::resource::{FirewallRules, Kind, Resource, ResourceId, ResourceSpec, RolePorts};
use std::collections::BTreeMap;

/// The roles whose machines may have ports of their own.
const ROLES: [Role; 2] = [Role::ControlPlane, Role::LoadBalancer];

impl<V: VendorApi> CloudAdapter<V> {
    /// Brings the firewalls of all roles to the spec of their region's. Whether anything had to change.
    pub(super) async fn put_role_firewalls(
        &self,
        call: &Call,
        whole: &Resource,
    ) -> Result<bool, ApiError> {
        let ResourceSpec::Firewall { region, roles, .. } = &whole.spec else {
            panic!("{} is a firewall", whole.id);
        };
        let mut changed = false;
        if !V::ROLE_FIREWALLS {
            for part in roles {
                let id = role_firewall(&whole.id, part.role);
                changed |= self.put_machines_behind(&id, region, part).await?;
            }
            return Ok(changed);
        }
        for role in ROLES {
            let id = role_firewall(&whole.id, role);
            let existing = self.find(Kind::Firewall, &id).await?;
            let Some(part) = roles.iter().find(|part| part.role == role) else {
                if let Some(object) = existing {
                    self.remove_firewall(&object).await?;
                    changed = true;
                }
                continue;
            };
            let resource = Resource {
                id,
                ..whole.clone()
            };
            changed |= self.put_part(call, &resource, part, existing).await?;
            changed |= self.put_machines_behind(&resource.id, region, part).await?;
        }
        Ok(changed)
    }

    /// Creates or updates the firewall of one role.
    async fn put_part(
        &self,
        call: &Call,
        resource: &Resource,
        part: &RolePorts,
        existing: Option<CloudObject>,
    ) -> Result<bool, ApiError> {
        let rules = FirewallRule::for_role(&part.ports);
        let Some(object) = existing else {
            let label_map = self.new_labels(call, resource);
            let name = labels::object_name(&resource.id);
            let wanted = DesiredObject {
                resource,
                name: &name,
                labels: &label_map,
            };
            let body = V::firewall_body(self, wanted, &rules).await?;
            let made = self.ensure_extra(&V::FIREWALLS, &name, &body).await;
            // It may be so new that the vendor does not list it yet.
            made.map_err(|error| match error.class {
                ErrorClass::Exists => ApiError::new(ErrorClass::Busy, error.detail),
                _ => error,
            })?;
            return Ok(true);
        };
        let all_labels = self.updated_labels(call, resource, &object);
        let wanted = DesiredObject {
            resource,
            name: &object.name,
            labels: &all_labels,
        };
        let rules = if object.is_of(&resource.spec) {
            without_closed(rules, &V::rules(&object)?)
        } else {
            rules
        };
        let changes = V::firewall_changes(self, &object, wanted, &rules).await?;
        for change in &changes {
            self.send_change(change).await?;
        }
        Ok(!changes.is_empty())
    }

    /// Puts machines behind the firewall of their role: those that are older than it, and those whose
    /// pool has got the role. Machines that have lost it are taken from there.
    async fn put_machines_behind(
        &self,
        firewall: &ResourceId,
        region: &str,
        part: &RolePorts,
    ) -> Result<bool, ApiError> {
        let _no_tag_changes = self.machine_labels.write().await;
        let mut changed = false;
        for machine in self.search(&V::MACHINES, ObjectFilter::Ours).await? {
            let labels = machine.ownership.as_ref();
            let labels = labels.expect("it was found by its labels");
            let pool = labels.id.as_str().split('/').nth(1).unwrap_or_default();
            let place = V::machine(&machine)?.region;
            if place.as_deref() != Some(region) {
                continue;
            }
            let member = part.pools.iter().any(|name| name == pool);
            if let Some(change) = V::role_change(self.owner(), &machine, firewall, member)? {
                self.send_change(&change).await?;
                changed = true;
            }
        }
        Ok(changed)
    }

    /// Removes the firewalls of all roles beside that of a region.
    pub(super) async fn remove_role_firewalls(&self, whole: &ResourceId) -> Result<(), ApiError> {
        for role in ROLES.into_iter().filter(|_| V::ROLE_FIREWALLS) {
            let id = role_firewall(whole, role);
            if let Some(object) = self.find(Kind::Firewall, &id).await? {
                self.remove_firewall(&object).await?;
            }
        }
        Ok(())
    }

    /// Whether a region whose own firewall is gone still has one of a role.
    pub(super) async fn has_role_firewalls(&self, whole: &ResourceId) -> Result<bool, ApiError> {
        for role in ROLES.into_iter().filter(|_| V::ROLE_FIREWALLS) {
            let id = role_firewall(whole, role);
            if self.find(Kind::Firewall, &id).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// One resource for each region, with the rules of all its firewalls.
    pub(super) fn by_region(
        &self,
        objects: Vec<CloudObject>,
    ) -> Result<Vec<ProviderResource>, ApiError> {
        let mut regions = BTreeMap::<ResourceId, (Option<CloudObject>, FirewallRules)>::new();
        for object in objects {
            let labels = object.ownership.as_ref();
            let id = &labels.expect("it was found by its labels").id;
            let part = role_of_firewall(id);
            let role = part.as_ref().map(|(_, role)| *role);
            let id = part.map_or_else(|| id.clone(), |(whole, _)| whole);
            let (whole, rules) = regions.entry(id).or_default();
            show_rules(rules, role, &V::rules(&object)?);
            for (role, role_rules) in V::role_rules(&object)? {
                show_rules(rules, Some(role), &role_rules);
            }
            if role.is_none() {
                *whole = Some(object);
            }
        }
        let mut all = Vec::new();
        for (id, (whole, rules)) in regions {
            let mut shown = match whole {
                Some(object) => self.to_resource(Kind::Firewall, &object)?,
                None => leftover(&id, Kind::Firewall, String::new()),
            };
            shown.fields.insert(RULES.to_owned(), rules.to_text());
            all.push(shown);
        }
        Ok(all)
    }
}
