//! Firewalls for the machines with one role, in addition to their region's firewall.
//!
//! The engine knows only the region's firewall. Vendors apply a firewall to whole machines, so ports that are open only
//! on load balancers or only on control plane nodes need separate firewalls. These are created before the region's
//! firewall, and deleted with it. Machines declare their roles in labels or tags, so a new machine changes no firewall.

use super::firewall_rule::{FirewallRule, add_observed_rules, without_closed};
use super::{CloudAdapter, CloudObject, DesiredObject, ObjectFilter, VendorApi};
use quorate_adapter_contract::labels::{self, role_firewall, role_of_firewall};
use quorate_adapter_contract::observed::leftover;
use quorate_manifest::manifest::Role;
use quorate_model::call::{ApiError, Call, ErrorClass, ProviderResource};
use quorate_model::drift::RULES;
use quorate_model::resource::{FirewallRules, Kind, Resource, ResourceId, ResourceSpec, RolePorts};
use std::collections::BTreeMap;

/// The roles that can have their own ports.
const ROLES: [Role; 2] = [Role::ControlPlane, Role::LoadBalancer];

impl<V: VendorApi> CloudAdapter<V> {
    /// Reconciles the firewalls of all roles with the spec of the region's firewall. Returns whether anything changed.
    pub(super) async fn put_role_firewalls(
        &self,
        call: &Call,
        region_firewall: &Resource,
    ) -> Result<bool, ApiError> {
        let ResourceSpec::Firewall { region, roles, .. } = &region_firewall.spec else {
            panic!("{} is a firewall", region_firewall.id);
        };
        let mut changed = false;
        if !V::ROLE_FIREWALLS {
            for role_ports in roles {
                let id = role_firewall(&region_firewall.id, role_ports.role);
                changed |= self.sync_role_members(&id, region, role_ports).await?;
            }
            return Ok(changed);
        }
        for role in ROLES {
            let id = role_firewall(&region_firewall.id, role);
            let existing = self.find(Kind::Firewall, &id).await?;
            let Some(role_ports) = roles.iter().find(|role_ports| role_ports.role == role) else {
                if let Some(object) = existing {
                    self.remove_firewall(&object).await?;
                    changed = true;
                }
                continue;
            };
            let resource = Resource {
                id,
                ..region_firewall.clone()
            };
            changed |= self
                .put_role_firewall(call, &resource, role_ports, existing)
                .await?;
            changed |= self
                .sync_role_members(&resource.id, region, role_ports)
                .await?;
        }
        Ok(changed)
    }

    /// Creates or updates the firewall of one role. Returns whether anything changed.
    async fn put_role_firewall(
        &self,
        call: &Call,
        resource: &Resource,
        role_ports: &RolePorts,
        existing: Option<CloudObject>,
    ) -> Result<bool, ApiError> {
        let rules = FirewallRule::for_role(&role_ports.ports);
        let Some(object) = existing else {
            let label_map = self.new_labels(call, resource);
            let name = labels::object_name(&resource.id);
            let desired = DesiredObject {
                resource,
                name: &name,
                labels: &label_map,
            };
            let body = V::firewall_body(self, desired, &rules).await?;
            let result = self.ensure_extra(&V::FIREWALLS, &name, &body).await;
            // The firewall may be too new for the vendor to list it.
            result.map_err(|error| match error.class {
                ErrorClass::Exists => ApiError::new(ErrorClass::Busy, error.detail),
                _ => error,
            })?;
            return Ok(true);
        };
        let all_labels = self.updated_labels(call, resource, &object);
        let desired = DesiredObject {
            resource,
            name: &object.name,
            labels: &all_labels,
        };
        let rules = if object.has_fingerprint_of(&resource.spec) {
            without_closed(rules, &V::rules(&object)?)
        } else {
            rules
        };
        let changes = V::firewall_changes(self, &object, desired, &rules).await?;
        for change in &changes {
            self.send_change(change).await?;
        }
        Ok(!changes.is_empty())
    }

    /// Attaches a role's firewall to the role's machines that are missing it, and detaches it from machines that have
    /// lost the role. Returns whether anything changed.
    async fn sync_role_members(
        &self,
        firewall: &ResourceId,
        region: &str,
        role_ports: &RolePorts,
    ) -> Result<bool, ApiError> {
        let _no_tag_changes = self.machine_labels_lock.write().await;
        let mut changed = false;
        for machine in self.search(&V::MACHINES, ObjectFilter::Ours).await? {
            let labels = machine.ownership.as_ref();
            let labels = labels.expect("it was found by its labels");
            let pool = labels.id.as_str().split('/').nth(1).unwrap_or_default();
            let machine_region = V::machine(&machine)?.region;
            if machine_region.as_deref() != Some(region) {
                continue;
            }
            let is_member = role_ports.pools.iter().any(|name| name == pool);
            if let Some(change) = V::role_change(self.owner(), &machine, firewall, is_member)? {
                self.send_change(&change).await?;
                changed = true;
            }
        }
        Ok(changed)
    }

    /// Removes all role firewalls that belong to a region's firewall.
    pub(super) async fn remove_role_firewalls(
        &self,
        region_firewall: &ResourceId,
    ) -> Result<(), ApiError> {
        for role in ROLES.into_iter().filter(|_| V::ROLE_FIREWALLS) {
            let id = role_firewall(region_firewall, role);
            if let Some(object) = self.find(Kind::Firewall, &id).await? {
                self.remove_firewall(&object).await?;
            }
        }
        Ok(())
    }

    /// Returns whether a region whose own firewall is gone still has a role firewall.
    pub(super) async fn has_role_firewalls(
        &self,
        region_firewall: &ResourceId,
    ) -> Result<bool, ApiError> {
        for role in ROLES.into_iter().filter(|_| V::ROLE_FIREWALLS) {
            let id = role_firewall(region_firewall, role);
            if self.find(Kind::Firewall, &id).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns one resource for each region, with the rules of all its firewalls.
    pub(super) fn merge_by_region(
        &self,
        objects: Vec<CloudObject>,
    ) -> Result<Vec<ProviderResource>, ApiError> {
        let mut regions = BTreeMap::<ResourceId, (Option<CloudObject>, FirewallRules)>::new();
        for object in objects {
            let labels = object.ownership.as_ref();
            let id = &labels.expect("it was found by its labels").id;
            let parent_and_role = role_of_firewall(id);
            let role = parent_and_role.as_ref().map(|(_, role)| *role);
            let id = parent_and_role.map_or_else(|| id.clone(), |(parent, _)| parent);
            let (parent, rules) = regions.entry(id).or_default();
            add_observed_rules(rules, role, &V::rules(&object)?);
            for (role, role_rules) in V::role_rules(&object)? {
                add_observed_rules(rules, Some(role), &role_rules);
            }
            if role.is_none() {
                *parent = Some(object);
            }
        }
        let mut resources = Vec::new();
        for (id, (parent, rules)) in regions {
            let mut observed = match parent {
                Some(object) => self.to_resource(Kind::Firewall, &object)?,
                None => leftover(&id, Kind::Firewall, String::new()),
            };
            observed.fields.insert(RULES.to_owned(), rules.to_text());
            resources.push(observed);
        }
        Ok(resources)
    }
}
