//! A model of Exoscale's API v2, from the vendor's OpenAPI document and documentation.
//!
//! `/v2` serves the zone `ch-gva-2`, and `GET /zone` lists an endpoint for each zone. The fake cloud's token is the
//! secret of every API key. An operation finishes before its first poll, even if its instance is still starting or
//! stopping. The vendor does not document its error messages, so the messages of this model are assumptions.

mod catalog;
mod instances;
mod objects;

use crate::FakeCloudObject;
use crate::account::{FakeAccount, VendorContext};
use crate::cloud::ServedApi;
use crate::json_cloud::{JsonFields, JsonObject, JsonStore, JsonVendor, json_model};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use ring::hmac;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const API: ServedApi = ServedApi {
    version: "/v2",
    base: "/v2",
    exports: |endpoint, token| {
        format!(
            "EXOSCALE_API_ENDPOINT={endpoint} EXOSCALE_API_KEY=EXOsimulated EXOSCALE_API_SECRET={token}"
        )
    },
    model: |settings, calendar| {
        let vendor = Box::<FakeExoscale>::default();
        json_model(settings, calendar, ProviderKind::Exoscale, vendor)
    },
};

const INSTANCE: &str = "instance";
const NETWORK: &str = "private-network";
const GROUP: &str = "security-group";
const VOLUME: &str = "block-storage";
const DOMAIN: &str = "dns-domain";
const RECORD: &str = "record";

#[derive(Default)]
struct FakeExoscale {
    operations: BTreeMap<String, Value>,
}

/// A request, with the collection of objects that it addresses.
struct Scope<'a> {
    kind: &'static str,
    zone: &'a str,
    /// The collection's parent: a zone, a domain, or empty.
    parent: &'a str,
    fields: JsonFields,
}

impl Scope<'_> {
    /// Returns the ID in a field such as `"instance": {"id": ...}`.
    fn referenced_id(&self, field: &str) -> VendorResult<String> {
        match self.fields.object(field)? {
            Some(object) => Ok(object.text("id")?.to_owned()),
            None => self.fields.reject(field, "is missing"),
        }
    }

    /// Copies the named fields of the request into `body`.
    fn copy(&self, names: &[&str], body: &mut Value) {
        for name in names {
            if let Some(value) = self.fields.get(name) {
                body[*name] = value.clone();
            }
        }
    }
}

fn not_found() -> VendorRefusal {
    VendorRefusal::new(404, "The resource was not found.")
}

fn find<'a>(
    store: &'a mut JsonStore,
    kind: &str,
    parent: &str,
    id: &str,
) -> VendorResult<&'a mut JsonObject> {
    let found = Some(store.get_mut(kind, id)?);
    found
        .filter(|it| it.hidden["parent"] == parent)
        .ok_or_else(not_found)
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns a JSON list for modification, and creates it if necessary, because the API omits lists without items.
fn items_mut(list: &mut Value) -> &mut Vec<Value> {
    if list.is_null() {
        *list = json!([]);
    }
    list.as_array_mut().expect("the model wrote the list")
}

/// Splits `/zones/ZONE/v2/PATH` into the zone and the path.
fn split_zone(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix("/zones/")?.split_once("/v2")
}

