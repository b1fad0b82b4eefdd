//! Measures how long a cluster has no leader after its leader died.

use super::uniform_env::UniformEnv;
use super::{mean, quantile};
use crate::etcd::cluster::{EtcdNote, SimEtcd};
use crate::etcd::version::EtcdOptions;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;

/// The parameters of a measurement.
#[derive(Debug, Clone, Copy)]
pub struct ElectionSetting {
    /// The number of voters.
    pub members: usize,
    /// The version and its timers.
    pub options: EtcdOptions,
    /// The one-way delay between two members.
    pub one_way: Span,
    /// The duration of a write to disk.
    pub fsync: Span,
}

/// The results of many leader failures. Times are in milliseconds since the failure.
#[derive(Debug, Clone, Default)]
pub struct LeaderLosses {
    /// Sorted times until the first survivor campaigns.
    pub detection: Vec<f64>,
    /// Sorted times until a leader is elected.
    pub leader: Vec<f64>,
    /// Sorted times until the new leader has committed an entry.
    pub leaderless: Vec<f64>,
    /// Like `leaderless`, but only for failures that needed a single election.
    pub leaderless_one_election: Vec<f64>,
    /// The number of failures in which a second survivor campaigned before the first one's vote request could reach it.
    pub near_ties: usize,
    /// The number of failures that needed more than one election.
    pub repeated_elections: usize,
}

impl LeaderLosses {
    /// The number of leader failures.
    #[must_use]
    pub fn trials(&self) -> usize {
        self.leader.len()
    }

    /// The share of failures that left the cluster without a leader for longer than `ms`.
    #[must_use]
    pub fn share_over(&self, ms: f64) -> f64 {
        let over = self.leader.iter().filter(|took| **took > ms).count();
        over as f64 / self.trials() as f64
    }

    /// The share of failures that needed more than one election.
    #[must_use]
    pub fn share_repeated(&self) -> f64 {
        self.repeated_elections as f64 / self.trials() as f64
    }

    /// The share of failures that are counted in `near_ties`.
    #[must_use]
    pub fn share_near_ties(&self) -> f64 {
        self.near_ties as f64 / self.trials() as f64
    }
}

/// The mean, median, 90th and 99th percentile, and maximum of a sample.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct SampleSummary {
    /// Arithmetic mean.
    pub mean: f64,
    /// Median.
    pub p50: f64,
    /// 90th percentile.
    pub p90: f64,
    /// 99th percentile.
    pub p99: f64,
    /// Maximum.
    pub max: f64,
}

impl SampleSummary {
    /// Summarises values that are sorted in ascending order.
    #[must_use]
    pub fn of(sorted: &[f64]) -> Self {
        Self {
            mean: mean(sorted),
            p50: quantile(sorted, 0.5),
            p90: quantile(sorted, 0.9),
            p99: quantile(sorted, 0.99),
            max: quantile(sorted, 1.0),
        }
    }
}

/// Starts a cluster, waits for a leader, kills it at a random time, and measures the next election. Repeats this
/// `trials` times, each time with its own seed derived from `seed`.
#[must_use]
pub fn leader_losses(setting: &ElectionSetting, seed: u64, trials: usize) -> LeaderLosses {
    let mut losses = LeaderLosses::default();
    for trial in 0..trials {
        run_trial(
            setting,
            Seed(seed).stream_of(trial as u64, "trial").bits(),
            &mut losses,
        );
    }
    let all = [
        &mut losses.detection,
        &mut losses.leader,
        &mut losses.leaderless,
        &mut losses.leaderless_one_election,
    ];
    for values in all {
        values.sort_by(f64::total_cmp);
    }
    losses
}

fn run_trial(setting: &ElectionSetting, seed: u64, losses: &mut LeaderLosses) {
    let mut env = UniformEnv::new(setting.one_way, setting.fsync);
    let mut etcd = SimEtcd::new(setting.options, Seed(seed), setting.members);
    etcd.start_all(&mut env);
    let limit = Time::ZERO + Span::from_secs(120);
    let committed = |note: &EtcdNote| matches!(note, EtcdNote::Committed { .. });
    env.run_until(&mut etcd, limit, committed)
        .expect("an undisturbed cluster elects");
    // Wait until every follower has received several heartbeats, plus a random part of a tick.
    let tick = setting.options.tick();
    let mut rng = Seed(seed).stream("leader", "death");
    let warm_up = setting.one_way.times(4) + tick.times(5) + Span(rng.below(tick.0));
    let crash_at = etcd_now(&env) + warm_up;
    env.run(&mut etcd, crash_at);
    let leader = etcd.leader().expect("an undisturbed leader stays");
    let old_term = etcd.status(leader).term;
    env.notes.clear();
    etcd.crash(&mut env, leader);
    let committed_by_new = |note: &EtcdNote| committed(note);
    let end = env.run_until(&mut etcd, crash_at + Span::from_secs(60), committed_by_new);
    let end = end.expect("a majority elects again");
    assert!(etcd.violations().is_empty(), "{:?}", etcd.violations());

    let ms = |at: Time| at.since(crash_at).0 as f64 / 1e6;
    let mut campaigns = env.notes.iter().filter_map(|(at, note)| match note {
        EtcdNote::Campaigns { member, .. } => Some((*at, *member)),
        _ => None,
    });
    let (detected_at, candidate) = campaigns.next().expect("a member campaigned");
    let arrival = detected_at + setting.one_way + setting.fsync;
    losses.near_ties +=
        usize::from(campaigns.any(|(at, other)| other != candidate && at < arrival));
    let (elected, term) = env
        .notes
        .iter()
        .find_map(|(at, note)| match note {
            EtcdNote::Leads { term, .. } => Some((*at, *term)),
            _ => None,
        })
        .expect("what is committed has a leader");
    losses.detection.push(ms(detected_at));
    losses.leader.push(ms(elected));
    losses.leaderless.push(ms(end));
    // Without pre-vote, every further election has a new term. A failed pre-vote does not raise the term, so look for a
    // member that repeats its pre-vote.
    let has_repeated_pre_vote = env.notes.iter().enumerate().any(|(i, (_, note))| {
        matches!(note, EtcdNote::Campaigns { pre: true, .. })
            && env.notes[..i].iter().any(|(_, earlier)| earlier == note)
    });
    if term - old_term > 1 || has_repeated_pre_vote {
        losses.repeated_elections += 1;
    } else {
        losses.leaderless_one_election.push(ms(end));
    }
}

fn etcd_now(env: &UniformEnv) -> Time {
    use crate::etcd::cluster::EtcdEnv as _;
    env.now()
}
