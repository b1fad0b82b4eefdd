//! How many pods a workload needs, according to its annotations and the table of known software.

use super::findings::{ImportFindings, sources_path};
use super::source::ImportSource;
use super::unknown::not_understood;
use crate::software::{Declared, Needed, is_stateful, requirements_of};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Manifest, PodsNeeded, Resilience, Workload};
use quorate_manifest::units::Duration;
use quorate_rules::Timers;

/// How many pods the workload needs, or `None` if the default of [`Workload::needed_pods`] applies.
pub(super) fn pods(
    source: &ImportSource<'_>,
    declared: &Declared,
    entry: Option<&Workload>,
) -> Option<PodsNeeded> {
    let is_set_by_entry = entry.is_some_and(|it| it.is_database() || it.min_available.is_some());
    Some(match declared.needs {
        _ if declared.ephemeral == Some(true) => PodsNeeded::Count(0),
        Some(Needed::Majority) => PodsNeeded::Majority,
        Some(needed) => PodsNeeded::Count(needed.of(source.replicas as usize) as u32),
        None if is_set_by_entry => return None,
        // The unknown software of a stateful workload may need a quorum, so assume that it needs a majority.
        None if is_stateful(source.kind) => PodsNeeded::Count(source.replicas / 2 + 1),
        None => return None,
    })
}

/// Reports the workloads that are only assumed to need more than half of their pods.
pub(super) fn assumption(manifest: &Manifest, sources: &[ImportSource<'_>]) -> Option<Finding> {
    let assumed = sources.iter().filter(|source| {
        let declared = requirements_of(source.kind, source.controller);
        let entry = source.entry.map(|at| &manifest.spec.workloads[at]);
        declared.needs.is_none()
            && matches!(pods(source, &declared, entry), Some(PodsNeeded::Count(2..)))
    });
    let names: Vec<&str> = assumed.map(|it| it.workload.as_str()).collect();
    names.first()?;
    let message = format!(
        "these StatefulSets run unknown software, and are assumed to need more than half of their pods: {}",
        names.join(", ")
    );
    let fix =
        "set the annotation `quorate.dev/needs` to a number of pods, a percentage or `majority`";
    Some(Finding::note("majority-assumed", &sources_path(), message).fix(fix))
}

/// Reports a workload's own RTO and failover time, which the simulation does not use, if they could change the verdict.
pub(super) fn validate_times(
    manifest: &Manifest,
    source: &ImportSource<'_>,
    report: &mut ImportFindings<'_>,
) {
    let (spec, title, line) = (&manifest.spec, source.title(), source.controller.line);
    let Some(workload) = spec.workloads.iter().find(|it| it.name == source.workload) else {
        return;
    };
    let declared = requirements_of(source.kind, source.controller);
    let rto = spec
        .resilience
        .rto
        .map_or(Resilience::DEFAULT_RTO, |it| it.0);
    if let Some(own_rto) = declared.rto.filter(|own_rto| *own_rto != rto) {
        let message = format!(
            "the {title} has an RTO of {}, but the manifest's RTO of {} applies to all workloads",
            Duration(own_rto),
            Duration(rto)
        );
        let fix = "set `resilience.rto` to the same time, or test the workload in a scenario";
        report
            .add_unknown(format!("rto/{title}"), line, not_understood(message, fix))
            .affects_verdict = own_rto < rto;
    }
    let detection = spec
        .kubernetes
        .as_ref()
        .map(Timers::of)
        .unwrap_or_default()
        .detection_time();
    let slow_failover = declared.failover.filter(|it| *it + detection > rto);
    if let Some(failover) =
        slow_failover.filter(|_| workload.replicas > 1 && !workload.is_database())
    {
        let message = format!(
            "the {title} needs {} for a failover, which may exceed the RTO and is not simulated",
            Duration(failover)
        );
        let fix = "set `data.replication` in its entry in `workloads`, or raise `resilience.rto`";
        report.add_unknown(
            format!("failover/{title}"),
            line,
            not_understood(message, fix),
        );
    }
}
