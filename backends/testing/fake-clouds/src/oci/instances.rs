//! Instances, with their VNICs and volumes.

use super::{GROUP, OciCall, STATE, catalog, items, text};
use crate::account::MachineShortage;
use crate::wire::{VendorRefusal, VendorResult};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

const MAX_METADATA_BYTES: usize = 32_000;

fn check_disk_size(gib: &Value) -> VendorResult<()> {
    match gib.as_u64() {
        None | Some(50..=32_768) => Ok(()),
        Some(_) => Err(VendorRefusal::new(400, "A volume has 50 to 32768 GB.")),
    }
}

fn shortage_error(shortage: MachineShortage) -> VendorRefusal {
    match shortage {
        MachineShortage::Quota => {
            VendorRefusal::coded(400, "LimitExceeded", "A service limit is exceeded.")
        }
        MachineShortage::SoldOut(_) => VendorRefusal::new(500, "Out of host capacity."),
    }
}

impl OciCall<'_, '_> {
    /// Checks the shape and the availability domain of a launch request, and returns the instance's size.
    fn shape_config(&self) -> VendorResult<Value> {
        let (name, domain) = (
            self.fields.text("shape")?,
            self.fields.text("availabilityDomain")?,
        );
        if !self.domains().iter().any(|it| it == domain) {
            return self.fields.reject("availabilityDomain", "is not valid");
        }
        let Some(shape) = catalog::shapes(domain)
            .into_iter()
            .find(|it| it["shape"] == name)
        else {
            return self.fields.reject("shape", "is not offered in this domain");
        };
        let size = if shape["isFlexible"] == true {
            &self.body["shapeConfig"]
        } else {
            &shape
        };
        match (size["ocpus"].as_f64(), size["memoryInGBs"].as_f64()) {
            (Some(ocpus), Some(memory)) if (1.0..=64.0).contains(&(memory / ocpus)) => {
                Ok(json!({"ocpus": ocpus, "memoryInGBs": memory}))
            }
            _ => self
                .fields
                .reject("shapeConfig", "needs 1 to 64 GB per OCPU"),
        }
    }

    fn new_vnic(&mut self, details: &Value) -> VendorResult<Value> {
        let subnet = self.require_available("subnet", text(details, "subnetId"))?;
        let groups = items(&details["nsgIds"]);
        for group in groups {
            self.require_available(GROUP, group.as_str().unwrap_or_default())?;
        }
        let range: Ipv4Net = text(&subnet, "cidrBlock").parse().expect("it was checked");
        let in_subnet = self
            .store
            .all("vnic")
            .filter(|it| it.body["subnetId"] == subnet["id"]);
        let taken: Vec<&str> = in_subnet.map(|it| it.text("privateIp")).collect();
        let mut addresses = range.hosts().skip(1).map(|it| it.to_string());
        let Some(free) = addresses.find(|it| !taken.contains(&it.as_str())) else {
            return self.fields.reject("subnetId", "has no free address");
        };
        Ok(
            json!({"subnetId": subnet["id"], "privateIp": free, "isPrimary": true, "nsgIds": groups}),
        )
    }

