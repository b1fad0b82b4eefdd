//! A model of CloudRift's API 0.62.0, from its OpenAPI document 0.61.0 and the later release notes.
//!
//! The vendor documents no error messages, so the ones here are invented. The API key is a personal key whose user
//! belongs to every team. Containers, volumes, reservations and billing are not modeled.

mod catalog;
mod instances;

use crate::FakeCloudObject;
use crate::account::{FakeAccount, VendorContext};
use crate::cloud::ServedApi;
use crate::json_cloud::{JsonObject, JsonStore, JsonVendor, json_model};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use serde_json::{Map, Value, json};

pub(crate) const API: ServedApi = ServedApi {
    version: "/api/v1",
    base: "",
    exports: |endpoint, token| format!("CLOUDRIFT_API_URL={endpoint} CLOUDRIFT_API_KEY={token}"),
    model: |settings, calendar| {
        json_model(
            settings,
            calendar,
            ProviderKind::Cloudrift,
            Box::new(FakeCloudRift),
        )
    },
};

/// The protocol version that the client dstack 0.22.5 sends. The model refuses older versions, as CloudRift has done
/// before. Versions are compared as strings, so `~upcoming` is newer than all dates.
const VERSION: &str = "2026-10-12";

struct FakeCloudRift;

/// Returns the `data` of a request, which must have a supported `version`.
fn data_of(request: &VendorRequest) -> VendorResult<Value> {
    let body: Map<String, Value> = serde_json::from_slice(&request.body).unwrap_or_default();
    if !body.keys().eq(["version", "data"]) {
        return Err(VendorRefusal::new(
            400,
            "expected `version`, and then `data`",
        ));
    }
    if body["version"].as_str() < Some(VERSION) {
        return Err(VendorRefusal::new(400, "unsupported version"));
    }
    Ok(body["data"].clone())
}

impl JsonVendor for FakeCloudRift {
    fn token(&self, _: &FakeAccount, _: Time, request: &VendorRequest) -> Option<String> {
        request.headers.get("x-api-key").cloned()
    }

    fn route(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        if request.method != "POST" {
            return Err(VendorRefusal::new(405, "method not allowed"));
        }
        let data = match request.path.as_str() {
            "/auth/me" => json!({
                "id": JsonStore::uuid(0), "email": "user@example.com", "name": "User",
                "provider": "CloudRift", "totp_enabled": false,
            }),
            "/recipes/list" => catalog::recipes(),
            "/instance-types/list" => data_of(request).map(|_| catalog::instance_types())?,
            "/instances/rent" => instances::rent(store, context, &data_of(request)?)?,
            "/instances/list" => instances::list(store, context.now, &data_of(request)?)?,
            "/instances/start"
            | "/instances/stop"
            | "/instances/pause"
            | "/instances/resume"
            | "/instances/reset"
            | "/instances/terminate" => {
                instances::apply_action(store, context, &data_of(request)?)?;
                json!({})
            }
            _ => return Err(VendorRefusal::new(404, "not found")),
        };
        Ok(VendorResponse::new(
            200,
            json!({"version": VERSION, "data": data}),
        ))
    }

    fn error_body(&self, refusal: &VendorRefusal) -> Value {
        json!(refusal.message)
    }

    fn describe(&self, object: &JsonObject) -> Option<FakeCloudObject> {
        let terminated = matches!(object.text("status"), "Deactivating" | "Inactive");
        (!terminated).then(|| object.describe("status", "tags"))
    }

    fn machines(&self, store: &JsonStore) -> Vec<SimulatedMachine> {
        let rented = store.objects.iter().filter(|it| instances::is_rented(it));
        let machines = rented.map(|it| SimulatedMachine {
            id: it.number.to_string(),
            name: it.name.clone(),
            public: Some(store.account.public_address(it.number)),
            nat: false,
            private: Vec::new(),
            system_disk_gib: None,
            disks_gib: Vec::new(),
            user_data: it.hidden["user_data"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
        });
        machines.collect()
    }
}
