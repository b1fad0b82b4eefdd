//! The losses of failure domains that the old cluster survives, so that a new cluster's design can be compared with it.

use crate::assess::assess;
use crate::domain::LossKind;
use crate::model::Model;
use crate::options::LossOptions;
use crate::result::{Hit, LossResult, LossVerdict};
use quorate_kubernetes::Objects;
use quorate_manifest::manifest::{Domain, Resilience};
use std::collections::{BTreeMap, BTreeSet};

/// The workloads that recover within the default RTO after every loss, for each kind of failure domain.
#[derive(Debug, Default)]
pub struct SurvivedLosses {
    /// Whether everything recovers after the loss of any node.
    pub survives_any_node: bool,
    /// The workloads that recover, as `NAMESPACE/NAME`. A kind is missing if the cluster has only one such domain.
    pub workloads: BTreeMap<Domain, BTreeSet<String>>,
}

/// Whether the subject recovers in time, even if that is only likely. An incomplete dump makes verdicts unknown, and
/// counting those as failures would hide that the new cluster's design is weaker.
fn probably_recovers(hit: &Hit) -> bool {
    let is_in_time = |seconds| seconds <= Resilience::DEFAULT_RTO.as_secs();
    match hit.verdict {
        LossVerdict::Survives => true,
        LossVerdict::Unknown => hit.back_after_seconds.is_some_and(is_in_time),
        LossVerdict::DoesNotSurvive => false,
    }
}

impl SurvivedLosses {
    /// Evaluates the losses as `quorate chaos` does without flags.
    #[must_use]
    pub fn of(objects: &Objects) -> Self {
        let losses = assess(objects, &LossOptions::default()).losses;
        let (model, _) = Model::of(objects);
        let mut survived = Self::default();
        for (kind, domain) in [
            (LossKind::Node, Domain::Node),
            (LossKind::Zone, Domain::Zone),
            (LossKind::Region, Domain::Region),
            (LossKind::Provider, Domain::Provider),
        ] {
            let of_kind: Vec<&LossResult> = losses.iter().filter(|it| it.kind == kind).collect();
            if of_kind.len() < 2 {
                continue;
            }
            let hits = of_kind.iter().flat_map(|it| &it.hits);
            let hits = hits.filter(|it| !probably_recovers(it));
            let down: BTreeSet<&String> = hits.map(|it| &it.subject).collect();
            survived.survives_any_node |= kind == LossKind::Node && down.is_empty();
            let up = model.workloads.iter();
            let up = up.filter(|it| !it.pods.is_empty() && !down.contains(&it.title));
            let names = up.map(|it| it.name.to_string());
            survived.workloads.insert(domain, names.collect());
        }
        survived
    }
}
