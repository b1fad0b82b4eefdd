//! Finds the objects of an overlay (a proposed change to a dump) whose effect on the cluster is unknown.

use crate::model::Model;
use crate::result::NotUnderstood;
use quorate_kubernetes::{Name, Objects, OwnerKind};

pub(super) fn of(dump: &Objects, change: &Objects) -> Vec<NotUnderstood> {
    let mut found = Vec::new();
    let mut add = |subject: String, line, problem: &str| {
        let why = format!("{subject} of the overlay {problem}");
        found.push(NotUnderstood {
            subject,
            why,
            line,
            changes_verdict: true,
        });
    };
    // `helm template` often leaves the namespace out, which turns an update into a second workload.
    for (key @ (kind, name), controller) in &change.controllers {
        let mut existing = dump.controllers.keys();
        if name.namespace == "default"
            && !dump.controllers.contains_key(key)
            && let Some((_, other)) = existing.find(|it| it.0 == *kind && it.1.name == name.name)
        {
            let problem = format!(
                "is new; if it should update {other}, pass `--overlay-namespace {}`",
                other.namespace
            );
            add(format!("{kind} {name}"), controller.line, &problem);
        }
    }
    for (name, pod) in change.pods.iter().filter(|it| !it.1.spec.runs_once) {
        add(
            format!("Pod {name}"),
            pod.line,
            "has no controller, and is not evaluated",
        );
    }
    for ((kind, name), custom) in &change.custom {
        if custom
            .replicas
            .is_some_and(|it| it as usize != count_pods(dump, kind, name))
        {
            add(
                format!("{kind} {name}"),
                custom.line,
                "asks for a number of pods that the dump does not show, and only its operator knows where they run",
            );
        }
    }
    // Pods in an additional namespace must not make a partial dump look complete.
    let (first, last) = (dump.pods.keys().next(), dump.pods.keys().next_back());
    if let Some((only, _)) = first
        .zip(last)
        .filter(|(first, last)| first.namespace == last.namespace)
        && change
            .controllers
            .keys()
            .any(|it| it.1.namespace != only.namespace)
        && Model::of(dump).0.has_one_namespace()
    {
        let why = "The dump has the pods of one namespace only, so the free capacity for the overlay is unknown";
        found.push(NotUnderstood::decisive(
            "--overlay".to_owned(),
            why.to_owned(),
        ));
    }
    found
}

/// Counts the pods that a custom resource owns, directly or through a Deployment or a StatefulSet.
fn count_pods(dump: &Objects, kind: &OwnerKind, name: &Name) -> usize {
    let pods = dump
        .pods
        .iter()
        .filter(|it| !it.1.is_finished)
        .map(|(name, it)| (name, &it.owner, 1));
    let controllers = dump
        .controllers
        .iter()
        .filter(|it| matches!(it.0.0, OwnerKind::Deployment | OwnerKind::StatefulSet));
    let all = pods.chain(controllers.map(|(key, it)| (&key.1, &it.owner, it.replicas as usize)));
    let own = all.filter(|(owned, owner, _)| {
        owned.namespace == name.namespace
            && owner
                .as_ref()
                .is_some_and(|it| it.kind == *kind && it.name == name.name)
    });
    own.map(|it| it.2).sum()
}
