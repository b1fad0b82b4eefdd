//! Creates instances: resolves their references, assigns their addresses, and checks quota and capacity.

use super::FakeGoogle;
use super::catalog::{self, link};
use super::insert::{Insertion, body_of};
use super::labels;
use super::landing_zone::check_key;
use super::refusal::GoogleFields;
use super::store::{GoogleObject, GoogleOperationError, OperationEnd, fingerprint, store_path};
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// How long an operation takes to fail for lack of capacity or quota.
pub(super) const SHORTAGE_DELAY: Span = Span::from_secs(4);

pub(super) fn last_segment(link: &str) -> &str {
    link.rsplit('/').next().unwrap_or_default()
}

impl FakeGoogle {
    pub(super) fn prepare_instance(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        scope: &str,
    ) -> VendorResult<Insertion> {
        let zone = last_segment(scope);
        let machine_type = last_segment(fields.text("machineType")?);
        let mut types = catalog::machine_types(project, zone).into_iter();
        let Some(found) = types.find(|it| it["name"] == machine_type) else {
            return fields.reject("machineType", "The referenced resource does not exist.");
        };
        check_image(fields, project)?;
        let mut body = body_of(context);
        self.check_policies(project, scope, &body)?;
        add_disks(project, scope, &mut body)?;
        labels::check(&body["labels"])?;
        body["labelFingerprint"] = fingerprint(&body["labels"]);
        let has_gpus = check_gpus(fields, zone, machine_type)?;
        if has_gpus && body["scheduling"]["onHostMaintenance"] != "TERMINATE" {
            let message = "Instances with guest accelerators do not support live migration.";
            return fields.reject("scheduling.onHostMaintenance", message);
        }
        self.assign_addresses(context, fields, project, scope, &mut body)?;
        body["machineType"] = found["selfLink"].clone();
        body["zone"] = json!(link(project, scope));
        body["status"] = json!("PROVISIONING");
        let items = match body["tags"]["items"].take() {
            Value::Null => json!([]),
            items => items,
        };
        body["tags"] = json!({"items": items, "fingerprint": fingerprint(&items)});
        let name = fields.text("name")?;
        let region = zone.rsplit_once('-').map_or(zone, |(region, _)| region);
        let target = VendorFaultTarget {
            region,
            zone,
            machine_type,
            ..context.target()
        };
        if let Some(error) = self.shortage(context, target) {
            return Ok(Insertion {
                body: Value::Null,
                duration: SHORTAGE_DELAY,
                outcome: OperationEnd::Done,
                error: Some(error),
            });
        }
        let (duration, succeeds) = self.account.build_time(context, target, "instance", name);
        let error = (!succeeds).then(|| GoogleOperationError {
            status: 500,
            code: "INTERNAL_ERROR".to_owned(),
            message: "Internal error. Please try again or contact Google Support.".to_owned(),
        });
        Ok(Insertion {
            body,
            duration,
            outcome: OperationEnd::Running,
            error,
        })
    }

    /// Checks quota and capacity for one more running instance. Stopped and suspended instances use no cores, so they
    /// do not count towards the quota.
    pub(super) fn shortage(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
    ) -> Option<GoogleOperationError> {
        let all = self.store.objects.values();
        let all = all.filter(|it| it.kind.singular == "instance" && !it.is_foreign());
        let is_halted = |status: &Value| status == "TERMINATED" || status == "SUSPENDED";
        let running = all.filter(|it| !is_halted(&it.body["status"])).count();
        let shortage = self.account.shortage(context, target, running as u32)?;
        Some(shortage_error(shortage, target.region, target.zone))
    }

