//! Why a design fails, and what its verdict assumes.

use super::PlanningReport;
use super::opening::short_name;
use crate::failures::ClusterImpact;
use crate::failures::impact::{EntryPointImpact, ImpactLevel};
use quorate_chaos::run::assumptions;
use quorate_manifest::manifest::Domain;
use quorate_model::domains::DomainKind;

impl PlanningReport {
    /// Describes what does not fit on the nodes, or else the first loss that violates an objective.
    pub(super) fn causes(&self) -> Vec<String> {
        match self.capacity.misfits.sentences.as_slice() {
            [] => Vec::from_iter(self.first_outage().filter(|_| !self.meets_objectives())),
            misfits => misfits.to_vec(),
        }
    }

    pub(super) fn assumption_sentences(&self) -> Vec<String> {
        let all = assumptions(&self.manifest).into_iter();
        all.map(|it| format!("Assumed: {it}.")).collect()
    }

    fn first_outage(&self) -> Option<String> {
        if let Some(cause) = root_cause(&self.failures.intact) {
            return Some(format!("Even without a loss, {cause}."));
        }
        let survive = self.manifest.spec.resilience.survive;
        let required = DomainKind::from(survive.unwrap_or(Domain::Node));
        let mut rows = self.failures.rows_of(|kind| kind >= required).into_iter();
        rows.find_map(|row| {
            let cause = root_cause(&row.impact)?;
            Some(format!("After the loss of {}, {cause}.", short_name(row)))
        })
    }
}

/// Describes the root cause: the part that is down by itself, and not because of a dependency.
fn root_cause(impact: &ClusterImpact) -> Option<String> {
    if let Some(etcd) = impact.etcd.filter(|it| it.level() == ImpactLevel::Down) {
        let (left, members, needed) = (etcd.left, etcd.members, etcd.needed);
        return Some(format!(
            "etcd has {left} of {members} members, and needs {needed}"
        ));
    }
    if let Some(workload) = impact.workloads.iter().find(|it| it.placed < it.needs) {
        let why = match &workload.refusal {
            Some(refusal) => format!(": {refusal}"),
            None if workload.stuck > 0 => ": its lost pods cannot move to other nodes".to_owned(),
            None => String::new(),
        };
        return Some(format!(
            "`{}` has {} of {} pods, and needs {}{why}",
            workload.workload, workload.placed, workload.replicas, workload.needs
        ));
    }
    let mut entries = impact.api.iter().chain(&impact.ingress);
    let mut volumes = impact.volumes.iter();
    let entry = entries.find(|it| it.level == ImpactLevel::Down);
    entry.map(describe_missing_part).or_else(|| {
        let down = volumes.find(|it| it.level == ImpactLevel::Down)?;
        Some(format!("a volume of `{}` accepts no writes", down.workload))
    })
}

fn describe_missing_part(entry: &EntryPointImpact) -> String {
    let what = match (entry.load_balancers, entry.backends, entry.dns_records) {
        (Some((0, _)), ..) => "no load balancer that its clients know",
        (_, (0, _), _) => "no backend",
        (.., (0, 1..)) => "no DNS provider",
        _ => "no relay node to its backends",
    };
    format!("{} has {what}", entry.name)
}
