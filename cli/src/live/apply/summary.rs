//! Prints how a run ended, and what to do next.

use super::ApplyRequest;
use super::change_counts::ChangeCounts;
use crate::exit::Exit;
use crate::live::STDERR;
use crate::terminal;
use quorate_bucket::BucketUrl;
use quorate_chaos::results::shell_word;
use quorate_driver::{DriveError, RunResult};
use quorate_manifest::text::{list_names, plain};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_operations::mesh_health::MeshStatus;
use quorate_operations::{apply, unfinished};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::seam::EngineExit;
use quorate_state::StateStore;
use serde_json::json;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

/// Prints how a run ended.
pub(super) fn print_summary(
    wanted: &ApplyRequest<'_>,
    ended: Result<RunResult, DriveError>,
    took: Duration,
    store: &StateStore,
    counts: &ChangeCounts,
    mesh: &[MeshStatus],
) -> Exit {
    let RunResult { ending, engine, .. } = match ended {
        Ok(ended) => ended,
        Err(error) => {
            terminal::eprint(&counts.text());
            terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
            return match error {
                DriveError::Stopped { .. } => Exit::Stopped,
                DriveError::Store(_) | DriveError::NoAdapter { .. } | DriveError::NoProgress(_) => {
                    Exit::Failed
                }
            };
        }
    };
    let mut open = wanted.recorded_operations(store);
    if wanted.json {
        if let Some(seen) = engine
            .observation()
            .filter(|_| ending != EngineExit::Converged)
        {
            open.extend(wanted.observed_operations(seen));
        }
        let mut text = counts.json();
        text["unfinished"] = json!(open);
        text["ending"] = json!(ending);
        text["seconds"] = json!(took.as_secs_f64());
        text["mesh"] = json!(mesh);
        terminal::print(&format!("{text:#}\n"));
    } else {
        terminal::eprint(&text(wanted, &ending, took, store.place(), &counts.text()));
        // The first lines may have scrolled away.
        terminal::eprint(&unfinished::text(&open));
    }
    exit_of(&ending)
}

pub(super) fn exit_of(ending: &EngineExit) -> Exit {
    match ending {
        EngineExit::Converged => Exit::Fine,
        EngineExit::Incomplete(_) => Exit::Failed,
        EngineExit::Cancelled => Exit::Stopped,
        EngineExit::Stale { shown, found } => {
            STDERR.problems(&[apply::stale_plan(*shown, *found)]);
            Exit::Failed
        }
    }
}

fn text(
    wanted: &ApplyRequest<'_>,
    ending: &EngineExit,
    took: Duration,
    state: &Path,
    changes: &str,
) -> String {
    let took = took.as_secs_f64();
    match ending {
        EngineExit::Converged if wanted.mode == Mode::Destroy => format!(
            "\nDestroyed in {took:.1} s: nothing of the cluster is left at any provider.\n{changes}"
        ),
        EngineExit::Converged => format!(
            "\nDone in {took:.1} s: the cluster matches the manifest.\n{changes}{}The state is in \
             {}. Keep it: Quorate needs it to change or delete the cluster.\n",
            next_commands(wanted, state),
            state.display()
        ),
        EngineExit::Incomplete(undone) => {
            let mut out = format!(
                "\nIncomplete after {took:.1} s: all steps are done except those listed below.\n{changes}"
            );
            let what = if wanted.mode == Mode::Destroy {
                "not deleted"
            } else {
                "not done"
            };
            for (steps, fault) in by_policy(undone) {
                let (steps, fault_text) = (list_names(&steps), plain(&fault.to_string()));
                let _ = writeln!(out, "  {what}: {}: {fault_text}", plain(&steps));
                let _ = writeln!(out, "    fix: {}", advice(fault));
            }
            out.push_str("Then run the same command again: it continues from there.\n");
            out
        }
        EngineExit::Cancelled => format!(
            "\nStopped on request: running steps have finished and are recorded.\n{changes}Run the \
             same command again to continue.\n"
        ),
        EngineExit::Stale { .. } => String::new(),
    }
}

