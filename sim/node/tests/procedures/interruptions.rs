//! Interrupts a procedure before each change that it makes, and compares the result with that of an uninterrupted run.

use crate::model::{Interruption, Machine};
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass;
use quorate_node::{Kubeconfig, NodeResult, StaticPod, paths};
use std::collections::BTreeMap;

/// Longer than the delay of any failsafe.
const ABSENCE: Span = Span::from_secs(330);

/// Files and objects, without the parts that differ between runs: certificate serials, keys and restart markers.
pub(crate) fn state(machine: &Machine) -> BTreeMap<String, String> {
    let normalize = |path: &str, text: &str| {
        if path.starts_with(paths::MANIFESTS) {
            StaticPod::parse(text).map_or(text.to_owned(), |it| {
                it.with_restart_marker(None).to_string()
            })
        } else if let Some(config) = path
            .ends_with("conf")
            .then(|| Kubeconfig::parse(text))
            .flatten()
        {
            format!("{} {:?}", config.server(), config.cas())
        } else if path == paths::KEYS {
            String::new()
        } else {
            text.split('#').next().unwrap_or_default().to_owned()
        }
    };
    let is_dated =
        |path: &str| path.contains("kubelet-client-1") || path.contains("member-before-");
    let files = machine
        .files()
        .texts
        .iter()
        .filter(|(path, _)| !is_dated(path));
    let mut all: BTreeMap<_, _> = files
        .map(|(path, text)| (path.clone(), normalize(path, text)))
        .collect();
    for (name, map) in &machine.cluster.maps {
        all.extend(
            map.data
                .iter()
                .map(|(key, text)| (format!("{name} {key}"), normalize(key, text))),
        );
        let annotations = map
            .annotations
            .iter()
            .filter(|(_, value)| !value.is_empty());
        // `MARKER-SECONDS-done`: after a reboot, the restart of pods starts later.
        let undated = |value: &str| match value.split('-').collect::<Vec<_>>()[..] {
            [mark, _, "done"] => format!("{mark}-done"),
            _ => value.to_owned(),
        };
        all.extend(annotations.map(|(key, value)| (format!("{name} {key}"), undated(value))));
    }
    all.insert("add-ons".to_owned(), machine.cluster.addons_release.clone());
    all.insert(
        "kubelet".to_owned(),
        format!("{:?}", machine.kubelet_release()),
    );
    all
}

#[track_caller]
pub(crate) fn assert_state(machine: &Machine, expected: &BTreeMap<String, String>, case: &str) {
    let found = state(machine);
    let keys = found
        .keys()
        .chain(expected.keys())
        .filter(|it| found.get(*it) != expected.get(*it));
    let differences: BTreeMap<_, _> = keys
        .map(|it| (it, (found.get(it), expected.get(it))))
        .collect();
    assert!(
        differences.is_empty(),
        "{case}: found and expected: {differences:#?}"
    );
}

/// The machine after Quorate is killed, and after a reboot, at each point of a procedure, with a name for each case.
pub(crate) fn interrupted(
    start: &Machine,
    procedure: impl Fn(&mut Machine) -> NodeResult,
) -> Vec<(String, Machine)> {
    let mut all = Vec::new();
    for kind in [Interruption::Kill, Interruption::Reboot] {
        for changes in 0.. {
            let mut machine = start.clone();
            machine.interruption = Some((kind, changes));
            let result = procedure(&mut machine);
            if machine.interruption.take().is_some() {
                assert!(changes > 0, "the procedure changes nothing: {result:?}");
                break;
            }
            all.push((format!("{kind:?} after {changes} changes"), machine));
        }
    }
    all
}

/// Repeats a procedure as the engine does.
#[track_caller]
pub(crate) fn resume(
    machine: &mut Machine,
    procedure: impl Fn(&mut Machine) -> NodeResult,
    case: &str,
) {
    let mut result = procedure(machine);
    if result
        .as_ref()
        .is_err_and(|it| matches!(it.class, ErrorClass::Retryable | ErrorClass::Busy))
    {
        machine.pass_time(Span::from_secs(10));
        result = procedure(machine);
    }
    assert_eq!(result, Ok(()), "{case}");
}

/// Lets time pass without Quorate. A node that was serving before must be serving again by then.
#[track_caller]
pub(crate) fn leave_alone(machine: &mut Machine, case: &str) {
    machine.pass_time(ABSENCE);
    let serves = machine.serves() || !machine.files().exists(paths::ADMIN_CONF);
    assert!(
        serves && !machine.cluster.is_aside && machine.kubelet_release().is_some(),
        "{case}, and no Quorate"
    );
}

/// Asserts that a procedure reaches the same state wherever it is interrupted, and that repeating it does nothing.
/// Returns the machine after an uninterrupted run, with its actions.
#[track_caller]
pub(crate) fn survives_interruptions(
    start: &Machine,
    procedure: impl Fn(&mut Machine) -> NodeResult,
) -> Machine {
    let mut uninterrupted = start.clone();
    assert_eq!(procedure(&mut uninterrupted), Ok(()));
    assert_eq!(uninterrupted.problems(), [""; 0]);
    let (expected, mut again) = (state(&uninterrupted), uninterrupted.clone());
    again.take_actions();
    assert_eq!(procedure(&mut again), Ok(()));
    assert_eq!(again.take_actions(), [""; 0], "a repetition");
    assert_state(&again, &expected, "a repetition");
    for (case, mut machine) in interrupted(start, &procedure) {
        if start.serves() && case.starts_with("Kill") {
            leave_alone(&mut machine.clone(), &case);
        }
        resume(&mut machine, &procedure, &case);
        // A machine that has just booted needs a moment, with or without a procedure.
        if case.starts_with("Reboot") {
            machine.pass_time(Span::from_secs(3));
        }
        assert_eq!(machine.problems(), [""; 0], "{case}");
        assert_state(&machine, &expected, &case);
    }
    uninterrupted
}
