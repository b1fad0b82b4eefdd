//! The metric that says why a plan waits.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_reconcile::seam::WaitReason;
use std::sync::atomic::{AtomicBool, Ordering};

const OTHER_STATE: &str = "other-state";
const CONFIRMATION: &str = "confirmation";
const PAUSE: &str = "pause";
const NOTICE: &str = "notice";

/// One gauge for each cause.
#[derive(Default)]
pub(super) struct WaitingPlanMetric {
    gauges: Family<[(&'static str, &'static str); 1], Gauge>,
    /// Whether a manifest that the engine has not received yet is waiting for a confirmation.
    has_unconfirmed_manifest: AtomicBool,
}

impl WaitingPlanMetric {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metric = Self::default();
        let help = "1 while a plan is waiting to be applied, by `cause`: `notice`, `confirmation`, `pause` \
                    or `other-state`";
        registry.register("withheld", help, metric.gauges.clone());
        metric.set(None);
        metric
    }

    /// Sets what the engine is waiting for. `None` means that it executes its plans.
    pub(super) fn set(&self, cause: Option<WaitReason>) {
        let current = cause.map(|cause| match cause {
            WaitReason::OtherState => OTHER_STATE,
            WaitReason::Confirmation => CONFIRMATION,
            WaitReason::Pause => PAUSE,
            WaitReason::Notice(_) => NOTICE,
        });
        let unconfirmed = self.has_unconfirmed_manifest.load(Ordering::Relaxed);
        for cause in [OTHER_STATE, CONFIRMATION, PAUSE, NOTICE] {
            let applies = current == Some(cause) || (unconfirmed && cause == CONFIRMATION);
            self.gauge(cause).set(i64::from(applies));
        }
    }

    /// Sets whether a changed manifest waits for a confirmation.
    pub(super) fn set_unconfirmed(&self, is_waiting: bool) {
        let unconfirmed = &self.has_unconfirmed_manifest;
        unconfirmed.store(is_waiting, Ordering::Relaxed);
        self.gauge(CONFIRMATION).set(i64::from(is_waiting));
    }

    /// Whether the machines were last changed from a different state.
    pub(super) fn has_other_state(&self) -> bool {
        self.gauge(OTHER_STATE).get() == 1
    }

    fn gauge(&self, cause: &'static str) -> Gauge {
        self.gauges.get_or_create(&[("cause", cause)]).clone()
    }
}
