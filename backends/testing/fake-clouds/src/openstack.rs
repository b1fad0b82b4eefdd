//! A model of an OpenStack cloud, as Keystone 22, Neutron 21, Nova 26 and Glance 25 answer. All services
//! share one address: `/identity`, `/network`, `/compute` and `/image`.
//!
//! Names are not unique, and nothing takes an idempotency key. A server that finds no host ends in an
//! error after it was accepted. The cloud has one region with an external network.
//!
//! Missing: volumes, load balancers, names, pages, and what only administrators may do.

mod catalog;
mod create;
mod groups;
mod identity;
mod ids;
mod networks;
mod ports;
mod power;
mod refusal;
mod routers;
mod server_state;
mod servers;
mod store;
#[cfg(test)]
mod tests;
mod versions;

use crate::account::{DeniedRequest, FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::faults::VendorFaults;
use crate::machines::SimulatedMachine;
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_world::cloud::ProviderProfile;
use refusal::{OpenStackRefusal, OpenStackResult, OpenStackService};
use std::collections::BTreeMap;
use store::OpenStackStore;

pub(crate) const API: ServedApi = ServedApi {
    version: "",
    base: "/identity/v3",
    exports: |endpoint, token| {
        format!(
            "OS_AUTH_URL={endpoint} OS_USERNAME=quorate OS_PASSWORD={token} \
             OS_PROJECT_NAME=quorate OS_USER_DOMAIN_ID=default OS_PROJECT_DOMAIN_ID=default \
             OS_REGION_NAME={}",
            catalog::REGION
        )
    },
    model: |settings, calendar| Box::new(FakeOpenStack::new(settings, calendar)),
};

/// Requests at once, and the time until one more: more than any client sends. Clouds have no limit unless
/// their operator sets one.
const LIMIT: (u32, Span) = (10_000, Span::from_ms(1));

pub(crate) struct FakeOpenStack {
    account: FakeAccount,
    store: OpenStackStore,
    /// Passwords, by the tokens that were issued for them.
    tokens: BTreeMap<String, String>,
}

impl FakeOpenStack {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let settings = FakeCloudSettings {
            limit: settings.limit.or(Some(LIMIT)),
            ..settings.clone()
        };
        Self {
            account: FakeAccount::new(&settings, calendar, ProviderKind::Openstack),
            store: OpenStackStore::new(settings.addresses),
            tokens: BTreeMap::new(),
        }
    }

    fn route(
        &mut self,
        context: &mut VendorContext<'_>,
        service: OpenStackService,
    ) -> OpenStackResult<VendorResponse> {
        let request = context.request;
        // The service and the version stand first.
        let parts: Vec<&str> = request.path.split('/').skip(3).collect();
        let method = request.method.as_str();
        match service {
            OpenStackService::Identity => self.on_identity(context, method, &parts),
            OpenStackService::Network => self.on_network(context, method, &parts),
            OpenStackService::Compute => self.on_compute(context, method, &parts),
            OpenStackService::Image => self.on_images(request, method, &parts),
        }
    }

    /// How long a client has to wait for one more request, in its own seconds.
    fn retry_after(&self, now: Time, interference: &RequestFaults) -> u64 {
        let until = now + interference.throttled.unwrap_or(LIMIT.1);
        let calendar = self.account.calendar;
        let wait = calendar.unix_seconds(until) - calendar.unix_seconds(now);
        wait.max(1)
    }
}

fn refusal(denied: DeniedRequest) -> OpenStackRefusal {
    match denied {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => OpenStackRefusal::unauthorized(),
        DeniedRequest::RateLimited(_) => {
            OpenStackRefusal::of(429, "This request was rate-limited.")
        }
        DeniedRequest::Failed(status, code) => {
            let refusal = OpenStackRefusal::of(status, "The service cannot answer now.");
            refusal.with_kind(code)
        }
    }
}

impl VendorModel for FakeOpenStack {
    fn profile(&self) -> &'static ProviderProfile {
        self.account.profile
    }

    fn answer(
        &mut self,
        now: Time,
        request: &VendorRequest,
        faults: &mut VendorFaults,
        interference: &RequestFaults,
    ) -> VendorResponse {
        self.pass(now);
        let Some(service) = OpenStackService::of(&request.path) else {
            return OpenStackRefusal::of(404, "Not Found").answer(OpenStackService::Identity);
        };
        if let Some(document) = versions::document(request, service) {
            return match interference.failed.clone() {
                None => VendorResponse::new(200, document),
                Some((status, code)) => {
                    refusal(DeniedRequest::Failed(status, code)).answer(service)
                }
            };
        }
        let password = self.password(request);
        let admitted = self
            .account
            .admit(now, request, password.as_deref(), interference);
        let mut context = VendorContext {
            now,
            request,
            faults,
        };
        let outcome = admitted.map_err(refusal);
        let outcome = outcome.and_then(|()| self.route(&mut context, service));
        let mut answer = outcome.unwrap_or_else(|refusal| refusal.answer(service));
        if answer.status == 429 {
            let wait = self.retry_after(now, interference);
            answer.headers.push(("retry-after", wait.to_string()));
        }
        answer
    }

    fn things(&mut self, now: Time) -> Vec<FakeCloudObject> {
        self.pass(now);
        self.store.things()
    }

    fn machines(&mut self, now: Time) -> Vec<SimulatedMachine> {
        self.pass(now);
        self.store.machines()
    }

    fn made(&self) -> &BTreeMap<(String, String), u64> {
        self.account.made()
    }
}
