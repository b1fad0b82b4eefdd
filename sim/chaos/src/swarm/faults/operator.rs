//! Random mistakes of an operator, and logins that fail.

use super::FaultDraws;
use quorate_manifest::manifest::Role;
use serde_json::{Value, json};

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
    let target = if draws.rng.chance(0.8) {
        draws.target(None)?
    } else {
        json!({"pick": draws.pick(&["majority", "all"])?})
    };
    Some(json!({"do": verb, "where": target}))
}
