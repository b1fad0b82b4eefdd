//! Validates the settings for a company's cloud account: whether the provider supports them and they are complete.

mod resource_ids;
mod tags;

use super::view::{ManifestView, suggest_name};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, Provider, ProviderKind};
use quorate_model::catalog;
use std::collections::BTreeSet;

const SUPPORTED_CLOUDS: &str = "`aws`, `azure` and `gcp`";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, provider) in view.providers() {
        check_provider_fields(&path, provider, found);
        if provider.profile.is_some() && provider.credentials.is_some() {
            let message = format!("`{}` has both `profile` and `credentials`", provider.name);
            found.push(
                Finding::error("profile-with-credentials", &path.field("profile"), message)
                    .why("they may belong to different accounts")
                    .fix("remove one of the two fields"),
            );
        }
        tags::validate(&path.field("tags"), provider, found);
        if provider.kind.has_region_settings() {
            for (region, settings) in &provider.regions {
                let path = path.field("regions").field(region);
                found.extend(unused_region(view, &path, provider, region));
                resource_ids::validate(&path, provider.kind, region, settings, found);
            }
        }
    }
    for (path, pool) in view.pools() {
        if let Some(provider) = view.provider(&pool.provider) {
            check_pool_settings(&path, pool, provider, found);
        }
    }
}

fn unsupported(path: &Path, field: &str, supported: &str) -> Finding {
    let message = format!("`{field}` is supported only for {supported}");
    Finding::error("field-not-supported", &path.field(field), message)
        .why("Quorate would create the machines without this setting")
        .fix(format!("remove `{field}`"))
}

fn check_provider_fields(path: &Path, provider: &Provider, found: &mut Vec<Finding>) {
    let kind = provider.kind;
    if provider.profile.is_some() && kind != ProviderKind::Aws {
        found.push(unsupported(path, "profile", "`aws`").why("other vendors have no AWS profiles"));
    }
    if provider.os_login && kind != ProviderKind::Gcp {
        found.push(unsupported(path, "osLogin", "`gcp`"));
    }
    if !provider.regions.is_empty() && !kind.has_region_settings() {
        found.push(unsupported(path, "regions", SUPPORTED_CLOUDS));
    }
    if !provider.tags.is_empty() && !kind.has_tags() {
        let kinds = ProviderKind::ALL.into_iter().filter(|it| it.has_tags());
        let kinds = super::view::join_with_and(kinds.map(|it| format!("`{it}`")));
        found.push(unsupported(path, "tags", &kinds));
    }
}

/// Reports settings for a region without pools. A misspelled region is an error, because the intended region would get
/// a new network and the vendor's default disk encryption key.
fn unused_region(
    view: ManifestView<'_>,
    path: &Path,
    provider: &Provider,
    region: &str,
) -> Option<Finding> {
    let pools = view.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.provider == provider.name);
    let used_regions: BTreeSet<_> = pools.filter_map(|pool| pool.region.as_deref()).collect();
    if used_regions.contains(region) {
        return None;
    }
    let message = format!("no node pool of `{}` is in `{region}`", provider.name);
    let mut regions = catalog::regions(provider.kind).iter();
    let is_typo = !used_regions.is_empty() && !regions.any(|it| it.name == region);
    let finding = super::view::error_or_warning(is_typo, "region-settings-unused", path, message);
    Some(
        finding
            .why("machines in other regions do not use these subnets and this key")
            .fix(suggest_name(region, used_regions, "remove the entry")),
    )
}

fn check_pool_settings(
    path: &Path,
    pool: &NodePool,
    provider: &Provider,
    found: &mut Vec<Finding>,
) {
    if !provider.kind.has_region_settings() {
        if pool.secure_boot {
            found.push(unsupported(path, "secureBoot", SUPPORTED_CLOUDS));
        }
        if pool.is_private() {
            let why = "for an existing host without a public address, set `behindNat`";
            let finding = unsupported(path, "publicAddress", SUPPORTED_CLOUDS);
            let is_static = provider.kind == ProviderKind::Static;
            found.push(if is_static { finding.why(why) } else { finding });
        }
        return;
    }
    let Some(region) = pool.region.as_deref() else {
        return;
    };
    let settings = provider.regions.get(region);
    if pool.is_private() && settings.is_none_or(|it| it.subnets.is_empty()) {
        let message = format!(
            "`{}` has no public address and no existing subnet",
            pool.name
        );
        found.push(
            Finding::error("subnets-missing", &path.field("publicAddress"), message)
                .why("the machines need the subnet's NAT to reach the internet, and Quorate creates no NAT gateway")
                .fix(format!(
                    "list subnets with NAT in `regions.{region}.subnets` of the provider, or remove \
                     `publicAddress`"
                )),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const AWS_REGIONS: &str = "providers/1/regions";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let subnets = json!({"subnets": ["subnet-0a000000000000001"]});
        let mut cases = vec![
            case("field-not-supported", "providers/0/osLogin", true).with_error(),
            case("field-not-supported", "nodePools/0/secureBoot", true),
            case(
                "field-not-supported",
                "providers/4/tags",
                json!({"team": "shop"}),
            ),
            case(
                "field-not-supported",
                "providers/0/regions",
                json!({"fsn1": {}}),
            ),
            case("profile-with-credentials", "providers/1/profile", "prod"),
            case(
                "region-settings-unused",
                AWS_REGIONS,
                json!({"eu-central1": subnets}),
            )
            .with_error(),
            case(
                "region-settings-unused",
                AWS_REGIONS,
                json!({"ap-south-1": subnets}),
            )
            .with_warning(),
            case("subnets-missing", "nodePools/5/publicAddress", false).with_error(),
        ];
        cases.extend(super::tags::tests::cases());
        cases.extend(super::resource_ids::tests::cases());
        cases
    }

    #[test]
    fn account_rules_report_their_codes() {
        assert_codes(cases());
    }
}
