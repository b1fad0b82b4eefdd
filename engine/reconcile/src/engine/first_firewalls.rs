//! The first packet filter of machines that come from a release without them.
//!
//! What users reach must not close without a word. `quorate plan` and `apply` show what a filter closes,
//! and set it. The plans of a service are read by no person, so it leaves such machines open, unless the
//! manifest has a firewall.

use super::{Engine, Mode};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

impl Engine {
    /// Machines that this engine leaves without a packet filter.
    pub(super) fn left_unfiltered(&self, observed: &Observation) -> BTreeSet<ResourceId> {
        let asked = self.task.manifest.spec.firewall.is_some();
        if asked || !matches!(self.task.mode, Mode::Keep { .. }) {
            return BTreeSet::new();
        }
        let open = observed.machines.iter().filter_map(|(machine, report)| {
            let unfiltered = report.as_ref().ok()?.unfiltered;
            unfiltered.then(|| machine.clone())
        });
        open.collect()
    }
}
