//! A model of DigitalOcean's API v2 as of August 2026.
//!
//! Types and limits are from the vendor's OpenAPI document, messages from reports of its clients'
//! users, and delays from the provider's profile. Whatever takes time is an action, and changes a
//! droplet at its end. Time passes only with requests.
//!
//! Missing: domains, load balancers, volumes, reserved addresses, snapshots and own images,
//! backups, autoscale pools, several droplets in one request.

mod actions;
mod catalog;
mod create;
mod droplets;
mod firewalls;
mod keys;
mod listing;
mod refusal;
mod route;
mod store;
mod tags;
#[cfg(test)]
mod tests;
mod vpcs;

use crate::account::{DeniedRequest, FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::faults::VendorFaults;
use crate::machines::SimulatedMachine;
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use quorate_world::cloud::ProviderProfile;
use refusal::DigitalOceanRefusal;
use std::collections::BTreeMap;
use store::DigitalOceanStore;

pub(crate) const API: ServedApi = ServedApi {
    version: "/v2",
    base: "",
    exports: |endpoint, token| {
        format!("DIGITALOCEAN_API_URL={endpoint} DIGITALOCEAN_TOKEN={token}")
    },
    model: |settings, calendar| Box::new(FakeDigitalOcean::new(settings, calendar)),
};

pub(crate) struct FakeDigitalOcean {
    account: FakeAccount,
    store: DigitalOceanStore,
}

impl FakeDigitalOcean {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        Self {
            account: FakeAccount::new(settings, calendar, ProviderKind::Digitalocean),
            store: DigitalOceanStore::default(),
        }
    }
}

/// The vendor's message for a refused request.
fn refusal(denied: DeniedRequest) -> DigitalOceanRefusal {
    match denied {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            DigitalOceanRefusal::of(401, "Unable to authenticate you")
        }
        DeniedRequest::RateLimited(_) => DigitalOceanRefusal::of(429, "API Rate limit exceeded."),
        DeniedRequest::Failed(status, id) => DigitalOceanRefusal::failure(status, id.as_deref()),
    }
}

impl VendorModel for FakeDigitalOcean {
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
        let admitted = self
            .account
            .admit(now, request, request.bearer(), interference);
        let mut context = VendorContext {
            now,
            request,
            faults,
        };
        let outcome = admitted.map_err(refusal);
        let outcome = outcome.and_then(|()| self.route(&mut context));
        let answer = outcome.unwrap_or_else(DigitalOceanRefusal::answer);
        self.account.with_rate_limit(now, interference, answer)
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
