//! Looks at the simulated world once a second, and remembers what kept the cluster from its work.
//!
//! Must not influence the world: its lines of the timeline are no part of the trace.

mod pods;

use crate::outcome::LossAftermath;
use pods::PodWatch;
use quorate_manifest::manifest::{Cluster, Manifest};
use quorate_manifest::time::{Span, Time};
use quorate_world::ids::EndpointId;
use quorate_world::obstacle::{Obstacle, ObstacleEpisode, ObstacleKind};
use quorate_world::timeline::{TimelineNote, TimelineTrack};
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

/// The times of runs allow for a TTL of this length.
const USUAL_TTL: Span = Span::from_secs(60);

/// How much longer than usual resolvers keep answers for the names at these providers.
pub(crate) fn longer_caching(cluster: &Cluster, providers: &[&str]) -> Span {
    let names = cluster.dns.iter();
    let lost = names.filter(|dns| providers.contains(&&*dns.provider));
    lost.map(|dns| dns.ttl.0).fold(USUAL_TTL, Span::max) - USUAL_TTL
}

/// What a run has seen so far.
#[derive(Debug, Default)]
pub(super) struct ClusterWatch {
    pub(super) episodes: Vec<ObstacleEpisode>,
    pub(super) notes: Vec<TimelineNote>,
    pub(super) aftermath: Option<LossAftermath>,
    /// Indices of the episodes that are not over.
    open: BTreeMap<ObstacleKind, usize>,
    workloads: Vec<PodWatch>,
    lost: BTreeSet<EndpointId>,
    /// What is in the way of requests, and the length of the world's timeline when that was seen.
    of_requests: (Vec<Obstacle>, usize),
    /// The number of endpoints at the start, and the machines of the first loss.
    first_loss: (usize, BTreeSet<EndpointId>),
    has_ended_a_phase: bool,
}

impl ClusterWatch {
    pub(super) fn of(world: &SimWorld, manifest: &Manifest) -> Self {
        let all = &manifest.spec.workloads;
        let mut watch = Self {
            workloads: (0..all.len())
                .filter_map(|at| PodWatch::of(world, all, at))
                .collect(),
            first_loss: (world.endpoint_count(), BTreeSet::new()),
            ..Self::default()
        };
        // What is down before the first phase gets an episode without length.
        watch.look(world, world.now());
        watch.open.clear();
        watch
    }

    /// What is new counts as having begun at `since`, the time of the last look.
    pub(super) fn look(&mut self, world: &SimWorld, since: Time) {
        let (now, lost) = (world.now(), world.lost_machines());
        let is_other_loss = lost != self.lost;
        // Detours end it without a line in the timeline.
        if is_other_loss || self.is_parted() || self.of_requests.1 != world.notes().len() {
            self.of_requests = (world.obstacles_of_requests(&lost), world.notes().len());
        }
        let mut found = Vec::from_iter(world.leader_obstacle(&lost));
        found.extend(world.drain_obstacles());
        for workload in &mut self.workloads {
            let lines = workload.look(world, &lost, is_other_loss).into_iter();
            self.notes.extend(lines.map(|text| TimelineNote {
                at: now,
                track: TimelineTrack::Kube,
                text,
                event: None,
            }));
            workload.find_obstacles(world);
        }
        self.lost = lost;
        self.record(&found, since, now);
        if !self.has_ended_a_phase {
            self.follow_first_loss(world);
        }
    }

    /// Of obstacles of one kind the first counts.
    fn record(&mut self, of_cluster: &[Obstacle], since: Time, now: Time) {
        for at in self.open.values() {
            self.episodes[*at].is_over = true;
        }
        let of_pods = self.workloads.iter().flat_map(PodWatch::obstacles);
        for obstacle in self.of_requests.0.iter().chain(of_cluster).chain(of_pods) {
            let Some(episode) = (self.open.get(&obstacle.kind)).map(|at| &mut self.episodes[*at])
            else {
                self.open.insert(obstacle.kind.clone(), self.episodes.len());
                self.episodes.push(ObstacleEpisode {
                    obstacle: obstacle.clone(),
                    from: since,
                    to: now,
                    is_over: false,
                });
                continue;
            };
            if std::mem::take(&mut episode.is_over) {
                episode.to = now;
                if episode.obstacle != *obstacle {
                    episode.obstacle = obstacle.clone();
                }
            }
        }
        self.open.retain(|_, at| !self.episodes[*at].is_over);
    }

    fn follow_first_loss(&mut self, world: &SimWorld) {
        let (endpoints, first) = &mut self.first_loss;
        if let Some(aftermath) = &mut self.aftermath {
            aftermath.is_repaired |=
                world.endpoint_count() > *endpoints || !first.is_subset(&self.lost);
            return;
        }
        let names = world.lost_name_providers();
        if !self.lost.is_empty() || !names.is_empty() {
            first.clone_from(&self.lost);
            self.aftermath = Some(LossAftermath {
                machines: first
                    .iter()
                    .map(|it| world.machine_label(*it).to_owned())
                    .collect(),
                names: names.into_iter().map(str::to_owned).collect(),
                ..LossAftermath::default()
            });
        }
    }

    pub(super) fn end_phase(&mut self) {
        let open = std::mem::take(&mut self.open);
        let is_first = !std::mem::replace(&mut self.has_ended_a_phase, true);
        if let Some(aftermath) = self.aftermath.as_mut().filter(|_| is_first) {
            for (kind, at) in open.into_iter().filter(|(kind, _)| kind.is_outage()) {
                if self.episodes[at].obstacle.is_lasting {
                    aftermath.lasting.insert(kind.clone());
                }
                aftermath.down.insert(kind);
            }
        }
    }

    /// What was in the way at the last look, which was at `now`.
    pub(super) fn obstacles_at(&self, now: Time) -> Vec<&Obstacle> {
        let open = self
            .episodes
            .iter()
            .filter(|it| it.to == now && !it.is_over);
        open.map(|it| &it.obstacle).collect()
    }

    /// Whether no part of the cluster is down.
    pub(super) fn is_working(&self) -> bool {
        !self.open.keys().any(ObstacleKind::is_outage) && !self.is_parted()
    }

    /// Whether calls between pods fail. Load balancers hide most of that from clients, by their retries.
    fn is_parted(&self) -> bool {
        !self.workloads.is_empty() && self.open.contains_key(&ObstacleKind::Network)
    }

    /// Whether each workload with data has the pods that it needs.
    pub(super) fn are_data_available(&self) -> bool {
        !self.workloads.iter().any(PodWatch::lacks_pods_with_data)
    }
}
