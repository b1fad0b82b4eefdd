//! Describes an obstacle in a sentence, with the workloads that depend on the affected workload.

use super::FinishedRun;
use crate::outcome::RunCause;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::Span;
use quorate_world::obstacle::{Obstacle, ObstacleEpisode, ObstacleKind};
use std::collections::{BTreeSet, VecDeque};

impl FinishedRun<'_> {
    /// Describes an episode. `frontend` is the workload whose clients were affected. If it is `None`, the nearest
    /// dependent workload with traffic is used.
    pub(super) fn sentence(
        &self,
        episode: &ObstacleEpisode,
        frontend: Option<&Workload>,
    ) -> RunCause {
        let Obstacle {
            kind,
            text,
            waiting_for,
            path,
            is_persistent,
        } = &episode.obstacle;
        let length = episode.length();
        let text = match kind {
            ObstacleKind::Pods(name) => {
                let prefix = self
                    .dependency_chain(name, frontend)
                    .unwrap_or(format!("{name} is down:"));
                match (episode.is_over, is_persistent) {
                    (true, _) => format!("{prefix} {text}, and it works again after {length}"),
                    _ if length == Span::ZERO => {
                        format!("before any fault, {prefix} {text}, and {waiting_for}")
                    }
                    (false, true) => format!("{prefix} {text}, and {waiting_for}"),
                    (false, false) => format!("{prefix} {text}, and after {length} {waiting_for}"),
                }
            }
            ObstacleKind::LostPods(name) => {
                let prefix = self
                    .dependency_chain(name, frontend)
                    .unwrap_or(format!("{name} is degraded:"));
                if episode.is_over {
                    format!("{prefix} {text}, after {length}")
                } else {
                    format!("{prefix} {text}")
                }
            }
            ObstacleKind::Entry(_) | ObstacleKind::Leader if episode.is_over => {
                format!("for {length}, {text}")
            }
            _ => text.clone(),
        };
        RunCause {
            text,
            path: Some(path.to_string()),
        }
    }

    /// Returns `web needs backend, which needs redis;`, or `None` if no other workload with users depends on `name`.
    fn dependency_chain(&self, name: &str, frontend: Option<&Workload>) -> Option<String> {
        let workloads = &self.cluster.workloads;
        let with_users = workloads
            .iter()
            .filter(|it| frontend.is_none() && it.traffic.is_some());
        let mut chains: VecDeque<Vec<&Workload>> =
            with_users.chain(frontend).map(|it| vec![it]).collect();
        let mut seen = BTreeSet::new();
        while let Some(chain) = chains.pop_front() {
            let last = chain[chain.len() - 1];
            if last.name == name {
                let needed: Vec<&str> = chain[1..].iter().map(|it| it.name.as_str()).collect();
                let text = format!("{} needs {};", chain[0].name, needed.join(", which needs "));
                return (!needed.is_empty()).then_some(text);
            }
            let needed = workloads
                .iter()
                .filter(|other| last.needs().any(|need| other.satisfies(need)));
            let new = needed.filter(|other| seen.insert(&other.name));
            chains.extend(new.map(|other| [&chain[..], &[other]].concat()));
        }
        None
    }
}
