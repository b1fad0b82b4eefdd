//! Faults that interrupt a node procedure between two of its steps, and the operations that are specific to these runs.
//! Faults at random times would rarely hit such a point, because a procedure spends nearly all its time waiting.

use super::SwarmWorld;
use super::faults::FaultDraws;
use super::moments::optional;
use super::routines::{ENCRYPTION, Routine};
use crate::run::can_be_simulated;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_world::fault::Fault;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Upper bounds for the number of the interrupted step. An operation has between ten and a few hundred steps.
const STEP_LIMITS: [u64; 4] = [12, 40, 120, 360];

/// Returns the manifests with changed Kubernetes settings that runs may apply. Their names appear in timelines.
pub(super) fn next_manifests(manifest: &Manifest) -> BTreeMap<String, Manifest> {
    let settings = json!({
        "apiServer": {"extraArgs": {"v": "2"}},
        "scheduler": {"extraArgs": {"v": "2"}},
        "kubelet": {"podPidsLimit": 4096},
    });
    let variants = [
        ("other settings", settings),
        (
            "another name of the API",
            json!({"certSans": ["203.0.113.9"]}),
        ),
        (
            "another timing of etcd",
            json!({"etcd": {"heartbeat": "400ms", "election": "4s"}}),
        ),
        (ENCRYPTION, json!({"apiServer": {"encryption": {}}})),
    ];
    let changed = |(name, fields): (&str, Value)| {
        let mut settings = serde_json::to_value(manifest.spec.kubernetes.as_ref()?).ok()?;
        merge(&mut settings, fields);
        let mut next = manifest.clone();
        next.spec.kubernetes = Some(serde_json::from_value(settings).ok()?);
        (next != *manifest && can_be_simulated(&next)).then(|| (name.to_owned(), next))
    };
    variants.into_iter().filter_map(changed).collect()
}

fn merge(target: &mut Value, fields: Value) {
    match fields {
        Value::Object(fields) if target.is_object() => {
            for (name, value) in fields {
                merge(&mut target[name], value);
            }
        }
        value => *target = value,
    }
}

/// Draws the faults of a run: up to three interruptions, and up to two other faults that start within `window`.
pub(super) fn faults(
    world: &SwarmWorld,
    routine: &Routine,
    window: Span,
    mut rng: SeededRng,
) -> Vec<Fault> {
    let mut faults: Vec<Fault> = routine.faults.iter().map(optional).collect();
    for _ in 0..=rng.below(3) {
        let verb = ["procedure.crash", "procedure.reboot"][rng.below(2) as usize];
        let max_step = STEP_LIMITS[rng.below(STEP_LIMITS.len() as u64) as usize];
        faults.push(optional(
            &json!({"do": verb, "step": 1 + rng.below(max_step)}),
        ));
    }
    let other_count = rng.below(3);
    let mut draws = FaultDraws::new(world, rng, window);
    faults.extend((0..other_count).filter_map(|_| draws.fault()));
    faults
}
