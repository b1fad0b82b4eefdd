//! A model of Hetzner Cloud's API as of October 2026.
//!
//! Types, error codes and limits are from the API reference, and delays from the provider's
//! profile. A request changes objects at once; whatever takes time is an action, which changes them
//! again at its end. Time passes only with requests.
//!
//! Missing: changes of volumes, load balancers, floating IPs, certificates, zones, own images, rescue
//! systems, metrics.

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
use refusal::HetznerRefusal;
use std::collections::BTreeMap;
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

/// The vendor's message for a refused request.
fn refusal(denied: DeniedRequest) -> HetznerRefusal {
    let strange = |why| HetznerRefusal::new(401, "unauthorized", why);
    match denied {
        DeniedRequest::MissingToken => strange("token is required"),
        DeniedRequest::WrongToken => strange("the token you have provided is invalid"),
        DeniedRequest::RateLimited(limit) => {
            let hour = 3_600_000_000_000 / limit.interval.0.max(1);
            let message = format!("limit of {hour} requests per hour reached");
            HetznerRefusal::new(429, "rate_limit_exceeded", message)
        }
        DeniedRequest::Failed(status, code) => HetznerRefusal::failure(status, code.as_deref()),
    }
}

impl VendorModel for FakeHetzner {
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
        let admitted = if route::known(&request.path) {
            let admitted = self
                .account
                .admit(now, request, request.bearer(), interference);
            admitted.map_err(refusal)
        } else {
            Err(HetznerRefusal::new(404, "not_found", "404 page not found"))
        };
        let mut context = VendorContext {
            now,
            request,
            faults,
        };
        let outcome = admitted.and_then(|()| self.route(&mut context));
        let answer = outcome.unwrap_or_else(HetznerRefusal::answer);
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
