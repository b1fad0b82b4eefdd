//! Checks before a run that the server is authoritative for the zones, and that no name belongs to another owner.

use super::Rfc2136;
use super::records::NameOwnership;
use crate::adapter::{owner_record_name, zone_and_name};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::ApiError;
use quorate_model::resource::Resource;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Rfc2136 {
    pub(super) async fn preflight_problems(
        &self,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let mut problems = Vec::new();
        let mut conn = self.connect().await?;
        let mut served = BTreeMap::new();
        for resource in desired.iter().filter(|r| r.provider == self.owner.provider) {
            let names = zone_and_name(resource)
                .and_then(|(zone, name)| owner_record_name(&name).map(|_| (zone, name)));
            let (zone, name) = match names {
                Ok(names) => names,
                Err(error) => {
                    problems.push(error.into());
                    continue;
                }
            };
            if !served.contains_key(&zone) {
                let is_served = conn.serves(&zone).await?;
                if !is_served {
                    problems.push(PreflightProblem {
                        what: format!("{} is not authoritative for {zone}", self.server),
                        fix: "configure the zone's primary name server".to_owned(),
                    });
                }
                served.insert(zone.clone(), is_served);
            }
            if !served[&zone] {
                continue;
            }
            let taken = match self.ownership(&mut conn, &zone, &name).await? {
                NameOwnership::Ours(..) => false,
                NameOwnership::Theirs => true,
                NameOwnership::Unowned => conn.exists(&name).await? && name != zone,
            };
            if taken {
                problems.push(PreflightProblem {
                    what: format!(
                        "{name} already exists at {} and belongs to another owner",
                        self.server
                    ),
                    fix: "choose another hostname, or remove the existing records".to_owned(),
                });
            }
        }
        Ok(problems)
    }
}
