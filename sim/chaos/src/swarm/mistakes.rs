//! Search worlds with safeguards and standbys, in which a human operator makes mistakes and logins break.

use crate::run::can_be_simulated;
use quorate_manifest::manifest::{Manifest, Role, Standbys};

/// Returns the manifest with standbys on its control plane nodes and without `protect`, so that only the notice period
/// can prevent a deletion that a wrong manifest requests.
pub(super) fn with_standbys(manifest: &Manifest) -> Manifest {
    let mut next = manifest.clone();
    let spec = &mut next.spec;
    (spec.protect, spec.paused) = (None, false);
    for pool in &mut spec.node_pools {
        pool.protect = None;
    }
    let unprotected = next.clone();
    let pools = next.spec.node_pools.iter();
    let pools = pools.filter(|pool| pool.roles.contains(&Role::ControlPlane));
    let pools = pools.map(|pool| pool.name.clone()).collect();
    next.spec.standbys.get_or_insert(Standbys {
        pools,
        home: "~/standby".to_owned(),
    });
    if can_be_simulated(&next) {
        next
    } else {
        unprotected
    }
}
