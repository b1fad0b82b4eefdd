//! A model of Verda's API v1, from the vendor's SDKs for Go and Python.
//!
//! The balance is constant: 1,000 USD, or zero if the machine quota is zero. An exceeded quota is reported as
//! insufficient funds. Not modelled: clusters, containers, hibernation, changes of tags, and actions on volumes.

mod instances;
mod offers;

use crate::FakeCloudObject;
use crate::account::{FakeAccount, VendorContext};
use crate::cloud::ServedApi;
use crate::json_cloud::{JsonFields, JsonObject, JsonStore, JsonVendor, json_model};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use instances::{INSTANCE, KEY, SCRIPT, VOLUME};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use serde_json::{Value, json};

pub(crate) const API: ServedApi = ServedApi {
    version: "/v1",
    base: "/v1",
    exports: |endpoint, token| {
        format!("VERDA_BASE_URL={endpoint} VERDA_CLIENT_ID=simulated VERDA_CLIENT_SECRET={token}")
    },
    model: |settings, calendar| {
        json_model(settings, calendar, ProviderKind::Verda, Box::new(FakeVerda))
    },
};

/// An access token is the client secret with this prefix.
const TOKEN_PREFIX: &str = "access-";

struct FakeVerda;

/// Returns the response to a creation, whose body is the new ID as plain text.
fn created(status: u16, id: &str) -> VendorResponse {
    let mut response = VendorResponse::new(status, json!(id));
    response
        .headers
        .push(("content-type", "text/plain".to_owned()));
    response
}

fn login(fields: &JsonFields) -> VendorResult<VendorResponse> {
    fields.text("client_id")?;
    if fields.text("grant_type")? != "client_credentials" {
        return fields.reject("grant_type", "is not supported");
    }
    let token = format!("{TOKEN_PREFIX}{}", fields.text("client_secret")?);
    let body = json!({
        "access_token": token, "token_type": "Bearer", "expires_in": 3_600,
        "refresh_token": "unused", "scope": "cloud-api-v1",
    });
    Ok(VendorResponse::new(200, body))
}

fn kind_of(collection: &str) -> VendorResult<&'static str> {
    match collection {
        "instances" => Ok(INSTANCE),
        "volumes" => Ok(VOLUME),
        "scripts" => Ok(SCRIPT),
        "ssh-keys" | "sshkeys" => Ok(KEY),
        _ => Err(unknown_path()),
    }
}

fn unknown_path() -> VendorRefusal {
    VendorRefusal::new(404, "The path does not exist.")
}

fn read(store: &JsonStore, context: &VendorContext<'_>, path: &[&str]) -> VendorResult<Value> {
    let list = |kind: &str, in_trash: bool| -> Value {
        let all = store.listed(context.now, kind);
        let all = all.filter(|it| (it.text("status") == "deleted") == in_trash);
        all.map(|it| it.body.clone()).collect()
    };
    Ok(match *path {
        ["balance"] => {
            let amount = if store.account.quota == Some(0) {
                0
            } else {
                1_000
            };
            json!({"amount": amount, "currency": "usd"})
        }
        ["locations"] => offers::locations(),
        ["images"] => offers::images(),
        ["instance-types"] => offers::instance_types().into(),
        ["instance-availability"] => offers::availability(context),
        ["volume-types"] => offers::volume_types(),
        ["volumes", "trash"] => list(VOLUME, true),
        [collection] => list(kind_of(collection)?, false),
        [collection @ ("instances" | "volumes"), id] => {
            store.get(kind_of(collection)?, id)?.body.clone()
        }
        [collection, id] => Value::Array(vec![store.get(kind_of(collection)?, id)?.body.clone()]),
        _ => return Err(unknown_path()),
    })
}

/// Returns one page of a list, in the order of creation. The vendor does not document the order.
fn page(request: &VendorRequest, all: &Value) -> VendorResult<VendorResponse> {
    let number = |name, default| {
        request
            .parameter(name)
            .map_or(Ok(default), str::parse::<usize>)
    };
    let (Ok(page @ 1..), Ok(size @ 1..=100)) = (number("page", 1), number("pageSize", 10)) else {
        return Err(VendorRefusal::new(
            400,
            "The page or its size is not valid.",
        ));
    };
    let all = all.as_array().map_or(&[][..], Vec::as_slice);
    let items = all.chunks(size).nth(page - 1).unwrap_or_default();
    let mut response = VendorResponse::new(200, json!(items));
    response
        .headers
        .push(("x-total-count", all.len().to_string()));
    Ok(response)
}

impl JsonVendor for FakeVerda {
    fn token(&self, _: &FakeAccount, _: Time, request: &VendorRequest) -> Option<String> {
        if request.path == "/oauth2/token" {
            let body: Value = serde_json::from_slice(&request.body).ok()?;
            return body["client_secret"].as_str().map(str::to_owned);
        }
        request
            .bearer()?
            .strip_prefix(TOKEN_PREFIX)
            .map(str::to_owned)
    }

    fn route(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        let path: Vec<&str> = request.path.split('/').skip(1).collect();
        let fields = || JsonFields::read(&request.body);
        match (request.method.as_str(), path.as_slice()) {
            ("GET", ["scripts"]) => page(request, &read(store, context, &path)?),
            ("GET", path) => Ok(VendorResponse::new(200, read(store, context, path)?)),
            ("POST", ["oauth2", "token"]) => login(&fields()?),
            ("POST", ["instances"]) => Ok(created(
                202,
                &instances::create(store, context, &fields()?)?,
            )),
            ("PUT", ["instances"]) => instances::apply_action(store, context, &fields()?),
            ("POST", ["volumes"]) => Ok(created(
                202,
                &instances::create_volume(store, context, &fields()?)?,
            )),
            ("POST", [collection]) => {
                let (kind, fields) = (kind_of(collection)?, fields()?);
                let (name, content) = (fields.text("name")?, fields.text(kind)?);
                let body = json!({"name": name, kind: content});
                Ok(created(201, &store.add(context, kind, name, body).id))
            }
            ("DELETE", [collection @ ("scripts" | "ssh-keys" | "sshkeys"), id]) => {
                store.remove(kind_of(collection)?, id)?;
                Ok(VendorResponse::no_content())
            }
            _ => Err(unknown_path()),
        }
    }

    fn error_body(&self, refusal: &VendorRefusal) -> Value {
        let default_code = match refusal.status {
            400 => "invalid_request",
            401 => "unauthorized_request",
            402 => "insufficient_funds",
            403 => "forbidden_action",
            404 => "not_found",
            429 => "rate_limit_exceeded",
            503 => "service_unavailable",
            _ => "server_error",
        };
        json!({"code": refusal.code.as_deref().unwrap_or(default_code), "message": refusal.message})
    }

    fn describe(&self, object: &JsonObject) -> Option<FakeCloudObject> {
        Some(FakeCloudObject {
            labels: serde_json::from_value(object.hidden["labels"].clone()).unwrap_or_default(),
            ..object.describe("status", "")
        })
    }

    fn machines(&self, store: &JsonStore) -> Vec<SimulatedMachine> {
        let all = store.all(INSTANCE);
        all.map(|it| instances::machine(store, it)).collect()
    }
}
