//! A model of Azure Resource Manager as of November 2026: resource groups, networks and virtual machines.
//!
//! Field names follow Azure's Python SDK, error codes and messages follow reports by Azure users, and delays come from
//! the simulator's profile of Azure. A PUT to an object's path creates or changes the object. Slow work shows a
//! provisioning state, and its response names an operation that can be polled. Time advances only with requests. The
//! same server issues access tokens.
//!
//! Not modeled: custom images, load balancers and scale sets.

mod catalog;
mod company;
mod groups;
mod interfaces;
mod machine_parts;
mod machines;
mod network;
mod policies;
mod power;
mod refusal;
mod resources;
mod route;
mod store;
mod subnets;
#[cfg(test)]
mod tests;
mod token;

use crate::account::{DeniedRequest, FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::machines::SimulatedMachine;
use crate::wire::VendorResponse;
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use store::ArmStore;

/// The only subscription.
const SUBSCRIPTION: &str = "5ca1ab1e-0000-4000-8000-000000000001";

pub(crate) const API: ServedApi = ServedApi {
    version: "",
    base: "",
    exports: |endpoint, token| {
        format!(
            "AZURE_RESOURCE_MANAGER_ENDPOINT={endpoint} AZURE_AUTHORITY_HOST={endpoint} \
             AZURE_TENANT_ID=tenant AZURE_CLIENT_ID=client AZURE_CLIENT_SECRET={token} \
             AZURE_SUBSCRIPTION_ID={SUBSCRIPTION}"
        )
    },
    model: |settings, calendar| Box::new(FakeAzure::new(settings, calendar)),
};

pub(crate) struct FakeAzure {
    account: FakeAccount,
    store: ArmStore,
    /// Whether the subscription enforces the policies of a landing zone.
    landing_zone: bool,
}

impl FakeAzure {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let mut store = ArmStore::default();
        if settings.existing_network {
            store.add_company_network();
        }
        if settings.existing_network || settings.landing_zone {
            store.add_encryption_set();
        }
        Self {
            account: FakeAccount::new(settings, calendar, ProviderKind::Azure),
            store,
            landing_zone: settings.landing_zone,
        }
    }

    /// Returns the headers that tell a client where and when to poll an operation. `path` is relative to the
    /// subscription.
    fn polling_headers(
        &self,
        context: &VendorContext<'_>,
        header: &'static str,
        path: &str,
        wait: Span,
    ) -> Vec<(&'static str, String)> {
        let host = context.request.headers.get("host");
        let host = host.map_or("management.azure.com", String::as_str);
        let url = format!("http://{host}/subscriptions/{SUBSCRIPTION}/{path}");
        let seconds = self.account.calendar.client_seconds(context.now, wait);
        vec![(header, url), ("retry-after", seconds.to_string())]
    }
}

impl VendorModel for FakeAzure {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn advance(&mut self, now: Time) {
        self.store.advance(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let secret = token::client_secret(context.request);
        let credential = secret.as_deref().or_else(|| context.request.bearer());
        match (self.account.admit(context, credential), secret) {
            (Ok(()), None) => self.route(context).unwrap_or_else(refusal::response),
            (Ok(()), Some(secret)) => token::token_response(&secret),
            (Err(DeniedRequest::MissingToken | DeniedRequest::WrongToken), Some(_)) => {
                token::invalid_client()
            }
            (Err(cause), _) => {
                let mut response = refusal::response(refusal::denied(cause.clone()));
                if let DeniedRequest::RateLimited(limit) = cause {
                    self.account
                        .add_retry_after(context, limit.interval, &mut response);
                }
                response
            }
        }
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        self.store.cloud_objects()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }

    fn company_objects(&self) -> serde_json::Value {
        self.store.company_objects()
    }
}
