//! Health checks that the provider runs, one for each address of a name.
//!
//! A check's reference, a string that Quorate chooses, encodes its owner and its target. A repeated call can therefore
//! find the checks of an interrupted call, and delete unused ones. This module is independent of the provider.

use super::{HostedAdapter, HostedCheck, HostedRecordSet, HostedZoneApi};
use crate::adapter::{DesiredRecordSet, invalid};
use hickory_proto::rr::Name;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::random::hash_name;
use quorate_name_server::check::CheckTarget;
use quorate_vendor_http::http::unless_missing;
use std::net::IpAddr;
use std::time::SystemTime;

impl<A: HostedZoneApi> HostedAdapter<A> {
    /// Returns the prefix that the references of a name's checks share.
    fn reference_prefix(&self, name: &Name) -> String {
        let identity = format!("{:016x} {} {name}", self.owner.uid, self.owner.provider);
        format!(
            "quorate-{:016x}-",
            hash_name(&identity.to_ascii_lowercase())
        )
    }

    async fn checks_of(&self, name: &Name) -> Result<Vec<HostedCheck>, ApiError> {
        let (prefix, mut checks) = (self.reference_prefix(name), self.api.health_checks().await?);
        checks.retain(|check| check.reference.starts_with(&prefix));
        Ok(checks)
    }

    /// Creates the missing checks for a record set's addresses, and returns the IDs of all checks in address order.
    /// Returns no IDs if the manifest does not request checks by the provider.
    pub(super) async fn create_checks(
        &self,
        desired: &DesiredRecordSet,
    ) -> Result<Vec<String>, ApiError> {
        let Some(timing) = desired.check.filter(|check| check.by_provider) else {
            return Ok(Vec::new());
        };
        let name = &desired.name;
        let template = self.zones.checks.get(name);
        let template =
            template.ok_or_else(|| invalid(format!("{name} has no TCP port to check")))?;
        let mut check = template.clone();
        (check.interval, check.threshold) = (timing.interval, timing.threshold);
        let (existing, mut ids) = (self.checks_of(name).await?, Vec::new());
        for address in &desired.addresses {
            let target = CheckTarget {
                address: IpAddr::V4(*address),
                check: check.clone(),
            };
            let target_hash =
                hash_name(&format!("{target} {} {}", check.interval, check.threshold));
            let prefix = format!("{}{target_hash:016x}-", self.reference_prefix(name));
            let id = match existing.iter().find(|it| it.reference.starts_with(&prefix)) {
                Some(found) => found.id.clone(),
                None => {
                    // The reference of a deleted check cannot be reused for some days, so append a timestamp.
                    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
                    let reference = format!("{prefix}{:x}", now.as_micros());
                    self.api.create_health_check(&reference, &target).await?
                }
            };
            ids.push(id);
        }
        Ok(ids)
    }

    /// Fails if the record set has checks that the account may not list. Otherwise those checks would remain, and be
    /// billed, after the last record that refers to them is gone.
    pub(super) async fn require_access_to_checks(
        &self,
        set: Option<&HostedRecordSet>,
    ) -> Result<(), ApiError> {
        if A::HAS_CHECKS && set.is_some_and(|set| !set.ids.is_empty()) {
            self.api.health_checks().await?;
        }
        Ok(())
    }

    /// Deletes the checks of a name, except those whose IDs are in `keep`.
    pub(super) async fn delete_checks(&self, name: &Name, keep: &[String]) -> Result<(), ApiError> {
        let checks = match self.checks_of(name).await {
            // A name without provider checks needs no permission for health checks.
            Err(error)
                if matches!(error.class, ErrorClass::Auth | ErrorClass::Policy)
                    && keep.is_empty() =>
            {
                return Ok(());
            }
            checks => checks?,
        };
        for check in checks.iter().filter(|check| !keep.contains(&check.id)) {
            unless_missing(self.api.delete_health_check(&check.id).await)?;
        }
        Ok(())
    }
}