    /// Assigns the instance an address in its subnet and, if requested, a public address with 1:1 NAT.
    fn assign_addresses(
        &self,
        context: &VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        scope: &str,
        body: &mut Value,
    ) -> VendorResult<()> {
        let interfaces = fields.objects("networkInterfaces")?;
        let Some(interface) = interfaces.first() else {
            return fields.reject("networkInterfaces", "must have one entry");
        };
        let reference = interface.text("subnetwork")?;
        let subnet = self.resolve_link(context.now, project, reference)?;
        let path = store_path(reference);
        let region = path.rsplit('/').nth(2).unwrap_or_default();
        if !last_segment(scope).starts_with(region) {
            return interface.reject("subnetwork", "is in another region");
        }
        let subnet_body = &self.store.objects[&path].body;
        let block: Option<Ipv4Net> = subnet_body["ipCidrRange"]
            .as_str()
            .and_then(|it| it.parse().ok());
        let taken: BTreeSet<Ipv4Addr> = self
            .store
            .objects
            .values()
            .filter(|it| it.body["networkInterfaces"][0]["subnetwork"] == subnet)
            .filter_map(network_ip)
            .collect();
        // The first address is the gateway's.
        let mut free = block.into_iter().flat_map(|block| block.hosts().skip(1));
        let Some(private_ip) = free.find(|address| !taken.contains(address)) else {
            let message = format!("IP space of '{path}' is exhausted.");
            return Err(VendorRefusal::coded(400, "ipSpaceExhausted", message));
        };
        let nic = &mut body["networkInterfaces"][0];
        nic["network"] = subnet_body["network"].clone();
        nic["subnetwork"] = subnet;
        nic["networkIP"] = json!(private_ip);
        if !interface.objects("accessConfigs")?.is_empty() {
            let created_count = self.account.creation_counts().values().sum();
            nic["accessConfigs"][0]["natIP"] = json!(self.account.public_address(created_count));
        }
        Ok(())
    }
}

/// Names the new disks of an instance, and checks their labels and keys.
fn add_disks(project: &str, scope: &str, instance: &mut Value) -> VendorResult<()> {
    let name = instance["name"].as_str().unwrap_or_default().to_owned();
    let disks = instance["disks"].as_array_mut().into_iter().flatten();
    for (index, disk) in disks.enumerate() {
        labels::check(&disk["initializeParams"]["labels"])?;
        check_key(&disk["diskEncryptionKey"], last_segment(scope))?;
        let suffix = if index == 0 {
            String::new()
        } else {
            format!("-{index}")
        };
        disk["source"] = json!(link(project, &format!("{scope}/disks/{name}{suffix}")));
    }
    Ok(())
}

fn network_ip(instance: &GoogleObject) -> Option<Ipv4Addr> {
    let address = instance.body["networkInterfaces"][0]["networkIP"].as_str()?;
    address.parse().ok()
}

/// Checks the attached GPUs, and returns whether the instance has any GPU.
fn check_gpus(fields: &GoogleFields, zone: &str, machine_type: &str) -> VendorResult<bool> {
    let attached = fields.objects("guestAccelerators")?;
    for gpus in &attached {
        catalog::accelerator_type(zone, last_segment(gpus.text("acceleratorType")?))?;
        if !machine_type.starts_with("n1-") {
            return gpus.reject("acceleratorType", "does not fit the machine type");
        }
        if ![1, 2, 4].contains(&gpus.number("acceleratorCount")?) {
            return gpus.reject("acceleratorCount", "must be 1, 2 or 4");
        }
    }
    Ok(!attached.is_empty() || machine_type.starts_with("g2-"))
}

fn check_image(fields: &GoogleFields, project: &str) -> VendorResult<()> {
    let disks = fields.objects("disks")?;
    let boot_params = disks.first().map(|disk| disk.object("initializeParams"));
    let Some(disk) = boot_params.transpose()?.flatten() else {
        return fields.reject("disks", "must have a boot disk");
    };
    let image = disk.text("sourceImage")?;
    // The image may also be given as a full link, as in responses.
    let path = match image.find("projects/") {
        Some(at) => image[at..].to_owned(),
        None => format!("projects/{project}/{image}"),
    };
    catalog::image(&path).map(|_| ())
}

fn shortage_error(shortage: MachineShortage, region: &str, zone: &str) -> GoogleOperationError {
    match shortage {
        MachineShortage::Quota => GoogleOperationError {
            status: 403,
            code: "QUOTA_EXCEEDED".to_owned(),
            message: format!("Quota 'CPUS' exceeded.  Limit: 24.0 in region {region}."),
        },
        MachineShortage::SoldOut(code) => GoogleOperationError {
            status: 503,
            code: code.unwrap_or_else(|| "ZONE_RESOURCE_POOL_EXHAUSTED".to_owned()),
            message: format!(
                "The zone '/zones/{zone}' does not have enough resources available to fulfill the request. \
                 Try a different zone, or try again later."
            ),
        },
    }
}
