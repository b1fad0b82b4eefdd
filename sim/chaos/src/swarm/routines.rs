//! Routine operations on a running cluster: reboots, new certificates, the removal of hosts, and an error in the
//! manifest. Some are rolled back halfway.

use super::SwarmWorld;
use super::operations::next_versions;
use crate::run::can_be_simulated;
use crate::scenario::ScenarioChange;
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Date, Duration};
use quorate_model::random::SeededRng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const OLD_MANIFEST: &str = "the old manifest again";
pub(super) const OPEN_WINDOW: &str = "a maintenance window that is open";
const CLOSED_WINDOW: &str = "a maintenance window that is closed";
const NEW_CAS: &str = "new certificate authorities";
const LAST_HOST_REMOVED: &str = "a list without its last host";
/// Removing the first host would renumber the remaining hosts, so the orchestrator must refuse it.
pub(super) const FIRST_HOST_REMOVED: &str = "a list without its first host";

/// Enabling the encryption of Secrets cannot be rolled back in one step.
pub(super) const ENCRYPTION: &str = "encrypted Secrets";

/// The `caIssuedAfter` date, 15 minutes after the start. From then on, CAs that were issued at least ten minutes
/// earlier are replaced. That includes the cluster's CAs, which are issued in its first five minutes.
const CAS_DUE: Date = Date(15 * 60);

/// The longest time from the start of a run until the CAs are due for replacement.
const UNTIL_DUE: Span = Span::from_secs(8 * 60);

/// An operation and the faults that trigger it, in the format of a scenario.
#[derive(Debug, Default)]
pub(super) struct Routine {
    pub(super) changes: Vec<Value>,
    pub(super) faults: Vec<Value>,
    /// Whether the operation changes the control plane nodes.
    pub(super) changes_members: bool,
    /// The time that may pass before the operation starts.
    pub(super) delay: Option<Span>,
}

impl Routine {
    pub(super) fn changes(&self) -> Vec<ScenarioChange> {
        let read = |change: &Value| serde_json::from_value(change.clone()).expect("a valid change");
        self.changes.iter().map(read).collect()
    }
}

/// Returns the manifests that runs may apply. Their names appear in timelines.
pub(super) fn next_manifests(manifest: &Manifest) -> BTreeMap<String, Manifest> {
    let mut next = BTreeMap::from([(OLD_MANIFEST.to_owned(), manifest.clone())]);
    let mut add = |name: &str, change: &dyn Fn(&mut Manifest)| {
        let mut changed = manifest.clone();
        change(&mut changed);
        if changed != *manifest && can_be_simulated(&changed) {
            next.insert(name.to_owned(), changed);
        }
    };
    // Simulated time starts on a Thursday at midnight.
    for (name, day) in [(OPEN_WINDOW, "thu"), (CLOSED_WINDOW, "sat")] {
        let window = json!({"window": {"days": [day], "start": "00:00", "duration": "12h"}});
        let window = serde_json::from_value(window).expect("a valid window");
        add(name, &|next| next.spec.maintenance.clone_from(&window));
    }
    add(NEW_CAS, &|next| {
        if let Some(kubernetes) = &mut next.spec.kubernetes {
            kubernetes.ca_issued_after = Some(CAS_DUE);
        }
    });
    for (name, is_first) in [(FIRST_HOST_REMOVED, true), (LAST_HOST_REMOVED, false)] {
        add(name, &|next| {
            let mut pools = next.spec.node_pools.iter_mut();
            let pool = pools.find(|pool| pool.hosts.len() > 1 && pool.roles == [Role::Worker]);
            if let Some(hosts) = pool.map(|pool| &mut pool.hosts) {
                hosts.remove(if is_first { 0 } else { hosts.len() - 1 });
            }
        });
    }
    next
}

/// Draws one operation of any kind, or an empty one. etcd membership changes can fail in the most ways, so they are
/// drawn most often.
pub(super) fn routine(world: &SwarmWorld, rng: &mut SeededRng) -> Routine {
    let next = world
        .next_manifests
        .iter()
        .filter(|(name, _)| *name != OLD_MANIFEST);
    let mut routines: Vec<Routine> = next
        .map(|(name, next)| apply_routine(world, name, next, rng))
        .collect();
    routines.extend(next_versions(world.manifest()).map(|version| Routine {
        changes: vec![json!({"upgrade": version})],
        ..Routine::default()
    }));
    let members = json!({"role": "control-plane"});
    routines.push(Routine {
        faults: vec![
            json!({"do": "certificate.expire", "process": "kube-apiserver", "where": members}),
        ],
        ..Routine::default()
    });
    routines.push(Routine::default());
    if rng.chance(0.4) && routines.iter().any(|one| one.changes_members) {
        routines.retain(|one| one.changes_members);
    }
    routines.swap_remove(rng.below(routines.len() as u64) as usize)
}

fn apply_routine(world: &SwarmWorld, name: &str, next: &Manifest, rng: &mut SeededRng) -> Routine {
    let mut changes = vec![json!({"apply": name})];
    if name == FIRST_HOST_REMOVED || (name != ENCRYPTION && rng.chance(0.2)) {
        let at = Duration(Span::from_secs(20 + rng.below(200)));
        changes.push(json!({"at": at, "apply": OLD_MANIFEST}));
    }
    let needs_reboots = [OPEN_WINDOW, CLOSED_WINDOW].contains(&name);
    let reboots =
        needs_reboots.then(|| json!({"do": "node.reboot-required", "where": {"pick": "majority"}}));
    let members = |manifest: &Manifest| -> Vec<_> {
        let pools = manifest.spec.node_pools.iter();
        let pools = pools.filter(|pool| pool.roles.contains(&Role::ControlPlane));
        pools.cloned().collect()
    };
    Routine {
        changes,
        faults: reboots.into_iter().collect(),
        changes_members: members(next) != members(world.manifest()),
        delay: (name == NEW_CAS).then_some(UNTIL_DUE),
    }
}
