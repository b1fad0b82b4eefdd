//! Zones, instance types, templates, quotas and prices.

use super::INSTANCE;
use crate::json_cloud::JsonStore;
use crate::wire::VendorRequest;
use quorate_model::random::hash_name;
use serde_json::{Value, json};

const ZONES: [&str; 8] = [
    "at-vie-1", "at-vie-2", "bg-sof-1", "ch-dk-2", "ch-gva-2", "de-fra-1", "de-muc-1", "hr-zag-1",
];

/// The family, the size, and the hourly list price in October 2026.
const TYPES: [(&str, &str, &str); 7] = [
    ("standard", "small", "0.02333"),
    ("standard", "medium", "0.04666"),
    ("standard", "large", "0.09333"),
    ("standard", "extra-large", "0.18667"),
    ("standard", "huge", "0.37334"),
    ("cpu", "extra-large", "0.23333"),
    ("gpu2", "small", "1.375"),
];

const TEMPLATES: [&str; 3] = [
    "Linux Debian 12 (Bookworm) 64-bit",
    "Linux Ubuntu 22.04 LTS 64-bit",
    "Linux Ubuntu 24.04 LTS 64-bit",
];

fn stable_id(namespace: &str, name: &str) -> String {
    JsonStore::uuid(hash_name(&format!("{namespace}.{name}")) >> 16)
}

fn zones_of(family: &str) -> &'static [&'static str] {
    match family {
        "gpu2" => &["at-vie-1"],
        _ => &ZONES,
    }
}

/// Returns the name of an instance type that the zone offers.
pub(super) fn type_name(zone: &str, type_id: &str) -> Option<String> {
    let (family, size, _) = TYPES
        .into_iter()
        .find(|it| stable_id(it.0, it.1) == type_id)?;
    zones_of(family)
        .contains(&zone)
        .then(|| format!("{family}.{size}"))
}

/// Returns the templates (machine images) of a zone. A template has a different ID in each zone.
fn templates(zone: &str) -> [Value; 3] {
    TEMPLATES.map(|name| json!({"id": stable_id(zone, name), "name": name, "visibility": "public"}))
}

pub(super) fn template(zone: &str, id: &str) -> Option<Value> {
    templates(zone).into_iter().find(|it| it["id"] == id)
}

pub(super) fn handle_get(
    store: &JsonStore,
    request: &VendorRequest,
    zone: &str,
    path: &[&str],
) -> Option<Value> {
    Some(match path {
        ["zone"] => {
            let host = request.headers.get("host")?;
            let endpoint = |name: &str| format!("http://{host}/zones/{name}/v2");
            let zones = ZONES.map(|name| json!({"name": name, "api-endpoint": endpoint(name)}));
            json!({"zones": zones})
        }
        ["instance-type"] => {
            let types = TYPES.map(|(family, size, _)| {
                json!({
                    "id": stable_id(family, size), "family": family, "size": size,
                    "authorized": true, "zones": zones_of(family),
                })
            });
            json!({"instance-types": types})
        }
        ["template"] if request.parameter("visibility") == Some("private") => {
            json!({"templates": []})
        }
        ["template"] => json!({"templates": templates(zone)}),
        ["template", template_id] => template(zone, template_id)?,
        ["organization"] => json!({"id": stable_id("organization", "lab"), "name": "lab"}),
        ["quota"] => {
            let limit = store.account.quota.map_or(-1, i64::from);
            let usage = store.all(INSTANCE).count();
            json!({"quotas": [{"resource": INSTANCE, "usage": usage, "limit": limit}]})
        }
        ["api", "pricing", "opencompute"] => {
            let mut prices = json!({"volume": "0.00014"});
            for (family, size, price) in TYPES {
                let key = format!("running_{family}_{size}").replace("standard_", "");
                prices[key.replace('-', "_")] = json!(price);
            }
            json!({"usd": prices})
        }
        _ => return None,
    })
}
