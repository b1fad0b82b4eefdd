//! The true state of the clouds, for invariants and tests.
//!
//! The engine has no access to this state.

use super::SimCloud;
use super::resources::SimResource;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ErrorClass, ProviderResource, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::{BTreeMap, BTreeSet};

/// The result of a request, as its caller sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CallerResult {
    /// The caller got a successful response.
    Succeeded,
    /// The caller got an API error of this class.
    Failed(ErrorClass),
    /// No response arrived in time, or the caller had died.
    NoResponse,
}

/// A resource that exists and is paid for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnedResource<'a> {
    /// The provider instance.
    pub provider: &'a str,
    /// The resource, as the provider's API shows it.
    pub view: ProviderResource,
}

impl SimCloud {
    /// All existing resources that the orchestrator created, oldest first, including duplicates and those being
    /// deleted. Static hosts are excluded.
    pub fn owned(&self) -> impl Iterator<Item = OwnedResource<'_>> {
        self.owned_resources()
            .map(|resource| self.to_owned_resource(resource))
    }

    fn owned_resources(&self) -> impl Iterator<Item = &SimResource> {
        let is_owned = |resource: &&SimResource| resource.exists() && resource.is_created();
        self.resources.all.iter().filter(is_owned)
    }

    fn to_owned_resource(&self, resource: &SimResource) -> OwnedResource<'_> {
        OwnedResource {
            provider: &self.accounts[resource.account].account.name,
            view: resource.view(),
        }
    }

    /// Whether a resource exists at a provider, and is not being deleted.
    #[must_use]
    pub fn has(&self, provider: &str, id: &ResourceId) -> bool {
        let mut accounts = self.accounts.iter();
        let account = accounts.position(|state| state.account.name == provider);
        account.is_some_and(|account| self.resources.active(account, id).is_some())
    }

    /// Resources that exist but are not expected: unknown ids, and duplicates of known ones.
    #[must_use]
    pub fn orphans<'a>(&'a self, expected: &BTreeSet<ResourceId>) -> Vec<OwnedResource<'a>> {
        let mut seen_ids = BTreeSet::new();
        let unexpected = |owned: &&'a SimResource| {
            let id = (*owned).id();
            !expected.contains(id) || !seen_ids.insert(id)
        };
        let orphans = self.owned_resources().filter(unexpected);
        orphans
            .map(|resource| self.to_owned_resource(resource))
            .collect()
    }

    /// The number of requests by adapter, verb and result.
    #[must_use]
    pub fn request_results(&self) -> &BTreeMap<(AdapterId, Verb, CallerResult), u64> {
        &self.request_results
    }

    /// The number of requests in flight.
    #[must_use]
    pub fn requests_in_flight(&self) -> usize {
        self.requests.len()
    }

    /// The total time for which machines were paid until `now`, by provider.
    #[must_use]
    pub fn machine_time(&self, now: Time) -> BTreeMap<&str, Span> {
        let mut sums = BTreeMap::new();
        let machines = self.resources.all.iter();
        for resource in
            machines.filter(|resource| resource.kind == Kind::Machine && resource.is_created())
        {
            let name = self.accounts[resource.account].account.name.as_str();
            let lifetime = resource.gone_at.unwrap_or(now).since(resource.created_at);
            *sums.entry(name).or_insert(Span::ZERO) += lifetime;
        }
        sums
    }
}
