//! Determines when a *need* is met again, given the outcomes of its pods. A need is the number of pods that a *subject*
//! (a workload, Service or budget) requires.

use super::data::{ShardLocations, Storage};
use crate::evaluator::{CauseKind, PodOutcome};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;

/// Looks up the outcome of a pod, which is `None` if the pod keeps running.
type OutcomeOf<'c, 'f> = &'c dyn Fn(usize) -> Option<&'f PodOutcome>;

#[derive(Default)]
pub(crate) struct Need {
    pub(crate) subject: String,
    pub(crate) line: usize,
    /// The pods that currently serve.
    pub(crate) pods: Vec<usize>,
    /// How many of `pods` must be ready.
    pub(crate) needed: usize,
    /// The subject's own recovery time objective.
    pub(crate) rto: Option<Span>,
    /// Whether the need matters only through its dependents.
    pub(crate) is_hidden: bool,
    pub(super) rule: OutageRule,
    pub(super) leader: Option<Leader>,
    pub(super) storage: Storage,
    /// The ready pods of other workloads that may have the same data.
    pub(super) peers: Vec<usize>,
}

#[derive(Default)]
pub(super) enum OutageRule {
    /// Any `needed` pods are enough.
    #[default]
    Count,
    /// The needed pods are a majority of these members, such as `3 RabbitMQ members`.
    Majority(String),
    /// The subject may need a majority of its members, so the outcome is unknown unless a majority is ready again
    /// within `rto`.
    MaybeMajority { members: usize, rto: Span },
    /// Like `MaybeMajority`, for a shard whose replicas may all be lost.
    MaybeShard { shards: ShardLocations, rto: Span },
    /// The subject selects pods by a role label that one of their siblings may take over.
    Role { siblings: Vec<usize>, rto: Span },
    /// The need is unmet, whatever is lost.
    Unmet(Outage),
}

/// The leader of a replicated system, such as the primary of a database.
pub(super) struct Leader {
    /// The leader, or all pods if no label identifies it.
    pub(super) candidates: Vec<usize>,
    /// How long another pod takes to become the leader.
    pub(super) failover: Span,
    /// The ready pods of the operator that promotes another pod, if a failover requires an operator.
    pub(super) operator: Option<Vec<usize>>,
}

#[derive(Clone)]
pub(crate) struct Outage {
    /// What happens to the subject, such as "loses its only pod".
    pub(crate) what: String,
    pub(crate) outcome: PodOutcome,
}

fn recovery(pods: &[usize], needed: usize, outcome_of: OutcomeOf<'_, '_>) -> Option<PodOutcome> {
    PodOutcome::of_group(pods.iter().map(|pod| outcome_of(*pod)), needed)
}

fn is_late(outcome: &PodOutcome, rto: Span) -> bool {
    outcome.time().is_none_or(|it| it > rto)
}

impl Need {
    pub(super) fn unmet(subject: String, line: usize, what: String, outcome: PodOutcome) -> Self {
        Self {
            subject,
            line,
            needed: 1,
            rule: OutageRule::Unmet(Outage { what, outcome }),
            ..Self::default()
        }
    }

    pub(super) fn invalid(subject: String, line: usize, error: String) -> Self {
        Self::unmet(
            subject,
            line,
            "has an invalid requirement".to_owned(),
            PodOutcome::Unknown(error),
        )
    }

    /// Returns the outage, if any. `not_ready_after` is the time until the lost nodes are NotReady.
    pub(crate) fn outage(
        &self,
        outcome_of: OutcomeOf<'_, '_>,
        not_ready_after: Span,
    ) -> Option<Outage> {
        if let OutageRule::Unmet(outage) = &self.rule {
            return Some(outage.clone());
        }
        let mut outage = self
            .data_loss(outcome_of)
            .or_else(|| self.downtime(outcome_of, not_ready_after))?;
        if matches!(outage.outcome, PodOutcome::Never(kind, _) if kind != CauseKind::ControlPlane)
            && self.peers.iter().any(|it| outcome_of(*it).is_none())
        {
            outage.outcome = PodOutcome::Unknown("similar workloads keep running, but they may have other data; if they have the same, give all of them one value of the annotation `quorate.dev/group`".to_owned());
        }
        Some(outage)
    }

    fn data_loss(&self, outcome_of: OutcomeOf<'_, '_>) -> Option<Outage> {
        (self.storage != Storage::Persistent && self.pods_left(outcome_of) == 0).then(|| Outage {
            what: "loses its data".to_owned(),
            outcome: PodOutcome::Never(
                CauseKind::DataLost,
                "it has no persistent volume".to_owned(),
            ),
        })
    }

