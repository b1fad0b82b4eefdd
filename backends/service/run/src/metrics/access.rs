//! The metrics that show whether the service holds the state lock.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// The service's access to the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StateAccess {
    /// This service holds the lock.
    Active,
    /// Another process holds the lock.
    Standby,
    /// The state bucket does not respond.
    Unreachable,
}

pub(super) struct AccessMetrics {
    standby: Gauge,
    unreachable: Gauge,
}

impl AccessMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let (standby, unreachable) = (Gauge::default(), Gauge::default());
        let help = "1 while the service is waiting to acquire the state lock";
        registry.register("standby", help, standby.clone());
        let help = "1 while the state bucket is unavailable";
        registry.register("state_unreachable", help, unreachable.clone());
        Self {
            standby,
            unreachable,
        }
    }

    pub(super) fn set(&self, access: StateAccess) {
        self.standby.set(i64::from(access != StateAccess::Active));
        self.unreachable
            .set(i64::from(access == StateAccess::Unreachable));
    }

    pub(super) fn is_unreachable(&self) -> bool {
        self.unreachable.get() == 1
    }

    pub(super) fn is_standby(&self) -> bool {
        self.standby.get() == 1
    }
}
