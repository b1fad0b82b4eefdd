//! The impact of a loss on built-in add-ons.
//!
//! Each has a pod beside every API server, or one that can move there. So they depend on the quorum
//! of etcd, and on nothing else.

use super::impact::{ImpactLevel, reacts};
use crate::design::{Design, LostParts};
use quorate_manifest::manifest::Builtin;
use std::collections::BTreeMap;

/// The impact on each add-on that is turned on, by name, once pods have moved.
pub(super) fn builtin_impacts(design: &Design, lost: &LostParts) -> BTreeMap<String, ImpactLevel> {
    let level = |builtin| match builtin {
        _ if reacts(design, lost) => ImpactLevel::Unaffected,
        // Rules in the kernel and existing volumes stay, but there are no new ones.
        Builtin::NetworkPolicy | Builtin::LocalStorage => ImpactLevel::Degraded,
        Builtin::MetricsServer => ImpactLevel::Down,
    };
    let all = design.manifest.spec.builtins();
    all.map(|it| (it.name().to_owned(), level(it))).collect()
}
