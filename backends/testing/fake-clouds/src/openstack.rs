//! A model of an OpenStack cloud with Keystone 22, Neutron 21, Nova 26 and Glance 25. All services share one address,
//! under `/identity`, `/network`, `/compute` and `/image`.
//!
//! Names are not unique, and no request takes an idempotency key. A server for which there is no host is accepted, and
//! then goes into an error state. The cloud has one region with an external network.
//!
//! Not modelled: volumes, load balancers, DNS, pagination, and operations for administrators.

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

/// The default rate limit, as a burst and a refill interval. It exceeds what any client sends, because OpenStack clouds
/// have no limit unless their operator sets one.
const DEFAULT_RATE_LIMIT: (u32, Span) = (10_000, Span::from_ms(1));

pub(crate) struct FakeOpenStack {
    account: FakeAccount,
    store: OpenStackStore,
    /// The password for which each token was issued.
    tokens: BTreeMap<String, String>,
}

impl FakeOpenStack {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let settings = FakeCloudSettings {
            rate_limit: settings.rate_limit.or(Some(DEFAULT_RATE_LIMIT)),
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
        // Skip the service and the version.
        let parts: Vec<&str> = request.path.split('/').skip(3).collect();
        let method = request.method.as_str();
        match service {
            OpenStackService::Identity => self.route_identity(context, method, &parts),
            OpenStackService::Network => self.route_network(context, method, &parts),
            OpenStackService::Compute => self.route_compute(context, method, &parts),
            OpenStackService::Image => self.route_images(request, method, &parts),
        }
    }
}

impl VendorModel for FakeOpenStack {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn advance(&mut self, now: Time) {
        self.complete_tasks(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let request = context.request;
        let Some(service) = OpenStackService::from_path(&request.path) else {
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
        let mut response = outcome.unwrap_or_else(|error| refusal::response(error, service));
        if response.status == 429 {
            self.account
                .add_retry_after(context, DEFAULT_RATE_LIMIT.1, &mut response);
        }
        response
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        self.store.describe_objects()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }
}
