//! Decides how long the failed renewal of a kubelet's serving certificate is remembered.

use quorate_model::call::CertificateAge;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Forgets the failures of machines that were removed, and of nodes that are ready with a fresh certificate. No plan
/// renews those certificates again, so a later outage of such a node would otherwise postpone all other renewals.
pub(super) fn forget_resolved(
    failed: &mut BTreeMap<ResourceId, u32>,
    prepared: &BTreeSet<ResourceId>,
    observed: &Observation,
) {
    failed.retain(|id, _| {
        let machine = id.machine();
        let report = observed
            .machines
            .get(&machine)
            .and_then(|it| it.as_ref().ok());
        let mut nodes = observed.cluster().into_iter().flat_map(|it| &it.nodes);
        let has_recovered = report
            .is_some_and(|it| it.kubelet_certificate == Some(CertificateAge::Fresh))
            && nodes.any(|it| it.machine == machine && it.ready);
        prepared.contains(&machine) && !has_recovered
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{built, report_of, view};
    use quorate_fixtures::manifest;

    #[test]
    fn failed_renewal_is_forgotten_only_after_recovery_or_removal() {
        let manifest = manifest(&[("cp", "a", 1, &["control-plane"])]);
        let mut observed = built(&manifest);
        let machine = ResourceId::new("shop/cp/1");
        for (age, is_ready, exists, left) in [
            (Some(CertificateAge::Fresh), true, true, 0),
            (Some(CertificateAge::Fresh), false, true, 1),
            (Some(CertificateAge::Due), true, true, 1),
            (None, true, true, 1),
            (None, false, false, 0),
        ] {
            report_of(&mut observed, &machine).kubelet_certificate = age;
            view(&mut observed).nodes[0].ready = is_ready;
            let prepared = BTreeSet::from_iter(exists.then(|| machine.clone()));
            let mut failed = BTreeMap::from([(machine.kubelet_certificate(), 1)]);
            forget_resolved(&mut failed, &prepared, &observed);
            assert_eq!(failed.len(), left, "{age:?} {is_ready} {exists}");
        }
    }
}
