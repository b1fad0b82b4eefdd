//! Metrics of whether the service has its state.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// Who has the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StateAccess {
    /// This service.
    Own,
    /// Another process.
    Standby,
    /// Its bucket does not answer.
    Away,
}

pub(super) struct AccessMetrics {
    standby: Gauge,
    away: Gauge,
}

impl AccessMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let (standby, away) = (Gauge::default(), Gauge::default());
        let help = "1 while the service is waiting to acquire the state lock";
        registry.register("standby", help, standby.clone());
        let help = "1 while the state bucket is unavailable";
        registry.register("state_unreachable", help, away.clone());
        Self { standby, away }
    }

    pub(super) fn set(&self, access: StateAccess) {
        self.standby.set(i64::from(access != StateAccess::Own));
        self.away.set(i64::from(access == StateAccess::Away));
    }

    pub(super) fn is_away(&self) -> bool {
        self.away.get() == 1
    }

    pub(super) fn is_standby(&self) -> bool {
        self.standby.get() == 1
    }
}