impl FakeExoscale {
    fn execute(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<Value> {
        let request = context.request;
        let zone = request.headers.get(":path").and_then(|it| split_zone(it));
        let zone = zone.map_or("ch-gva-2", |it| it.0);
        let method = request.method.as_str();
        let parts: Vec<&str> = request.path.split(['/', ':']).skip(1).collect();
        let (kind, plural, parent, rest) = match parts.as_slice() {
            [INSTANCE, rest @ ..] => (INSTANCE, "instances", zone, rest),
            [NETWORK, rest @ ..] => (NETWORK, "private-networks", zone, rest),
            [VOLUME, rest @ ..] => (VOLUME, "block-storage-volumes", zone, rest),
            [GROUP, rest @ ..] => (GROUP, "security-groups", "", rest),
            [DOMAIN, domain, RECORD, rest @ ..] => {
                store.get(DOMAIN, domain)?;
                (RECORD, "dns-domain-records", *domain, rest)
            }
            [DOMAIN, rest @ ..] => (DOMAIN, "dns-domains", "", rest),
            _ if method != "GET" => return Err(not_found()),
            ["operation", operation_id] => {
                return self
                    .operations
                    .get(*operation_id)
                    .cloned()
                    .ok_or_else(not_found);
            }
            other => return catalog::handle_get(store, request, zone, other).ok_or_else(not_found),
        };
        let fields = JsonFields::read(&request.body)?;
        let scope = Scope {
            kind,
            zone,
            parent,
            fields,
        };
        let operation_id = JsonStore::uuid((1 << 32) + self.operations.len() as u64);
        let changed_id = match (method, rest) {
            ("GET", []) => return Ok(json!({plural: objects::list(store, context.now, &scope)})),
            ("GET", [object]) => return Ok(find(store, kind, parent, object)?.body.clone()),
            ("POST", []) if kind == INSTANCE => instances::create(store, context, &scope)?,
            ("POST", []) => objects::create(store, context, &scope)?,
            (_, [object, rest @ ..]) => {
                let found = find(store, kind, parent, object)?;
                match (method, kind, rest) {
                    ("PUT", INSTANCE, [verb]) => instances::set_power(found, context, verb)?,
                    ("PUT", _, [verb]) => instances::attach_or_detach(store, &scope, object, verb)?,
                    ("PUT", INSTANCE | NETWORK | VOLUME | RECORD, []) => {
                        scope.copy(&["name", "labels", "content", "ttl"], &mut found.body);
                    }
                    ("POST", GROUP, ["rules"]) => objects::add_rule(found, &scope, &operation_id)?,
                    ("DELETE", GROUP, ["rules", rule]) => {
                        items_mut(&mut found.body["rules"]).retain(|it| it["id"] != *rule);
                    }
                    ("DELETE", _, []) => objects::delete(store, kind, object)?,
                    _ => return Err(not_found()),
                }
                (*object).to_owned()
            }
            _ => return Err(not_found()),
        };
        let operation = |state: &str| json!({"id": operation_id, "state": state, "reference": {"id": changed_id}});
        self.operations
            .insert(operation_id.clone(), operation("success"));
        Ok(operation("pending"))
    }
}

impl JsonVendor for FakeExoscale {
    fn token(&self, account: &FakeAccount, _: Time, request: &VendorRequest) -> Option<String> {
        let token = account.token.as_deref().unwrap_or("any").to_owned();
        if request.path == "/zone" || request.path.starts_with("/api/pricing/") {
            return Some(token);
        }
        let header = request.headers.get("authorization")?;
        let parts = header.strip_prefix("EXO2-HMAC-SHA256 ")?.split(',');
        let parts: BTreeMap<&str, &str> = parts.filter_map(|it| it.split_once('=')).collect();
        let names = parts.get("signed-query-args").unwrap_or(&"").split(';');
        let values: String = names.filter_map(|it| request.parameter(it)).collect();
        let path = request.headers.get(":path")?.split('?').next()?;
        let expires: u64 = parts.get("expires")?.parse().ok()?;
        let (method, body) = (&request.method, String::from_utf8_lossy(&request.body));
        let message = format!("{method} {path}\n{body}\n{values}\n\n{expires}");
        let key = hmac::Key::new(hmac::HMAC_SHA256, token.as_bytes());
        let signature = STANDARD.decode(parts.get("signature")?).ok()?;
        let is_authentic = hmac::verify(&key, message.as_bytes(), &signature).is_ok();
        // Compare with the server's start time, because the client's clock does not advance when virtual time is
        // skipped.
        let is_fresh = expires >= account.calendar.unix_seconds(Time::ZERO);
        (is_fresh && (is_authentic || account.token.is_none())).then_some(token)
    }

    fn login_refusal_status(&self) -> u16 {
        403
    }

    fn path_of(&self, request: &VendorRequest) -> Option<String> {
        split_zone(&request.path).map(|it| it.1.to_owned())
    }

    fn route(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        Ok(VendorResponse::new(200, self.execute(store, context)?))
    }

    fn error_body(&self, refusal: &VendorRefusal) -> Value {
        json!({"message": refusal.code.as_ref().unwrap_or(&refusal.message)})
    }

    /// Describes an object. The security groups of an instance are shown among its labels.
    fn describe(&self, object: &JsonObject) -> Option<FakeCloudObject> {
        let mut description = object.describe("state", "labels");
        for group in items(&object.body["security-groups"]) {
            let id = group["id"].as_str()?.to_owned();
            description.labels.insert(id, GROUP.to_owned());
        }
        Some(description)
    }

    fn machines(&self, store: &JsonStore) -> Vec<SimulatedMachine> {
        let started = store
            .all(INSTANCE)
            .filter(|it| it.hidden["started"] == true);
        started.map(|it| instances::machine(store, it)).collect()
    }
}
