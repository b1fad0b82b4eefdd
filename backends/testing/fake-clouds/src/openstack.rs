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
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use refusal::OpenStackService;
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
    ) -> VendorResult<VendorResponse> {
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
}

impl VendorModel for FakeOpenStack {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn advance(&mut self, now: Time) {
        self.pass(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let request = context.request;
        let Some(service) = OpenStackService::of(&request.path) else {
            let unknown = VendorRefusal::new(404, "Not Found");
            return refusal::response(unknown, OpenStackService::Identity);
        };
        if let Some(document) = versions::document(request, service) {
            let Some((status, code)) = context.interference.failed.clone() else {
                return VendorResponse::new(200, document);
            };
            let failure = refusal::denied(DeniedRequest::Failed(status, code));
            return refusal::response(failure, service);
        }
        let password = self.password(request);
        let admitted = self.account.admit(context, password.as_deref());
        let outcome = admitted.map_err(refusal::denied);
        let outcome = outcome.and_then(|()| self.route(context, service));
        let mut response = outcome.unwrap_or_else(|refused| refusal::response(refused, service));
        if response.status == 429 {
            self.account
                .add_retry_after(context, LIMIT.1, &mut response);
        }
        response
    }

    fn things(&self) -> Vec<FakeCloudObject> {
        self.store.things()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }
}
