//! A model of Google's Compute Engine API v1 as of November 2026, for one project with any name.
//!
//! Fields and patterns are from the vendor's discovery document, errors from reports by its users, and delays from the
//! simulator's profile of the provider. Every change is an operation that continues after the response; a lack of quota
//! or capacity only shows in its result. A repeated request ID returns the first request's operation.
//!
//! The only other project is the host of the company's Shared VPC: see `company.rs`.
//!
//! Not modelled: standalone disks and addresses, routes, instance groups, load balancers, snapshots, custom images,
//! IAM.

mod catalog;
mod change;
mod company;
mod insert;
mod instances;
mod labels;
mod landing_zone;
mod listing;
mod networks;
mod operations;
mod power;
mod refusal;
mod route;
mod store;
#[cfg(test)]
mod tests;

use crate::account::{FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use store::GoogleStore;

pub(crate) const API: ServedApi = ServedApi {
    version: "/compute/v1",
    base: "/compute/v1",
    exports: |endpoint, token| {
        format!(
            "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE={endpoint}/ GOOGLE_OAUTH_ACCESS_TOKEN={token} \
             GOOGLE_CLOUD_PROJECT=lab"
        )
    },
    model: |settings, calendar| Box::new(FakeGoogle::new(settings, calendar)),
};

pub(crate) struct FakeGoogle {
    account: FakeAccount,
    store: GoogleStore,
    /// The access token that the OAuth server issues.
    token: String,
    /// Whether the project is a service project of the company's Shared VPC.
    has_shared_vpc: bool,
    /// Whether the organization enforces the policies in `landing_zone.rs`.
    has_policies: bool,
}

impl FakeGoogle {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        let token = settings.token.clone();
        let mut store = GoogleStore::default();
        if settings.existing_network {
            company::add_objects(&mut store);
        }
        Self {
            account: FakeAccount::new(settings, calendar, ProviderKind::Gcp),
            store,
            has_shared_vpc: settings.existing_network,
            has_policies: settings.landing_zone,
            token: token.unwrap_or_else(|| "rehearsal".to_owned()),
        }
    }
}

impl VendorModel for FakeGoogle {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn queue_time(&self, now: Time, request: &VendorRequest) -> Span {
        self.wait_time(now, request)
    }

    fn advance(&mut self, now: Time) {
        self.complete_operations(now);
    }

    /// Unlike some other vendors, Google sends no rate limit headers.
    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        if context.request.path == "/token" {
            return self.issue_token(context.request);
        }
        let admitted = self.account.admit(context, context.request.bearer());
        let outcome = admitted.map_err(refusal::denied);
        let outcome = outcome.and_then(|()| self.route(context));
        outcome.unwrap_or_else(refusal::response)
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        self.store.describe_objects()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }

    fn company_objects(&self) -> serde_json::Value {
        company::objects(&self.store)
    }
}
