//! A model of DigitalOcean's API v2 as of August 2026.
//!
//! Types and limits come from the vendor's OpenAPI document, messages from reports by its users, and delays from the
//! simulator's profile of the provider. Any slow work is an action, which changes a droplet when it completes. Time
//! advances only with requests.
//!
//! Not modeled: domains, load balancers, volumes, reserved IPs, snapshots and custom images, backups, autoscale pools,
//! and several droplets in one request.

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

use crate::account::{FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::machines::SimulatedMachine;
use crate::wire::VendorResponse;
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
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

impl VendorModel for FakeDigitalOcean {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn advance(&mut self, now: Time) {
        self.complete_due_actions(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let admitted = self.account.admit(context, context.request.bearer());
        let outcome = admitted.map_err(refusal::denied);
        let outcome = outcome.and_then(|()| self.route(context));
        let response = outcome.unwrap_or_else(refusal::response);
        self.account.with_rate_limit(context, response)
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        self.store.describe_objects()
    }

    fn machines(&self) -> Vec<SimulatedMachine> {
        self.store.machines()
    }
}
