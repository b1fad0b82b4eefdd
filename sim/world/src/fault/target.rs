//! Which machines a fault hits: the same target and seed mean the same machines in every world.

use quorate_manifest::manifest::{Manifest, ProviderKind, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::catalog::{self, normal_name};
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

/// What a target is compared with: the properties of a machine.
#[derive(Debug, Clone, Copy)]
pub struct TargetCandidate<'a> {
    /// Its provider's name.
    pub provider: &'a str,
    /// Its region.
    pub region: &'a str,
    /// Its zone.
    pub zone: &'a str,
    /// Its pool's name.
    pub pool: &'a str,
    /// `pool/number`.
    pub name: &'a str,
    /// Its roles.
    pub roles: &'a [Role],
    /// Labels of its pool.
    pub labels: &'a BTreeMap<String, String>,
}

impl FaultTarget {
    /// The same, wherever pods are.
    #[must_use]
    pub fn without_workload(&self) -> Self {
        Self {
            workload: None,
            ..self.clone()
        }
    }

    /// Whether a machine matches every field that is given. None matches a `workload`, so that a world which
    /// does not know its pods hits nothing.
    #[must_use]
    pub fn matches(&self, machine: &TargetCandidate<'_>) -> bool {
        let is = |wanted: &Option<String>, has: &str| wanted.as_deref().is_none_or(|w| w == has);
        let has_label = |label: &String| {
            let (key, value) = label.split_once('=').unwrap_or((label, ""));
            machine.labels.get(key).is_some_and(|has| has == value)
        };
        self.workload.is_none()
            && is(&self.provider, machine.provider)
            && is(&self.region, machine.region)
            && is(&self.zone, machine.zone)
            && is(&self.pool, machine.pool)
            && is(&self.name, machine.name)
            && self.role.is_none_or(|role| machine.roles.contains(&role))
            && self.label.as_ref().is_none_or(has_label)
    }

    /// Whether a fault of the network between these machines and others hits clients near a region, too:
    /// if it names the region or its provider, and nothing smaller.
    #[must_use]
    pub fn covers_region(&self, (kind, name): (ProviderKind, &str), manifest: &Manifest) -> bool {
        let whole = Self {
            provider: self.provider.clone(),
            region: self.region.clone(),
            ..Self::default()
        };
        if *self != whole || *self == Self::default() {
            return false;
        }
        let is_it = |region: &str| normal_name(region) == normal_name(name);
        let spec = &manifest.spec;
        // Two racks may each have a region of the same type: there the pools tell whose it is.
        let is_used_by = |provider: &str| {
            let mut pools = spec
                .node_pools
                .iter()
                .filter(|pool| pool.provider == provider);
            pools.any(|pool| is_it(pool.region.as_ref().unwrap_or(&pool.provider)))
        };
        let has_it = |provider: &String| {
            let mut providers = spec.providers.iter();
            providers.any(|known| known.name == *provider && known.kind == kind)
                && (!catalog::regions(kind).is_empty() || is_used_by(provider))
        };
        self.region.as_deref().is_none_or(is_it) && self.provider.as_ref().is_none_or(has_it)
    }
}

impl TargetPick {
    /// Picks from what matches, in the same order. Worlds that list the same machines in the same order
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
        let mut places: Vec<usize> = (0..matching.len()).collect();
        shuffle(&mut places, rng);
        places.truncate(count);
        places.sort_unstable();
        retain_places(&mut matching, |place| places.binary_search(&place).is_ok());
        matching
    }
}

/// Keeps the elements of a list whose places are wanted.
pub fn retain_places<T>(list: &mut Vec<T>, is_wanted: impl Fn(usize) -> bool) {
    let mut place = 0..;
    list.retain(|_| place.next().is_some_and(&is_wanted));
}
