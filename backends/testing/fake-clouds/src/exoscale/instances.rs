//! Instances: their creation, their power state, and what is attached to them.

use super::objects::detach_volume;
use super::{GROUP, INSTANCE, NETWORK, Scope, VOLUME, catalog, find, items, items_mut, not_found};
use crate::account::{MachineShortage, VendorContext, nth_address};
use crate::json_cloud::{JsonObject, JsonStore};
use crate::machines::{PrivateAddress, SimulatedMachine};
use crate::wire::{VendorRefusal, VendorResult};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

fn shortage_error(cause: MachineShortage) -> VendorRefusal {
    match cause {
        MachineShortage::Quota => {
            VendorRefusal::new(403, "Usage of resource 'instance' has been exceeded")
        }
        MachineShortage::SoldOut(_) => VendorRefusal::new(503, "There is not enough capacity."),
    }
}

pub(super) fn create(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    scope: &Scope<'_>,
) -> VendorResult<String> {
    let (fields, zone, name) = (&scope.fields, scope.zone, scope.fields.name(255)?);
    let Some(type_name) = catalog::type_name(zone, &scope.referenced_id("instance-type")?) else {
        return fields.reject("instance-type", "is not offered in this zone");
    };
    catalog::template(zone, &scope.referenced_id("template")?).ok_or_else(not_found)?;
    if !(10..=51_200).contains(&fields.number("disk-size")?) {
        return fields.reject("disk-size", "must be between 10 and 51200");
    }
    let encoded = fields.maybe_text("user-data")?.unwrap_or_default();
    let (Ok(user_data), 0..=32_768) = (STANDARD.decode(encoded), encoded.len()) else {
        return fields.reject("user-data", "must be at most 32768 characters of base64");
    };
    for group in fields.objects("security-groups")? {
        store.get(GROUP, group.text("id")?)?;
    }
    let (auto_start, instance_count) = (
        fields.flag("auto-start", true)?,
        store.all(INSTANCE).count(),
    );
    let build = store.build(
        context,
        [zone, zone, type_name.as_str()],
        &name,
        instance_count,
    );
    let (ready_at, succeeds) = build.map_err(shortage_error)?;
    let mut body = json!({"state": "stopped"});
    scope.copy(&["name", "labels", "instance-type", "template"], &mut body);
    scope.copy(&["disk-size", "security-groups"], &mut body);
    let public_range = store.account.public_range;
    let instance = store.add(context, INSTANCE, &name, body);
    instance.body["public-ip"] = json!(nth_address(public_range, instance.number));
    instance.hidden = json!({
        "parent": zone, "user_data": String::from_utf8_lossy(&user_data), "disk": 0,
        "boot_ns": ready_at.since(context.now).0,
        "booted": if succeeds { "running" } else { "error" },
    });
    if auto_start {
        set_power(instance, context, "start")?;
    }
    Ok(instance.id.clone())
}

/// Changes the power state. `reset` replaces the disk, so a `MachineHost` deletes the machine and starts a new one.
pub(super) fn set_power(
    instance: &mut JsonObject,
    context: &mut VendorContext<'_>,
    verb: &str,
) -> VendorResult<()> {
    let (interim_state, final_state) = match (verb, instance.text("state")) {
        ("start", "stopped") | ("reboot", "running") | ("reset", "running" | "stopped") => {
            ("starting", instance.hidden["booted"].clone())
        }
        ("stop", "running") => ("stopping", json!("stopped")),
        ("start" | "reboot" | "reset" | "stop", state) => {
            return Err(VendorRefusal::new(409, format!("The instance is {state}.")));
        }
        _ => return Err(not_found()),
    };
    if verb == "reset" {
        instance.hidden["disk"] = json!(instance.hidden["disk"].as_u64().map(|it| it + 1));
    }
    let first_boot_ns = instance.hidden["boot_ns"].take().as_u64();
    let duration = first_boot_ns.map_or_else(|| context.slowed(Span::from_secs(10)), Span);
    instance.hidden["started"] = json!(true);
    instance.body["state"] = json!(interim_state);
    instance.pending = Some((context.now + duration, json!({"state": final_state})));
    Ok(())
}

fn address(value: &Value) -> Option<Ipv4Addr> {
    value.as_str()?.parse().ok()
}

fn free_address(network: &Value) -> Option<Ipv4Addr> {
    let leases = items(&network["leases"]);
    let mut range = address(&network["start-ip"])?..=address(&network["end-ip"])?;
    range.find(|ip| leases.iter().all(|it| address(&it["ip"]) != Some(*ip)))
}

/// Attaches an instance to a network, a security group or a volume, or detaches it.
pub(super) fn attach_or_detach(
    store: &mut JsonStore,
    scope: &Scope<'_>,
    id: &str,
    verb: &str,
) -> VendorResult<()> {
    let kind = scope.kind;
    if (kind, verb) == (VOLUME, "detach") {
        return store.get_mut(kind, id).map(detach_volume);
    }
    let (instance, field) = (scope.referenced_id(INSTANCE)?, format!("{kind}s"));
    let mut attachments =
        items(&find(store, INSTANCE, scope.zone, &instance)?.body[&field]).to_vec();
    let volume_count = volumes_gib(store, &instance).len();
    let (target, reference) = (&mut store.get_mut(kind, id)?.body, json!({"id": id}));
    let conflict = || VendorRefusal::new(409, format!("Cannot {verb} the {kind}."));
    match (kind, verb, attachments.contains(&reference)) {
        (VOLUME, "attach", _) if volume_count >= 5 => {
            return scope.fields.reject(INSTANCE, "has five volumes already");
        }
        (VOLUME, "attach", _) if target["state"] == "detached" => {
            (target["state"], target[INSTANCE]) = (json!("attached"), json!({"id": instance}));
            return Ok(());
        }
        (NETWORK, "attach", false) => {
            let ip = free_address(target).ok_or_else(conflict)?;
            items_mut(&mut target["leases"]).push(json!({"ip": ip, "instance-id": instance}));
            attachments.push(reference);
        }
        (GROUP, "attach", false) => attachments.push(reference),
        (GROUP, "detach", true) => attachments.retain(|it| *it != reference),
        _ => return Err(conflict()),
    }
    store.get_mut(INSTANCE, &instance)?.body[field] = json!(attachments);
    Ok(())
}

fn volumes_gib(store: &JsonStore, instance: &str) -> Vec<u64> {
    let attached = store
        .all(VOLUME)
        .filter(|it| it.body[INSTANCE]["id"] == instance);
    attached.filter_map(|it| it.body["size"].as_u64()).collect()
}

pub(super) fn machine(store: &JsonStore, instance: &JsonObject) -> SimulatedMachine {
    let private = store.all(NETWORK).filter_map(|network| {
        let mut leases = items(&network.body["leases"]).iter();
        let ip = address(&leases.find(|it| it["instance-id"] == instance.id)?["ip"])?;
        let range = Ipv4Net::with_netmask(ip, address(&network.body["netmask"])?);
        Some(PrivateAddress {
            network: network.number.to_string(),
            range: range.ok()?.trunc(),
            address: ip,
        })
    });
    let user_data = instance.hidden["user_data"].as_str();
    SimulatedMachine {
        id: format!("{}-{}", instance.number, instance.hidden["disk"]),
        name: instance.name.clone(),
        public: address(&instance.body["public-ip"]),
        nat: false,
        private: private.collect(),
        system_disk_gib: instance.body["disk-size"].as_u64(),
        disks_gib: volumes_gib(store, &instance.id),
        user_data: user_data.unwrap_or_default().to_owned(),
    }
}
