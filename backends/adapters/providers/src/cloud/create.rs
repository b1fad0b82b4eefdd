//! Creates resources idempotently: repeating a call does not create a second resource.
//!
//! Where a repetition could create a duplicate, the resource is looked up first. If a name is taken, the existing
//! resource is read before it is treated as another owner's.

use super::choices::MachineChoice;
use super::{
    ApiCollection, CloudAdapter, CloudObject, DesiredObject, FirewallRule, MachineOrder,
    ObjectFilter, VendorApi, collection_of, has_networks, invalid,
};
use crate::first_boot;
use crate::host_key::HostKey;
use quorate_adapter_contract::Secret;
use quorate_adapter_contract::labels::{self, FIREWALL, HOST_KEY};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_model::resource::{CreationOptions, Kind, OpenPort, ResourceId, ResourceSpec};
use quorate_vendor_http::http::{FieldError, typed_field};
use serde_json::Value;

impl<V: VendorApi> CloudAdapter<V> {
    pub(super) async fn create(&self, call: &Call) -> CallResult {
        let resource = call.resource.as_ref().expect("a creation has a spec");
        let kind = resource.spec.kind();
        // A name may be unique only within a zone.
        let creation = resource.spec.creation();
        let has_zones = creation.is_some_and(|it| !it.zones.is_empty());
        // The vendor may reject a repeated request because its disks are already attached, before it checks the name.
        let has_disks = V::SEPARATE_DISKS && creation.is_some_and(|it| !it.disks_gib.is_empty());
        if (!V::UNIQUE_NAMES || has_zones || has_disks)
            && let Some(response) = self.earlier_result(call, kind).await?
        {
            return Ok(response);
        }
        let name = labels::object_name(&resource.id);
        let label_map = self.new_labels(call, resource);
        let desired = DesiredObject {
            resource,
            name: &name,
            labels: &label_map,
        };
        match &resource.spec {
            ResourceSpec::Network { region, cidr } => {
                let body = V::network_body(self, desired, region, *cidr).await?;
                self.create_once(call, kind, &body).await
            }
            ResourceSpec::Firewall { .. } => {
                let rules = FirewallRule::for_all(&resource.spec);
                let body = V::firewall_body(self, desired, &rules).await?;
                self.put_role_firewalls(call, resource).await?;
                self.create_once(call, kind, &body).await
            }
            ResourceSpec::Machine { .. } => {
                let outcome = self.create_machine(call, desired).await;
                if has_disks && outcome.as_ref().is_err_and(is_final_creation_error) {
                    V::delete_disks(self, call).await?;
                }
                outcome
            }
            other => panic!("a cloud cannot create a {}", other.kind()),
        }
    }

    /// Tries each type and zone in turn, until one is not sold out.
    async fn create_machine(&self, call: &Call, desired: DesiredObject<'_>) -> CallResult {
        let (id, choices) = (&call.target, self.choices(desired.resource));
        let mut index = self.sold_out.count(id).min(choices.len() - 1);
        loop {
            let body = self.machine_body(call, desired, choices[index]).await?;
            let outcome = self.create_once(call, Kind::Machine, &body).await;
            index += 1;
            match outcome {
                Err(error) if error.class == ErrorClass::Capacity && index < choices.len() => {
                    self.sold_out.set(id, index);
                }
                Err(error) if is_missing_key_error(&error) => {
                    let class = ErrorClass::Busy;
                    return Err(ApiError { class, ..error });
                }
                Err(error) if !is_final_creation_error(&error) => return Err(error),
                outcome => {
                    self.sold_out.forget(id);
                    return outcome;
                }
            }
        }
    }

