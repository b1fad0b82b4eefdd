//! Finds the record sets that cannot be created, before anything is created.

use super::adapter::{missing_zone, name_taken};
use super::found::owner_txt_name;
use super::{HostedAdapter, HostedZoneApi};
use crate::adapter::zone_and_any_name;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Kind, Resource};
use std::sync::Arc;

impl<A: HostedZoneApi> HostedAdapter<A> {
    pub(super) async fn preflight_report(&self, desired: &[Arc<Resource>]) -> PreflightReport {
        let mut report = PreflightReport::default();
        let is_our_record = |it: &&Arc<Resource>| {
            it.provider == self.owner.provider && it.spec.kind() == Kind::RecordSet
        };
        for resource in desired.iter().filter(is_our_record) {
            match self.problem(resource).await {
                Ok(problem) => report.problems.extend(problem),
                Err(error) => {
                    report.is_retryable |= error.class == ErrorClass::Retryable;
                    report.problems.push(with_fix(error));
                }
            }
        }
        report
    }

    /// Returns why a record set cannot be created, or `None` if it can.
    async fn problem(&self, resource: &Resource) -> Result<Option<PreflightProblem>, ApiError> {
        if let Some(problem) = name_problem(resource) {
            return Ok(Some(problem));
        }
        let (origin, name) = zone_and_any_name(resource)?;
        let Some(zone) = self.zone(&origin).await? else {
            if A::CREATES_ZONES && self.zones.to_create.contains(&origin) {
                return Ok(None);
            }
            return Ok(Some(PreflightProblem {
                what: missing_zone::<A>(&origin).detail,
                fix:
                    "create the zone there, or set `createZone` if this provider supports it, and \
                      delegate the domain to that zone"
                        .to_owned(),
            }));
        };
        if self.zones.checked_by_provider.contains(&name) {
            self.api.health_checks().await?;
        }
        let found = self.look_up(zone, &origin, &name).await?;
        let is_foreign =
            found.ours.is_none() && (found.owner_txt.is_some() || found.has_conflicts());
        Ok(is_foreign.then(|| with_fix(name_taken(&name))))
    }
}

/// Returns why no provider can host a record set with this name, such as an overlong owner record name.
#[must_use]
pub fn name_problem(resource: &Resource) -> Option<PreflightProblem> {
    let txt_name = zone_and_any_name(resource).and_then(|(_, name)| owner_txt_name(&name));
    txt_name.err().map(Into::into)
}

fn with_fix(error: ApiError) -> PreflightProblem {
    let fix = match error.class {
        ErrorClass::Exists => "choose another hostname, or remove the existing records",
        ErrorClass::Invalid => {
            "correct this in the account or in the provider's settings, and run again"
        }
        ErrorClass::Retryable => PreflightProblem::NO_RESPONSE_FIX,
        _ => "check that the account is reachable and has permission to change the zone",
    };
    PreflightProblem::new(error.detail, fix)
}