    fn downtime(&self, outcome_of: OutcomeOf<'_, '_>, not_ready_after: Span) -> Option<Outage> {
        let failover = self
            .leader
            .as_ref()
            .and_then(|it| it.outage(outcome_of, not_ready_after));
        let uncertainty = self
            .possible_data_loss(outcome_of)
            .or_else(|| self.uncertainty(outcome_of));
        let outages = [uncertainty, failover, self.shortage(outcome_of)];
        // A recovery that is certainly too late is worse than any unknown outcome.
        let is_surely_late = |it: &Outage| match self.rule {
            OutageRule::MaybeMajority { rto, .. } | OutageRule::MaybeShard { rto, .. } => {
                matches!(it.outcome, PodOutcome::Recovers(time) if time > rto)
            }
            _ => false,
        };
        outages.into_iter().flatten().reduce(|one, other| {
            if is_surely_late(&other) {
                return other;
            }
            let what = if other.outcome >= one.outcome {
                other.what
            } else {
                one.what
            };
            Outage {
                what,
                outcome: one.outcome.and(other.outcome),
            }
        })
    }

    fn pods_left(&self, outcome_of: OutcomeOf<'_, '_>) -> usize {
        self.pods
            .iter()
            .filter(|it| outcome_of(**it).is_none())
            .count()
    }

    /// Returns the outage if fewer than `needed` pods keep running.
    fn shortage(&self, outcome_of: OutcomeOf<'_, '_>) -> Option<Outage> {
        let mut outcome = recovery(&self.pods, self.needed, outcome_of)?;
        let left = self.pods_left(outcome_of);
        let what = match (self.pods.len(), self.needed, &self.rule) {
            (1, ..) => "loses its only pod".to_owned(),
            (_, _, OutageRule::Majority(members)) => {
                format!("loses its quorum ({left} of {members} left)")
            }
            (all, 1, _) => format!("loses all {all} pods"),
            (_, needed, _) => format!("keeps {left} of the {needed} pods that it needs"),
        };
        if let OutageRule::Role { siblings, rto } = &self.rule
            && is_late(&outcome, *rto)
            && recovery(siblings, 1, outcome_of).is_none()
        {
            outcome = PodOutcome::Unknown("it survives only if another pod takes over the role; if one does, set the annotation `quorate.dev/failover` on the workload".to_owned());
        }
        Some(Outage { what, outcome })
    }

    fn possible_data_loss(&self, outcome_of: OutcomeOf<'_, '_>) -> Option<Outage> {
        (self.storage == Storage::InPods && self.pods_left(outcome_of) < self.pods.len()).then(|| Outage {
            what: "may lose its data".to_owned(),
            outcome: PodOutcome::Unknown("it has no persistent volume; if its pods replicate the data, set the annotation `quorate.dev/needs`".to_owned()),
        })
    }

    /// Returns an outage with an unknown outcome if the subject may have lost a majority or a shard for too long.
    fn uncertainty(&self, outcome_of: OutcomeOf<'_, '_>) -> Option<Outage> {
        let (outcome, members, rto, why) = match &self.rule {
            OutageRule::MaybeMajority { members, rto } => (
                recovery(
                    &self.pods,
                    quorum(*members).min(self.pods.len()),
                    outcome_of,
                )?,
                *members,
                rto,
                "it may need a majority; set the annotation `quorate.dev/needs` to `majority` or to a number",
            ),
            OutageRule::MaybeShard { shards, rto } => {
                let locations = shards.locations.iter();
                let locations =
                    Vec::from_iter(locations.map(|it| recovery(it, it.len(), outcome_of)));
                (
                    PodOutcome::of_group(locations.iter().map(Option::as_ref), shards.needed)?,
                    shards.members,
                    rto,
                    "the lost pods may have too many replicas of one shard; if they cannot, set the annotation `quorate.dev/needs` to a number",
                )
            }
            _ => return None,
        };
        let is_back = matches!(outcome, PodOutcome::Recovers(time) if time <= *rto);
        (!is_back).then(|| Outage {
            what: format!("keeps {} of {members} pods", self.pods_left(outcome_of)),
            outcome: PodOutcome::Unknown(why.to_owned()),
        })
    }
}

impl Leader {
    fn outage(&self, outcome_of: OutcomeOf<'_, '_>, not_ready_after: Span) -> Option<Outage> {
        let lost = self.candidates.iter().find_map(|it| outcome_of(*it))?;
        let mut what = match self.candidates.len() {
            1 => "loses its leader",
            _ => "may lose its leader",
        };
        let promoted = not_ready_after + self.failover;
        let outcome = match (lost, self.operator.as_deref()) {
            (PodOutcome::Never(CauseKind::ControlPlane, _), _) => lost.clone(),
            // Services send requests to the old leader until its node is NotReady.
            (_, None) => PodOutcome::Recovers(self.failover.max(not_ready_after)),
            (_, Some([])) => PodOutcome::Likely(
                promoted,
                "a failover needs its operator, which has no ready pod in the dump".to_owned(),
            ),
            (_, Some(operator)) => match recovery(operator, 1, outcome_of) {
                None => PodOutcome::Recovers(promoted),
                Some(outcome) => {
                    what = "loses its leader together with its operator";
                    outcome.map_time(|back| back.max(not_ready_after) + self.failover)
                }
            },
        };
        Some(Outage {
            what: what.to_owned(),
            outcome,
        })
    }
}