    /// Returns the result of an earlier attempt of this call, if there is one. For APIs that would create a second
    /// resource with the same name.
    async fn earlier_result(&self, call: &Call, kind: Kind) -> Result<Option<Reply>, ApiError> {
        let (collection, name) = (collection_of::<V>(kind), labels::object_name(&call.target));
        let (ours, same_name) = tokio::try_join!(
            self.find(kind, &call.target),
            self.search(&collection, ObjectFilter::Name(&name)),
        )?;
        let Some(object) = ours.or_else(|| same_name.into_iter().next()) else {
            return Ok(None);
        };
        let labels = self
            .our_labels(&object)
            .filter(|labels| labels.id == call.target);
        if labels.is_some_and(|labels| labels.key == call.key) {
            if V::resumes_creation(&object) {
                return Ok(None);
            }
            return Ok(Some(Reply::Exists(self.to_resource(kind, &object)?)));
        }
        let detail = format!(
            "the name {name} is taken by an existing {}",
            collection.singular
        );
        Err(ApiError::new(ErrorClass::Exists, detail))
    }

    /// Creates the resource. If its name is taken by an earlier attempt of the same call, returns that attempt's
    /// result.
    async fn create_once(&self, call: &Call, kind: Kind, body: &Value) -> CallResult {
        let collection = collection_of::<V>(kind);
        let response = match V::create_object(self, &collection, body).await {
            Ok(response) => response,
            Err(error) if error.class == ErrorClass::Exists => {
                let found = self.find(kind, &call.target).await?;
                let ours = found.filter(|object| {
                    let labels = object.ownership.as_ref();
                    labels.is_some_and(|labels| labels.key == call.key)
                });
                return match ours {
                    Some(object) => Ok(Reply::Exists(self.to_resource(kind, &object)?)),
                    None => Err(error),
                };
            }
            Err(error) => return Err(error),
        };
        self.check_actions(&response)?;
        // The resource now exists. If the response is unreadable, the outcome is unknown until it is read again.
        let object = created_object::<V>(&collection, &response)?;
        if self.our_labels(&object).is_none() {
            return Err(FieldError::missing("labels")
                .within(&object.name)
                .after_change());
        }
        let observed = self.to_resource(kind, &object);
        observed
            .map(Reply::Exists)
            .map_err(FieldError::after_change)
    }

    async fn machine_body(
        &self,
        call: &Call,
        desired: DesiredObject<'_>,
        MachineChoice { machine_type, zone }: MachineChoice<'_>,
    ) -> Result<Value, ApiError> {
        let resource = desired.resource;
        let ResourceSpec::Machine {
            region,
            spot,
            roles,
            existing,
            creation,
            ..
        } = &resource.spec
        else {
            panic!("{} is a machine", resource.id);
        };
        let no_spot = *spot && !V::SPOT;
        if no_spot || existing.is_some() {
            let what = if no_spot {
                "spot machines"
            } else {
                "existing machines"
            };
            let (id, vendor) = (&resource.id, V::DIALECT.vendor);
            return Err(invalid(format!("{id}: {vendor} has no {what}")));
        }
        let (network, firewall) = self.network_and_firewall(&resource.id, region).await?;
        let extra_labels = self.extra_ownership(region, call.key).to_map();
        let extra_labels = self.with_tags(&V::MACHINES, extra_labels);
        let host_key = HostKey::generate();
        let mut label_map = desired.labels.clone();
        label_map.insert(HOST_KEY.to_owned(), host_key.label());
        if let Some(firewall) = &firewall.ownership {
            label_map.insert(FIREWALL.to_owned(), labels::object_name(&firewall.id));
        }
        for role in roles {
            label_map.insert(labels::role_label(*role).to_owned(), "yes".to_owned());
        }
        let machine = DesiredObject {
            labels: &label_map,
            ..desired
        };
        let order = MachineOrder {
            zone,
            machine_type,
            network,
            subnets: self.subnets_for(region, !creation.private).await?,
            firewall,
            keys: self.ensure_ssh_keys(&extra_labels).await?,
            extra_labels,
            user_data: self.first_boot(&host_key, creation),
            ..MachineOrder::from_spec(self.provider(), machine)
        };
        V::machine_body(self, &order).await
    }

