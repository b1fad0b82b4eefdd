//! Describes an obstacle in a sentence, with the workloads that depend on the affected workload.

use super::FinishedRun;
use crate::outcome::RunCause;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::Span;
use quorate_world::obstacle::{Obstacle, ObstacleEpisode, ObstacleKind};
use std::collections::{BTreeSet, VecDeque};

impl FinishedRun<'_> {
    /// `used` is the workload whose clients were affected. The default is the first dependent workload with traffic.
    pub(super) fn sentence(&self, episode: &ObstacleEpisode, used: Option<&Workload>) -> RunCause {
        let Obstacle {
            kind,
            text,
            wait,
            path,
            is_persistent,
        } = &episode.obstacle;
        let length = episode.length();
        let text = match kind {
            ObstacleKind::Pods(name) => {
                let who = self
                    .dependency_chain(name, used)
                    .unwrap_or(format!("{name} is down:"));
                match (episode.is_over, is_persistent) {
                    (true, _) => format!("{who} {text}, and it works again after {length}"),
                    _ if length == Span::ZERO => {
                        format!("before any fault, {who} {text}, and {wait}")
                    }
                    (false, true) => format!("{who} {text}, and {wait}"),
                    (false, false) => format!("{who} {text}, and after {length} {wait}"),
                }
            }
            ObstacleKind::LostPods(name) => {
                let who = self
                    .dependency_chain(name, used)
                    .unwrap_or(format!("{name} is degraded:"));
                if episode.is_over {
                    format!("{who} {text}, after {length}")
                } else {
                    format!("{who} {text}")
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
    fn dependency_chain(&self, name: &str, used: Option<&Workload>) -> Option<String> {
        let all = &self.cluster.workloads;
        let with_users = all
            .iter()
            .filter(|it| used.is_none() && it.traffic.is_some());
        let mut chains: VecDeque<Vec<&Workload>> =
            with_users.chain(used).map(|it| vec![it]).collect();
        let mut seen = BTreeSet::new();
        while let Some(chain) = chains.pop_front() {
            let last = chain[chain.len() - 1];
            if last.name == name {
                let needed: Vec<&str> = chain[1..].iter().map(|it| it.name.as_str()).collect();
                let text = format!("{} needs {};", chain[0].name, needed.join(", which needs "));
                return (!needed.is_empty()).then_some(text);
            }
            let needed = all
                .iter()
                .filter(|other| last.needs().any(|need| other.satisfies(need)));
            let new = needed.filter(|other| seen.insert(&other.name));
            chains.extend(new.map(|other| [&chain[..], &[other]].concat()));
        }
        None
    }
}
