//! Observes the simulated world once a second, and records the obstacles that kept the cluster from serving.
//!
//! This module only reads the world, and the timeline entries that it adds are not part of the trace.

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

/// The DNS TTL that the time limits of runs already allow for. Longer TTLs extend these limits.
const NORMAL_TTL: Span = Span::from_secs(60);

/// How much longer than `NORMAL_TTL` resolvers cache the DNS records at these providers.
pub(crate) fn longer_caching(cluster: &Cluster, providers: &[&str]) -> Span {
    let records = cluster.dns.iter();
    let lost = records.filter(|dns| providers.contains(&&*dns.provider));
    lost.map(|dns| dns.ttl.0).fold(NORMAL_TTL, Span::max) - NORMAL_TTL
}

/// The observations of a run so far.
#[derive(Debug, Default)]
pub(super) struct ClusterWatch {
    /// Each period in which one obstacle existed, in order of start time.
    pub(super) episodes: Vec<ObstacleEpisode>,
    pub(super) notes: Vec<TimelineNote>,
    /// The first loss of machines or DNS records, if one happened in the first phase.
    pub(super) aftermath: Option<LossAftermath>,
    /// The indices of the episodes (periods with one obstacle) that have not ended.
    ongoing: BTreeMap<ObstacleKind, usize>,
    workloads: Vec<PodWatch>,
    lost_machines: BTreeSet<EndpointId>,
    /// The cached obstacles for client requests, and the number of timeline notes when they were computed. A new note
    /// invalidates the cache.
    request_obstacles: (Vec<Obstacle>, usize),
    /// The number of network endpoints (machines) at the start of the run, and the machines that were lost first.
    first_loss: (usize, BTreeSet<EndpointId>),
    has_ended_a_phase: bool,
}

impl ClusterWatch {
    pub(super) fn of(world: &SimWorld, manifest: &Manifest) -> Self {
        let specs = &manifest.spec.workloads;
        let mut watch = Self {
            workloads: (0..specs.len())
                .filter_map(|at| PodWatch::of(world, specs, at))
                .collect(),
            first_loss: (world.endpoint_count(), BTreeSet::new()),
            ..Self::default()
        };
        // Anything that is down before the first phase gets an episode of zero length.
        watch.observe(world, world.now());
        watch.ongoing.clear();
        watch
    }

    /// Observes the world. New obstacles count as having started at `since`, the time of the previous observation.
    pub(super) fn observe(&mut self, world: &SimWorld, since: Time) {
        let (now, lost) = (world.now(), world.lost_machines());
        let has_loss_changed = lost != self.lost_machines;
        // Do not use the cache during a partition, because relays can end a partition without a timeline entry.
        if has_loss_changed
            || self.is_partitioned()
            || self.request_obstacles.1 != world.notes().len()
        {
            self.request_obstacles = (world.obstacles_of_requests(&lost), world.notes().len());
        }
        let mut found = Vec::from_iter(world.leader_obstacle(&lost));
        found.extend(world.drain_obstacles());
        for workload in &mut self.workloads {
            let lines = workload.observe(world, &lost, has_loss_changed).into_iter();
            self.notes.extend(lines.map(|text| TimelineNote {
                at: now,
                track: TimelineTrack::Kube,
                text,
                event: None,
            }));
            workload.find_obstacles(world);
        }
        self.lost_machines = lost;
        self.record(&found, since, now);
        if !self.has_ended_a_phase {
            self.follow_first_loss(world);
        }
    }

    /// Starts, extends and ends episodes. Only the first obstacle of each kind counts.
    fn record(&mut self, cluster_obstacles: &[Obstacle], since: Time, now: Time) {
        for at in self.ongoing.values() {
            self.episodes[*at].is_over = true;
        }
        let pod_obstacles = self.workloads.iter().flat_map(PodWatch::obstacles);
        for obstacle in self
            .request_obstacles
            .0
            .iter()
            .chain(cluster_obstacles)
            .chain(pod_obstacles)
        {
            let Some(episode) =
                (self.ongoing.get(&obstacle.kind)).map(|at| &mut self.episodes[*at])
            else {
                self.ongoing
                    .insert(obstacle.kind.clone(), self.episodes.len());
                self.episodes.push(ObstacleEpisode {
                    obstacle: obstacle.clone(),
                    from: since,
                    to: now,
                    is_over: false,
                });
                continue;
            };
            // All ongoing episodes were marked as over above. The first obstacle of a kind clears that mark.
            if std::mem::take(&mut episode.is_over) {
                episode.to = now;
                if episode.obstacle != *obstacle {
                    episode.obstacle = obstacle.clone();
                }
            }
        }
        self.ongoing.retain(|_, at| !self.episodes[*at].is_over);
    }

    fn follow_first_loss(&mut self, world: &SimWorld) {
        let (endpoints, first_lost) = &mut self.first_loss;
        if let Some(aftermath) = &mut self.aftermath {
            aftermath.is_repaired |=
                world.endpoint_count() > *endpoints || !first_lost.is_subset(&self.lost_machines);
            return;
        }
        let providers = world.lost_dns_providers();
        if !self.lost_machines.is_empty() || !providers.is_empty() {
            first_lost.clone_from(&self.lost_machines);
            self.aftermath = Some(LossAftermath {
                machines: first_lost
                    .iter()
                    .map(|it| world.machine_label(*it).to_owned())
                    .collect(),
                dns_providers: providers.into_iter().map(str::to_owned).collect(),
                ..LossAftermath::default()
            });
        }
    }

    pub(super) fn end_phase(&mut self) {
        let open = std::mem::take(&mut self.ongoing);
        let is_first = !std::mem::replace(&mut self.has_ended_a_phase, true);
        if let Some(aftermath) = self.aftermath.as_mut().filter(|_| is_first) {
            for (kind, at) in open.into_iter().filter(|(kind, _)| kind.is_outage()) {
                if self.episodes[at].obstacle.is_persistent {
                    aftermath.persistent.insert(kind.clone());
                }
                aftermath.down.insert(kind);
            }
        }
    }

    /// The obstacles at the last observation, which was at `now`.
    pub(super) fn obstacles_at(&self, now: Time) -> Vec<&Obstacle> {
        let open = self
            .episodes
            .iter()
            .filter(|it| it.to == now && !it.is_over);
        open.map(|it| &it.obstacle).collect()
    }

    /// Whether no part of the cluster is down.
    pub(super) fn is_working(&self) -> bool {
        !self.ongoing.keys().any(ObstacleKind::is_outage) && !self.is_partitioned()
    }

    /// Whether calls between pods fail. Load balancers hide most such failures from clients by retrying.
    fn is_partitioned(&self) -> bool {
        !self.workloads.is_empty() && self.ongoing.contains_key(&ObstacleKind::Network)
    }

    /// Whether each workload with data has the pods that it needs.
    pub(super) fn are_data_available(&self) -> bool {
        !self.workloads.iter().any(PodWatch::is_data_unavailable)
    }
}
