//! How the health check of a DNS record probes a load balancer. The DNS adapters and the simulator use these rules.
//!
//! A request to one listener decides whether an address is healthy. A load balancer can also publish a *rank*: the sum
//! of its penalties for being degraded or having no healthy backend. DNS prefers the addresses with the lowest rank.
//! [`record_filter`] combines health and rank.

use quorate_manifest::manifest::{Cluster, Dns, LbKind, LbRole, LoadBalancer};

/// The public TCP port at which a load balancer publishes its rank.
pub const RANK_PORT: u16 = 7447;

/// The HTTP response header that contains the rank.
pub const RANK_HEADER: &str = "quorate-rank";

/// The penalty that a load balancer adds to its rank while the failover agents avoid it as degraded.
pub const RANK_IF_AVOIDED: u8 = 1;

/// The penalty for each listener without a healthy backend. It exceeds [`RANK_IF_AVOIDED`], because an avoided load
/// balancer still serves.
pub const RANK_PER_EMPTY_LISTENER: u8 = 2;

/// Returns the load balancer of a record and the listener that its health check uses, unless it has no TCP listener.
#[must_use]
pub fn checked_listener<'a>(
    spec: &'a Cluster,
    dns: &Dns,
) -> Option<(&'a LoadBalancer, &'a LbRole)> {
    let mut balancers = spec.load_balancers.iter();
    let balancer = balancers.find(|it| it.name == dns.load_balancer)?;
    let listeners = balancer.listeners.iter().filter(|it| it.protocol.is_tcp());
    // The first choice is a listener that also forwards to a migration's old cluster, because it serves even while this
    // cluster is down. The second is a listener for API servers, which report their own readiness. The last is a
    // listener for Services, because its port is closed until a Service claims it.
    let order = |it: &&LbRole| (it.old_cluster.is_none(), it.kind != LbKind::Api, it.service);
    Some((balancer, listeners.min_by_key(order)?))
}

/// Returns whether the health check of a record reads the ranks of its addresses.
#[must_use]
pub fn reads_rank(spec: &Cluster, dns: &Dns) -> bool {
    let mut listeners = spec.load_balancers.iter().flat_map(|it| &it.listeners);
    spec.avoids_degraded()
        && dns.health_check.is_some_and(|it| !it.by_provider)
        && spec.checks_addresses(&dns.provider)
        && checked_listener(spec, dns).is_some()
        && listeners.all(|it| it.port != RANK_PORT)
}

/// Returns whether the machines of a load balancer publish their ranks.
pub(crate) fn publishes_rank(spec: &Cluster, balancer: &LoadBalancer) -> bool {
    let mut records = spec.dns.iter();
    records.any(|dns| dns.load_balancer == balancer.name && reads_rank(spec, dns))
}

/// The results of the health checks for one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AddressState {
    /// Whether the address fails its health check.
    pub is_unhealthy: bool,
    /// The rank that the load balancer publishes, if it responds on [`RANK_PORT`].
    pub rank: Option<u8>,
}

/// Returns a predicate that selects which of a record's `addresses` are published. At least one passes.
///
/// It selects the healthy addresses with the lowest rank; a missing rank counts as 0. An unhealthy address is also
/// selected if its rank is even lower, because a check of the API can fail while the other listeners serve. If no
/// address is healthy, it omits only the addresses whose rank is higher than the lowest published rank.
pub fn record_filter(
    addresses: impl Iterator<Item = AddressState> + Clone,
) -> impl Fn(AddressState) -> bool {
    let healthy = addresses.clone().filter(|it| !it.is_unhealthy);
    let lowest_healthy = healthy.map(|it| it.rank.unwrap_or(0)).min();
    let lowest_published = addresses.filter_map(|it| it.rank).min();
    move |address| match lowest_healthy {
        Some(lowest) if address.is_unhealthy => address.rank.is_some_and(|it| it < lowest),
        Some(lowest) => address.rank.unwrap_or(0) == lowest,
        None => address.rank.is_none() || address.rank == lowest_published,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_also_count_while_health_checks_fail() {
        // `+` is healthy and `-` is unhealthy. The published rank follows.
        for (all, expected) in [
            ("+1 +0 + -0 -", "+0 +"),
            ("-1 -0 -0", "-0 -0"),
            ("+1 -0 -0", "+1 -0 -0"),
            ("+1 - -2", "+1"),
            ("-1 - -", "-1 - -"),
        ] {
            let state = |text: &str| AddressState {
                is_unhealthy: text.starts_with('-'),
                rank: text[1..].parse().ok(),
            };
            let contains = record_filter(all.split(' ').map(state));
            let found: Vec<_> = all.split(' ').filter(|it| contains(state(it))).collect();
            assert_eq!(found.join(" "), expected, "{all}");
        }
    }
}
