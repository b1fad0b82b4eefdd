//! Instances and their volumes.

use super::offers;
use crate::account::{MachineShortage, VendorContext};
use crate::json_cloud::{JsonFields, JsonObject, JsonStore};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const INSTANCE: &str = "instance";
pub(super) const VOLUME: &str = "volume";
/// `SCRIPT` and `KEY` are also the names of the fields that contain the script or the key.
pub(super) const SCRIPT: &str = "script";
pub(super) const KEY: &str = "key";

const ASSUMED_ACTION_TIME: Span = Span::from_secs(15);

fn one_of<'a>(fields: &'a JsonFields, name: &str, allowed: &[&str]) -> VendorResult<&'a str> {
    match fields.text(name)? {
        text if allowed.contains(&text) => Ok(text),
        _ => fields.reject(name, "is not valid"),
    }
}

fn tags(fields: &JsonFields) -> VendorResult<BTreeMap<String, String>> {
    let mut tags = BTreeMap::new();
    for tag in fields.objects("tags")? {
        let (key, value) = (
            tag.text("key")?,
            tag.maybe_text("value")?.unwrap_or_default(),
        );
        tags.insert(key.to_lowercase(), value.to_owned());
        if tags.len() > 10 || key.len() > 63 || value.len() > 127 {
            return fields.reject("tags", "are too many or too long");
        }
    }
    Ok(tags)
}

/// A validated request for a volume.
struct VolumeOrder {
    name: String,
    size_gb: u64,
    is_os: bool,
    spot_policy: Option<String>,
}

impl VolumeOrder {
    fn read(fields: &JsonFields, is_os: bool) -> VendorResult<Self> {
        if !is_os {
            one_of(fields, "type", &["NVMe"])?;
        }
        Ok(Self {
            name: fields.text("name")?.to_owned(),
            size_gb: fields.number("size")?,
            is_os,
            spot_policy: fields.maybe_text("on_spot_discontinue")?.map(str::to_owned),
        })
    }

    /// Reads the volumes of a new instance, the system disk first. Unlike Verda, the model has no default system disk.
    fn of_instance(fields: &JsonFields) -> VendorResult<Vec<Self>> {
        let Some(system) = fields.object("os_volume")? else {
            return fields.reject("os_volume", "is required by the simulation");
        };
        let mut all = vec![Self::read(&system, true)?];
        for volume in fields.objects("volumes")? {
            all.push(Self::read(&volume, false)?);
        }
        Ok(all)
    }

    fn add(
        &self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
        instance: Option<&str>,
    ) -> String {
        let body = json!({
            "name": self.name, "size": self.size_gb, "type": "NVMe", "is_os_volume": self.is_os,
            "instance_id": instance, "status": instance.map_or("detached", |_| "attached"),
            "created_at": store.account.calendar.timestamp(context.now),
        });
        let volume = store.add(context, VOLUME, &self.name, body);
        volume.hidden = json!({"labels": {"on_spot_discontinue": self.spot_policy}});
        volume.id.clone()
    }
}

pub(super) fn create_volume(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    fields: &JsonFields,
) -> VendorResult<String> {
    let instance = fields.maybe_text("instance_id")?;
    if let Some(id) = instance {
        store.get(INSTANCE, id)?;
    }
    Ok(VolumeOrder::read(fields, false)?.add(store, context, instance))
}

