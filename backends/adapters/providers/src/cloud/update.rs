//! Updates a resource to its spec. The labels with the fingerprint are written last, so that an
//! interrupted update is recognised as incomplete.

use super::firewall_rule::{FirewallRule, without_closed};
use super::{CloudAdapter, CloudObject, DesiredObject, ObjectFilter, VendorApi, invalid};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::drift::is_stricter_than_spec;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};

impl<V: VendorApi> CloudAdapter<V> {
    pub(super) async fn update(&self, call: &Call) -> CallResult {
        let resource = call.resource.as_ref().expect("an update has a spec");
        let (id, kind) = (&resource.id, resource.spec.kind());
        let _no_role_changes = if kind == Kind::Machine {
            Some(self.machine_labels_lock.read().await)
        } else {
            None
        };
        let Some(mut object) = self.find(kind, id).await? else {
            // Recreate the resource if any of its parts remain.
            let has_leftovers = match resource.spec {
                ResourceSpec::Network { .. } => {
                    !self.extras(ObjectFilter::Id(id)).await?.is_empty()
                }
                ResourceSpec::Firewall { .. } => {
                    self.has_role_firewalls(id).await?
                        || !self.extras(ObjectFilter::Id(id)).await?.is_empty()
                }
                _ => false,
            };
            return if has_leftovers {
                self.create(call).await
            } else {
                Err(not_found(id))
            };
        };
        let has_outdated_tags = self.outdated_tags(kind, &object).is_some();
        if kind == Kind::Machine {
            if !object.has_fingerprint_of(&resource.spec) {
                return Err(invalid(format!(
                    "{id}: a {} cannot be changed in place: remove it from the manifest, apply, \
                     and add it again",
                    V::MACHINES.singular
                )));
            }
        } else if !has_outdated_tags {
            return self.update_in_place(call, resource, &object).await;
        } else if !self.has_only_closed_ports(resource, &object).await? {
            self.update_in_place(call, resource, &object).await?;
            object = self.find(kind, id).await?.ok_or_else(|| not_found(id))?;
        }
        // Tags come last, so a policy that denies them does not block the other changes.
        self.update_tags(kind, id, &object).await?;
        Ok(Reply::Done)
    }

    /// Returns whether a firewall differs from its spec only by ports that somebody has closed. A tag update must not
    /// reopen them, for example by recreating a role's deleted firewall.
    async fn has_only_closed_ports(
        &self,
        resource: &Resource,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let spec = &resource.spec;
        if spec.kind() != Kind::Firewall || !object.has_fingerprint_of(spec) {
            return Ok(false);
        }
        let observed = self.read(Kind::Firewall, &resource.id).await?;
        Ok(matches!(observed, Reply::Exists(it) if is_stricter_than_spec(spec, &it)))
    }

    async fn update_in_place(
        &self,
        call: &Call,
        resource: &Resource,
        object: &CloudObject,
    ) -> CallResult {
        let label_map = self.updated_labels(call, resource, object);
        let desired = DesiredObject {
            resource,
            name: &object.name,
            labels: &label_map,
        };
        let changes = match &resource.spec {
            ResourceSpec::Network { region, cidr } => {
                let range = V::network_cidr(object)?;
                if range != cidr.to_string() {
                    return Err(invalid(format!(
                        "{}: the network's address range ({range}) cannot change to {cidr}: give \
                         the provider its old `networkCidr`, or remove the machines there first",
                        resource.id
                    )));
                }
                V::network_changes(self, object, desired, region, *cidr).await?
            }
            spec => {
                let mut rules = FirewallRule::for_all(spec);
                if object.has_fingerprint_of(spec) {
                    rules = without_closed(rules, &V::rules(object)?);
                }
                let roles_changed = self.put_role_firewalls(call, resource).await?;
                let changes = V::firewall_changes(self, object, desired, &rules).await?;
                if roles_changed && !changes.is_empty() {
                    // Vendors apply role firewalls asynchronously, so close no port until they have taken effect.
                    let id = &resource.id;
                    let message =
                        format!("{id}: waiting for the per-role firewalls to take effect first");
                    return Err(ApiError::new(ErrorClass::Busy, message));
                }
                changes
            }
        };
        for change in &changes {
            self.send_change(change).await?;
        }
        Ok(Reply::Done)
    }
}

fn not_found(id: &ResourceId) -> ApiError {
    ApiError::new(ErrorClass::NotFound, format!("{id} does not exist"))
}
