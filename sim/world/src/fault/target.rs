//! Selects the machines that a fault affects. The same target and seed select the same machines in every world.

use quorate_manifest::manifest::{Manifest, ProviderKind, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::catalog::{self, normalize_name};
use quorate_model::random::{SeededRng, shuffle};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The machines that a fault affects. A machine must match every field that is set.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(rename = "Target")]
pub struct FaultTarget {
    /// A provider's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// A region.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// A zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// A node pool's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// A machine: `pool/number`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// A node role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// A node label: `key=value`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Selects the nodes that run a pod of this workload. Supported only in simulations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// Which of the matching machines are affected.
    pub pick: TargetPick,
}

/// Which of the matching machines a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Pick")]
pub enum TargetPick {
    /// All matching machines.
    #[default]
    All,
    /// One machine, chosen at random.
    One,
    /// Fewer than half of the machines, chosen at random.
    Minority,
    /// More than half of the machines, chosen at random.
    Majority,
    /// The machine that runs the etcd leader. With `workload`, the same as `primary`.
    Leader,
    /// The machine with the primary of the database in `workload`.
    Primary,
}

/// The properties of a machine that a target is matched against.
#[derive(Debug, Clone, Copy)]
pub struct TargetCandidate<'a> {
    /// The provider's name.
    pub provider: &'a str,
    /// The machine's region.
    pub region: &'a str,
    /// The machine's zone.
    pub zone: &'a str,
    /// The node pool's name.
    pub pool: &'a str,
    /// The machine's name: `pool/number`.
    pub name: &'a str,
    /// The machine's roles.
    pub roles: &'a [Role],
    /// The labels of the node pool.
    pub labels: &'a BTreeMap<String, String>,
}

impl FaultTarget {
    /// This target without its `workload` filter.
    #[must_use]
    pub fn without_workload(&self) -> Self {
        Self {
            workload: None,
            ..self.clone()
        }
    }

    /// Whether a machine matches every field that is set. No machine matches a `workload`, so that the fault affects
    /// nothing in a world that does not know its pods.
    #[must_use]
    pub fn matches(&self, machine: &TargetCandidate<'_>) -> bool {
        let accepts =
            |expected: &Option<String>, has: &str| expected.as_deref().is_none_or(|w| w == has);
        let has_label = |label: &String| {
            let (key, value) = label.split_once('=').unwrap_or((label, ""));
            machine.labels.get(key).is_some_and(|has| has == value)
        };
        self.workload.is_none()
            && accepts(&self.provider, machine.provider)
            && accepts(&self.region, machine.region)
            && accepts(&self.zone, machine.zone)
            && accepts(&self.pool, machine.pool)
            && accepts(&self.name, machine.name)
            && self.role.is_none_or(|role| machine.roles.contains(&role))
            && self.label.as_ref().is_none_or(has_label)
    }

    /// Whether a network fault with this target also affects clients near a region. It does if the target names the
    /// region or its provider, and nothing narrower.
    #[must_use]
    pub fn covers_region(&self, (kind, name): (ProviderKind, &str), manifest: &Manifest) -> bool {
        let location_only = Self {
            provider: self.provider.clone(),
            region: self.region.clone(),
            ..Self::default()
        };
        if *self != location_only || *self == Self::default() {
            return false;
        }
        let is_region = |region: &str| normalize_name(region) == normalize_name(name);
        let spec = &manifest.spec;
        // The catalog has no regions for some provider types. The node pools then show which provider has the region.
        let is_used_by = |provider: &str| {
            let mut pools = spec
                .node_pools
                .iter()
                .filter(|pool| pool.provider == provider);
            pools.any(|pool| is_region(pool.region.as_ref().unwrap_or(&pool.provider)))
        };
        let has_region = |provider: &String| {
            let mut providers = spec.providers.iter();
            providers.any(|it| it.name == *provider && it.kind == kind)
                && (!catalog::regions(kind).is_empty() || is_used_by(provider))
        };
        self.region.as_deref().is_none_or(is_region)
            && self.provider.as_ref().is_none_or(has_region)
    }
}

impl TargetPick {
    /// Picks among the matching machines, keeping their order. Worlds that list the same machines in the same order
    /// pick the same ones.
    pub fn pick<T>(
        self,
        mut matching: Vec<T>,
        is_leader: impl Fn(&T) -> bool,
        rng: &mut SeededRng,
    ) -> Vec<T> {
        let count = match self {
            Self::All => return matching,
            Self::Leader | Self::Primary => {
                matching.retain(is_leader);
                return matching;
            }
            Self::One => 1,
            Self::Minority => matching.len().saturating_sub(1) / 2,
            Self::Majority => quorum(matching.len() as u32) as usize,
        };
        let mut positions: Vec<usize> = (0..matching.len()).collect();
        shuffle(&mut positions, rng);
        positions.truncate(count);
        positions.sort_unstable();
        retain_positions(&mut matching, |position| {
            positions.binary_search(&position).is_ok()
        });
        matching
    }
}

/// Keeps the elements of a list whose positions satisfy `keep`.
pub fn retain_positions<T>(list: &mut Vec<T>, keep: impl Fn(usize) -> bool) {
    let mut position = 0..;
    list.retain(|_| position.next().is_some_and(&keep));
}
