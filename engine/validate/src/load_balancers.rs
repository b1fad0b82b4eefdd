//! Validates load balancers: their pools, their targets, and whether clients keep access after one failure.

use super::view::{ManifestView, domain_name, error_or_warning, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, LbKind, LbRole, LoadBalancer, NodePool, Role};

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if view.spec.kubernetes.is_none() {
        return; // another rule rejects the whole section
    }
    for (path, balancer) in view.load_balancers() {
        check_pools(view, &path, balancer, found);
        if balancer.listeners.is_empty() {
            let message = format!("`{}` has no listeners", balancer.name);
            found.push(
                Finding::error("load-balancer-without-roles", &path, message)
                    .fix("add a listener, or remove the load balancer"),
            );
        }
        for (path, listener) in with_paths(path.field("roles"), &balancer.listeners) {
            check_targets(view, &path, listener, found);
        }
        validate_health_check(&path.field("healthCheck"), balancer, found);
    }
    check_api(view, found);
}

fn lacks_role(view: ManifestView<'_>, pool: &str, role: Role) -> bool {
    view.pool(pool).is_some_and(|it| !it.roles.contains(&role))
}

fn check_pools(
    view: ManifestView<'_>,
    path: &Path,
    balancer: &LoadBalancer,
    found: &mut Vec<Finding>,
) {
    let path = path.field("pools");
    for (path, name) in with_paths(path.clone(), &balancer.pools) {
        if lacks_role(view, name, Role::LoadBalancer) {
            let message = format!("the pool `{name}` does not have the role load-balancer");
            found.push(
                Finding::error("not-a-load-balancer-pool", &path, message)
                    .fix("give it that role, or choose another pool"),
            );
        }
    }
    let pools: Vec<&NodePool> = balancer.pools.iter().filter_map(|p| view.pool(p)).collect();
    if pools.len() < balancer.pools.len() {
        return;
    }
    if let Some(empty) = pools.iter().find(|pool| pool.node_range().0 == 0) {
        let message = format!(
            "`{}` uses the pool `{}`, which can be empty",
            balancer.name, empty.name
        );
        found.push(
            Finding::error("load-balancer-empty", &path, message)
                .fix("give that pool at least one node, or remove it from this list"),
        );
        return;
    }
    let min_nodes: u64 = pools.iter().map(|pool| pool.node_range().0).sum();
    let domain = view.spec.resilience.survive.unwrap_or(Domain::Provider);
    if pools.is_empty() {
        let message = format!("`{}` has no pools", balancer.name);
        found.push(
            Finding::error("load-balancer-without-pools", &path, message)
                .fix("name pools with the role load-balancer, at two providers or more"),
        );
    } else if min_nodes == 1 {
        let is_error = view.must_survive(Domain::Node);
        let message = format!("`{}` runs on a single node", balancer.name);
        found.push(
            error_or_warning(is_error, "load-balancer-single-node", &path, message)
                .why("clients have no access when that machine fails")
                .fix("add a second load-balancer pool in another provider"),
        );
    } else if view.domain_count(pools.iter().copied(), domain) == 1 {
        let is_error = view.spec.resilience.survive.is_some();
        let what = domain_name(domain);
        let message = format!("`{}` runs in one {what} only", balancer.name);
        found.push(
            error_or_warning(is_error, "load-balancer-in-one-place", &path, message)
                .why(format!(
                    "clients have no access when that {what} fails, however many nodes there are"
                ))
                .fix(format!("add a load-balancer pool in another {what}")),
        );
    }
}

fn check_targets(view: ManifestView<'_>, path: &Path, listener: &LbRole, found: &mut Vec<Finding>) {
    let (required_role, code, problem) = match listener.kind {
        LbKind::Api => (
            Role::ControlPlane,
            "api-target-not-control-plane",
            "runs no API server",
        ),
        LbKind::Ingress => (
            Role::Worker,
            "ingress-target-not-worker",
            "runs no workloads",
        ),
    };
    for (path, name) in with_paths(path.field("targetPools"), &listener.target_pools) {
        if lacks_role(view, name, required_role) {
            found.push(
                Finding::error(code, &path, format!("`{name}` {problem}"))
                    .why("every backend there would be down")
                    .fix(
                        "remove it; without `targetPools` all pools with the right role are \
                         targets",
                    ),
            );
        }
    }
    let has_no_nodes = |name: &String| view.pool(name).is_some_and(|pool| pool.count == Some(0));
    let fix = match listener.target_pools.as_slice() {
        [] if view.pools_with_role(required_role).next().is_none() => {
            "add a pool with the role control-plane (for api) or worker (for ingress)"
        }
        names @ [_, ..] if names.iter().all(has_no_nodes) => {
            "add a pool that has nodes to `targetPools`"
        }
        _ => return,
    };
    let message = format!("`{}` has no backend", listener.name);
    found.push(Finding::error("role-without-targets", path, message).fix(fix));
}

