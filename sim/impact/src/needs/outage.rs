//! When one need is met again, given what becomes of its pods.

use super::data::{Replicas, Storage};
use crate::evaluator::{CauseKind, Fate};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;

/// What becomes of a pod; `None` if it keeps running.
type FateOf<'c, 'f> = &'c dyn Fn(usize) -> Option<&'f Fate>;

#[derive(Default)]
pub(crate) struct Need {
    pub(crate) subject: String,
    pub(crate) line: usize,
    /// Those that serve now.
    pub(crate) pods: Vec<usize>,
    pub(crate) needed: usize,
    /// Its own recovery time objective.
    pub(crate) rto: Option<Span>,
    /// It counts only through what depends on it.
    pub(crate) is_hidden: bool,
    pub(super) rule: OutageRule,
    pub(super) leader: Option<Leader>,
    pub(super) storage: Storage,
    /// The ready pods of other workloads that may have the same data.
    pub(super) peers: Vec<usize>,
}

#[derive(Default)]
pub(super) enum OutageRule {
    /// Any pods will do.
    #[default]
    Count,
    /// They are a majority of these: `3 RabbitMQ members`.
    Majority(String),
    /// It may need a majority of its members within the objective.
    MaybeMajority { members: usize, rto: Span },
    /// It may need a shard whose replicas are all lost, within the objective.
    MaybeShard { shards: Replicas, rto: Span },
    /// It selects pods by a label that one of their siblings may get.
    Role { siblings: Vec<usize>, rto: Span },
    /// It is not met, whatever is lost.
    Unmet(Outage),
}

pub(super) struct Leader {
    /// The leader, or all pods if no label tells.
    pub(super) candidates: Vec<usize>,
    pub(super) failover: Span,
    /// The ready pods of the operator that promotes another pod, if that takes one.
    pub(super) operator: Option<Vec<usize>>,
}

#[derive(Clone)]
pub(crate) struct Outage {
    /// Continues a sentence that begins with the subject.
    pub(crate) what: String,
    pub(crate) fate: Fate,
}

fn recovery(pods: &[usize], needed: usize, fate_of: FateOf<'_, '_>) -> Option<Fate> {
    Fate::of_group(pods.iter().map(|pod| fate_of(*pod)), needed)
}

fn is_late(fate: &Fate, rto: Span) -> bool {
    fate.time().is_none_or(|it| it > rto)
}

impl Need {
    pub(super) fn unmet(subject: String, line: usize, what: String, fate: Fate) -> Self {
        Self {
            subject,
            line,
            needed: 1,
            rule: OutageRule::Unmet(Outage { what, fate }),
            ..Self::default()
        }
    }

    pub(super) fn invalid(subject: String, line: usize, mistake: String) -> Self {
        Self::unmet(
            subject,
            line,
            "has an invalid requirement".to_owned(),
            Fate::Unknown(mistake),
        )
    }

    /// `noticed` is the time until the lost nodes are NotReady.
    pub(crate) fn outage(&self, fate_of: FateOf<'_, '_>, noticed: Span) -> Option<Outage> {
        if let OutageRule::Unmet(outage) = &self.rule {
            return Some(outage.clone());
        }
        let mut outage = self
            .data_loss(fate_of)
            .or_else(|| self.downtime(fate_of, noticed))?;
        if matches!(outage.fate, Fate::Never(kind, _) if kind != CauseKind::ControlPlane)
            && self.peers.iter().any(|it| fate_of(*it).is_none())
        {
            outage.fate = Fate::Unknown("similar workloads keep running, but they may have other data; if they have the same, give all of them one value of the annotation `quorate.dev/group`".to_owned());
        }
        Some(outage)
    }

    fn data_loss(&self, fate_of: FateOf<'_, '_>) -> Option<Outage> {
        (self.storage != Storage::Lasting && self.left(fate_of) == 0).then(|| Outage {
            what: "loses its data".to_owned(),
            fate: Fate::Never(
                CauseKind::DataLost,
                "it has no persistent volume".to_owned(),
            ),
        })
    }

