//! Tests of the whole traffic model, in a small test environment.

mod balancing;
mod connecting;
mod dns_failover;
mod event_costs;
mod fixture;
mod retrying;
