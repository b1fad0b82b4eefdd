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

pub(super) fn print_summary(
    request: &ApplyRequest<'_>,
    result: Result<RunResult, DriveError>,
    elapsed: Duration,
    store: &StateStore,
    counts: &ChangeCounts,
    mesh: &[MeshStatus],
) -> Exit {
    let RunResult { exit, engine, .. } = match result {
        Ok(result) => result,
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
    let mut operations = request.recorded_operations(store);
    if request.json {
        if let Some(observation) = engine
            .observation()
            .filter(|_| exit != EngineExit::Converged)
        {
            operations.extend(request.observed_operations(observation));
        }
        let mut document = counts.json();
        document["unfinished"] = json!(operations);
        document["ending"] = json!(exit);
        document["seconds"] = json!(elapsed.as_secs_f64());
        document["mesh"] = json!(mesh);
        terminal::print(&format!("{document:#}\n"));
    } else {
        terminal::eprint(&summary_text(
            request,
            &exit,
            elapsed,
            store.location(),
            &counts.text(),
        ));
        // Repeat the unfinished operations, because the start of the output may have scrolled away.
        terminal::eprint(&unfinished::render(&operations));
    }
    exit_of(&exit)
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

fn summary_text(
    request: &ApplyRequest<'_>,
    ending: &EngineExit,
    elapsed: Duration,
    state: &Path,
    changes: &str,
) -> String {
    let elapsed = elapsed.as_secs_f64();
    match ending {
        EngineExit::Converged if request.mode == Mode::Destroy => format!(
            "\nDestroyed in {elapsed:.1} s: nothing of the cluster is left at any provider.\n{changes}"
        ),
        EngineExit::Converged => format!(
            "\nDone in {elapsed:.1} s: the cluster matches the manifest.\n{changes}{}The state is in \
             {}. Keep it: Quorate needs it to change or delete the cluster.\n",
            next_commands(request, state),
            state.display()
        ),
        EngineExit::Incomplete(failures) => {
            let mut out = format!(
                "\nIncomplete after {elapsed:.1} s: all steps are done except those listed below.\n{changes}"
            );
            let label = if request.mode == Mode::Destroy {
                "not deleted"
            } else {
                "not done"
            };
            for (steps, error) in group_by_policy(failures) {
                let (steps, fault_text) = (list_names(&steps), plain(&error.to_string()));
                let _ = writeln!(out, "  {label}: {}: {fault_text}", plain(&steps));
                let _ = writeln!(out, "    fix: {}", advice(error));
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

/// Groups the steps that the same policy has denied. Every other failure forms its own group.
fn group_by_policy(failures: &[(String, ApiError)]) -> Vec<(BTreeSet<String>, &ApiError)> {
    let mut groups: Vec<(BTreeSet<String>, &ApiError)> = Vec::new();
    for (step, error) in failures {
        match groups.iter_mut().find(|it| is_same_denial(it.1, error)) {
            Some((steps, _)) => steps.extend([step.clone()]),
            None => groups.push((BTreeSet::from([step.clone()]), error)),
        }
    }
    groups
}

/// Providers have no uniform policy ID, so this compares their error messages. Messages from the same policy differ
/// only in machine names and request IDs, both of which contain digits.
fn is_same_denial(one: &ApiError, other: &ApiError) -> bool {
    fn words(error: &ApiError) -> impl Iterator<Item = &str> {
        let words = error.detail.split_whitespace();
        words.filter(|word| !word.contains(|it: char| it.is_ascii_digit()))
    }
    [one.class, other.class] == [ErrorClass::Policy; 2] && words(one).eq(words(other))
}

/// Lists the commands that users typically run next. Each ends its line, so that it is easy to copy.
fn next_commands(request: &ApplyRequest<'_>, state: &Path) -> String {
    let mut lines = Vec::new();
    if let Some(args) = request
        .cluster_args
        .filter(|args| args.file != Path::new("-"))
    {
        lines.push(("check machines and mesh:", args.command("status")));
        if request.manifest.spec.kubernetes.is_some() {
            lines.push(("credentials for kubectl:", args.command("kubeconfig")));
        }
        lines.push(("delete everything:", args.command("destroy")));
    } else {
        // A manifest from a pipe cannot be read again, but the state has it.
        let dir = if BucketUrl::is_bucket_path(state) {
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
    let width = lines.iter().map(|(label, _)| label.len()).max();
    let width = width.unwrap_or_default();
    let lines = lines.into_iter();
    let lines = lines.map(|(label, line)| format!("  {label:<width$}  {line}\n"));
    format!("Next:\n{}", lines.collect::<String>())
}

/// Returns the remedy for the error's class.
pub(super) fn advice(error: &ApiError) -> &'static str {
    match error.class {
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
        let failures = [
            ("a", ErrorClass::Policy, "shop-w-1: no public addresses"),
            ("b", ErrorClass::Policy, "shop-w-2: a tag is missing"),
            ("c", ErrorClass::Policy, "shop-cp-1: no public addresses"),
            ("d", ErrorClass::Quota, "no more servers"),
            ("e", ErrorClass::Quota, "no more servers"),
        ];
        let failures =
            failures.map(|(step, class, why)| (step.to_owned(), ApiError::new(class, why)));
        let groups = group_by_policy(&failures);
        let steps: Vec<_> = groups.iter().map(|(steps, _)| list_names(steps)).collect();
        assert_eq!(steps, ["a and c", "b", "d", "e"]);
    }
}
