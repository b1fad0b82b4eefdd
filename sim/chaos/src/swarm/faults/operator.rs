//! Random mistakes of a human operator, and login failures.

use super::FaultDraws;
use quorate_manifest::manifest::Role;
use serde_json::{Value, json};

/// Draws a fault that removes a pool without etcd members from the manifest file of `quorate run`.
pub(super) fn wrong_manifest(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let pools = draws.world.manifest().spec.node_pools.iter();
    let pools = pools.filter(|it| it.hosts.is_empty() && !it.roles.contains(&Role::ControlPlane));
    let pool = draws.pick(&pools.collect::<Vec<_>>())?;
    Some(json!({"do": "operator.drop-pool", "where": {"pool": pool.name}}))
}

/// Draws Ctrl-C, a second command, or a command with an outdated state.
pub(super) fn command(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verbs = [
        "operator.interrupt",
        "operator.interrupt",
        "operator.apply",
        "operator.old-state",
    ];
    Some(json!({"do": draws.pick(&verbs)?}))
}

/// Credentials expire, or belong to another account.
pub(super) fn credentials(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verb = draws.pick(&["provider.login-refused", "operator.wrong-account"])?;
    Some(json!({"do": verb, "where": draws.cloud_target()?}))
}

/// Machines keep running, but Quorate cannot log in to them.
pub(super) fn broken_login(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verb = draws.pick(&["node.login-refused", "node.ssh-down"])?;
    let target = if draws.rng.chance(0.8) {
        draws.target(None)?
    } else {
        json!({"pick": draws.pick(&["majority", "all"])?})
    };
    Some(json!({"do": verb, "where": target}))
}
