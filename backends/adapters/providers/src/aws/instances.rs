//! Creates instances, and finds the original instance when a creation is repeated.

use super::dialect::not_found_as_busy;
use super::existing_subnets::{check_same_vpc, subnet_for};
use super::launch::{self, PRIVATE_TAG};
use super::listing::{CommonFields, Reservation, created_object, normalize};
use super::machine_types::zones_offering;
use super::query::Parameters;
use super::{AwsApi, PLACEMENT_GROUPS};
use crate::cloud::{
    ApiCollection, CloudAdapter, CloudObject, LabelMap, MachineOrder, MachineView, VendorApi,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::random::hash_name;
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::{FieldError, typed};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// A creation fails after this many of its instances have terminated immediately.
const LAUNCH_ATTEMPTS_MAX: u32 = 8;

/// AWS runs at most seven instances of a spread group in one zone.
const PLACEMENT_GROUP_SIZE: u32 = 7;

/// Returns the prefix of a creation's client tokens. Requests with the same token create only one instance.
fn client_token_prefix(label_map: &LabelMap) -> String {
    let id = hash_name(&format!(
        "{}/{}",
        label_map[labels::PROVIDER],
        label_map[labels::ID]
    ));
    format!(
        "{}{id:016x}{}",
        label_map[labels::UID],
        label_map[labels::KEY]
    )
}

/// Returns the name of a machine's spread placement group, which depends on its pool and its number. The name ends with
/// the region, like the names of all regional objects.
pub(super) fn group_name(machine: &ResourceId, region: &str) -> String {
    let (pool, number) = pool_and_number(machine);
    let group = number.saturating_sub(1) / PLACEMENT_GROUP_SIZE + 1;
    let pool = labels::object_name(&ResourceId::new(pool));
    format!("{pool}-spread{group}-{region}")
}

/// Returns the id of a machine's pool.
pub(super) fn pool_of(machine: &ResourceId) -> &str {
    pool_and_number(machine).0
}

/// Returns the parameters that create a placement group.
pub(super) fn spread_parameters(name: &str, labels: &LabelMap) -> Parameters {
    Parameters::default()
        .with("GroupName", name)
        .with("Strategy", "spread")
        .tagged("placement-group", name, labels)
}

fn pool_and_number(machine: &ResourceId) -> (&str, u32) {
    let path = machine.as_str();
    let (pool, number) = path.rsplit_once('/').unwrap_or((path, "1"));
    (pool, number.parse().unwrap_or(1))
}

/// The instance fields that Quorate uses. An instance that is not running has no addresses.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Instance {
    pub(super) instance_state: InstanceState,
    instance_type: Option<String>,
    ip_address: Option<Ipv4Addr>,
    private_ip_address: Option<Ipv4Addr>,
    /// Added by the listing.
    pub(super) region: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct InstanceState {
    pub(super) name: String,
}

/// Converts an instance. Omits the image, because an image name resolves to a newer image after each image release.
pub(super) fn view(instance: &CloudObject) -> Result<MachineView, FieldError> {
    let is_private = instance.all_labels.contains_key(PRIVATE_TAG);
    let instance: Instance = instance.read()?;
    let (public, status) = (instance.ip_address, instance.instance_state.name.as_str());
    Ok(MachineView {
        // Hibernation can only be enabled at launch, and Quorate does not enable it.
        powered_off: status == "stopped",
        state: match status {
            "running" if public.is_some() || is_private => MachineState::Running,
            "stopping" | "stopped" => MachineState::Stopped,
            "shutting-down" | "terminated" => MachineState::Error,
            _ => MachineState::Building,
        },
        deleting: status == "shutting-down",
        public,
        private: instance.private_ip_address,
        region: instance.region,
        machine_type: instance.instance_type,
        image: None,
    })
}

/// Returns the parameters of `RunInstances`, and the other values that `run_instance` needs.
pub(super) async fn body(
    cloud: &CloudAdapter<AwsApi>,
    order: &MachineOrder<'_>,
) -> Result<Value, ApiError> {
    let (api, region, machine) = (cloud.vendor(), order.region, &order.machine);
    let Some(image) = api.ready_image(order).await? else {
        let detail = format!(
            "{}: AWS has no image {} in {region}",
            machine.resource.id, order.image
        );
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    };
    api.check_secure_boot(order, &image).await?;
    let vpc = order
        .subnets
        .first()
        .map_or(&order.network.id, |it| &it.network);
    check_same_vpc(region, &order.firewall, Some(vpc.as_str()))?;
    let offering_zones = zones_offering(cloud, region, order.machine_type).await?;
    let subnet = if order.subnets.is_empty() {
        let subnet = api.own_subnet_for(order, &offering_zones).await?;
        subnet.check_public_access()?;
        subnet.subnet_id
    } else {
        let subnet = subnet_for(order, &offering_zones)?;
        if order.has_public_address {
            api.check_reachable(region, subnet).await?;
        }
        subnet.id.clone()
    };
    let group = group_name(&machine.resource.id, region);
    let group_body = json!({"name": group, "region": region, "labels": order.extra_labels});
    cloud
        .ensure_extra(&PLACEMENT_GROUPS, &group, &group_body)
        .await?;
    let groups = api.groups_for(order, vpc).await?;
    let parameters = launch::parameters(order, &image, Some(subnet.as_str()), &groups)?
        .with("UserData", STANDARD.encode(order.user_data.reveal()))
        .with("Placement.GroupName", &group);
    Ok(json!({
        "region": region,
        "machine": machine.labels[labels::ID],
        "token": client_token_prefix(machine.labels),
        "parameters": parameters.to_json(),
    }))
}

impl AwsApi {
    /// Returns the IDs of the existing security groups for the region's firewall and for the machine's roles.
    async fn groups_for(
        &self,
        order: &MachineOrder<'_>,
        vpc: &str,
    ) -> Result<Vec<String>, ApiError> {
        let mut ids = vec![order.firewall.id.clone()];
        let firewalls = order.role_firewalls();
        let names: BTreeSet<String> = firewalls.iter().map(labels::object_name).collect();
        if !names.is_empty() {
            let in_vpc = [("vpc-id".to_owned(), vpc.to_owned())];
            let found = self
                .list_in(order.region, &Self::FIREWALLS, &in_vpc)
                .await?;
            for group in &found {
                let CommonFields { id, name, .. } = typed(group)?;
                ids.extend(names.contains(&name).then_some(id));
            }
        }
        Ok(ids)
    }

    /// Launches an instance idempotently. Each request has a different host key, so AWS rejects a retry with the same
    /// client token. In that case the original instance is looked up. If that instance has already terminated, the next
    /// token creates a new one.
    pub(super) async fn run_instance(&self, body: &Value) -> Result<Value, ApiError> {
        let text = |name: &str| body[name].as_str().unwrap_or_default();
        let region = text("region");
        let mut last_error = None;
        for attempt in 0..LAUNCH_ATTEMPTS_MAX {
            let token = format!("{}{attempt:x}", text("token"));
            let parameters = Parameters::from_json(&body["parameters"]).with("ClientToken", &token);
            let sent = self.clients.change(region, "RunInstances", &parameters);
            let instance = match sent.await {
                Ok(response) => {
                    let created = typed(&response).and_then(|it| instance_of(region, it));
                    let created = created.map_err(FieldError::after_change)?;
                    self.cache.record_created(&Self::MACHINES, &created);
                    Some(created)
                }
                Err(error) if error.class == ErrorClass::Exists => {
                    last_error = Some(error);
                    self.original_instance(region, &token).await?
                }
                Err(error) => return Err(not_found_as_busy(error)),
            };
            if let Some(instance) = instance {
                self.cache.record_launch(text("machine"), region, &instance);
                return Ok(json!({ (Self::MACHINES.singular): instance }));
            }
        }
        Err(last_error.expect("every attempt was refused"))
    }

    /// Returns the instance of an earlier request with this token, or `None` if it has terminated.
    async fn original_instance(
        &self,
        region: &str,
        token: &str,
    ) -> Result<Option<Value>, ApiError> {
        let by_token = Parameters::default().filter("client-token", &[token]);
        let found = self
            .clients
            .describe(region, "DescribeInstances", "reservationSet", &by_token)
            .await?;
        let instance = found.into_iter().next().map(|it| instance_of(region, it));
        match instance.transpose()? {
            Some(instance) if typed::<Instance>(&instance)?.instance_state.name != "terminated" => {
                Ok(Some(instance))
            }
            None if !self.cache.is_overdue(token) => {
                let detail = "AWS has created the instance, and does not list it yet";
                Err(ApiError::new(ErrorClass::Retryable, detail))
            }
            _ => Ok(None),
        }
    }

    /// Returns whether instances still use an object. A VPC is also in use until its firewalls are deleted.
    pub(super) async fn is_in_use(
        &self,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> Result<bool, ApiError> {
        let region = &object.read::<CommonFields>()?.region;
        let filter = [instances_using_filter(collection, object)];
        let machines = self.list_in(region, &Self::MACHINES, &filter).await?;
        if !machines.is_empty() {
            return Ok(true);
        }
        if *collection != Self::NETWORKS {
            return Ok(false);
        }
        let groups = self.list_in(region, &Self::FIREWALLS, &filter).await?;
        // Every VPC has a default security group, which is deleted with the VPC.
        Ok(groups.iter().any(|group| group["groupName"] != "default"))
    }

    pub(super) async fn create_spread_group(&self, body: &Value) -> Result<Value, ApiError> {
        let text = |name: &str| body[name].as_str().unwrap_or_default();
        let (region, name) = (text("region"), text("name"));
        let labels: LabelMap =
            serde_json::from_value(body["labels"].clone()).expect("`body` wrote them");
        let parameters = spread_parameters(name, &labels);
        let response = self
            .clients
            .change(region, "CreatePlacementGroup", &parameters)
            .await?;
        let group = created_object(&PLACEMENT_GROUPS, region, &response, "placementGroup")?;
        let group = super::network::with_tags(group, name, &labels);
        Ok(json!({ (PLACEMENT_GROUPS.singular): normalize(&PLACEMENT_GROUPS, region, group)? }))
    }
}

/// The only instance of a reservation.
fn instance_of(region: &str, reservation: Reservation) -> Result<Value, FieldError> {
    let instance = reservation.instances_set.into_iter().next();
    normalize(
        &AwsApi::MACHINES,
        region,
        instance.ok_or_else(|| FieldError::missing("instancesSet"))?,
    )
}

/// Returns the filter for the instances that use an object.
fn instances_using_filter(collection: &ApiCollection, object: &CloudObject) -> (String, String) {
    let name = match *collection {
        AwsApi::FIREWALLS => "instance.group-id",
        PLACEMENT_GROUPS => "placement-group-name",
        _ => "vpc-id",
    };
    (name.to_owned(), object.id.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_token_is_unique_to_its_call_and_short_enough() {
        let token = |id: &str| {
            let pairs = [
                (labels::UID, "0000000000000001"),
                (labels::PROVIDER, "aws"),
                (labels::ID, id),
                (labels::KEY, "0000000000000002"),
            ];
            client_token_prefix(
                &pairs
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .into(),
            )
        };
        assert!(token("shop_cp_1").len() < 64);
        assert_ne!(token("shop_cp_1"), token("shop_cp_2"));
    }

    #[test]
    fn a_group_has_seven_machines_of_a_pool() {
        let group = |id: &str| group_name(&ResourceId::new(id), "eu-central-1");
        assert_eq!(group("shop/cp/7"), "shop-cp-spread1-eu-central-1");
        assert_eq!(group("shop/cp/8"), "shop-cp-spread2-eu-central-1");
    }
}
