//! The common parts of models that store each object as the JSON that their API returns.
//!
//! A vendor implements [`JsonVendor`]. This module checks tokens and rate limits, and applies scheduled changes.

use crate::account::{DeniedRequest, FakeAccount, MachineShortage, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::VendorModel;
use crate::faults::VendorFaultTarget;
use crate::fields::{FieldErrors, RequestFields};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use serde_json::Value;

pub(crate) type JsonFields = RequestFields<JsonFieldErrors>;

pub(crate) enum JsonFieldErrors {}

impl FieldErrors for JsonFieldErrors {
    fn malformed() -> VendorRefusal {
        VendorRefusal::new(400, "The request body is not a JSON object.")
    }

    fn invalid(field: &str, why: &str) -> VendorRefusal {
        VendorRefusal::new(400, format!("{field} {why}"))
    }
}

fn denied(cause: DeniedRequest, login_status: u16) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            VendorRefusal::new(login_status, "The credentials are not valid.")
        }
        DeniedRequest::RateLimited(_) => VendorRefusal::new(429, "Too many requests."),
        DeniedRequest::Failed(status, code) => {
            VendorRefusal::new(status, "The request failed.").with_code(code)
        }
    }
}

/// An object in an account.
#[derive(Debug, Clone)]
pub(crate) struct JsonObject {
    pub(crate) kind: &'static str,
    /// A sequence number, unique across all kinds.
    pub(crate) number: u64,
    /// The ID in the API. It is a UUID, unless the vendor's model overwrites it.
    pub(crate) id: String,
    pub(crate) name: String,
    /// The JSON that the API returns.
    pub(crate) body: Value,
    /// Internal state that the API does not return.
    pub(crate) hidden: Value,
    /// Lists show the object from this time on.
    pub(crate) listed_from: Time,
    /// A scheduled change: its time, and the fields to replace in the body. `Null` instead deletes the object.
    pub(crate) pending: Option<(Time, Value)>,
}

impl JsonObject {
    /// Returns a string field of the body, or an empty string.
    pub(crate) fn text(&self, field: &str) -> &str {
        self.body[field].as_str().unwrap_or_default()
    }

    /// Describes the object for tests, given the names of the body's fields for the state and the labels.
    pub(crate) fn describe(&self, state_field: &str, labels_field: &str) -> FakeCloudObject {
        FakeCloudObject {
            labels: serde_json::from_value(self.body[labels_field].clone()).unwrap_or_default(),
            state: self.text(state_field).to_owned(),
            user_data: self.hidden["user_data"].as_str().map(str::to_owned),
            ..FakeCloudObject::named(self.kind, self.number, &self.name)
        }
    }
}

/// An account with its objects.
pub(crate) struct JsonStore {
    pub(crate) account: FakeAccount,
    /// The account's objects, in the order of their creation.
    pub(crate) objects: Vec<JsonObject>,
    last_number: u64,
}

impl JsonStore {
    pub(crate) fn uuid(number: u64) -> String {
        format!("0b1ec700-0000-4000-8000-{number:012x}")
    }

    /// Creates an object, and sets the field `id` of its body.
    pub(crate) fn add(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static str,
        name: &str,
        mut body: Value,
    ) -> &mut JsonObject {
        self.last_number += 1;
        let id = Self::uuid(self.last_number);
        body["id"] = id.as_str().into();
        let listed_from = self.account.register(context, kind, name);
        self.objects.push(JsonObject {
            kind,
            number: self.last_number,
            id,
            name: name.to_owned(),
            body,
            hidden: Value::Null,
            listed_from,
            pending: None,
        });
        self.objects.last_mut().expect("it was just added")
    }

    pub(crate) fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a JsonObject> {
        self.objects.iter().filter(move |it| it.kind == kind)
    }

    /// Returns the objects that a list shows at this time.
    pub(crate) fn listed<'a>(
        &'a self,
        now: Time,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a JsonObject> {
        self.all(kind).filter(move |it| it.listed_from <= now)
    }

    fn position(&self, kind: &str, id: &str) -> VendorResult<usize> {
        let mut all = self.objects.iter();
        let found = all.position(|it| it.kind == kind && it.id == id);
        found.ok_or_else(|| VendorRefusal::new(404, format!("The {kind} {id} was not found.")))
    }

    pub(crate) fn get(&self, kind: &str, id: &str) -> VendorResult<&JsonObject> {
        Ok(&self.objects[self.position(kind, id)?])
    }

