//! Distinguishes a provider with a wrong address or wrong credentials from a provider with an outage.
//!
//! This module uses only the result of listing a provider's resources.

use super::{Engine, Preview};
use crate::plan::{BlockCause, BlockedResource, Plan};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use quorate_model::resource::{Resource, ResourceId};
use std::sync::Arc;

impl Engine {
    /// If a provider is probably misconfigured, returns its error and the resources that are desired there. Such a
    /// provider refuses calls, and Quorate has never created anything there. For any other failing provider the engine
    /// waits, and continues with the rest.
    ///
    /// # Panics
    /// If the engine has not made an observation yet; see [`super::Mode::Observe`].
    #[must_use]
    pub fn misconfigured_provider(
        &self,
        provider: &str,
        preview: &Preview,
    ) -> Option<(&ApiError, Vec<Arc<Resource>>)> {
        let observed = self.observation.as_ref().expect("the engine has observed");
        let error = observed.providers.get(provider)?.as_ref().err()?;
        let desired = preview.desired.as_ref()?.resources();
        let desired = desired.filter(|r| r.provider == provider && r.spec.kind().at_provider());
        let desired: Vec<_> = desired.cloned().collect();
        let created = |resource: &Arc<Resource>| self.journal.created.contains(&resource.id);
        let unreachable = error.class == ErrorClass::Unknown;
        let misconfigured = !unreachable && !desired.is_empty() && !desired.iter().any(created);
        misconfigured.then_some((error, desired))
    }
}

/// A provider may still have resources although none are desired there. So while any provider is unreachable, no plan
/// reports that everything is done.
pub(super) fn block_unreachable_providers(plan: &mut Plan, observed: &Observation) {
    if !plan.is_empty() || !plan.blocked.is_empty() {
        return;
    }
    let unreachable = observed.unreachable_providers();
    plan.blocked
        .extend(unreachable.map(|(name, error)| BlockedResource {
        resource: ResourceId::new(format!("provider.{name}")),
        reason: format!(
            "the provider's API is unreachable ({error}), so the state of its resources is unknown"
        ),
        cause: BlockCause::UnreachableProvider(name.to_owned()),
    }));
}
