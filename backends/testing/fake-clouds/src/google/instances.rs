//! Instances: what they refer to, their addresses, and a shortage of them.

use super::FakeGoogle;
use super::catalog::{self, link};
use super::insert::{Insertion, body_of};
use super::labels;
use super::landing_zone::check_key;
use super::refusal::GoogleFields;
use super::store::{GoogleObject, GoogleOperationError, OperationEnd, fingerprint, path_in};
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// When the vendor finds that it has no room or the project no quota.
pub(super) const SHORTAGE: Span = Span::from_secs(4);

pub(super) fn last(link: &str) -> &str {
    link.rsplit('/').next().unwrap_or_default()
}

impl FakeGoogle {
    pub(super) fn instance(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        place: &str,
    ) -> VendorResult<Insertion> {
        let zone = last(place);
        let machine_type = last(fields.text("machineType")?);
        let mut types = catalog::machine_types(project, zone).into_iter();
        let Some(found) = types.find(|it| it["name"] == machine_type) else {
            return fields.wrong("machineType", "The referenced resource does not exist.");
        };
        check_image(fields, project)?;
        let mut body = body_of(context);
        self.check_policies(project, place, &body)?;
        add_disks(project, place, &mut body)?;
        labels::check(&body["labels"])?;
        body["labelFingerprint"] = fingerprint(&body["labels"]);
        let has_gpus = check_gpus(fields, zone, machine_type)?;
        if has_gpus && body["scheduling"]["onHostMaintenance"] != "TERMINATE" {
            let message = "Instances with guest accelerators do not support live migration.";
            return fields.wrong("scheduling.onHostMaintenance", message);
        }
        self.attach(context, fields, project, place, &mut body)?;
        body["machineType"] = found["selfLink"].clone();
        body["zone"] = json!(link(project, place));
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
                lasts: SHORTAGE,
                end: OperationEnd::Done,
                error: Some(error),
            });
        }
        let (lasts, good) = self.account.build_time(context, target, "instance", name);
        let error = (!good).then(|| GoogleOperationError {
            status: 500,
            code: "INTERNAL_ERROR".to_owned(),
            message: "Internal error. Please try again or contact Google Support.".to_owned(),
        });
        Ok(Insertion {
            body,
            lasts,
            end: OperationEnd::Running,
            error,
        })
    }

    /// Why one more instance cannot run. Those that are stopped or suspended need no cores.
    pub(super) fn shortage(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
    ) -> Option<GoogleOperationError> {
        let all = self.store.objects.values();
        let all = all.filter(|it| it.kind.one == "instance" && !it.is_foreign());
        let halted = |status: &Value| status == "TERMINATED" || status == "SUSPENDED";
        let have = all.filter(|it| !halted(&it.body["status"])).count();
        let shortage = self.account.shortage(context, target, have as u32)?;
        Some(shortage_error(shortage, target.region, target.zone))
    }

    /// Gives the instance an address in its subnet, and one behind 1:1 NAT if it asks for it.
    fn attach(
        &self,
        context: &VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        place: &str,
        body: &mut Value,
    ) -> VendorResult<()> {
        let interfaces = fields.objects("networkInterfaces")?;
        let Some(interface) = interfaces.first() else {
            return fields.wrong("networkInterfaces", "must have one entry");
        };
        let given = interface.text("subnetwork")?;
        let subnet = self.referred(context.now, project, given)?;
        let path = path_in(given);
        let region = path.rsplit('/').nth(2).unwrap_or_default();
        if !last(place).starts_with(region) {
            return interface.wrong("subnetwork", "is in another region");
        }
        let shown = &self.store.objects[&path].body;
        let block: Option<Ipv4Net> = shown["ipCidrRange"].as_str().and_then(|it| it.parse().ok());
        let taken: BTreeSet<Ipv4Addr> = self
            .store
            .objects
            .values()
            .filter(|it| it.body["networkInterfaces"][0]["subnetwork"] == subnet)
            .filter_map(address)
            .collect();
        // The first address is the gateway's.
        let mut free = block.into_iter().flat_map(|block| block.hosts().skip(1));
        let Some(private) = free.find(|address| !taken.contains(address)) else {
            let message = format!("IP space of '{path}' is exhausted.");
            return Err(VendorRefusal::coded(400, "ipSpaceExhausted", message));
        };
        let attached = &mut body["networkInterfaces"][0];
        attached["network"] = shown["network"].clone();
        attached["subnetwork"] = subnet;
        attached["networkIP"] = json!(private);
        if !interface.objects("accessConfigs")?.is_empty() {
            let made = self.account.made().values().sum();
            attached["accessConfigs"][0]["natIP"] = json!(self.account.public_address(made));
        }
        Ok(())
    }
}

/// Names the new disks of an instance, and checks their labels and keys.
fn add_disks(project: &str, place: &str, instance: &mut Value) -> VendorResult<()> {
    let name = instance["name"].as_str().unwrap_or_default().to_owned();
    let disks = instance["disks"].as_array_mut().into_iter().flatten();
    for (index, disk) in disks.enumerate() {
        labels::check(&disk["initializeParams"]["labels"])?;
        check_key(&disk["diskEncryptionKey"], last(place))?;
        let suffix = if index == 0 {
            String::new()
        } else {
            format!("-{index}")
        };
        disk["source"] = json!(link(project, &format!("{place}/disks/{name}{suffix}")));
    }
    Ok(())
}

fn address(instance: &GoogleObject) -> Option<Ipv4Addr> {
    let address = instance.body["networkInterfaces"][0]["networkIP"].as_str()?;
    address.parse().ok()
}

/// Checks the attached GPUs, and returns whether the instance has any GPU.
fn check_gpus(fields: &GoogleFields, zone: &str, machine_type: &str) -> VendorResult<bool> {
    let attached = fields.objects("guestAccelerators")?;
    for gpus in &attached {
        catalog::accelerator_type(zone, last(gpus.text("acceleratorType")?))?;
        if !machine_type.starts_with("n1-") {
            return gpus.wrong("acceleratorType", "does not fit the machine type");
        }
        if ![1, 2, 4].contains(&gpus.number("acceleratorCount")?) {
            return gpus.wrong("acceleratorCount", "must be 1, 2 or 4");
        }
    }
    Ok(!attached.is_empty() || machine_type.starts_with("g2-"))
}

fn check_image(fields: &GoogleFields, project: &str) -> VendorResult<()> {
    let disks = fields.objects("disks")?;
    let first = disks.first().map(|disk| disk.object("initializeParams"));
    let Some(disk) = first.transpose()?.flatten() else {
        return fields.wrong("disks", "must have a boot disk");
    };
    let image = disk.text("sourceImage")?;
    // Also a whole link names it, as answers have it.
    let whole = match image.find("projects/") {
        Some(at) => image[at..].to_owned(),
        None => format!("projects/{project}/{image}"),
    };
    catalog::image(&whole).map(|_| ())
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
