//! Runs that test the automatic avoidance of degraded providers and nodes: flapping links, packet loss, busy CPUs.

use super::SwarmWorld;
use super::moments::optional;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::{SeededRng, shuffle};
use quorate_world::fault::Fault;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The length of the first phase: long enough for a flapping link to make traffic switch paths too often.
pub(super) const DURATION: Span = Span::from_secs(480);

/// Faults start after this many seconds, so that any avoidance is caused by a fault and not by the start of the
/// cluster.
const FIRST_FAULT_S: u64 = 30;

/// Draws the faults of one run. There are none if the cluster has only one provider.
pub(super) fn faults(world: &SwarmWorld, rng: &mut SeededRng) -> Vec<Fault> {
    let names: BTreeSet<&str> = world
        .topology
        .nodes
        .iter()
        .map(|it| &*it.provider)
        .collect();
    let mut providers: Vec<Value> = names.iter().map(|it| json!({"provider": it})).collect();
    shuffle(&mut providers, rng);
    let [first, second, ..] = providers.as_slice() else {
        return Vec::new();
    };
    let degraded = merged(&symptom(rng), json!({"where": first}));
    let faults = match rng.below(7) {
        0 => vec![merged(&degraded, start_and_duration(rng))],
        1 => vec![
            degraded,
            merged(
                &merged(&symptom(rng), json!({"where": second})),
                start_and_duration(rng),
            ),
        ],
        2 => vec![merged(&degraded, flapping(rng))],
        3 => vec![merged(
            &merged(&symptom(rng), json!({"between": [first, second]})),
            flapping(rng),
        )],
        4 => between_all(&providers, &merged(&loss(rng), start_and_duration(rng))),
        5 => vec![merged(
            &start_and_duration(rng),
            json!({"do": "cpu.slow", "where": first, "factor": 10 << rng.below(10)}),
        )],
        _ => {
            let node =
                json!({"do": "node.no-forwarding", "where": {"role": "worker", "pick": "one"}});
            vec![
                merged(&node, start_and_duration(rng)),
                merged(&degraded, start_and_duration(rng)),
            ]
        }
    };
    faults.iter().map(optional).collect()
}

/// Returns `fields` with the fields of `fault` added.
fn merged(fault: &Value, mut fields: Value) -> Value {
    for (name, value) in fault.as_object().into_iter().flatten() {
        fields[name] = value.clone();
    }
    fields
}

fn between_all(providers: &[Value], fault: &Value) -> Vec<Value> {
    let pairs = providers
        .iter()
        .enumerate()
        .flat_map(|(at, one)| providers[..at].iter().map(move |other| [one, other]));
    pairs
        .map(|pair| merged(fault, json!({"between": pair})))
        .collect()
}

fn loss(rng: &mut SeededRng) -> Value {
    let share = ["2%", "5%", "15%", "30%", "60%"][rng.below(5) as usize];
    json!({"do": "net.loss", "share": share})
}

/// Draws the way in which a network link is degraded, without a target or times.
fn symptom(rng: &mut SeededRng) -> Value {
    match rng.below(6) {
        0 => json!({"do": "net.partition"}),
        1 => json!({"do": "net.delay", "add": "250ms"}),
        2 => json!({"do": "net.loss", "share": "100%", "largerThan": 1300}),
        3 => merged(&loss(rng), json!({"symmetric": false})),
        _ => loss(rng),
    }
}

fn start_and_duration(rng: &mut SeededRng) -> Value {
    json!({"at": seconds(FIRST_FAULT_S + rng.below(90)), "for": seconds(30 + rng.below(180))})
}

fn flapping(rng: &mut SeededRng) -> Value {
    let (down_secs, up_secs) = (3 + rng.below(30), 10 + rng.below(120));
    json!({"at": seconds(FIRST_FAULT_S), "for": seconds(down_secs), "every": seconds(down_secs + up_secs)})
}

fn seconds(count: u64) -> Duration {
    Duration(Span::from_secs(count))
}
