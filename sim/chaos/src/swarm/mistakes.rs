//! Worlds with safeguards and standbys, in which the operator makes mistakes and logins break.

use super::faults::FaultDraws;
use crate::run::can_be_simulated;
use quorate_manifest::manifest::{Manifest, Role, Standbys};
use serde_json::{Value, json};

/// The manifest with standbys on its control plane nodes, and without `protect`: then only the notice stands between
/// a wrong manifest and a deletion.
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
    match can_be_simulated(&next) {
        true => next,
        false => unprotected,
    }
}

/// The file of `quorate run` loses a pool without members of etcd.
pub(super) fn wrong_manifest(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let pools = draws.world.manifest().spec.node_pools.iter();
    let pools = pools.filter(|it| it.hosts.is_empty() && !it.roles.contains(&Role::ControlPlane));
    let pool = draws.pick(&pools.collect::<Vec<_>>())?;
    Some(json!({"do": "operator.drop-pool", "where": {"pool": pool.name}}))
}

/// Ctrl-C, a second command, or one with an old state.
pub(super) fn command(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verbs = [
        "operator.interrupt",
        "operator.interrupt",
        "operator.apply",
        "operator.old-state",
    ];
    Some(json!({"do": draws.pick(&verbs)?}))
}

/// Credentials expire, or are those of another account.
pub(super) fn credentials(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verb = draws.pick(&["provider.login-refused", "operator.wrong-account"])?;
    Some(json!({"do": verb, "where": draws.cloud()?}))
}

/// Machines run, and Quorate cannot log in to them.
pub(super) fn broken_login(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verb = draws.pick(&["node.login-refused", "node.ssh-down"])?;
    let target = match draws.rng.chance(0.8) {
        true => draws.target(None)?,
        false => json!({"pick": draws.pick(&["majority", "all"])?}),
    };
    Some(json!({"do": verb, "where": target}))
}