/// Combines the steps that the same policy has denied. Every other failure stays alone.
fn by_policy(undone: &[(String, ApiError)]) -> Vec<(BTreeSet<String>, &ApiError)> {
    let mut groups: Vec<(BTreeSet<String>, &ApiError)> = Vec::new();
    for (step, fault) in undone {
        match groups.iter_mut().find(|it| is_same_denial(it.1, fault)) {
            Some((steps, _)) => steps.extend([step.clone()]),
            None => groups.push((BTreeSet::from([step.clone()]), fault)),
        }
    }
    groups
}

/// Providers give a policy no uniform ID, so their messages are compared with each other. Those of one policy differ
/// only in the names of machines and the IDs of requests, which contain digits.
fn is_same_denial(one: &ApiError, other: &ApiError) -> bool {
    fn words(error: &ApiError) -> impl Iterator<Item = &str> {
        let words = error.detail.split_whitespace();
        words.filter(|word| !word.contains(|it: char| it.is_ascii_digit()))
    }
    [one.class, other.class] == [ErrorClass::Policy; 2] && words(one).eq(words(other))
}

/// The usual next commands. Each stands at the end of its line, so that it is easy to copy.
fn next_commands(wanted: &ApplyRequest<'_>, state: &Path) -> String {
    let mut lines = Vec::new();
    if let Some(given) = wanted.given.filter(|given| given.file != Path::new("-")) {
        lines.push(("check machines and mesh:", given.command("status")));
        if wanted.manifest.spec.kubernetes.is_some() {
            lines.push(("credentials for kubectl:", given.command("kubeconfig")));
        }
        lines.push(("delete everything:", given.command("destroy")));
    } else {
        // A manifest from a pipe cannot be read again, but the state has it.
        let dir = if BucketUrl::is_meant(state) {
            state
        } else {
            state.parent().unwrap_or(state)
        };
        let dir = shell_word(&dir.to_string_lossy());
        lines.push((
            "delete everything:",
            format!("quorate destroy --state {dir}"),
        ));
    }
    let width = lines.iter().map(|(what, _)| what.len()).max();
    let width = width.unwrap_or_default();
    let lines = lines.into_iter();
    let lines = lines.map(|(what, line)| format!("  {what:<width$}  {line}\n"));
    format!("Next:\n{}", lines.collect::<String>())
}

/// What the user can do about each class of errors.
pub(super) fn advice(fault: &ApiError) -> &'static str {
    match fault.class {
        ErrorClass::Retryable | ErrorClass::Unknown => {
            "check that the provider or machine is up and can be reached from here"
        }
        ErrorClass::Busy => {
            "do what the message says, or wait until the operation that it names has ended"
        }
        ErrorClass::Exists => {
            "rename or delete the resource that has this name, or rename the cluster; if the \
             resource belongs to this cluster and its state was lost, run `quorate adopt`"
        }
        ErrorClass::Capacity => "choose another machine type, zone or region, or wait",
        ErrorClass::Quota => {
            "ask the provider for a higher limit, or delete what you no longer need"
        }
        ErrorClass::Auth => {
            "use credentials that allow this operation; if a host key has changed, see `quorate forget \
             --help`"
        }
        ErrorClass::Policy => quorate_adapter_contract::PreflightProblem::POLICY_FIX,
        ErrorClass::Invalid => "correct the cause that the message names",
        ErrorClass::NotFound => "find out who or what deleted it",
        ErrorClass::Refused => {
            "a guard blocked the step: do what the message says, or bring back the etcd members or \
             the replicas that it names"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_policy_is_named_once_and_other_failures_stay_apart() {
        let undone = [
            ("a", ErrorClass::Policy, "shop-w-1: no public addresses"),
            ("b", ErrorClass::Policy, "shop-w-2: a tag is missing"),
            ("c", ErrorClass::Policy, "shop-cp-1: no public addresses"),
            ("d", ErrorClass::Quota, "no more servers"),
            ("e", ErrorClass::Quota, "no more servers"),
        ];
        let undone = undone.map(|(step, class, why)| (step.to_owned(), ApiError::new(class, why)));
        let groups = by_policy(&undone);
        let steps: Vec<_> = groups.iter().map(|(steps, _)| list_names(steps)).collect();
        assert_eq!(steps, ["a and c", "b", "d", "e"]);
    }
}