    fn downtime(&self, fate_of: FateOf<'_, '_>, noticed: Span) -> Option<Outage> {
        let failover = self
            .leader
            .as_ref()
            .and_then(|it| it.outage(fate_of, noticed));
        let doubt = self.data_doubt(fate_of).or_else(|| self.doubt(fate_of));
        let all = [doubt, failover, self.shortage(fate_of)];
        // A recovery that is certainly too late is worse than any doubt.
        let is_certain = |it: &Outage| match self.rule {
            OutageRule::MaybeMajority { rto, .. } | OutageRule::MaybeShard { rto, .. } => {
                matches!(it.fate, Fate::Back(time) if time > rto)
            }
            _ => false,
        };
        all.into_iter().flatten().reduce(|one, other| {
            if is_certain(&other) {
                return other;
            }
            let what = if other.fate >= one.fate {
                other.what
            } else {
                one.what
            };
            Outage {
                what,
                fate: one.fate.and(other.fate),
            }
        })
    }

    fn left(&self, fate_of: FateOf<'_, '_>) -> usize {
        self.pods
            .iter()
            .filter(|it| fate_of(**it).is_none())
            .count()
    }

    fn shortage(&self, fate_of: FateOf<'_, '_>) -> Option<Outage> {
        let mut fate = recovery(&self.pods, self.needed, fate_of)?;
        let left = self.left(fate_of);
        let what = match (self.pods.len(), self.needed, &self.rule) {
            (1, ..) => "loses its only pod".to_owned(),
            (_, _, OutageRule::Majority(members)) => {
                format!("loses its quorum ({left} of {members} left)")
            }
            (all, 1, _) => format!("loses all {all} pods"),
            (_, needed, _) => format!("keeps {left} of the {needed} pods that it needs"),
        };
        if let OutageRule::Role { siblings, rto } = &self.rule
            && is_late(&fate, *rto)
            && recovery(siblings, 1, fate_of).is_none()
        {
            fate = Fate::Unknown("it survives only if another pod takes over the role; if one does, set the annotation `quorate.dev/failover` on the workload".to_owned());
        }
        Some(Outage { what, fate })
    }

    fn data_doubt(&self, fate_of: FateOf<'_, '_>) -> Option<Outage> {
        (self.storage == Storage::InPods && self.left(fate_of) < self.pods.len()).then(|| Outage {
            what: "may lose its data".to_owned(),
            fate: Fate::Unknown("it has no persistent volume; if its pods replicate the data, set the annotation `quorate.dev/needs`".to_owned()),
        })
    }

    fn doubt(&self, fate_of: FateOf<'_, '_>) -> Option<Outage> {
        let (fate, members, rto, why) = match &self.rule {
            OutageRule::MaybeMajority { members, rto } => (
                recovery(&self.pods, quorum(*members).min(self.pods.len()), fate_of)?,
                *members,
                rto,
                "it may need a majority; set the annotation `quorate.dev/needs` to `majority` or to a number",
            ),
            OutageRule::MaybeShard { shards, rto } => {
                let places = shards.places.iter();
                let places = Vec::from_iter(places.map(|it| recovery(it, it.len(), fate_of)));
                (
                    Fate::of_group(places.iter().map(Option::as_ref), shards.needed)?,
                    shards.members,
                    rto,
                    "the lost pods may have too many replicas of one shard; if they cannot, set the annotation `quorate.dev/needs` to a number",
                )
            }
            _ => return None,
        };
        let is_back = matches!(fate, Fate::Back(time) if time <= *rto);
        (!is_back).then(|| Outage {
            what: format!("keeps {} of {members} pods", self.left(fate_of)),
            fate: Fate::Unknown(why.to_owned()),
        })
    }
}

impl Leader {
    fn outage(&self, fate_of: FateOf<'_, '_>, noticed: Span) -> Option<Outage> {
        let lost = self.candidates.iter().find_map(|it| fate_of(*it))?;
        let mut what = match self.candidates.len() {
            1 => "loses its leader",
            _ => "may lose its leader",
        };
        let promoted = noticed + self.failover;
        let fate = match (lost, self.operator.as_deref()) {
            (Fate::Never(CauseKind::ControlPlane, _), _) => lost.clone(),
            // Services send requests to the old leader until its node is NotReady.
            (_, None) => Fate::Back(self.failover.max(noticed)),
            (_, Some([])) => Fate::Likely(
                promoted,
                "a failover needs its operator, which has no ready pod in the dump".to_owned(),
            ),
            (_, Some(operator)) => match recovery(operator, 1, fate_of) {
                None => Fate::Back(promoted),
                Some(fate) => {
                    what = "loses its leader together with its operator";
                    fate.map_time(|back| back.max(noticed) + self.failover)
                }
            },
        };
        Some(Outage {
            what: what.to_owned(),
            fate,
        })
    }
}
