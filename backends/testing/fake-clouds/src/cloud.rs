//! A fake cloud as a whole: the vendor's model, the active faults, and a log of requests.
//!
//! A state machine that takes requests and times, and returns responses. It uses no socket and no clock.

use crate::account::{FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::faults::{VendorFaultTarget, VendorFaultVerb, VendorFaults};
use crate::machines::SimulatedMachine;
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings, LoggedRequest, RequestOutcome};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, hash_name, mix};
use std::collections::BTreeMap;

/// The model of one vendor's API.
pub(crate) trait VendorModel: Send {
    fn account(&self) -> &FakeAccount;
    /// Returns the path that faults and the log use for a request, if it differs from the HTTP path.
    fn path_of(&self, _request: &VendorRequest) -> Option<String> {
        None
    }
    /// Returns how long the vendor queues a request behind other work, before executing the request.
    fn queue_time(&self, _now: Time, _request: &VendorRequest) -> Span {
        Span::ZERO
    }
    /// Completes the work that is due by now. Must be called before any of the methods below.
    fn advance(&mut self, _now: Time) {}
    /// Checks a request's token and rate limits, and executes the request.
    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse;
    /// Returns all objects, in the order of their creation.
    fn cloud_objects(&self) -> Vec<FakeCloudObject>;
    /// Returns the servers that a `MachineHost`, if there is one, runs as real machines.
    fn machines(&self) -> Vec<SimulatedMachine> {
        Vec::new()
    }
    /// Returns the complete state of the existing ("company") network and its machine, if the account has them.
    fn company_objects(&self) -> serde_json::Value {
        serde_json::Value::Null
    }
}

impl dyn VendorModel {
    /// Returns the model, advanced to this time.
    pub(crate) fn at(&mut self, now: Time) -> &mut Self {
        self.advance(now);
        self
    }

    pub(crate) fn handle_request(
        &mut self,
        now: Time,
        request: &VendorRequest,
        faults: &mut VendorFaults,
        effects: &RequestFaults,
    ) -> VendorResponse {
        let mut context = VendorContext {
            now,
            request,
            faults,
            interference: effects,
        };
        self.at(now).respond(&mut context)
    }
}

impl FakeCloudObject {
    /// Returns an object without labels, state, addresses or user data.
    pub(crate) fn named(kind: &str, id: u64, name: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id,
            name: name.to_owned(),
            labels: BTreeMap::new(),
            state: String::new(),
            private: Vec::new(),
            user_data: None,
        }
    }
}

/// Creates the model of a vendor's API.
type NewModel = fn(&FakeCloudSettings, ScaledCalendar) -> Box<dyn VendorModel>;

/// How one vendor's API is served.
pub(crate) struct ServedApi {
    /// The API version that prefixes every path. The server strips it.
    pub(crate) version: &'static str,
    /// The path of the endpoint URL. It omits the version if the vendor's clients add the version themselves.
    pub(crate) base: &'static str,
    /// Returns the shell variables for the vendor's clients, given an endpoint and a token.
    pub(crate) exports: fn(&str, &str) -> String,
    /// Creates the model.
    pub(crate) model: NewModel,
}

pub(crate) fn new_vendor_model(
    settings: &FakeCloudSettings,
    calendar: ScaledCalendar,
) -> Box<dyn VendorModel> {
    (settings.vendor.api().model)(settings, calendar)
}

/// What the client receives for a request.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ResponseDelivery {
    /// A response.
    Response(VendorResponse),
    /// The connection is closed without a response.
    Cut,
    /// No response arrives for a long time.
    NoResponse,
}

/// Changes the body of a successful response, given the request's path.
pub(crate) type ResponseEdit = Box<dyn FnMut(&str, &mut serde_json::Value) + Send>;

pub(crate) struct FakeCloudModel {
    seed: Seed,
    pub(crate) vendor: Box<dyn VendorModel>,
    pub(crate) faults: VendorFaults,
    request_counts: BTreeMap<u64, u64>,
    pub(crate) requests: Vec<LoggedRequest>,
    pub(crate) edit: Option<ResponseEdit>,
}

impl FakeCloudModel {
    pub(crate) fn new(seed: Seed, vendor: Box<dyn VendorModel>, faults: VendorFaults) -> Self {
        Self {
            seed,
            vendor,
            faults,
            request_counts: BTreeMap::new(),
            requests: Vec::new(),
            edit: None,
        }
    }

    /// Returns the one-way network latency for a request or its response.
    pub(crate) fn travel_time(&mut self, request: &VendorRequest) -> Span {
        let request_hash = hash_name(&request.method) ^ mix(hash_name(&request.path));
        let count = self.request_counts.entry(request_hash).or_insert(0);
        *count += 1;
        let mut rng = self.seed.stream_of(mix(request_hash) ^ *count, "travel");
        Span(self.vendor.account().profile.request.draw(&mut rng).0 / 2)
    }

    /// Executes a request as far as the faults allow, and logs it.
    pub(crate) fn receive(&mut self, now: Time, request: &VendorRequest) -> ResponseDelivery {
        let (delivery, outcome) = self.execute(now, request);
        self.requests.push(LoggedRequest {
            at: now,
            method: request.method.clone(),
            path: request.path.clone(),
            outcome,
        });
        delivery
    }

    fn execute(
        &mut self,
        now: Time,
        request: &VendorRequest,
    ) -> (ResponseDelivery, RequestOutcome) {
        let target = VendorFaultTarget {
            method: &request.method,
            path: &request.path,
            ..VendorFaultTarget::default()
        };
        let mut effects = RequestFaults::default();
        if let Some(outage) = self.faults.trigger(now, VendorFaultVerb::Outage, target) {
            let Some(status) = outage.status else {
                return (ResponseDelivery::NoResponse, RequestOutcome::Ignored);
            };
            effects.failed = Some((status, outage.code.clone()));
        }
        let reply_loss = self.faults.lost_reply(now, target);
        if reply_loss == Some(false) {
            return (ResponseDelivery::Cut, RequestOutcome::Dropped);
        }
        effects.throttled = self.faults.throttle_wait(now, target);
        if effects.failed.is_none()
            && let Some(error) = self.faults.trigger(now, VendorFaultVerb::Error, target)
        {
            effects.failed = Some((error.status.unwrap_or(500), error.code.clone()));
        }
        let faults = &mut self.faults;
        let mut response = self.vendor.handle_request(now, request, faults, &effects);
        if let (..300, Some(edit), Some(body)) =
            (response.status, &mut self.edit, &mut response.body)
        {
            edit(&request.path, body);
        }
        if reply_loss == Some(true) {
            return (
                ResponseDelivery::Cut,
                RequestOutcome::ResponseLost(response.status),
            );
        }
        let status = response.status;
        (
            ResponseDelivery::Response(response),
            RequestOutcome::Responded(status),
        )
    }
}
