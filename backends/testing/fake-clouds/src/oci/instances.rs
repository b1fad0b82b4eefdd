//! Instances, with their VNICs and volumes.

use super::{GROUP, OciCall, STATE, catalog, items, text};
use crate::account::MachineShortage;
use crate::wire::{VendorRefusal, VendorResult};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

const METADATA_BYTES: usize = 32_000;

fn check_size(gib: &Value) -> VendorResult<()> {
    match gib.as_u64() {
        None | Some(50..=32_768) => Ok(()),
        Some(_) => Err(VendorRefusal::new(400, "A volume has 50 to 32768 GB.")),
    }
}

fn refusal(shortage: MachineShortage) -> VendorRefusal {
    match shortage {
        MachineShortage::Quota => {
            VendorRefusal::coded(400, "LimitExceeded", "A service limit is exceeded.")
        }
        MachineShortage::SoldOut(_) => VendorRefusal::new(500, "Out of host capacity."),
    }
}

impl OciCall<'_, '_> {
    /// Checks the shape and the domain of a launch request, and returns the instance's size.
    fn shape_config(&self) -> VendorResult<Value> {
        let (name, domain) = (
            self.fields.text("shape")?,
            self.fields.text("availabilityDomain")?,
        );
        if !self.domains().iter().any(|it| it == domain) {
            return self.fields.wrong("availabilityDomain", "is not valid");
        }
        let Some(shape) = catalog::shapes(domain)
            .into_iter()
            .find(|it| it["shape"] == name)
        else {
            return self.fields.wrong("shape", "is not offered in this domain");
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
                .wrong("shapeConfig", "needs 1 to 64 GB per OCPU"),
        }
    }

    fn new_vnic(&mut self, details: &Value) -> VendorResult<Value> {
        let subnet = self.available("subnet", text(details, "subnetId"))?;
        let groups = items(&details["nsgIds"]);
        for group in groups {
            self.available(GROUP, group.as_str().unwrap_or_default())?;
        }
        let range: Ipv4Net = text(&subnet, "cidrBlock").parse().expect("it was checked");
        let here = self
            .store
            .all("vnic")
            .filter(|it| it.body["subnetId"] == subnet["id"]);
        let taken: Vec<&str> = here.map(|it| it.text("privateIp")).collect();
        let mut addresses = range.hosts().skip(1).map(|it| it.to_string());
        let Some(free) = addresses.find(|it| !taken.contains(&it.as_str())) else {
            return self.fields.wrong("subnetId", "has no free address");
        };
        Ok(
            json!({"subnetId": subnet["id"], "privateIp": free, "isPrimary": true, "nsgIds": groups}),
        )
    }

    pub(super) fn launch(&mut self) -> VendorResult<Value> {
        self.fields.text("compartmentId")?;
        let order = self.body.clone();
        let mut body = self.given(
            "displayName freeformTags availabilityDomain shape sourceDetails metadata \
             instanceOptions preemptibleInstanceConfig",
        );
        body["shapeConfig"] = self.shape_config()?;
        self.image(text(&order["sourceDetails"], "imageId"))?;
        check_size(&order["sourceDetails"]["bootVolumeSizeInGBs"])?;
        let disks = items(&order["launchVolumeAttachments"]).iter();
        let disks: Vec<_> = disks.map(|it| &it["launchCreateVolumeDetails"]).collect();
        disks
            .iter()
            .try_for_each(|it| check_size(&it["sizeInGBs"]))?;
        let user_data = STANDARD.decode(text(&order["metadata"], "user_data")).ok();
        let Some(user_data) =
            user_data.filter(|_| order["metadata"].to_string().len() <= METADATA_BYTES)
        else {
            return self.fields.wrong("metadata", "is too large, or not base64");
        };
        let mut vnic = self.new_vnic(&order["createVnicDetails"])?;
        let place = [
            self.region,
            text(&order, "availabilityDomain"),
            text(&order, "shape"),
        ];
        let have = self.store.all("instance").count();
        let built = self
            .store
            .build(self.context, place, text(&order, "displayName"), have);
        let (ready, succeeds) = built.map_err(refusal)?;

        let instance = self.add("instance", body);
        let (id, number) = (instance.id.clone(), instance.number);
        if order["createVnicDetails"]["assignPublicIp"] != false {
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
        instance.pending = Some((ready, succeeds.then(|| json!({ STATE: "RUNNING" })).into()));
        Ok(instance.body.clone())
    }

    pub(super) fn create_volume(&mut self, body: Value) -> VendorResult<Value> {
        check_size(&body["sizeInGBs"])?;
        Ok(self.add("volume", body).body.clone())
    }

    fn attach(&mut self, instance: &str, volume: &str) -> VendorResult<Value> {
        self.available("volume", volume)?;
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

    pub(super) fn switch(&mut self, id: &str, action: &str) -> VendorResult<Value> {
        let done = self.context.now + self.context.slowed(Span::from_secs(20));
        let instance = self.get("instance", id)?;
        let (during, after) = match (action, instance.text(STATE)) {
            ("START", "STOPPED") | ("RESET" | "SOFTRESET", "RUNNING") => ("STARTING", "RUNNING"),
            ("STOP" | "SOFTSTOP", "RUNNING") => ("STOPPING", "STOPPED"),
            (_, state) => return Err(VendorRefusal::new(409, format!("The instance is {state}."))),
        };
        instance.body[STATE] = during.into();
        instance.pending = Some((done, json!({ STATE: after })));
        Ok(instance.body.clone())
    }

    pub(super) fn terminate(&mut self, id: &str) -> VendorResult<Value> {
        let done = self.context.now + self.context.slowed(Span::from_secs(15));
        let preserve = self
            .context
            .request
            .parameter("preserveDataVolumesCreatedAtLaunch");
        let deletes = preserve.is_some_and(|it| it.eq_ignore_ascii_case("false"));
        let instance = self.get("instance", id)?;
        if instance.text(STATE) != "TERMINATING" {
            instance.hidden["delete_volumes"] = deletes.into();
            instance.body[STATE] = "TERMINATING".into();
            instance.pending = Some((done, Value::Null));
        }
        Ok(Value::Null)
    }
}
