//! A fake cloud as a whole: the vendor's model, the active faults, and a log of requests.
//!
//! A state machine: requests and times come in, answers go out. Knows no socket and no clock.

use crate::account::{FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::faults::{VendorFaultTarget, VendorFaultVerb, VendorFaults};
use crate::machines::SimulatedMachine;
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings, LoggedEnd, LoggedRequest};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, hash_name, mix};
use std::collections::BTreeMap;

/// The model of one vendor's API.
pub(crate) trait VendorModel: Send {
    fn account(&self) -> &FakeAccount;
    /// What faults and the log call a request's path, if that is another.
    fn path_of(&self, _request: &VendorRequest) -> Option<String> {
        None
    }
    /// How long the vendor holds a request back before it carries it out: one that waits for other work.
    fn holds(&self, _now: Time, _request: &VendorRequest) -> Span {
        Span::ZERO
    }
    /// Completes the work that has ended by now. The methods below require this call before them.
    fn advance(&mut self, _now: Time) {}
    /// Admits a request and executes it.
    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse;
    /// All objects, in the order of their creation.
    fn things(&self) -> Vec<FakeCloudObject>;
    /// The servers for which machines run, if there is a host for them.
    fn machines(&self) -> Vec<SimulatedMachine> {
        Vec::new()
    }
    /// The complete state of the company's network and its machine, if the account has them.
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

    pub(crate) fn answer(
        &mut self,
        now: Time,
        request: &VendorRequest,
        faults: &mut VendorFaults,
        interference: &RequestFaults,
    ) -> VendorResponse {
        let mut context = VendorContext {
            now,
            request,
            faults,
            interference,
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

/// Makes the model of a vendor's API.
type NewModel = fn(&FakeCloudSettings, ScaledCalendar) -> Box<dyn VendorModel>;

/// How one vendor's API is served.
pub(crate) struct ServedApi {
    /// The API's version, with which every path begins. The server removes it.
    pub(crate) version: &'static str,
    /// The path of an endpoint. Some clients add the version themselves.
    pub(crate) base: &'static str,
    /// Shell variables for the vendor's clients, from an endpoint and a token.
    pub(crate) exports: fn(&str, &str) -> String,
    /// Makes the model.
    pub(crate) model: NewModel,
}

pub(crate) fn new_vendor_model(
    settings: &FakeCloudSettings,
    calendar: ScaledCalendar,
) -> Box<dyn VendorModel> {
    (settings.vendor.api().model)(settings, calendar)
}

/// What the client gets.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ResponseDelivery {
    /// An answer.
    Answered(VendorResponse),
    /// A closed connection.
    Cut,
    /// Nothing, for a long time.
    Silence,
}

/// Changes the body of a successful response to a request for a path.
pub(crate) type ResponseEdit = Box<dyn FnMut(&str, &mut serde_json::Value) + Send>;

pub(crate) struct FakeCloudModel {
    seed: Seed,
    pub(crate) vendor: Box<dyn VendorModel>,
    pub(crate) faults: VendorFaults,
    repeats: BTreeMap<u64, u64>,
    pub(crate) requests: Vec<LoggedRequest>,
    pub(crate) edit: Option<ResponseEdit>,
}

impl FakeCloudModel {
    pub(crate) fn new(seed: Seed, vendor: Box<dyn VendorModel>, faults: VendorFaults) -> Self {
        Self {
            seed,
            vendor,
            faults,
            repeats: BTreeMap::new(),
            requests: Vec::new(),
            edit: None,
        }
    }

    /// The time that a request or its answer needs on the network.
    pub(crate) fn travel_time(&mut self, request: &VendorRequest) -> Span {
        let what = hash_name(&request.method) ^ mix(hash_name(&request.path));
        let nth = self.repeats.entry(what).or_insert(0);
        *nth += 1;
        let mut rng = self.seed.stream_of(mix(what) ^ *nth, "travel");
        Span(self.vendor.account().profile.request.draw(&mut rng).0 / 2)
    }

    /// Carries out a request, as far as the faults allow.
    pub(crate) fn receive(&mut self, now: Time, request: &VendorRequest) -> ResponseDelivery {
        let (fate, ended) = self.decide(now, request);
        self.requests.push(LoggedRequest {
            at: now,
            method: request.method.clone(),
            path: request.path.clone(),
            ended,
        });
        fate
    }

    fn decide(&mut self, now: Time, request: &VendorRequest) -> (ResponseDelivery, LoggedEnd) {
        let target = VendorFaultTarget {
            method: &request.method,
            path: &request.path,
            ..VendorFaultTarget::default()
        };
        let mut interference = RequestFaults::default();
        if let Some(outage) = self.faults.strikes(now, VendorFaultVerb::Outage, target) {
            let Some(status) = outage.status else {
                return (ResponseDelivery::Silence, LoggedEnd::Ignored);
            };
            interference.failed = Some((status, outage.code.clone()));
        }
        let lost = self.faults.lost_reply(now, target);
        if lost == Some(false) {
            return (ResponseDelivery::Cut, LoggedEnd::Dropped);
        }
        interference.throttled = self.faults.throttled(now, target);
        if interference.failed.is_none()
            && let Some(error) = self.faults.strikes(now, VendorFaultVerb::Error, target)
        {
            interference.failed = Some((error.status.unwrap_or(500), error.code.clone()));
        }
        let faults = &mut self.faults;
        let mut answer = self.vendor.answer(now, request, faults, &interference);
        if let (..300, Some(edit), Some(body)) = (answer.status, &mut self.edit, &mut answer.body) {
            edit(&request.path, body);
        }
        if lost == Some(true) {
            return (ResponseDelivery::Cut, LoggedEnd::Unheard(answer.status));
        }
        let status = answer.status;
        (
            ResponseDelivery::Answered(answer),
            LoggedEnd::Answered(status),
        )
    }
}
