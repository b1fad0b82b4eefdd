//! Which endpoints of a Service the callers at each provider use.
//!
//! The callers at a provider use either the endpoints at that provider or all endpoints. The decision depends only on
//! the number of ready endpoints at each provider, so replacing a pod changes nothing for the others.

use std::collections::{BTreeMap, BTreeSet};

/// Shares of callers are in parts per million.
const FULL_SHARE: u64 = 1_000_000;

/// No endpoint gets more than this multiple of its even share.
const MAX_LOAD: u64 = 2;

/// Where the calls to one Service go. `P` identifies a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Locality<P> {
    /// The providers whose callers use only the endpoints at their own provider.
    pub local: BTreeSet<P>,
    /// The draining provider (see [`Self::of`]), if its endpoints are reserved for its own callers. Those endpoints
    /// must not be removed from the Service.
    pub reserved: Option<P>,
}

impl<P: Ord + Copy> Locality<P> {
    /// Keeps the callers of as many providers local as is possible without overloading an endpoint.
    ///
    /// `endpoints` has the provider of each ready endpoint. `shares` has the largest share of the calls that is expected
    /// from each provider, in parts per million, so their sum can exceed a million. A provider without a share is
    /// local whenever it has an endpoint.
    ///
    /// `draining` is an avoided provider whose load balancers still have clients. If the result does not reserve its
    /// endpoints, remove them as normal, and call this function with the remaining ones.
    pub fn of(
        endpoints: impl IntoIterator<Item = P>,
        shares: &BTreeMap<P, u32>,
        draining: Option<P>,
    ) -> Self {
        let mut counts = BTreeMap::new();
        for provider in endpoints {
            *counts.entry(provider).or_insert(0) += 1;
        }
        let mut local = local_providers(&counts, shares);
        let reserved = draining.filter(|it| local.contains(it) && counts.len() > 1);
        if let Some(reserved) = reserved {
            counts.remove(&reserved);
            local = local_providers(&counts, &shares_without(shares, |it| it == reserved));
            local.insert(reserved);
        }
        Self { local, reserved }
    }

    /// Returns whether the callers at one provider use the endpoints at another. Callers spread their connections
    /// evenly over the endpoints that they use.
    pub fn uses(&self, caller: P, endpoint: P) -> bool {
        caller == endpoint || !(self.local.contains(&caller) || self.reserved == Some(endpoint))
    }
}

/// Returns the shares after the callers of lost or avoided providers have moved to the other providers.
pub fn shares_without<P: Ord + Copy>(
    shares: &BTreeMap<P, u32>,
    is_excluded: impl Fn(P) -> bool,
) -> BTreeMap<P, u32> {
    let shares = shares.iter().map(|(it, share)| (*it, u64::from(*share)));
    let (excluded, staying): (Vec<_>, Vec<_>) = shares.partition(|(it, _)| is_excluded(*it));
    let excluded_share: u64 = excluded.iter().map(|(_, share)| share).sum();
    let remaining = FULL_SHARE.saturating_sub(excluded_share).max(1);
    let rescale =
        |(it, share): (P, u64)| (it, (share * FULL_SHARE / remaining).min(FULL_SHARE) as u32);
    staying.into_iter().map(rescale).collect()
}

/// Returns the providers whose callers can stay local. Iterates, as non-local callers can overload further providers.
fn local_providers<P: Ord + Copy>(
    counts: &BTreeMap<P, u64>,
    shares: &BTreeMap<P, u32>,
) -> BTreeSet<P> {
    let total: u64 = counts.values().sum();
    let share = |provider: &P| shares.get(provider).map_or(0, |it| u64::from(*it));
    let mut local: BTreeSet<P> = counts.keys().copied().collect();
    loop {
        let others = shares.keys().filter(|it| !local.contains(it));
        let (nonlocal_share, count_before) = (others.map(share).sum::<u64>(), local.len());
        local.retain(|provider| {
            let (own_share, count) = (share(provider), counts[provider]);
            let nonlocal_share = nonlocal_share.min(FULL_SHARE.saturating_sub(own_share));
            // Each endpoint gets `own_share / count + nonlocal_share / total` of the calls.
            own_share * total + nonlocal_share * count <= MAX_LOAD * FULL_SHARE * count
        });
        if local.len() == count_before {
            return local;
        }
    }
}

#[cfg(test)]
mod tests;
