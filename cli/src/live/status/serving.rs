//! Reports whether clients are served: the listeners, the pods of workloads, and the primaries of databases.

use super::notes::Notes;
use super::{Status, incidents};
use crate::plan::lists::first_names;
use quorate_manifest::text::{count_text, list_names};
use quorate_model::call::ClusterView;
use quorate_operations::health::{Cause, ListenerState, ListenerStatus};

/// The maximum number of workloads that one summary line lists.
const MAX_NAMED: usize = 4;

/// Adds the notes. During an incident, working parts matter as much as failures, so they get their own lines.
pub(super) fn add_notes(notes: &mut Notes, status: &Status, full: bool) {
    let has_incident = status.health.incidents.iter().any(|it| it.is_active());
    for listener in &status.health.listeners {
        note_listener(notes, listener, has_incident);
    }
    let max_named = if full { usize::MAX } else { MAX_NAMED };
    match &status.health.workloads {
        Some(Ok(workloads)) => {
            let mut short_of_pods: Vec<_> = workloads
                .iter()
                .filter(|it| it.ready < it.desired)
                .collect();
            short_of_pods.sort_by_key(|it| it.ready);
            let short_of_pods: Vec<_> = short_of_pods
                .iter()
                .map(|it| format!("{} ({} of {} ready)", it.name, it.ready, it.desired))
                .collect();
            if !short_of_pods.is_empty() {
                notes.problems.push(format!(
                    "Workloads that lack pods: {}.",
                    first_names(&short_of_pods, max_named)
                ));
            }
            if has_stale_readiness(status) {
                notes.problems.push("Kubernetes has not noticed the unreachable nodes yet, and may count their pods as ready.".to_owned());
            } else if short_of_pods.is_empty() && !workloads.is_empty() {
                notes.healthy.push(count_text(workloads.len(), "workload"));
            }
        }
        Some(Err(error)) if status.observed.cluster().is_some() => {
            notes
                .problems
                .push(format!("It is unknown which workloads lack pods: {error}"));
        }
        // Another line says why Kubernetes could not be observed.
        Some(Err(_)) => notes
            .problems
            .push("It is unknown which workloads lack pods.".to_owned()),
        None => {}
    }
    if let Some(cluster) = status.observed.cluster() {
        note_primaries(notes, status, cluster);
        let lost = cluster.pod_risks.lost_redundancy.iter();
        let lost: Vec<_> = lost
            .map(|(name, providers)| format!("{name} (no pod at {})", list_names(providers)))
            .collect();
        if !lost.is_empty() {
            notes.problems.push(format!(
                "Lost redundancy: {}.",
                first_names(&lost, max_named)
            ));
            notes.fixes.push("if pods do not spread again, give their Deployment a topology spread constraint for `quorate.dev/provider` and restart it".to_owned());
        }
    }
}

/// Whether Kubernetes still reports an unreachable node as Ready.
fn has_stale_readiness(status: &Status) -> bool {
    let mut nodes = status
        .observed
        .cluster()
        .into_iter()
        .flat_map(|it| &it.nodes);
    nodes.any(|it| it.ready && incidents::cause_at(status, &it.machine) == Some(Cause::Unreachable))
}

fn note_listener(notes: &mut Notes, listener: &ListenerStatus, has_incident: bool) {
    let count = |state| {
        listener
            .machines
            .values()
            .filter(|it| **it == state)
            .count()
    };
    let (name, total) = (&listener.name, listener.machines.len());
    let (serving, unknown) = (count(ListenerState::Serving), count(ListenerState::Unknown));
    let (list, line) = if serving == total && !has_incident {
        (&mut notes.healthy, format!("listener {name}"))
    } else if serving == total {
        (&mut notes.problems, format!("Listener {name} serves."))
    } else if serving > 0 {
        let suffix = match unknown {
            0 => String::new(),
            _ => format!("; {unknown} could not be read"),
        };
        (
            &mut notes.problems,
            format!("Listener {name} serves at {serving} of {total} load balancers{suffix}."),
        )
    } else if unknown > 0 {
        let unread = count_text(unknown, "load balancer");
        (
            &mut notes.warnings,
            format!("it is unknown whether listener {name} serves: {unread} could not be read."),
        )
    } else if count(ListenerState::Unchecked) > 0 {
        let list = if has_incident {
            &mut notes.problems
        } else {
            &mut notes.details
        };
        (
            list,
            format!(
                "It is unknown whether listener {name} serves, because it uses UDP or is being migrated."
            ),
        )
    } else if count(ListenerState::NoBackend) > 0 {
        (
            &mut notes.problems,
            format!("Listener {name} does not serve: it has no healthy backend."),
        )
    } else if count(ListenerState::Unused) > 0 {
        let list = if has_incident {
            &mut notes.problems
        } else {
            &mut notes.details
        };
        (list, format!("Listener {name} forwards to no Service."))
    } else {
        (
            &mut notes.problems,
            format!("Listener {name} does not serve: its load balancers are unreachable."),
        )
    };
    list.push(line);
}

fn note_primaries(notes: &mut Notes, status: &Status, cluster: &ClusterView) {
    for database in &cluster.data.databases {
        let mut replicas = database.replicas.iter();
        let Some(primary) = replicas.find(|it| Some(&it.name) == database.primary.as_ref()) else {
            continue;
        };
        let line = format!("The primary of {} is on {}", database.name, primary.machine);
        match incidents::cause_at(status, &primary.machine) {
            Some(_) => notes.problems.push(format!("{line}, which is affected.")),
            None => notes.details.push(format!("{line}.")),
        }
    }
}
