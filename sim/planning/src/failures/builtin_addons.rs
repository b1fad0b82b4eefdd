//! The impact of a loss on built-in add-ons.
//!
//! Each add-on has a pod beside every API server, or a pod that can move there. The add-ons therefore depend only on
//! the etcd quorum.

use super::impact::{ImpactLevel, can_replace_pods};
use crate::design::{Design, LostParts};
use quorate_manifest::manifest::Builtin;
use std::collections::BTreeMap;

/// The impact on each enabled add-on, by name, once pods have moved.
pub(super) fn builtin_impacts(design: &Design, lost: &LostParts) -> BTreeMap<String, ImpactLevel> {
    let level = |builtin| match builtin {
        _ if can_replace_pods(design, lost) => ImpactLevel::Unaffected,
        // Existing kernel rules and volumes keep working, but no new ones are created.
        Builtin::NetworkPolicy | Builtin::LocalStorage => ImpactLevel::Degraded,
        Builtin::MetricsServer => ImpactLevel::Down,
    };
    let all = design.manifest.spec.builtins();
    all.map(|it| (it.name().to_owned(), level(it))).collect()
}
