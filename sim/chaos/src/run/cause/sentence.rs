//! An obstacle in words, with the workloads that need the one which it hits.

use super::PlayedRun;
use crate::outcome::RunCause;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::Span;
use quorate_world::obstacle::{Obstacle, ObstacleEpisode, ObstacleKind};
use std::collections::{BTreeSet, VecDeque};

impl PlayedRun<'_> {
    /// `used`: the workload whose clients have noticed it; by default the first with traffic that needs it.
    pub(super) fn sentence(&self, episode: &ObstacleEpisode, used: Option<&Workload>) -> RunCause {
        let Obstacle {
            kind,
            text,
            wait,
            place,
            is_lasting,
        } = &episode.obstacle;
        let length = episode.length();
        let text = match kind {
            ObstacleKind::Pods(name) => {
                let who = self
                    .way_to(name, used)
                    .unwrap_or(format!("{name} is down:"));
                match (episode.is_over, is_lasting) {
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
                    .way_to(name, used)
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
            place: Some(place.to_string()),
        }
    }

    /// `web needs backend, which needs redis;`. None if no other workload with users needs it.
    fn way_to(&self, name: &str, used: Option<&Workload>) -> Option<String> {
        let all = &self.cluster.workloads;
        let with_users = all
            .iter()
            .filter(|it| used.is_none() && it.traffic.is_some());
        let mut ways: VecDeque<Vec<&Workload>> =
            with_users.chain(used).map(|it| vec![it]).collect();
        let mut seen = BTreeSet::new();
        while let Some(way) = ways.pop_front() {
            let last = way[way.len() - 1];
            if last.name == name {
                let needed: Vec<&str> = way[1..].iter().map(|it| it.name.as_str()).collect();
                let text = format!("{} needs {};", way[0].name, needed.join(", which needs "));
                return (!needed.is_empty()).then_some(text);
            }
            let needed = all
                .iter()
                .filter(|other| last.needs().any(|need| other.is(need)));
            let new = needed.filter(|other| seen.insert(&other.name));
            ways.extend(new.map(|other| [&way[..], &[other]].concat()));
        }
        None
    }
}
