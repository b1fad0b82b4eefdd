//! Public DNS zones. Every compartment has the same zones.

use super::{OciCall, no_operation};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const ID_PREFIX: &str = "ocid1.dns-zone.oc1..";

/// The records of each zone, by zone name.
pub(super) struct OciZones(BTreeMap<String, Vec<Value>>);

fn new_zone(name: &str) -> (String, Vec<Value>) {
    let ns_record = json!({"domain": name, "rtype": "NS", "ttl": 86_400, "rdata": "ns1.oci.test."});
    (name.to_owned(), vec![ns_record])
}

fn zone_json(name: &str) -> Value {
    let id = format!("{ID_PREFIX}{name}");
    json!({"id": id, "name": name, "scope": "GLOBAL", "lifecycleState": "ACTIVE"})
}

impl Default for OciZones {
    fn default() -> Self {
        Self(["example.com", "example.test"].map(new_zone).into())
    }
}

impl OciZones {
    fn records(&mut self, zone: &str) -> VendorResult<&mut Vec<Value>> {
        let records = self.0.get_mut(zone.trim_start_matches(ID_PREFIX));
        records.ok_or_else(|| VendorRefusal::new(404, "The zone was not found."))
    }

    pub(super) fn route(
        &mut self,
        call: &OciCall<'_, '_>,
        path: &[&str],
    ) -> VendorResult<VendorResponse> {
        match (call.context.request.method.as_str(), path) {
            ("GET", []) => {
                call.required_parameter("compartmentId")?;
                Ok(call.page(
                    self.0.keys().map(|it| zone_json(it)).collect(),
                    "name scope",
                ))
            }
            ("POST", []) => {
                call.fields.text("compartmentId")?;
                let name = call.fields.text("name")?;
                if self.0.contains_key(name) {
                    let code = "NotAuthorizedOrResourceAlreadyExists";
                    return Err(VendorRefusal::coded(409, code, "The zone exists."));
                }
                self.0.extend([new_zone(name)]);
                Ok(VendorResponse::new(201, zone_json(name)))
            }
            ("GET", [zone, "records"]) => {
                let mut page = call.page(self.records(zone)?.clone(), "domain rtype");
                page.body = Some(json!({ "items": page.body }));
                Ok(page)
            }
            (method @ ("PUT" | "DELETE"), [zone, "records", domain, kind]) => {
                let is_in_set = |it: &Value| it["domain"] == *domain && it["rtype"] == *kind;
                let is_valid =
                    |it: &Value| is_in_set(it) && it["ttl"].is_u64() && it["rdata"].is_string();
                let new = call.fields.list("items")?;
                if !new.iter().all(is_valid) {
                    return call.fields.reject("items", "must be records of this set");
                }
                let records = self.records(zone)?;
                records.retain(|it| !is_in_set(it));
                records.extend_from_slice(new);
                Ok(match method {
                    "PUT" => VendorResponse::new(200, json!({ "items": new })),
                    _ => VendorResponse::no_content(),
                })
            }
            _ => Err(no_operation()),
        }
    }
}
