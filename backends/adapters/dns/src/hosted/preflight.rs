//! Finds names that cannot be created, before anything is.

use super::adapter::{missing_zone, taken};
use super::found::mark_name;
use super::{HostedAdapter, HostedZoneApi};
use crate::adapter::zone_and_any_name;
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Kind, Resource};
use std::sync::Arc;

impl<A: HostedZoneApi> HostedAdapter<A> {
    pub(super) async fn problems(&self, wanted: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let mut problems = Vec::new();
        let here = |it: &&Arc<Resource>| {
            it.provider == self.owner.provider && it.spec.kind() == Kind::RecordSet
        };
        for resource in wanted.iter().filter(here) {
            problems.extend(self.problem(resource).await.err());
        }
        problems
    }

    /// Why a record set cannot be created.
    async fn problem(&self, resource: &Resource) -> Result<(), PreflightProblem> {
        let (origin, name) = zone_and_any_name(resource)?;
        mark_name(&name)?;
        let Some(zone) = self.zone(&origin).await.map_err(with_fix)? else {
            if A::CREATES_ZONES && self.zones.new.contains(&origin) {
                return Ok(());
            }
            return Err(PreflightProblem {
                what: missing_zone::<A>(&origin).detail,
                fix:
                    "create the zone there, or set `createZone` if this provider supports it, and \
                      delegate the domain to that zone"
                        .to_owned(),
            });
        };
        if self.zones.checked_by_provider.contains(&name) {
            self.api.health_checks().await.map_err(with_fix)?;
        }
        let found = self.look(zone, &origin, &name).await.map_err(with_fix)?;
        let foreign = found.ours.is_none() && (found.mark.is_some() || found.has_others());
        if foreign {
            Err(with_fix(taken(&name)))
        } else {
            Ok(())
        }
    }
}

/// Returns why no provider can have a record set with this name, such as a lack of room for its owner record.
#[must_use]
pub fn name_problem(resource: &Resource) -> Option<PreflightProblem> {
    let mark = zone_and_any_name(resource).and_then(|(_, name)| mark_name(&name));
    mark.err().map(Into::into)
}

fn with_fix(error: ApiError) -> PreflightProblem {
    let fix = match error.class {
        ErrorClass::Exists => "choose another hostname, or remove the existing records",
        ErrorClass::Invalid => {
            "correct this in the account or in the provider's settings, and run again"
        }
        ErrorClass::Retryable => PreflightProblem::NO_ANSWER_FIX,
        _ => "check that the account is reachable and has permission to change the zone",
    };
    PreflightProblem {
        what: error.detail,
        fix: fix.to_owned(),
    }
}
