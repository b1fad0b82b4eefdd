//! Finds names that cannot be created, before anything is.

use super::adapter::{missing_zone, taken};
use super::{HostedAdapter, HostedZoneApi};
use crate::adapter::zone_and_any_name;
use quorate_engine::resource::{Kind, Resource};
use quorate_engine::seam::{ApiError, ErrorClass};
use quorate_providers::PreflightProblem;
use std::sync::Arc;

impl<A: HostedZoneApi> HostedAdapter<A> {
    pub(super) async fn problems(&self, wanted: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let mut problems = Vec::new();
        let here = |it: &&Arc<Resource>| {
            it.provider == self.owner.provider && it.spec.kind() == Kind::RecordSet
        };
        for resource in wanted.iter().filter(here) {
            let Err(error) = self.problem(resource).await else {
                continue;
            };
            let fix = match error.class {
                ErrorClass::Exists => "choose another hostname, or remove the existing records",
                ErrorClass::Invalid => {
                    "create the zone there, or set `createZone` if this provider allows it, and \
                     delegate its name to it"
                }
                ErrorClass::Retryable => PreflightProblem::NO_ANSWER_FIX,
                _ => "check that the account can be reached and may change the zone",
            };
            problems.push(PreflightProblem {
                what: error.detail,
                fix: fix.to_owned(),
            });
        }
        problems
    }

    /// Why a record set cannot be created.
    async fn problem(&self, resource: &Resource) -> Result<(), ApiError> {
        let (origin, name) = zone_and_any_name(resource)?;
        let Some(zone) = self.zone(&origin).await? else {
            let created = A::CREATES_ZONES && self.zones.new.contains(&origin);
            return if created {
                Ok(())
            } else {
                Err(missing_zone::<A>(&origin))
            };
        };
        if self.zones.checked_by_provider.contains(&name) {
            self.api.health_checks().await?;
        }
        let found = self.look(zone, &origin, &name).await?;
        let foreign = found.ours.is_none() && (found.mark.is_some() || found.has_others());
        if foreign { Err(taken(&name)) } else { Ok(()) }
    }
}
