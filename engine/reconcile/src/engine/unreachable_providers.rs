//! Tells a provider with a wrong address or wrong credentials from one with an outage.
//!
//! Knows only whether a provider listed its resources.

use super::{Engine, Preview};
use crate::plan::{BlockCause, BlockedResource, Plan};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;
use quorate_model::resource::{Resource, ResourceId};
use std::sync::Arc;

impl Engine {
    /// The error of a provider that is probably configured wrongly, and the resources wanted there.
    /// Such a provider refuses our calls, and we have never created anything there. For all others
    /// the engine waits, and continues with the rest.
    ///
    /// # Panics
    /// Before the first observation: see [`super::Mode::Observe`].
    #[must_use]
    pub fn unreachable_provider(
        &self,
        provider: &str,
        preview: &Preview,
    ) -> Option<(&ApiError, Vec<Arc<Resource>>)> {
        let observed = self.observation.as_ref().expect("the engine has observed");
        let error = observed.providers.get(provider)?.as_ref().err()?;
        let wanted = preview.desired.as_ref()?.resources();
        let wanted = wanted.filter(|r| r.provider == provider && r.spec.kind().at_provider());
        let wanted: Vec<_> = wanted.cloned().collect();
        let known = |resource: &Arc<Resource>| self.journal.created.contains(&resource.id);
        let unreachable = error.class == ErrorClass::Unknown;
        let misconfigured = !unreachable && !wanted.is_empty() && !wanted.iter().any(known);
        misconfigured.then_some((error, wanted))
    }
}

/// A provider at which nothing is desired may still have something. So no plan says that all is done while
/// one does not answer.
pub(super) fn block_unreachable_providers(plan: &mut Plan, observed: &Observation) {
    if !plan.is_empty() || !plan.held.is_empty() {
        return;
    }
    let unreachable = observed.unreachable_providers();
    plan.held
        .extend(unreachable.map(|(name, error)| BlockedResource {
        resource: ResourceId::new(format!("provider.{name}")),
        reason: format!(
            "the provider's API is unreachable ({error}), so the state of its resources is unknown"
        ),
        cause: BlockCause::UnreachableProvider(name.to_owned()),
    }));
}
