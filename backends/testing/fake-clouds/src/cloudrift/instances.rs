//! Rentals of virtual machines. Lists and actions take the same selectors, so one request can
//! terminate all machines of an account.

use super::catalog::{SHARED_IP_REGION, VARIANTS};
use crate::account::{MachineShortage, VendorContext};
use crate::json_cloud::{JsonObject, JsonStore};
use crate::wire::{VendorRefusal, VendorResult};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::time::{Span, Time};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
enum Selector {
    #[serde(rename = "ById")]
    Id(Vec<String>),
    #[serde(rename = "ByStatus")]
    Status {
        statuses: Vec<String>,
        scope: Option<Scope>,
    },
}

#[derive(Deserialize)]
enum Scope {
    Personal,
    Teams(Vec<Value>),
    All,
}

impl Selector {
    fn parse(data: &Value) -> VendorResult<Self> {
        let selector = Self::deserialize(&data["selector"]);
        selector.map_err(|error| VendorRefusal::new(400, error.to_string()))
    }

    fn matches(&self, now: Time, instance: &JsonObject) -> bool {
        match self {
            _ if now < instance.listed_from => false,
            Self::Id(ids) => ids.contains(&instance.id),
            Self::Status { statuses, scope } => {
                let team = &instance.hidden["team"];
                let in_scope = match scope {
                    None | Some(Scope::Personal) => team.is_null(),
                    Some(Scope::Teams(teams)) => teams.contains(team),
                    Some(Scope::All) => true,
                };
                in_scope && statuses.iter().any(|it| it == instance.text("status"))
            }
        }
    }
}

pub(super) fn is_rented(instance: &JsonObject) -> bool {
    matches!(instance.text("status"), "Initializing" | "Active")
}

fn virtual_machines(state: &str) -> Value {
    let login = json!({"Username": {"username": "riftuser"}});
    json!([{"vmid": 1, "name": "vm", "ready": state == "Running", "state": state, "login_info": login}])
}

/// Returns the script that a boot command runs: its Base64 payload, or else the command itself.
fn script(command: &str) -> String {
    let decoded = || {
        let (encoded, _) = command.strip_prefix("echo ")?.split_once(" | base64 -d")?;
        String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
    };
    decoded().unwrap_or_else(|| format!("#!/bin/sh\n{command}\n"))
}

pub(super) fn rent(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    data: &Value,
) -> VendorResult<Value> {
    let selector = &data["selector"]["ByInstanceTypeAndLocation"];
    let config = &data["config"]["VirtualMachine"];
    if !config["image_url"].is_string() || !data["with_public_ip"].is_boolean() {
        return Err(VendorRefusal::new(
            400,
            "expected `image_url` and `with_public_ip`",
        ));
    }
    let offer = VARIANTS.into_iter().find(|(name, region, _)| {
        let regions = selector["datacenters"].as_array();
        selector["instance_type"] == *name && regions.is_none_or(|it| it.contains(&json!(region)))
    });
    let (variant, region, _) =
        offer.ok_or_else(|| VendorRefusal::new(400, "instance type not found"))?;
    let name = data["name"].as_str().unwrap_or_default();
    let rented_count = store.objects.iter().filter(|it| is_rented(it)).count();
    let (ready_at, succeeds) =
        match store.build(context, [region, region, variant], name, rented_count) {
            Ok(build) => build,
            Err(MachineShortage::Quota) => return Err(VendorRefusal::new(400, "quota exceeded")),
            Err(MachineShortage::SoldOut(_)) => {
                return Err(VendorRefusal::new(503, "no free node"));
            }
        };
    let calendar = store.account.calendar;
    let body = json!({
        "instance_name": data["name"],
        "tags": data["tags"].as_array().cloned().unwrap_or_default(),
        "status": "Initializing", "created_at": calendar.timestamp(context.now),
        "node_id": JsonStore::uuid(0), "node_mode": "VirtualMachine", "node_status": "Ready",
        "containers": [], "virtual_machines": [], "ssh_key_auth": config["ssh_key"].is_object(),
    });
    let ports = if region != SHARED_IP_REGION && data["with_public_ip"] == true {
        json!([])
    } else {
        json!([[22, 57_001]])
    };
    let outcome = if succeeds {
        json!({
            "status": "Active", "virtual_machines": virtual_machines("Running"), "port_mappings": ports,
        })
    } else {
        json!({"status": "Failed", "failure": {
            "id": JsonStore::uuid(0), "cause": "VmBootFailed", "occurred_at": calendar.timestamp(ready_at),
            "user_message": "The virtual machine did not boot.",
        }})
    };
    let instance = store.add(context, "instance", name, body);
    let user_data = config["cloudinit_commands"].as_str().map(script);
    instance.hidden = json!({"team": data["team_id"], "user_data": user_data});
    instance.pending = Some((ready_at, outcome));
    Ok(json!({"instance_ids": [instance.id]}))
}

pub(super) fn list(store: &JsonStore, now: Time, data: &Value) -> VendorResult<Value> {
    let selector = Selector::parse(data)?;
    let selected = store.objects.iter().filter(|it| selector.matches(now, it));
    let instances = selected.map(|it| {
        let shows_address =
            data["mask"]["with_connection_info"] == true && it.text("status") == "Active";
        let mut body = it.body.clone();
        body["host_address"] =
            json!(shows_address.then(|| store.account.public_address(it.number)));
        body
    });
    Ok(json!({"instances": Vec::from_iter(instances)}))
}

/// Applies the request's action to every selected machine whose state allows it.
pub(super) fn apply_action(
    store: &mut JsonStore,
    context: &mut VendorContext<'_>,
    data: &Value,
) -> VendorResult<()> {
    let (selector, now) = (Selector::parse(data)?, context.now);
    let done_at = now + context.slowed(Span::from_secs(15));
    let action = context.request.path.trim_start_matches("/instances/");
    for instance in store
        .objects
        .iter_mut()
        .filter(|it| selector.matches(now, it))
    {
        let status = instance.text("status");
        if action == "terminate" && status != "Inactive" {
            instance.body["status"] = json!("Deactivating");
            instance.pending = Some((done_at, json!({"status": "Inactive"})));
        } else if status == "Active" {
            let state = match (
                action,
                instance.body["virtual_machines"][0]["state"].as_str(),
            ) {
                ("stop", Some("Running")) => "Shutdown",
                ("pause", Some("Running")) => "Paused",
                ("start", Some("Shutoff")) | ("resume", Some("Paused")) => "Running",
                _ => continue,
            };
            instance.body["virtual_machines"] = virtual_machines(state);
            let final_state = json!({"virtual_machines": virtual_machines("Shutoff")});
            instance.pending = (state == "Shutdown").then_some((done_at, final_state));
        }
    }
    Ok(())
}
