//! Instances. Each client token creates only one instance, and a terminated instance is listed for another hour.

use super::FakeAws;
use super::catalog::{self, is_offered, is_type};
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::policies::has_usable_keys;
use super::store::{Ec2Object, GROUP, INSTANCE, PLACEMENT_GROUP, SUBNET};
use super::tags::add_parts;
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The maximum size of user data before Base64 encoding.
const USER_DATA_BYTES: usize = 16 * 1024;

fn invalid(message: String) -> Ec2Refusal {
    Ec2Refusal::new("InvalidParameterValue", message)
}

impl FakeAws {
    pub(super) fn run_instances(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let token = form.get("ClientToken").unwrap_or_default();
        let token_key = (region.to_owned(), token.to_owned());
        if let Some((first_request, id)) = self.store.tokens.get(&token_key) {
            if *first_request != form.without_action() {
                let message = "Arguments on this idempotent request are inconsistent with \
                    arguments used in previous request(s).";
                return Err(Ec2Refusal::new("IdempotentParameterMismatch", message));
            }
            let found = self.store.objects.get(id);
            let found = found.ok_or_else(|| Ec2Refusal::new("InvalidInstanceID.NotFound", id))?;
            return Ok(reservation(found.to_json()));
        }
        let body = self.new_instance(region, form)?;
        let zone = body["placement"]["availabilityZone"].as_str();
        let zone = zone.unwrap_or_default().to_owned();
        let target = VendorFaultTarget {
            region,
            zone: &zone,
            machine_type: form.get("InstanceType").unwrap_or_default(),
            ..context.target()
        };
        self.check_capacity(context, target)?;
        let tags = form.tags_of("instance");
        let name = tags.get("Name").cloned().unwrap_or_default();
        let listed_at = self.account.register(context, "instance", &name);
        let (duration, succeeds) = self.account.build_time(context, target, "instance", &name);
        let mut instance = Ec2Object::new(INSTANCE, region, listed_at, body);
        instance.set_state("pending");
        instance.tags = tags;
        instance.disks_gib = additional_disks(form);
        let root_size = form.get("BlockDeviceMapping.1.Ebs.VolumeSize");
        instance.system_disk_gib = root_size.and_then(|size| size.parse().ok());
        instance.user_data = form.get("UserData").map(str::to_owned);
        instance.body["launchTime"] = json!(self.account.calendar.timestamp(context.now));
        let failure = launch_failure(form, succeeds);
        let state = if failure.is_some() {
            "terminated"
        } else {
            "running"
        };
        instance.next_state = Some((context.now + duration, state));
        instance.body["stateReason"] = json!(failure);
        let id = self.store.add(instance);
        let instance = self.store.objects.get_mut(&id).expect("it was added");
        add_parts(instance, &id, form);
        if form.get("NetworkInterface.1.AssociatePublicIpAddress") == Some("false") {
            instance.public_ip = None;
        }
        if !token.is_empty() {
            let first_request = (form.without_action(), id.clone());
            self.store.tokens.insert(token_key, first_request);
        }
        Ok(reservation(self.store.objects[&id].to_json()))
    }