    fn first_boot(&self, host_key: &HostKey, creation: &CreationOptions) -> Secret {
        let (user, keys) = (&self.instance.ssh_user, &self.instance.ssh_keys);
        let commands = first_boot::commands(V::BOOT_SCRIPT, creation.longhorn_bytes());
        if has_networks::<V>() {
            return first_boot::user_data(user, keys, host_key, &commands);
        }
        let ssh = creation.ssh.clone().unwrap_or_else(OpenPort::ssh);
        first_boot::script(user, keys, host_key, &ssh, &commands)
    }

    /// Finds the network and the firewall for a new machine.
    async fn network_and_firewall(
        &self,
        machine: &ResourceId,
        region: &str,
    ) -> Result<(CloudObject, CloudObject), ApiError> {
        if !has_networks::<V>() {
            return Ok(Default::default());
        }
        let network = labels::network_id(self.owner(), region);
        let firewall = labels::firewall_id(self.owner(), region);
        let (network, firewall) = tokio::try_join!(
            self.find(Kind::Network, &network),
            self.find(Kind::Firewall, &firewall),
        )?;
        let uses_existing = self.provider().uses_existing_subnets(region);
        let network = if uses_existing {
            Some(CloudObject::default())
        } else {
            network
        };
        match network.zip(firewall) {
            Some(both) => Ok(both),
            None => Err(self.missing_network_error(machine).await?),
        }
    }

    /// Explains why a machine cannot be created without its network and firewall. If they are missing because another
    /// owner uses the same names, the machine's own name is taken too.
    async fn missing_network_error(&self, id: &ResourceId) -> Result<ApiError, ApiError> {
        let name = labels::object_name(id);
        let taken = self.search(&V::MACHINES, ObjectFilter::Name(&name)).await?;
        if taken
            .iter()
            .any(|machine| self.our_labels(machine).is_none())
        {
            let noun = V::MACHINES.singular;
            let detail =
                format!("the name {name} is taken by a {noun} that this cluster did not create");
            return Ok(ApiError::new(ErrorClass::Exists, detail));
        }
        let detail = format!("{id}: its network or firewall was deleted: run again");
        Ok(ApiError::new(ErrorClass::NotFound, detail))
    }
}

/// Returns the new object in the response to its creation.
pub(super) fn created_object<V: VendorApi>(
    collection: &ApiCollection,
    response: &Value,
) -> Result<CloudObject, ApiError> {
    let object = typed_field(response, collection.singular).and_then(CloudObject::parse::<V>);
    object.map_err(|error| {
        error
            .within(&format!("POST {}", collection.path))
            .after_change()
    })
}

/// Returns whether a creation's error may be persistent. If so, the creation must leave nothing behind: an address, for
/// example, would cost money although its machine is never created.
#[must_use]
pub fn is_final_creation_error(error: &ApiError) -> bool {
    use ErrorClass::{Capacity, Invalid, Policy, Quota};
    matches!(error.class, Capacity | Invalid | Policy | Quota)
}

/// Returns whether a creation was rejected because of an SSH key. A key may be deleted, with its region's network,
/// between lookup and use. The next attempt recreates the key.
fn is_missing_key_error(error: &ApiError) -> bool {
    let refused = matches!(error.class, ErrorClass::Invalid | ErrorClass::NotFound);
    refused
        && ["ssh_key", "SSH key", "ssh key"]
            .iter()
            .any(|word| error.detail.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_ssh_keys_are_missing_key_errors() {
        let error = |class, detail: &str| is_missing_key_error(&ApiError::new(class, detail));
        assert!(error(ErrorClass::NotFound, "SSH key not found"));
        assert!(error(
            ErrorClass::Invalid,
            "invalid input in field 'ssh_keys'"
        ));
        assert!(!error(
            ErrorClass::Invalid,
            "invalid input in field 'image'"
        ));
        assert!(!error(ErrorClass::Quota, "too many of ssh_keys"));
    }
}
