//! Lists and deletes objects of all kinds, and creates all kinds except instances.

use super::{DOMAIN, GROUP, INSTANCE, NETWORK, RECORD, Scope, VOLUME, items, items_mut};
use crate::account::VendorContext;
use crate::json_cloud::{JsonObject, JsonStore};
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::IpNet;
use quorate_manifest::time::Time;
use serde_json::{Value, json};

pub(super) fn list(store: &JsonStore, now: Time, scope: &Scope<'_>) -> Vec<Value> {
    let all = store.listed(now, scope.kind);
    let in_scope = all.filter(|it| it.hidden["parent"] == scope.parent);
    in_scope.map(|it| it.body.clone()).collect()
}

pub(super) fn create(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    scope: &Scope<'_>,
) -> VendorResult<String> {
    let (kind, fields) = (scope.kind, &scope.fields);
    let name = fields.text(if kind == DOMAIN {
        "unicode-name"
    } else {
        "name"
    })?;
    if matches!(kind, GROUP | DOMAIN) && store.all(kind).any(|it| it.name == name) {
        return Err(VendorRefusal::new(409, format!("{name} already exists.")));
    }
    if fields
        .maybe_text("description")?
        .is_some_and(|it| it.len() > 255)
    {
        return fields.reject("description", "is too long");
    }
    let mut body = json!({});
    let copied_fields: &[&str] = match kind {
        NETWORK => &["name", "labels", "start-ip", "end-ip", "netmask"],
        GROUP => &["name", "description"],
        DOMAIN => &["unicode-name"],
        RECORD => &["name", "type", "content", "ttl"],
        _ if (10..=10_240).contains(&fields.number("size")?) => {
            body["state"] = json!("detached");
            &["name", "labels", "size"]
        }
        _ => return fields.reject("size", "must be between 10 GiB and 10 TiB"),
    };
    scope.copy(copied_fields, &mut body);
    let object = store.add(context, kind, name, body);
    object.hidden = json!({"parent": scope.parent});
    Ok(object.id.clone())
}

pub(super) fn add_rule(
    group: &mut JsonObject,
    scope: &Scope<'_>,
    rule_id: &str,
) -> VendorResult<()> {
    let fields = &scope.fields;
    fields.text("flow-direction")?;
    if fields.text("network")?.parse::<IpNet>().is_err() {
        return fields.reject("network", "must be in CIDR notation");
    }
    let has_ports = matches!(fields.text("protocol")?, "tcp" | "udp");
    if has_ports && fields.number("start-port")? > fields.number("end-port")? {
        return fields.reject("end-port", "is below the start port");
    }
    let traffic_fields = [
        "flow-direction",
        "network",
        "protocol",
        "start-port",
        "end-port",
        "icmp",
    ];
    let mut rule = json!({"id": rule_id});
    scope.copy(&traffic_fields, &mut rule);
    scope.copy(&["description"], &mut rule);
    let rules = items_mut(&mut group.body["rules"]);
    if rules
        .iter()
        .any(|it| traffic_fields.iter().all(|name| it[*name] == rule[*name]))
    {
        return Err(VendorRefusal::new(409, "The rule already exists."));
    }
    rules.push(rule);
    Ok(())
}

pub(super) fn detach_volume(volume: &mut JsonObject) {
    volume.body["state"] = json!("detached");
    if let Some(fields) = volume.body.as_object_mut() {
        fields.remove(INSTANCE);
    }
}

/// Deletes an unused object and its children. The volumes of a deleted instance are only detached.
pub(super) fn delete(store: &mut JsonStore, kind: &str, id: &str) -> VendorResult<()> {
    let (field, reference) = (format!("{kind}s"), json!({"id": id}));
    let uses = |it: &JsonObject| items(&it.body[&field]).contains(&reference);
    if store.all(INSTANCE).any(uses) || store.get(kind, id)?.text("state") == "attached" {
        return Err(VendorRefusal::new(409, format!("The {kind} is in use.")));
    }
    store.remove(kind, id)?;
    store.objects.retain(|it| it.hidden["parent"] != id);
    for object in &mut store.objects {
        match object.kind {
            VOLUME if object.body[INSTANCE] == reference => detach_volume(object),
            NETWORK => items_mut(&mut object.body["leases"]).retain(|it| it["instance-id"] != id),
            _ => {}
        }
    }
    Ok(())
}
