//! Rents and lists machines. The API lists a new machine only after a delay, and may omit any machine after an internal
//! error. So a known machine that a list omits is looked up by its ID.

use super::instances::labels_of;
use super::protocol::{envelope, read};
use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use quorate_vendor_http::http::{ApiClient, FieldError, typed_field};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

pub(super) const LIST: &str = "/api/v1/instances/list";

/// Our own status for a machine that was rented and is not listed yet.
pub(super) const UNLISTED: &str = "Unlisted";

/// A machine that is still not listed after this time does not exist.
const UNLISTED_TIMEOUT: Duration = Duration::from_secs(600);

/// The limit for list requests. Lists are not paginated, and the server's default limit is not documented.
const LIST_MAX: usize = 1_000;

/// Machines by ID. A machine that is not listed yet has its creation time and a placeholder.
type KnownMachines = BTreeMap<String, Option<(Instant, Value)>>;

/// The machines with ownership labels that this process has rented or seen.
#[derive(Debug, Default)]
pub(super) struct Rentals(Mutex<KnownMachines>);

impl Rentals {
    fn lock(&self) -> MutexGuard<'_, KnownMachines> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Rents a machine, and returns a placeholder for it.
    pub(super) async fn rent(&self, api: &ApiClient, order: &Value) -> Result<Value, ApiError> {
        let (path, body) = ("/api/v1/instances/rent", envelope(order));
        let response = match api.change(Method::POST, path, Some(&body)).await {
            Err(error) if is_sold_out(&error) => {
                return Err(ApiError::new(ErrorClass::Capacity, error.detail));
            }
            response => response?,
        };
        let ids: Vec<String> =
            typed_field(&response["data"], "instance_ids").map_err(FieldError::after_change)?;
        let Some(id) = ids.into_iter().next() else {
            let detail = "CloudRift has no free machine of this type in the data center";
            return Err(ApiError::new(ErrorClass::Capacity, detail));
        };
        let placeholder = json!({
            "id": id,
            "name": order["name"],
            "tags": order["tags"],
            "status": UNLISTED,
            "node_status": UNLISTED,
            "virtual_machines": [],
        });
        let unlisted = (Instant::now(), placeholder.clone());
        self.lock().insert(id, Some(unlisted));
        Ok(placeholder)
    }

    /// Returns the machines of the account that have not been terminated.
    pub(super) async fn list(
        &self,
        api: &ApiClient,
        team: Option<&str>,
    ) -> Result<Vec<Value>, ApiError> {
        let mut missing = self.lock().clone();
        let statuses = ["Initializing", "Active", "Failed", "Deactivating"];
        let scope = team.map(|team| json!({"Teams": [team]}));
        let filter = json!({"statuses": statuses, "scope": scope, "limit": LIST_MAX});
        let mut found = select(api, json!({ "ByStatus": filter })).await?;
        missing.retain(|id, _| !found.contains_key(id));
        if !missing.is_empty() {
            let ids: Vec<_> = missing.keys().collect();
            found.extend(select(api, json!({ "ById": ids })).await?);
            missing.retain(|id, _| !found.contains_key(id));
        }
        let (mut known, mut machines) = (self.lock(), Vec::new());
        for (id, unlisted) in missing {
            if let Some((since, placeholder)) = unlisted
                && since.elapsed() < UNLISTED_TIMEOUT
            {
                machines.push(placeholder);
            } else {
                known.remove(&id);
            }
        }
        for (id, machine) in found {
            if is_gone(&machine) {
                known.remove(&id);
                continue;
            }
            if labels_of(&machine).is_some() {
                known.insert(id, None);
            }
            machines.push(machine);
        }
        Ok(machines)
    }
}

/// Returns whether a machine type is sold out, which only the HTTP status 503 indicates. A 503 with an HTML page comes
/// from a gateway instead.
fn is_sold_out(error: &ApiError) -> bool {
    error.origin == ErrorOrigin::HttpStatus(503) && !error.detail.contains("<html")
}

/// Returns whether a machine is terminated. A machine can stay `Deactivating` indefinitely, so that status also counts
/// as terminated, unless the host does not respond: then the machine may still be running.
fn is_gone(machine: &Value) -> bool {
    let status = machine["status"].as_str().unwrap_or_default();
    status == "Inactive" || (status == "Deactivating" && machine["node_status"] != "NotResponding")
}

/// Returns the machines that match a selector, by ID. Each one gets the field `name`.
async fn select(api: &ApiClient, selector: Value) -> Result<BTreeMap<String, Value>, ApiError> {
    let data = json!({"selector": selector, "mask": {"with_connection_info": true}});
    let machines: Vec<Value> = read(api, LIST, Some(&data), "instances").await?;
    if machines.len() >= LIST_MAX {
        let detail = format!("CloudRift lists {LIST_MAX} machines, so the list may be incomplete");
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    }
    let mut found = BTreeMap::new();
    for mut machine in machines {
        let id: String = typed_field(&machine, "id")?;
        // Without this field, a machine of the cluster would appear to be deleted.
        typed_field::<Vec<String>>(&machine, "tags").map_err(|error| error.within(&id))?;
        machine["name"] = json!(machine["instance_name"].as_str().unwrap_or(&id));
        found.insert(id, machine);
    }
    Ok(found)
}
