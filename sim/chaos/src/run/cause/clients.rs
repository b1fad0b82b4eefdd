//! Why client requests failed: the obstacles on their path.

use super::{FinishedRun, likeliest};
use crate::outcome::RunCause;
use crate::scenario::Clients;
use quorate_manifest::manifest::{LbKind, Workload, WorkloadNeed};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Time;
use quorate_world::obstacle::{ObstacleEpisode, ObstacleKind};

impl FinishedRun<'_> {
    /// The cause for the selected population (group of clients) with the most failed requests in this interval.
    pub(super) fn cause_for_clients(
        &self,
        is_selected: impl Fn(&str) -> bool,
        episodes: &[&ObstacleEpisode],
        (from, to): (Time, Time),
    ) -> Option<RunCause> {
        let populations = self.scenario.clients.iter().zip(&self.evidence.clients);
        let failed = populations.filter(|(it, _)| is_selected(&it.name)).map(
            |(clients, client_evidence)| {
                let all = client_evidence.requests.failures.iter();
                (
                    clients,
                    all.filter(|it| (from..=to).contains(&it.end))
                        .collect::<Vec<_>>(),
                )
            },
        );
        let (clients, failed) = failed.max_by_key(|(_, failed)| failed.len())?;
        let last_failure = failed.last()?;
        let coincides = |episode: &ObstacleEpisode| {
            failed
                .iter()
                .any(|it| it.start <= episode.to && it.end >= episode.from)
        };
        let episodes = episodes.iter().copied();
        let relevant = episodes.filter(|it| self.affects_clients(clients, it) && coincides(it));
        if let Some(episode) = likeliest(relevant) {
            return Some(self.sentence(episode, self.workload_of(clients)));
        }
        let mut faults = self.evidence.injected.iter().rev();
        let fault = faults.find(|fault| fault.from <= last_failure.end);
        let timing = fault.map_or(String::new(), |fault| {
            let start = if faults.any(|it| it.from == fault.from) {
                "the faults began".to_owned()
            } else {
                format!("\"{}\"", fault.label)
            };
            format!(
                ", the last one {} after {start}",
                last_failure.end.since(fault.from)
            )
        });
        let (requests, error) = (
            count_text(failed.len(), "request"),
            last_failure.cause.name(),
        );
        Some(RunCause {
            text: format!("{requests} of {} failed ({error}){timing}", clients.name),
            path: None,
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
            let mut listeners = balancer
                .listeners
                .iter()
                .filter(|role| role.kind == LbKind::Api);
            listeners.any(|role| clients.through == format!("{}/{}", balancer.name, role.name))
        })
    }

    fn affects_clients(&self, clients: &Clients, episode: &ObstacleEpisode) -> bool {
        let (workloads, workload) = (&self.cluster.workloads, self.workload_of(clients));
        let needs_api = |it: &Workload| {
            it.needs()
                .any(|need| !matches!(need, WorkloadNeed::Workload(_)))
        };
        match &episode.obstacle.kind {
            ObstacleKind::Entry(listener) | ObstacleKind::LostAddress(listener) => {
                *listener == clients.through
            }
            // A lasting loss of the quorum affects all clients, because no lost pod is then detected or replaced.
            ObstacleKind::Leader => {
                episode.obstacle.is_persistent
                    || self.uses_api(clients)
                    || workload.is_some_and(|it| it.reaches(workloads, needs_api))
            }
            ObstacleKind::Pods(name) | ObstacleKind::LostPods(name) => {
                workload.is_some_and(|it| it.reaches(workloads, |one| one.name == *name))
            }
            ObstacleKind::Network => workload.is_some(),
            ObstacleKind::Drain(_) => false,
        }
    }
}
