//! Translates `installationProxy`.

use super::collector::FindingCollector;
use super::context::ClusterTranslation;
use super::input::{ProviderType, ProxyMode};
use super::pool_uses::PoolUse;
use super::rules::ClaudiePool;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Egress, Role};

/// The proxy that Claudie's authors operate.
const PUBLIC_PROXY: &str = "http://proxy.claudie.io:8880";

/// In-cluster addresses, which bypass the proxy so that registries inside the cluster are reached directly.
const IN_CLUSTER: [&str; 4] = ["10.244.0.0/16", "10.96.0.0/12", ".svc", ".cluster.local"];

/// Translates the proxy settings. Claudie's public proxy is used only with `mode: on` and no `endpoint`.
pub(super) fn egress(
    context: &ClusterTranslation<'_>,
    path: &Path,
    report: &mut FindingCollector<'_>,
) -> Egress {
    let Some(proxy) = &context.cluster.installation_proxy else {
        return Egress::default();
    };
    let is_hetzner_node = |it: &PoolUse<'_>| {
        it.role != Role::LoadBalancer
            && matches!(&it.pool, ClaudiePool::Dynamic(pool, _) if context.provider_type(pool) == ProviderType::Hetzner)
    };
    let is_used = match proxy.mode {
        ProxyMode::On => true,
        ProxyMode::Off => false,
        ProxyMode::Default => context.pool_uses.iter().any(is_hetzner_node),
    };
    if !is_used {
        return Egress::default();
    }
    let endpoint = proxy.endpoint.as_deref().filter(|it| !it.is_empty());
    if endpoint.is_none() && proxy.mode == ProxyMode::Default {
        let message = "machines download directly, whereas Claudie would use its public proxy";
        let fix = "set `endpoint` to a proxy, or set `mode: \"off\"`";
        report.warning("claudie-ignored-proxy", path, message, fix);
        return Egress::default();
    }
    let entries = proxy.no_proxy.as_deref().unwrap_or_default().split(',');
    let entries = entries.map(str::trim).filter(|it| !it.is_empty());
    let entries = entries.map(|it| if it.starts_with("*.") { &it[1..] } else { it });
    let direct = entries
        .chain([context.cluster.network.as_str()])
        .chain(IN_CLUSTER);
    Egress {
        proxy: Some(endpoint.unwrap_or(PUBLIC_PROXY).to_owned()),
        no_proxy: direct.map(str::to_owned).collect(),
        resolvers: Vec::new(),
    }
}