pub(super) fn create(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    fields: &JsonFields,
) -> VendorResult<String> {
    let (name, machine_type) = (fields.text("hostname")?, fields.text("instance_type")?);
    let mut types = offers::instance_types().into_iter();
    let Some(offer) = types.find(|it| it["instance_type"] == machine_type) else {
        return fields.reject("instance_type", "is not valid");
    };
    let location = one_of(fields, "location_code", &offers::LOCATIONS)?;
    let image = one_of(fields, "image", &offers::IMAGES)?;
    let (description, spot) = (fields.text("description")?, fields.flag("is_spot", false)?);
    if description.len() > 60 {
        return fields.reject("description", "is too long");
    }
    let keys = fields.texts("ssh_key_ids")?;
    for key in &keys {
        store.get(KEY, key)?;
    }
    let script = match fields.maybe_text("startup_script_id")? {
        Some(id) => store.get(SCRIPT, id)?.body[SCRIPT].clone(),
        None => Value::Null,
    };
    let (labels, volumes) = (tags(fields)?, VolumeOrder::of_instance(fields)?);
    let instance_count = store.all(INSTANCE).count();
    let build = store.build(
        context,
        [location, location, machine_type],
        name,
        instance_count,
    );
    let (ready_at, succeeds) = build.map_err(|shortage| match shortage {
        MachineShortage::Quota => VendorRefusal::new(402, "The balance is too low."),
        MachineShortage::SoldOut(_) => VendorRefusal::new(503, "There is no capacity."),
    })?;
    let tags = labels
        .iter()
        .map(|(key, value)| json!({"key": key, "value": value}));
    let mut body = json!({
        "hostname": name, "description": description, "location": location, "image": image,
        "status": "provisioning", "ip": null, "is_spot": spot, "ssh_key_ids": keys,
        "instance_type": machine_type, "tags": tags.collect::<Vec<_>>(),
        "price_per_hour": offer[if spot { "spot_price" } else { "price_per_hour" }],
        "created_at": store.account.calendar.timestamp(context.now),
    });
    for field in ["cpu", "gpu", "memory", "gpu_memory", "storage"] {
        body[field] = offer[field].clone();
    }
    let JsonObject { id, number, .. } = store.add(context, INSTANCE, name, body).clone();
    let volumes: Vec<_> = volumes
        .iter()
        .map(|it| it.add(store, context, Some(&id)))
        .collect();
    let final_fields = if succeeds {
        json!({"status": "running", "ip": store.account.public_address(number)})
    } else {
        json!({"status": "installation_failed"})
    };
    let instance = store.get_mut(INSTANCE, &id)?;
    instance.body["os_volume_id"] = json!(volumes[0]);
    instance.hidden = json!({"user_data": script, "labels": labels});
    instance.pending = Some((ready_at, final_fields));
    Ok(id)
}

pub(super) fn apply_action(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    fields: &JsonFields,
) -> VendorResult<VendorResponse> {
    let action = one_of(
        fields,
        "action",
        &["start", "shutdown", "force_shutdown", "delete"],
    )?;
    let ends_at = context.now + context.slowed(ASSUMED_ACTION_TIME);
    let (mut status, mut results) = (202, Vec::new());
    for id in fields.texts("id")? {
        let mut result = json!({"instanceId": id, "action": action, "status": "success"});
        let instance = store.get_mut(INSTANCE, &id)?;
        let state = instance.text("status").to_owned();
        match (action, state.as_str()) {
            ("delete", "deleting")
            | ("start", "running")
            | ("shutdown" | "force_shutdown", "offline") => {}
            ("delete", _) => {
                instance.body["status"] = json!("deleting");
                instance.pending = Some((ends_at, Value::Null));
                release_volumes(store, &id, fields)?;
            }
            ("start", "offline") => {
                instance.body["status"] = json!("provisioning");
                instance.pending = Some((ends_at, json!({"status": "running"})));
            }
            (_, "running") => {
                instance
                    .pending
                    .get_or_insert((ends_at, json!({"status": "offline"})));
            }
            _ => {
                status = 207;
                result["status"] = json!("error");
                result["statusCode"] = json!(400);
                result["error"] = json!(format!("The instance is {state}."));
            }
        }
        results.push(result);
    }
    Ok(VendorResponse::new(status, results.into()))
}

/// Moves the volumes in `volume_ids` (by default the system disk) to the trash, and detaches the instance's other
/// volumes. With `delete_permanently`, the volumes in `volume_ids` are deleted instead.
fn release_volumes(store: &mut JsonStore, instance: &str, fields: &JsonFields) -> VendorResult<()> {
    let to_delete = fields.texts("volume_ids")?;
    if fields.flag("delete_permanently", false)? {
        store
            .objects
            .retain(|it| it.kind != VOLUME || !to_delete.contains(&it.id));
    }
    for volume in store
        .objects
        .iter_mut()
        .filter(|it| it.text("instance_id") == instance)
    {
        let is_deleted = match fields.get("volume_ids") {
            Some(_) => to_delete.contains(&volume.id),
            None => volume.body["is_os_volume"] == true,
        };
        volume.body["status"] = json!(if is_deleted { "deleted" } else { "detached" });
        volume.body["instance_id"] = Value::Null;
    }
    Ok(())
}

pub(super) fn machine(store: &JsonStore, instance: &JsonObject) -> SimulatedMachine {
    let volumes = store
        .all(VOLUME)
        .filter(|it| it.text("instance_id") == instance.id);
    let mut sizes = volumes.filter_map(|it| it.body["size"].as_u64());
    let script = instance.hidden["user_data"].as_str();
    SimulatedMachine {
        id: instance.number.to_string(),
        name: instance.name.clone(),
        public: Some(store.account.public_address(instance.number)),
        nat: false,
        private: Vec::new(),
        system_disk_gib: sizes.next(),
        disks_gib: sizes.collect(),
        user_data: script.unwrap_or_default().to_owned(),
    }
}