    pub(crate) fn get_mut(&mut self, kind: &str, id: &str) -> VendorResult<&mut JsonObject> {
        let position = self.position(kind, id)?;
        Ok(&mut self.objects[position])
    }

    pub(crate) fn remove(&mut self, kind: &str, id: &str) -> VendorResult<JsonObject> {
        let position = self.position(kind, id)?;
        Ok(self.objects.remove(position))
    }

    /// Applies quotas and faults to a new machine, in an account that already has `machine_count` machines. Returns
    /// when the build finishes, and whether it succeeds.
    pub(crate) fn build(
        &self,
        context: &mut VendorContext<'_>,
        [region, zone, machine_type]: [&str; 3],
        name: &str,
        machine_count: usize,
    ) -> Result<(Time, bool), MachineShortage> {
        let target = VendorFaultTarget {
            region,
            zone,
            machine_type,
            ..context.target()
        };
        if let Some(shortage) = self.account.shortage(context, target, machine_count as u32) {
            return Err(shortage);
        }
        let (duration, succeeds) = self.account.build_time(context, target, "machine", name);
        Ok((context.now + duration, succeeds))
    }

    /// Applies the pending changes that are due, and returns the objects that they delete.
    fn advance(&mut self, now: Time) -> Vec<JsonObject> {
        let mut deleted = Vec::new();
        self.objects.retain_mut(|object| {
            match object.pending.take_if(|(at, _)| *at <= now) {
                None => {}
                Some((_, Value::Object(fields))) => {
                    for (name, value) in fields {
                        object.body[name] = value;
                    }
                }
                Some(_) => {
                    deleted.push(object.clone());
                    return false;
                }
            }
            true
        });
        deleted
    }
}

/// The vendor-specific part of a model.
pub(crate) trait JsonVendor: Send {
    /// Returns the token that a request carries or proves by its signature. It must equal [`FakeAccount::token`].
    fn token(&self, account: &FakeAccount, now: Time, request: &VendorRequest) -> Option<String>;

    /// Returns the status for missing or wrong credentials.
    fn login_refusal_status(&self) -> u16 {
        401
    }

    /// Executes a request that has passed the checks of its token and of the rate limits.
    fn route(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse>;

    fn error_body(&self, refusal: &VendorRefusal) -> Value;

    /// Describes an object for tests, or returns `None` to omit it.
    fn describe(&self, object: &JsonObject) -> Option<FakeCloudObject>;

    /// See [`VendorModel::machines`].
    fn machines(&self, store: &JsonStore) -> Vec<SimulatedMachine>;

    /// Cleans up after a pending deletion has completed.
    fn on_deleted(&mut self, _store: &mut JsonStore, _object: &JsonObject) {}

    /// See [`VendorModel::path_of`].
    fn path_of(&self, _request: &VendorRequest) -> Option<String> {
        None
    }
}

struct JsonCloud {
    vendor: Box<dyn JsonVendor>,
    store: JsonStore,
}

/// Returns the model of a vendor with an empty account.
pub(crate) fn json_model(
    settings: &FakeCloudSettings,
    calendar: ScaledCalendar,
    kind: ProviderKind,
    vendor: Box<dyn JsonVendor>,
) -> Box<dyn VendorModel> {
    let store = JsonStore {
        account: FakeAccount::new(settings, calendar, kind),
        objects: Vec::new(),
        last_number: 0,
    };
    Box::new(JsonCloud { vendor, store })
}

impl VendorModel for JsonCloud {
    fn account(&self) -> &FakeAccount {
        &self.store.account
    }

    fn path_of(&self, request: &VendorRequest) -> Option<String> {
        self.vendor.path_of(request)
    }

    fn advance(&mut self, now: Time) {
        for object in self.store.advance(now) {
            self.vendor.on_deleted(&mut self.store, &object);
        }
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let account = &mut self.store.account;
        let token = self.vendor.token(account, context.now, context.request);
        let admitted = account.admit(context, token.as_deref());
        let login_status = self.vendor.login_refusal_status();
        let outcome = admitted.map_err(|cause| denied(cause, login_status));
        let outcome = outcome.and_then(|()| self.vendor.route(&mut self.store, context));
        outcome.unwrap_or_else(|refusal| {
            let body = self.vendor.error_body(&refusal);
            let mut response = VendorResponse::new(refusal.status, body);
            if refusal.status == 429 {
                let account = &self.store.account;
                account.add_retry_after(context, Span::ZERO, &mut response);
            }
            response
        })
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        let objects = self.store.objects.iter();
        objects.filter_map(|it| self.vendor.describe(it)).collect()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.vendor.machines(&self.store)
    }
}
