//! Kubernetes' own rules for lost nodes, evictions, drains and admission webhooks, as plain functions.
//!
//! Validation, the failure analysis, the simulated world and the adapter for real clusters all use
//! them. This crate does not depend on how objects are read, or on where pods are scheduled.

mod budgets;
mod drain;
mod timers;
mod webhooks;
mod zones;

#[cfg(test)]
mod tests;

pub use budgets::{
    BudgetStatus, DesignBudget, EvictionRefusal, PodHealth, design_budgets, eviction_refusal,
};
pub use drain::DrainedPod;
pub use timers::{Timers, unreachable_toleration};
pub use webhooks::{WebhookRule, WebhookScope, next_retry, retry_delay};
pub use zones::{ZoneDisruption, ZoneHealth, all_zones_down};
