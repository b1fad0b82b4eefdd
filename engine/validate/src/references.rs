//! Validates references by name: each must refer to a declared item. Also reports unused providers and pools.

use super::view::{ManifestView, provider_names, suggest_name, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{LbKind, Role};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let spec = view.spec;
    for (path, pool) in view.pools() {
        check_provider(view, &path.field("provider"), &pool.provider, found);
    }
    for (path, balancer) in view.load_balancers() {
        check_pools(view, path.field("pools"), &balancer.pools, found);
        for (path, listener) in with_paths(path.field("roles"), &balancer.listeners) {
            let list = path.field("targetPools");
            check_pools(view, list, &listener.target_pools, found);
        }
    }
    for (path, dns) in view.dns() {
        check_provider(view, &path.field("provider"), &dns.provider, found);
        let name = &dns.load_balancer;
        if view.load_balancer(name).is_none() {
            let known = spec.load_balancers.iter().map(|b| b.name.as_str());
            let fix = suggest_name(name, known, "declare it in spec.loadBalancers");
            let message = format!("there is no load balancer `{name}`");
            let path = path.field("loadBalancer");
            found.push(Finding::error("unknown-load-balancer", &path, message).fix(fix));
        }
    }
    if let Some(standbys) = &spec.standbys {
        let list = view.spec_path("standbys").field("pools");
        check_pools(view, list, &standbys.pools, found);
    }
    check_workloads(view, found);
    check_unused(view, found);
}

fn check_provider(view: ManifestView<'_>, path: &Path, name: &str, found: &mut Vec<Finding>) {
    if view.provider(name).is_none() {
        let known = view.spec.providers.iter().map(|p| p.name.as_str());
        let fix = suggest_name(name, known, "declare it in spec.providers");
        let message = format!("there is no provider `{name}`");
        found.push(Finding::error("unknown-provider", path, message).fix(fix));
    }
}

fn check_pools(view: ManifestView<'_>, list: Path, names: &[String], found: &mut Vec<Finding>) {
    for (path, name) in with_paths(list, names) {
        if view.pool(name).is_none() {
            let known = view.spec.node_pools.iter().map(|p| p.name.as_str());
            let fix = suggest_name(name, known, "declare it in spec.nodePools");
            let message = format!("there is no pool `{name}`");
            found.push(Finding::error("unknown-pool", &path, message).fix(fix));
        }
    }
}

fn check_workloads(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let balancers = &view.spec.load_balancers;
    let ingresses: Vec<String> = balancers
        .iter()
        .flat_map(|b| b.listeners.iter().map(move |r| (b, r)))
        .filter(|(_, listener)| listener.kind == LbKind::Ingress)
        .map(|(b, listener)| format!("{}/{}", b.name, listener.name))
        .collect();
    let worker_providers = provider_names(view.pools_with_role(Role::Worker));
    for (path, workload) in view.workloads() {
        if let Some(traffic) = &workload.traffic
            && !ingresses.contains(&traffic.through)
        {
            let known = ingresses.iter().map(String::as_str);
            let fix = suggest_name(
                &traffic.through,
                known,
                "add an ingress listener to a load balancer",
            );
            let message = format!("there is no ingress listener `{}`", traffic.through);
            let path = path.field("traffic").field("through");
            found.push(
                Finding::error("unknown-traffic-way", &path, message)
                    .why(
                        "clients reach a workload through a listener of a load balancer: \
                         `balancer/listener`",
                    )
                    .fix(fix),
            );
        }
        if let Some(prefer) = &workload.prefer {
            let path = path.field("prefer").field("provider");
            check_provider(view, &path, &prefer.provider, found);
            if view.provider(&prefer.provider).is_some()
                && !worker_providers.contains(prefer.provider.as_str())
            {
                let message = format!("there are no worker nodes at `{}`", prefer.provider);
                found.push(
                    Finding::warning("preference-without-workers", &path, message)
                        .why("the preference can have no effect")
                        .fix(suggest_name(
                            &prefer.provider,
                            worker_providers.iter().copied(),
                            "add worker nodes there",
                        )),
                );
            }
        }
    }
}

fn check_unused(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let spec = view.spec;
    for (path, provider) in view.providers() {
        let has_pools = spec.node_pools.iter().any(|p| p.provider == provider.name);
        let has_dns = spec.dns.iter().any(|d| d.provider == provider.name);
        let mut references = super::orchestrator::named_providers(view).into_iter();
        if !has_pools && !has_dns && !references.any(|(_, name)| name == provider.name) {
            let message = format!("nothing uses the provider `{}`", provider.name);
            let fix = match (provider.kind.has_machines(), provider.kind.has_dns()) {
                (true, true) => "remove it, or give it a pool or a DNS zone",
                (true, false) => "remove it, or give it a pool",
                (false, _) => "remove it, or give it a DNS zone",
            };
            found.push(Finding::note("unused-provider", &path, message).fix(fix));
        }
    }
    for (path, pool) in view.pools() {
        let mut balancers = spec.load_balancers.iter();
        let is_used = balancers.any(|it| it.pools.contains(&pool.name));
        if pool.roles == [Role::LoadBalancer] && pool.count != Some(0) && !is_used {
            let message = format!("no load balancer uses the pool `{}`", pool.name);
            found.push(
                Finding::warning("unused-load-balancer-pool", &path, message)
                    .why("its machines cost money and forward no traffic")
                    .fix("name it in `pools` of a load balancer, or remove it"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let lb_pool = json!({
            "name": "spare", "provider": "htz", "region": "fsn1", "machineType": "cx23",
            "image": "ubuntu-24.04", "count": 1, "roles": ["load-balancer"],
        });
        vec![
            case("unknown-provider", "nodePools/6/provider", "hzt"),
            case("unknown-provider", "workloads/1/prefer/provider", "azure"),
            case("unknown-pool", "loadBalancers/0/pools/0", "lb-hzt"),
            case(
                "unknown-pool",
                "loadBalancers/1/roles/0/targetPools",
                json!(["workers-htz", "worker"]),
            ),
            case("unknown-load-balancer", "dns/1/loadBalancer", "wbe")
                .with("load-balancer-without-name"),
            case(
                "unknown-traffic-way",
                "workloads/0/traffic/through",
                "web/http",
            ),
            case(
                "unknown-traffic-way",
                "workloads/0/traffic/through",
                "api/api",
            ),
            case(
                "preference-without-workers",
                "workloads/1/prefer/provider",
                "gcp",
            ),
            case(
                "unused-provider",
                "providers/-",
                json!({"name": "home", "type": "libvirt"}),
            ),
            case(
                "unused-provider",
                "providers/-",
                json!({"name": "home", "type": "cloudflare", "credentials": {"env": "T"}}),
            ),
            case("unused-load-balancer-pool", "nodePools/-", lb_pool),
        ]
    }

    #[test]
    fn reference_rules_report_their_codes() {
        assert_codes(cases());
    }
}