    pub(super) fn launch(&mut self) -> VendorResult<Value> {
        self.fields.text("compartmentId")?;
        let request = self.body.clone();
        let mut body = self.copy_fields(
            "displayName freeformTags availabilityDomain shape sourceDetails metadata \
             instanceOptions preemptibleInstanceConfig",
        );
        body["shapeConfig"] = self.shape_config()?;
        self.image(text(&request["sourceDetails"], "imageId"))?;
        check_disk_size(&request["sourceDetails"]["bootVolumeSizeInGBs"])?;
        let disks = items(&request["launchVolumeAttachments"]).iter();
        let disks: Vec<_> = disks.map(|it| &it["launchCreateVolumeDetails"]).collect();
        disks
            .iter()
            .try_for_each(|it| check_disk_size(&it["sizeInGBs"]))?;
        let user_data = STANDARD
            .decode(text(&request["metadata"], "user_data"))
            .ok();
        let Some(user_data) =
            user_data.filter(|_| request["metadata"].to_string().len() <= MAX_METADATA_BYTES)
        else {
            return self
                .fields
                .reject("metadata", "is too large, or not base64");
        };
        let mut vnic = self.new_vnic(&request["createVnicDetails"])?;
        let target = [
            self.region,
            text(&request, "availabilityDomain"),
            text(&request, "shape"),
        ];
        let instance_count = self.store.all("instance").count();
        let build = self.store.build(
            self.context,
            target,
            text(&request, "displayName"),
            instance_count,
        );
        let (ready_at, succeeds) = build.map_err(shortage_error)?;

        let instance = self.add("instance", body);
        let (id, number) = (instance.id.clone(), instance.number);
        if request["createVnicDetails"]["assignPublicIp"] != false {
            vnic["publicIp"] = json!(self.store.account.public_address(number));
        }
        let vnic = self.add("vnic", vnic).body.clone();
        self.add(
            "vnicAttachment",
            json!({"instanceId": id, "vnicId": vnic["id"]}),
        );
        let mut volumes = Vec::new();
        for disk in disks {
            let volume = self.create_volume(
                json!({"displayName": disk["displayName"], "sizeInGBs": disk["sizeInGBs"]}),
            )?;
            self.attach(&id, text(&volume, "id"))?;
            volumes.push(volume);
        }
        let instance = self.get("instance", &id)?;
        let user_data = String::from_utf8_lossy(&user_data);
        instance.hidden = json!({"vnic": vnic, "volumes": volumes, "user_data": user_data});
        instance.body[STATE] = "PROVISIONING".into();
        // OCI terminates an instance whose launch fails.
        instance.pending = Some((
            ready_at,
            succeeds.then(|| json!({ STATE: "RUNNING" })).into(),
        ));
        Ok(instance.body.clone())
    }

    pub(super) fn create_volume(&mut self, body: Value) -> VendorResult<Value> {
        check_disk_size(&body["sizeInGBs"])?;
        Ok(self.add("volume", body).body.clone())
    }

    fn attach(&mut self, instance: &str, volume: &str) -> VendorResult<Value> {
        self.require_available("volume", volume)?;
        let compartment = self.get("instance", instance)?.body["compartmentId"].clone();
        let body = json!({
            "instanceId": instance, "volumeId": volume, "compartmentId": compartment,
            "attachmentType": "paravirtualized",
        });
        Ok(self.add("volumeAttachment", body).body.clone())
    }

    pub(super) fn attach_volume(&mut self) -> VendorResult<Value> {
        let body = self.body.clone();
        self.attach(text(&body, "instanceId"), text(&body, "volumeId"))
    }

    pub(super) fn change_power(&mut self, id: &str, action: &str) -> VendorResult<Value> {
        let ends_at = self.context.now + self.context.slowed(Span::from_secs(20));
        let instance = self.get("instance", id)?;
        let (interim_state, final_state) = match (action, instance.text(STATE)) {
            ("START", "STOPPED") | ("RESET" | "SOFTRESET", "RUNNING") => ("STARTING", "RUNNING"),
            ("STOP" | "SOFTSTOP", "RUNNING") => ("STOPPING", "STOPPED"),
            (_, state) => return Err(VendorRefusal::new(409, format!("The instance is {state}."))),
        };
        instance.body[STATE] = interim_state.into();
        instance.pending = Some((ends_at, json!({ STATE: final_state })));
        Ok(instance.body.clone())
    }

    pub(super) fn terminate(&mut self, id: &str) -> VendorResult<Value> {
        let ends_at = self.context.now + self.context.slowed(Span::from_secs(15));
        let preserve = self
            .context
            .request
            .parameter("preserveDataVolumesCreatedAtLaunch");
        let deletes_volumes = preserve.is_some_and(|it| it.eq_ignore_ascii_case("false"));
        let instance = self.get("instance", id)?;
        if instance.text(STATE) != "TERMINATING" {
            instance.hidden["delete_volumes"] = deletes_volumes.into();
            instance.body[STATE] = "TERMINATING".into();
            instance.pending = Some((ends_at, Value::Null));
        }
        Ok(Value::Null)
    }
}