fn validate_health_check(path: &Path, balancer: &LoadBalancer, found: &mut Vec<Finding>) {
    let check = balancer.health_check;
    let spans = [check.interval, check.timeout, check.connect_timeout];
    if spans.iter().any(|d| d.0.0 == 0) || check.fall == 0 || check.rise == 0 {
        let message = "no value of a health check may be zero";
        found.push(
            Finding::error("health-check-zero", path, message)
                .why("the check would mark every backend down, or none")
                .fix("remove `healthCheck`: the defaults detect a failed backend within 1.5 s"),
        );
    }
}

/// Checks that several API servers have a load balancer, and that there is no second one for the API.
fn check_api(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut api_balancers: Vec<_> = view.load_balancers().collect();
    api_balancers
        .retain(|(_, balancer)| balancer.listeners.iter().any(|it| it.kind == LbKind::Api));
    let api_servers = view.control_plane_nodes();
    if api_balancers.is_empty() && api_servers > 1 {
        let is_error = view.must_survive(Domain::Node);
        let message = format!("{api_servers} API servers have no load balancer");
        let path = view.spec_path("loadBalancers");
        found.push(
            error_or_warning(is_error, "api-without-load-balancer", &path, message)
                .why(
                    "nodes can reach all API servers, but external clients use the address of one, \
                     and lose access when it fails",
                )
                .fix("add a load balancer with a listener of `kind: api` on port 6443"),
        );
    }
    if let [_, (path, second), ..] = api_balancers.as_slice() {
        let message = format!(
            "`{}` is a second load balancer for the API servers",
            second.name
        );
        found.push(
            Finding::warning("api-twice", path, message)
                .why("a cluster has one control-plane endpoint, and nodes do not use the others")
                .fix("keep the api listener on one load balancer, with pools at several providers"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let only_aws = |code| case(code, "loadBalancers/1/pools", json!(["lb-aws"]));
        let two_at_aws = || only_aws("load-balancer-in-one-place").and_set("nodePools/7/count", 2);
        let pools = vec![
            case(
                "not-a-load-balancer-pool",
                "loadBalancers/1/pools/0",
                "workers-htz",
            ),
            case(
                "load-balancer-without-pools",
                "loadBalancers/1/pools",
                json!([]),
            ),
            case(
                "load-balancer-without-roles",
                "loadBalancers/1/roles",
                json!([]),
            )
            .with("unknown-traffic-way"),
            case("load-balancer-empty", "nodePools/6/count", 0).with("pool-empty"),
            only_aws("load-balancer-single-node").with_error(),
            two_at_aws().with_error(),
            two_at_aws()
                .and_set("resilience/survive", Value::Null)
                .with_warning(),
        ];
        pools.into_iter().chain(targets()).collect()
    }

    fn targets() -> Vec<RuleCase> {
        let second_api = json!({"name": "api", "kind": "api", "port": 7443, "targetPort": 6443});
        vec![
            case(
                "api-target-not-control-plane",
                "loadBalancers/0/roles/0/targetPools",
                json!(["rack"]),
            ),
            case(
                "ingress-target-not-worker",
                "loadBalancers/1/roles/0/targetPools",
                json!(["lb-aws"]),
            ),
            case(
                "role-without-targets",
                "nodePools/0/roles",
                json!(["worker"]),
            )
            .and_set("nodePools/1/roles", json!(["worker"]))
            .and_set("nodePools/2/roles", json!(["worker"]))
            .with("no-control-plane"),
            case(
                "health-check-zero",
                "loadBalancers/0/healthCheck",
                json!({"fall": 0}),
            ),
            case(
                "health-check-zero",
                "loadBalancers/0/healthCheck",
                json!({"interval": "0s"}),
            ),
            case("api-without-load-balancer", "loadBalancers/0", Value::Null)
                .and_set("dns/0", Value::Null)
                .with_error(),
            case("api-twice", "loadBalancers/1/roles/-", second_api),
        ]
    }

    #[test]
    fn single_api_server_needs_no_load_balancer() {
        let one = case("majority-in-one-location", "loadBalancers/0", Value::Null)
            .and_set("dns/0", Value::Null)
            .and_set("nodePools/2", Value::Null)
            .and_set("nodePools/1", Value::Null);
        assert_codes(vec![one]);
    }

    #[test]
    fn load_balancer_rules_report_their_codes() {
        assert_codes(cases());
    }
}