    /// Validates a launch request, and returns the fields of the new instance.
    pub(super) fn new_instance(&self, region: &str, form: &Form) -> Ec2Result<Value> {
        if (form.require("MinCount")?, form.require("MaxCount")?) != ("1", "1") {
            return Err(invalid(
                "only one instance at once can be simulated".to_owned(),
            ));
        }
        let image = form.require("ImageId")?;
        if catalog::image(region, image).is_none() {
            let message = format!("The image id '[{image}]' does not exist");
            return Err(Ec2Refusal::new("InvalidAMIID.NotFound", message));
        }
        let machine_type = form.require("InstanceType")?;
        if !is_type(machine_type) {
            return Err(invalid(format!(
                "Invalid value '{machine_type}' for InstanceType."
            )));
        }
        self.check_plan(machine_type)?;
        if form.get("UserData").unwrap_or_default().len() > USER_DATA_BYTES / 3 * 4 {
            return Err(invalid("User data is limited to 16384 bytes".to_owned()));
        }
        let placement = form.get("Placement.GroupName").unwrap_or_default();
        if !placement.is_empty()
            && !self
                .store
                .any(region, PLACEMENT_GROUP, "group-name", placement)
        {
            let message = format!("The Placement Group '{placement}' is unknown.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.Unknown", message));
        }
        // The subnet and the security groups are parameters of either the request or its first network interface.
        let prefix = form.get("SubnetId").map_or("NetworkInterface.1.", |_| "");
        let subnet = form.require(&format!("{prefix}SubnetId"))?;
        let subnet_body = &self.store.get(region, SUBNET, subnet)?.body;
        let zone = subnet_body["availabilityZone"].as_str().unwrap_or_default();
        if !is_offered(machine_type, zone) {
            let message = format!(
                "Your requested instance type ({machine_type}) is not supported in your requested \
                 Availability Zone ({zone})."
            );
            return Err(Ec2Refusal::new("Unsupported", message));
        }
        let mut groups = Vec::new();
        for id in form.list(&format!("{prefix}SecurityGroupId")) {
            let group = &self.store.get(region, GROUP, id)?.body;
            if group["vpcId"] != subnet_body["vpcId"] {
                let message = format!(
                    "Security group {id} and subnet {subnet} belong to \
                    different networks."
                );
                return Err(Ec2Refusal::new("InvalidParameter", message));
            }
            groups.push(json!({"groupId": id, "groupName": group["groupName"]}));
        }
        let market_type = form.get("InstanceMarketOptions.MarketType");
        Ok(json!({
            "imageId": image,
            "instanceType": machine_type,
            "cpuOptions": {"coreCount": catalog::vcpus(machine_type) / 2, "threadsPerCore": 2},
            "clientToken": form.get("ClientToken"),
            "subnetId": subnet,
            "vpcId": subnet_body["vpcId"],
            "privateIpAddress": self.free_address(region, subnet, subnet_body)?,
            "placement": {"availabilityZone": subnet_body["availabilityZone"], "groupName": placement},
            "groupSet": groups,
            "instanceLifecycle": market_type,
        }))
    }

    /// Returns a subnet's first free address. AWS reserves the first four addresses and the last.
    fn free_address(&self, region: &str, subnet: &str, subnet_body: &Value) -> Ec2Result<Ipv4Addr> {
        let in_subnet = self.store.all(region, INSTANCE);
        let in_subnet = in_subnet.filter(|(_, it)| it.body["subnetId"] == subnet);
        let taken = in_subnet.filter_map(|(_, it)| it.body["privateIpAddress"].as_str());
        let taken: BTreeSet<Ipv4Addr> = taken.filter_map(|it| it.parse().ok()).collect();
        let block = subnet_body["cidrBlock"].as_str();
        let block = block.and_then(|it| it.parse::<Ipv4Net>().ok());
        let mut free = block.into_iter().flat_map(|block| block.hosts().skip(3));
        free.find(|address| !taken.contains(address))
            .ok_or_else(|| {
                let message = format!("Subnet {subnet} has no free addresses.");
                Ec2Refusal::new("InsufficientFreeAddressesInSubnet", message)
            })
    }

    /// Refuses a valid request if the account's quota is reached or the region has no capacity.
    pub(super) fn check_capacity(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
    ) -> Ec2Result<()> {
        let existing = catalog::REGIONS.iter();
        let existing = existing.flat_map(|region| self.store.all(region, INSTANCE));
        let existing = existing.filter(|(_, it)| it.state() != "stopped").count() as u32;
        match self.account.shortage(context, target, existing) {
            None => Ok(()),
            Some(MachineShortage::Quota) => {
                let message = "You have requested more vCPU capacity than your current vCPU limit";
                Err(Ec2Refusal::new("VcpuLimitExceeded", message))
            }
            Some(MachineShortage::SoldOut(code)) => {
                let code = code.as_deref().unwrap_or("InsufficientInstanceCapacity");
                let message = "We currently do not have sufficient capacity in the zone you \
                    requested.";
                Err(Ec2Refusal::with_status(500, code, message))
            }
        }
    }

    pub(super) fn terminate(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let mut changes = Vec::new();
        for id in form.list("InstanceId") {
            self.store.get(region, INSTANCE, id)?;
            let instance = self.store.objects.get_mut(id).expect("it was found");
            let previous = instance.body["instanceState"].clone();
            if instance.state() != "shutting-down" {
                let name = instance.tags.get("Name").cloned().unwrap_or_default();
                let duration = self.account.deletion_time(context, "instance", &name);
                instance.set_state("shutting-down");
                instance.next_state = Some((context.now + duration, "terminated"));
            }
            let current = &instance.body["instanceState"];
            changes.push(
                json!({"instanceId": id, "currentState": current, "previousState": previous}),
            );
        }
        Ok(json!({ "instancesSet": changes }))
    }

    pub(super) fn set_groups(&mut self, region: &str, form: &Form) -> Ec2Result<Value> {
        let id = form.require("InstanceId")?;
        self.store.get(region, INSTANCE, id)?;
        let mut groups = Vec::new();
        for group in form.list("GroupId") {
            let found = &self.store.get(region, GROUP, group)?.body;
            groups.push(json!({"groupId": group, "groupName": found["groupName"]}));
        }
        if groups.is_empty() {
            return Err(Ec2Refusal::new("MissingParameter", "GroupId"));
        }
        let instance = self.store.objects.get_mut(id).expect("it was found");
        instance.body["groupSet"] = json!(groups);
        Ok(json!({"return": true}))
    }
}

/// Returns the reason for which a new instance will be terminated, if any.
fn launch_failure(form: &Form, build_succeeds: bool) -> Option<Value> {
    let (code, text) = if !has_usable_keys(form) {
        (
            "Client.InvalidKMSKey.InvalidState",
            "The KMS key provided is in an incorrect state",
        )
    } else if !build_succeeds {
        ("Server.InternalError", "Internal error on launch")
    } else {
        return None;
    };
    Some(json!({"code": code, "message": format!("{code}: {text}")}))
}

/// Returns the sizes of the non-root volumes that are deleted with the instance.
fn additional_disks(form: &Form) -> Vec<u64> {
    let deleted = form.volume_fields("Ebs.DeleteOnTermination").into_iter();
    let all = deleted.zip(form.volume_fields("Ebs.VolumeSize")).skip(1);
    all.filter(|(deleted, _)| *deleted == Some("true"))
        .filter_map(|(_, size)| size?.parse().ok())
        .collect()
}

fn reservation(instance: Value) -> Value {
    json!({"reservationId": "r-5ca1ab1e", "groupSet": [], "instancesSet": [instance]})
}
