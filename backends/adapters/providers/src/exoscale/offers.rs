//! Instance types, templates and quotas.

use super::{ApiResult, Cloud, zones};
use crate::cloud::{MachineTypeOffer, QuotaNeed};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::ErrorClass;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::http::{typed_field, unless_missing};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Deserialize)]
pub(super) struct InstanceType {
    pub(super) id: String,
    family: String,
    size: String,
    #[serde(default)]
    pub(super) zones: Vec<String>,
    authorized: Option<bool>,
}

impl InstanceType {
    pub(super) fn name(&self) -> String {
        format!("{}.{}", self.family, self.size)
    }

    pub(super) fn into_offer(self) -> MachineTypeOffer {
        MachineTypeOffer {
            name: self.name(),
            architecture: None,
            regions: Some(self.zones),
        }
    }
}

/// Returns the types that the organization may use.
pub(super) async fn types(cloud: &Cloud) -> ApiResult<Vec<InstanceType>> {
    let response = cloud.api().list("/instance-type", &[], "instance-types");
    let mut all: Vec<InstanceType> = response.await?;
    all.retain(|it| it.authorized != Some(false));
    Ok(all)
}

/// Returns a type's name. The name is only informational, so an unreadable list of types is not an error here.
pub(super) async fn type_name(cloud: &Cloud, id: &str) -> ApiResult<Option<String>> {
    let read = || async move {
        let all = match types(cloud).await {
            Err(error) if error.class == ErrorClass::Invalid => Vec::new(),
            all => all?,
        };
        ApiResult::Ok(all.iter().map(|it| (it.id.clone(), it.name())).collect())
    };
    let names = cloud.vendor().type_names.get_or_try_init(read).await?;
    Ok(names.get(id).cloned())
}

/// Returns the ID of the template with this ID, or of the newest one with this name.
pub(super) async fn template(cloud: &Cloud, zone: &str, image: &str) -> ApiResult<Option<String>> {
    let api = zones::api(cloud, zone).await?;
    if image.len() == 36 && image.chars().all(|it| it.is_ascii_hexdigit() || it == '-') {
        let path = format!("/template/{image}");
        return unless_missing(api.get_as(&path, &[], Some("id")).await);
    }
    for visibility in ["public", "private"] {
        let query = [("visibility", visibility)];
        let templates: Vec<Value> = api.list("/template", &query, "templates").await?;
        let named = templates.iter().filter(|it| it["name"] == image);
        if let Some(newest) = named.max_by_key(|it| it["created-at"].to_string()) {
            return Ok(Some(typed_field(newest, "id")?));
        }
    }
    Ok(None)
}

pub(super) async fn quota_problems(
    cloud: &Cloud,
    machines: &[Arc<Resource>],
) -> ApiResult<Vec<PreflightProblem>> {
    let quotas: Vec<Value> = cloud.api().list("/quota", &[], "quotas").await?;
    let mut needs = BTreeMap::<(&str, &str), u64>::new();
    let mut add = |quota, unit, count: u64| *needs.entry((quota, unit)).or_default() += count;
    for machine in machines {
        if let ResourceSpec::Machine {
            machine_type,
            creation,
            ..
        } = &machine.spec
        {
            add("instance", "instances", 1);
            for gib in &creation.disks_gib {
                add("block-storage-volume", "volumes", 1);
                add("block-storage", "GiB", *gib);
            }
            // The vendor does not say whether these quotas count GPUs or instances.
            let family = machine_type.split('.').next().unwrap_or_default();
            if family.starts_with("gpu") && creation.further_types.is_empty() {
                add(family, "instances", 1);
            }
        }
    }
    let problems = needs.into_iter().filter_map(|((quota, unit), needed)| {
        let found = quotas.iter().find(|it| it["resource"] == quota)?;
        // A limit of -1 means unlimited.
        let used = found["usage"].as_u64().unwrap_or(0);
        let limit = found["limit"].as_u64()?;
        let need = QuotaNeed {
            region: None,
            quota,
            unit,
            needed,
            used,
            limit,
        };
        need.problem("request a higher quota in the Exoscale portal")
    });
    Ok(problems.collect())
}
