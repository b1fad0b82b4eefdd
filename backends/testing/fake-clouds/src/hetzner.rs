//! A model of Hetzner Cloud's API as of October 2026.
//!
//! Types, error codes and limits are from the API reference, and delays from the simulator's profile of the provider. A
//! request changes objects immediately. Work that takes time is an action, which changes the objects again when it
//! finishes. Time advances only with requests.
//!
//! Not modelled: changes of volumes, load balancers, floating IPs, certificates, zones, custom images, rescue systems,
//! metrics.

mod actions;
mod addresses;
mod catalog;
mod create;
mod firewall_rules;
mod firewalls;
mod groups;
mod keys;
mod labels;
mod listing;
mod networks;
mod objects;
mod offers;
mod primary_ips;
mod reference;
mod refusal;
mod route;
mod servers;
mod store;
#[cfg(test)]
mod tests;
mod volumes;

use crate::account::{FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use store::HetznerStore;

pub(crate) const API: ServedApi = ServedApi {
    version: "/v1",
    base: "/v1",
    exports: |endpoint, token| format!("HCLOUD_ENDPOINT={endpoint} HCLOUD_TOKEN={token}"),
    model: |settings, calendar| Box::new(FakeHetzner::new(settings, calendar)),
};

pub(crate) struct FakeHetzner {
    account: FakeAccount,
    store: HetznerStore,
}

impl FakeHetzner {
    pub(crate) fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        Self {
            account: FakeAccount::new(settings, calendar, ProviderKind::Hetzner),
            store: HetznerStore::default(),
        }
    }
}

impl VendorModel for FakeHetzner {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn advance(&mut self, now: Time) {
        self.process_due_events(now);
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let admitted = if route::is_known_path(&context.request.path) {
            let admitted = self.account.admit(context, context.request.bearer());
            admitted.map_err(refusal::denied)
        } else {
            Err(VendorRefusal::coded(404, "not_found", "404 page not found"))
        };
        let outcome = admitted.and_then(|()| self.route(context));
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
