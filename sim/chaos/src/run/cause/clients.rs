//! Why requests of clients failed: the obstacles on their way.

use super::{PlayedRun, likeliest};
use crate::outcome::RunCause;
use crate::scenario::Clients;
use quorate_manifest::manifest::{LbKind, Workload, WorkloadNeed};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Time;
use quorate_world::obstacle::{ObstacleEpisode, ObstacleKind};

impl PlayedRun<'_> {
    /// The cause for that one of the meant populations which lost the most requests in this time.
    pub(super) fn cause_for_clients(
        &self,
        is_meant: impl Fn(&str) -> bool,
        episodes: &[&ObstacleEpisode],
        (from, to): (Time, Time),
    ) -> Option<RunCause> {
        let populations = self.scenario.clients.iter().zip(&self.evidence.clients);
        let failed = populations
            .filter(|(it, _)| is_meant(&it.name))
            .map(|(clients, seen)| {
                let all = seen.requests.failures.iter();
                (
                    clients,
                    all.filter(|it| (from..=to).contains(&it.end))
                        .collect::<Vec<_>>(),
                )
            });
        let (clients, failed) = failed.max_by_key(|(_, failed)| failed.len())?;
        let last = failed.last()?;
        let coincides = |episode: &ObstacleEpisode| {
            failed
                .iter()
                .any(|it| it.start <= episode.to && it.end >= episode.from)
        };
        let episodes = episodes.iter().copied();
        let on_the_way = episodes.filter(|it| self.is_in_the_way(clients, it) && coincides(it));
        if let Some(episode) = likeliest(on_the_way) {
            return Some(self.sentence(episode, self.workload_of(clients)));
        }
        let mut faults = self.evidence.injected.iter().rev();
        let fault = faults.find(|fault| fault.from <= last.end);
        let after = fault.map_or(String::new(), |fault| {
            let start = if faults.any(|it| it.from == fault.from) {
                "the faults began".to_owned()
            } else {
                format!("\"{}\"", fault.label)
            };
            format!(
                ", the last one {} after {start}",
                last.end.since(fault.from)
            )
        });
        let (requests, how) = (count_text(failed.len(), "request"), last.cause.name());
        Some(RunCause {
            text: format!("{requests} of {} failed ({how}){after}", clients.name),
            place: None,
        })
    }

    fn workload_of(&self, clients: &Clients) -> Option<&Workload> {
        let mut all = self.cluster.workloads.iter();
        all.rfind(|workload| match &clients.workload {
            Some(name) => workload.name == *name,
            None => workload
                .traffic
                .iter()
                .any(|it| it.through == clients.through),
        })
    }

    fn uses_api(&self, clients: &Clients) -> bool {
        self.cluster.load_balancers.iter().any(|balancer| {
            let mut roles = balancer
                .roles
                .iter()
                .filter(|role| role.kind == LbKind::Api);
            roles.any(|role| clients.through == format!("{}/{}", balancer.name, role.name))
        })
    }

    fn is_in_the_way(&self, clients: &Clients, episode: &ObstacleEpisode) -> bool {
        let (all, workload) = (&self.cluster.workloads, self.workload_of(clients));
        let reads = |it: &Workload| {
            it.needs()
                .any(|need| !matches!(need, WorkloadNeed::Workload(_)))
        };
        match &episode.obstacle.kind {
            ObstacleKind::Entry(role) | ObstacleKind::LostAddress(role) => *role == clients.through,
            // Without a quorum no lost pod is noticed or replaced.
            ObstacleKind::Leader => {
                episode.obstacle.is_lasting
                    || self.uses_api(clients)
                    || workload.is_some_and(|it| it.reaches(all, reads))
            }
            ObstacleKind::Pods(name) | ObstacleKind::LostPods(name) => {
                workload.is_some_and(|it| it.reaches(all, |one| one.name == *name))
            }
            ObstacleKind::Network => workload.is_some(),
            ObstacleKind::Drain(_) => false,
        }
    }
}
