//! Translates Claudie's providers, and adds one provider for all static pools.

use super::collector::FindingCollector;
use super::context::{ClusterTranslation, Origins, credentials};
use super::names::as_label;
use super::pools::labelled_location;
use super::rules::{ClaudiePool, providers_path};
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Provider, ProviderKind, Role};
use quorate_manifest::yaml::quote;
use std::collections::BTreeMap;

pub(super) fn providers(
    context: &ClusterTranslation<'_>,
    base: &Path,
    origins: &mut Origins<'_>,
    report: &mut FindingCollector<'_>,
) -> Vec<Provider> {
    let mut out = Vec::new();
    let new_provider = |name: &str, kind| Provider {
        name: name.to_owned(),
        previous_name: None,
        kind,
        credentials: None,
        profile: None,
        tags: BTreeMap::new(),
        regions: BTreeMap::new(),
        os_login: false,
        network_cidr: None,
        endpoint: None,
        name_servers: Vec::new(),
        nat: false,
        failure_groups: Vec::new(),
        avoid: false,
        storage_class: None,
    };
    for (position, provider) in context.index.input.spec.providers.iter().enumerate() {
        let names = context.provider_names(&provider.name);
        let label = as_label(&provider.name);
        let mut storage_class = Some(format!("longhorn-{label}-zone"));
        for &name in &names {
            let (path, source) = (base.index(out.len()), providers_path().index(position));
            origins.record(path.field("name"), &source.field("name"));
            origins.record(path.field("type"), &source.field("providerType"));
            origins.record(path.field("credentials"), &source.field("secretRef"));
            origins.record(path, &source);
            let mut workers = context
                .pool_uses
                .iter()
                .filter(|it| it.role == Role::Worker);
            let has_workers = workers.any(|it| context.pool_provider_name(&it.pool) == *name);
            out.push(Provider {
                credentials: Some(credentials(&provider.secret_ref)),
                storage_class: storage_class.take_if(|_| has_workers),
                failure_groups: Vec::from_iter((names.len() > 1).then(|| label.clone())),
                ..new_provider(name, provider.provider_type.kind())
            });
        }
    }
    let static_pools = context
        .pool_uses
        .iter()
        .filter(|i| matches!(i.pool, ClaudiePool::Static(..)));
    let static_pools: Vec<_> = static_pools.collect();
    if let Some(first) = static_pools.first() {
        origins.record(base.index(out.len()), first.pool.path());
        out.push(new_provider(&context.static_provider, ProviderKind::Static));
    }
    let mut without_region = static_pools.iter().filter(|pool_use| match &pool_use.pool {
        ClaudiePool::Static(pool, _) => labelled_location(pool)[0].is_none(),
        ClaudiePool::Dynamic(..) => false,
    });
    if let Some(second) = without_region.nth(1) {
        let message = format!(
            "Quorate treats static pools without a region as one location, {}",
            quote(&context.static_provider)
        );
        let fix = "if there are several locations, give each pool a label \
                   `topology.kubernetes.io/region`";
        report.note("claudie-static-location", second.pool.path(), message, fix);
    }
    out
}
