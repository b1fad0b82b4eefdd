//! The first host firewall of machines that were prepared by a release without host firewalls.
//!
//! A port that users depend on must not close without notice. `quorate plan` and `apply` show what a firewall closes,
//! and install it. Nobody reviews the plans of `quorate run`, so it leaves such machines without a firewall unless the
//! manifest declares one.

use super::{Engine, Mode};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

impl Engine {
    /// The machines that this engine leaves without a host firewall.
    pub(super) fn unfiltered_machines(&self, observed: &Observation) -> BTreeSet<ResourceId> {
        let is_declared = self.task.manifest.spec.firewall.is_some();
        if is_declared || !matches!(self.task.mode, Mode::Keep { .. }) {
            return BTreeSet::new();
        }
        let without_firewall = observed.machines.iter().filter_map(|(machine, report)| {
            let unfiltered = report.as_ref().ok()?.unfiltered;
            unfiltered.then(|| machine.clone())
        });
        without_firewall.collect()
    }
}
