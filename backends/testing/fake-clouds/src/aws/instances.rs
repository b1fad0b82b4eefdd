//! Instances: created once for each client token, and listed for an hour after their end.

use super::FakeAws;
use super::catalog::{self, is_offered, is_type};
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::policies::has_usable_keys;
use super::store::{Ec2Object, GROUP, INSTANCE, SPREAD, SUBNET};
use super::tags::add_parts;
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use ipnet::Ipv4Net;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The maximum size of user data, before its encoding.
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
        let place = (region.to_owned(), token.to_owned());
        if let Some((first, id)) = self.store.tokens.get(&place) {
            if *first != form.without_action() {
                let message = "Arguments on this idempotent request are inconsistent with \
                    arguments used in previous request(s).";
                return Err(Ec2Refusal::new("IdempotentParameterMismatch", message));
            }
            let found = self.store.objects.get(id);
            let found = found.ok_or_else(|| Ec2Refusal::new("InvalidInstanceID.NotFound", id))?;
            return Ok(reservation(found.shown()));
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
        self.check_stock(context, target)?;
        let tags = form.tags_of("instance");
        let name = tags.get("Name").cloned().unwrap_or_default();
        let listed = self.account.register(context, "instance", &name);
        let (lasts, good) = self.account.build_time(context, target, "instance", &name);
        let mut instance = Ec2Object::new(INSTANCE, region, listed, body);
        instance.set_state("pending");
        instance.tags = tags;
        instance.disks_gib = additional_disks(form);
        let root = form.get("BlockDeviceMapping.1.Ebs.VolumeSize");
        instance.system_disk_gib = root.and_then(|size| size.parse().ok());
        instance.user_data = form.get("UserData").map(str::to_owned);
        instance.body["launchTime"] = json!(self.account.calendar.timestamp(context.now));
        let failure = launch_failure(form, good);
        let state = if failure.is_some() {
            "terminated"
        } else {
            "running"
        };
        instance.next = Some((context.now + lasts, state));
        instance.body["stateReason"] = json!(failure);
        let id = self.store.add(instance);
        let instance = self.store.objects.get_mut(&id).expect("it was added");
        add_parts(instance, &id, form);
        if form.get("NetworkInterface.1.AssociatePublicIpAddress") == Some("false") {
            instance.public = None;
        }
        if !token.is_empty() {
            let first = (form.without_action(), id.clone());
            self.store.tokens.insert(place, first);
        }
        Ok(reservation(self.store.objects[&id].shown()))
    }

    /// The fields of a valid new instance.
    pub(super) fn new_instance(&self, region: &str, form: &Form) -> Ec2Result<Value> {
        if (form.need("MinCount")?, form.need("MaxCount")?) != ("1", "1") {
            return Err(invalid(
                "only one instance at once can be simulated".to_owned(),
            ));
        }
        let image = form.need("ImageId")?;
        if catalog::image(region, image).is_none() {
            let message = format!("The image id '[{image}]' does not exist");
            return Err(Ec2Refusal::new("InvalidAMIID.NotFound", message));
        }
        let size = form.need("InstanceType")?;
        if !is_type(size) {
            return Err(invalid(format!("Invalid value '{size}' for InstanceType.")));
        }
        self.check_plan(size)?;
        if form.get("UserData").unwrap_or_default().len() > USER_DATA_BYTES / 3 * 4 {
            return Err(invalid("User data is limited to 16384 bytes".to_owned()));
        }
        let spread = form.get("Placement.GroupName").unwrap_or_default();
        if !spread.is_empty() && !self.store.any(region, SPREAD, "group-name", spread) {
            let message = format!("The Placement Group '{spread}' is unknown.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.Unknown", message));
        }
        // Both are parameters of the request, or of its first interface.
        let of = form.get("SubnetId").map_or("NetworkInterface.1.", |_| "");
        let subnet = form.need(&format!("{of}SubnetId"))?;
        let place = &self.store.get(region, SUBNET, subnet)?.body;
        let zone = place["availabilityZone"].as_str().unwrap_or_default();
        if !is_offered(size, zone) {
            let message = format!(
                "Your requested instance type ({size}) is not supported in your requested \
                 Availability Zone ({zone})."
            );
            return Err(Ec2Refusal::new("Unsupported", message));
        }
        let mut groups = Vec::new();
        for id in form.list(&format!("{of}SecurityGroupId")) {
            let group = &self.store.get(region, GROUP, id)?.body;
            if group["vpcId"] != place["vpcId"] {
                let message = format!(
                    "Security group {id} and subnet {subnet} belong to \
                    different networks."
                );
                return Err(Ec2Refusal::new("InvalidParameter", message));
            }
            groups.push(json!({"groupId": id, "groupName": group["groupName"]}));
        }
        let spot = form.get("InstanceMarketOptions.MarketType");
        Ok(json!({
            "imageId": image,
            "instanceType": size,
            "cpuOptions": {"coreCount": catalog::vcpus(size) / 2, "threadsPerCore": 2},
            "clientToken": form.get("ClientToken"),
            "subnetId": subnet,
            "vpcId": place["vpcId"],
            "privateIpAddress": self.free_address(region, subnet, place)?,
            "placement": {"availabilityZone": place["availabilityZone"], "groupName": spread},
            "groupSet": groups,
            "instanceLifecycle": spot,
        }))
    }

    /// AWS keeps the first four addresses of a subnet, and the last.
    fn free_address(&self, region: &str, subnet: &str, place: &Value) -> Ec2Result<Ipv4Addr> {
        let here = self.store.all(region, INSTANCE);
        let here = here.filter(|(_, it)| it.body["subnetId"] == subnet);
        let taken = here.filter_map(|(_, it)| it.body["privateIpAddress"].as_str());
        let taken: BTreeSet<Ipv4Addr> = taken.filter_map(|it| it.parse().ok()).collect();
        let block = place["cidrBlock"].as_str();
        let block = block.and_then(|it| it.parse::<Ipv4Net>().ok());
        let mut free = block.into_iter().flat_map(|block| block.hosts().skip(3));
        free.find(|address| !taken.contains(address))
            .ok_or_else(|| {
                let message = format!("Subnet {subnet} has no free addresses.");
                Ec2Refusal::new("InsufficientFreeAddressesInSubnet", message)
            })
    }

    /// Refuses a valid request if the account or the region has no room.
    pub(super) fn check_stock(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
    ) -> Ec2Result<()> {
        let have = catalog::REGIONS.iter();
        let have = have.flat_map(|region| self.store.all(region, INSTANCE));
        let have = have.filter(|(_, it)| it.state() != "stopped").count() as u32;
        match self.account.shortage(context, target, have) {
            None => Ok(()),
            Some(MachineShortage::Quota) => {
                let message = "You have requested more vCPU capacity than your current vCPU limit";
                Err(Ec2Refusal::new("VcpuLimitExceeded", message))
            }
            Some(MachineShortage::SoldOut(code)) => {
                let code = code.as_deref().unwrap_or("InsufficientInstanceCapacity");
                let message = "We currently do not have sufficient capacity in the zone you \
                    requested.";
                Err(Ec2Refusal::of(500, code, message))
            }
        }
    }

    pub(super) fn terminate(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let mut all = Vec::new();
        for id in form.list("InstanceId") {
            self.store.get(region, INSTANCE, id)?;
            let instance = self.store.objects.get_mut(id).expect("it was found");
            let before = instance.body["instanceState"].clone();
            if instance.state() != "shutting-down" {
                let name = instance.tags.get("Name").cloned().unwrap_or_default();
                let lasts = self.account.deletion_time(context, "instance", &name);
                instance.set_state("shutting-down");
                instance.next = Some((context.now + lasts, "terminated"));
            }
            let after = &instance.body["instanceState"];
            all.push(json!({"instanceId": id, "currentState": after, "previousState": before}));
        }
        Ok(json!({ "instancesSet": all }))
    }

    pub(super) fn set_groups(&mut self, region: &str, form: &Form) -> Ec2Result<Value> {
        let id = form.need("InstanceId")?;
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

/// Returns the reason for which a new instance will be terminated.
fn launch_failure(form: &Form, builds: bool) -> Option<Value> {
    let (code, text) = if !has_usable_keys(form) {
        (
            "Client.InvalidKMSKey.InvalidState",
            "The KMS key provided is in an incorrect state",
        )
    } else if !builds {
        ("Server.InternalError", "Internal error on launch")
    } else {
        return None;
    };
    Some(json!({"code": code, "message": format!("{code}: {text}")}))
}

/// The sizes of the volumes after the first that go with the instance.
fn additional_disks(form: &Form) -> Vec<u64> {
    let deleted = form.of_each_volume("Ebs.DeleteOnTermination").into_iter();
    let all = deleted.zip(form.of_each_volume("Ebs.VolumeSize")).skip(1);
    all.filter(|(deleted, _)| *deleted == Some("true"))
        .filter_map(|(_, size)| size?.parse().ok())
        .collect()
}

fn reservation(instance: Value) -> Value {
    json!({"reservationId": "r-5ca1ab1e", "groupSet": [], "instancesSet": [instance]})
}
