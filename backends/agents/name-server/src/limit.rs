//! Limits UDP responses to each client network, so that the server cannot be used to flood a victim.
//!
//! It works like the response rate limiting of BIND and Knot: some of the responses above the limit are sent truncated,
//! so that real clients retry over TCP. The table has a fixed size. Time is an argument.

use quorate_manifest::time::{Span, Time};
use quorate_model::random::mix;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The number of buckets in the table, which take 1 MiB.
const BUCKETS: usize = 1 << 16;

/// The number of buckets that a network may use, starting at the bucket of its hash.
const WAYS: usize = 4;

/// The burst size: a network may send at once as many queries as the rate limit allows in this time.
const BURST: Span = Span::from_secs(1);

/// The rate limit for UDP responses to each client network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct RateLimit {
    /// Responses per second to each network (/24 for IPv4, /56 for IPv6). 0 disables the limit.
    pub per_second: u32,
    /// Above the limit, one in this many responses is sent truncated, and the others are dropped.
    /// 0 drops all of them.
    pub slip: u32,
}

impl Default for RateLimit {
    fn default() -> Self {
        Self {
            per_second: 1_000,
            slip: 2,
        }
    }
}

/// The rate limiter's decision for a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allowance {
    /// The query is answered.
    Answer,
    /// The query gets a truncated response, so that the client retries over TCP.
    Slip,
    /// The query is dropped.
    Drop,
}

#[derive(Debug, Clone, Copy, Default)]
struct NetworkBucket {
    network: u64,
    /// The number of consecutive queries above the rate limit.
    excess: u32,
    /// The theoretical arrival time of the next query at the allowed rate (GCRA, ITU-T I.371).
    due: Time,
}

/// Tracks the recent responses to each client network.
#[derive(Debug, Clone)]
pub struct Limiter {
    rate: RateLimit,
    seed: u64,
    buckets: Vec<NetworkBucket>,
}

impl Limiter {
    /// Creates a limiter. `seed` prevents attackers from choosing networks that share a bucket.
    #[must_use]
    pub fn new(rate: RateLimit, seed: u64) -> Self {
        let buckets = if rate.per_second == 0 { 0 } else { BUCKETS };
        Self {
            rate,
            seed,
            buckets: vec![NetworkBucket::default(); buckets],
        }
    }

    /// Counts a query over UDP, and applies the rate limit to it.
    pub fn allowance(&mut self, now: Time, from: IpAddr) -> Allowance {
        if self.rate.per_second == 0 {
            return Allowance::Answer;
        }
        let network = mix(network(from) ^ self.seed);
        let (interval, slip) = (BURST.0 / u64::from(self.rate.per_second), self.rate.slip);
        let bucket = self.bucket(now, network);
        let due = bucket.due.max(now);
        if due.since(now) < BURST {
            bucket.excess = 0;
            bucket.due = due + Span(interval);
            return Allowance::Answer;
        }
        bucket.excess = bucket.excess.wrapping_add(1);
        if slip != 0 && bucket.excess.is_multiple_of(slip) {
            Allowance::Slip
        } else {
            Allowance::Drop
        }
    }

    /// The network's own bucket, or a free one. If there is none, the network shares the bucket
    /// that will be free first.
    fn bucket(&mut self, now: Time, network: u64) -> &mut NetworkBucket {
        let first = network as usize % (BUCKETS - WAYS);
        let ways = &mut self.buckets[first..first + WAYS];
        let own = ways.iter().position(|bucket| bucket.network == network);
        let at = own.unwrap_or_else(|| {
            let first = ways.iter().enumerate().min_by_key(|(_, bucket)| bucket.due);
            let (at, bucket) = first.expect("there are several buckets");
            if bucket.due <= now {
                ways[at] = NetworkBucket {
                    network,
                    ..NetworkBucket::default()
                };
            }
            at
        });
        &mut ways[at]
    }
}

/// Returns a key for an address's /24 or /56 network, because one client may control all addresses in it.
fn network(address: IpAddr) -> u64 {
    match address.to_canonical() {
        IpAddr::V4(address) => u64::from(address.to_bits() >> 8),
        IpAddr::V6(address) => ((address.to_bits() >> 72) as u64) | 1 << 63,
    }
}

#[cfg(test)]
mod tests;
