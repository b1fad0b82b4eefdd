//! Measures the writes of a cluster of three members, of which one or all have a slow disk.

use super::uniform_env::UniformEnv;
use crate::etcd::cluster::{EtcdEnv as _, EtcdNote, SimEtcd};
use crate::etcd::database::DatabaseCommits;
use crate::etcd::member_id::{MemberId, MemberSet};
use crate::etcd::version::EtcdOptions;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;

/// The one-way delay between two members on one host.
const ONE_WAY: Span = Span::from_us(500);

/// The duration of a synced write on a normal disk.
const NORMAL_FSYNC: Span = Span::from_ms(1);

/// The parameters of a measurement.
#[derive(Debug, Clone, Copy)]
pub struct SlowDiskSetting {
    /// The version and its timers.
    pub options: EtcdOptions,
    /// The duration of a synced write on a slow disk.
    pub sync: Span,
    /// Whether all members have a slow disk, or only the leader.
    pub all_members: bool,
    /// The time between two writes.
    pub interval: Span,
}

/// The write latencies that clients observed, in milliseconds and sorted.
#[derive(Debug, Clone, Default)]
pub struct SlowDiskWrites {
    /// Writes that were sent to the leader.
    pub at_leader: Vec<f64>,
    /// Writes that were sent to another member.
    pub at_follower: Vec<f64>,
    /// The number of writes that timed out.
    pub failed: usize,
    /// The number of leaders elected while the disks were slow.
    pub elections: usize,
}

/// Sends `writes` writes to the leader, and then the same number to a follower.
#[must_use]
pub fn slow_disk_writes(setting: &SlowDiskSetting, seed: u64, writes: u64) -> SlowDiskWrites {
    let mut env = UniformEnv::new(ONE_WAY, NORMAL_FSYNC);
    let mut etcd = SimEtcd::new(setting.options, Seed(seed), 3);
    etcd.start_all(&mut env);
    env.run(&mut etcd, Time::ZERO + Span::from_secs(10));
    let leader = etcd.leader().expect("ten seconds elect");
    let mut others = MemberSet::first(3).without(leader);
    let follower = others.next().expect("there are three");
    let is_slow = |member: &MemberId| setting.all_members || *member == leader;
    for member in MemberSet::first(3).filter(is_slow) {
        env.set_disk(member, setting.sync);
    }
    env.notes.clear();
    // Add jitter, because clients on a busy host send their writes a little late.
    let mut jitter = Seed(seed).stream("writes", "lateness");
    let mut start_times = Vec::new();
    for write in 0..2 * writes {
        let target = if write < writes { leader } else { follower };
        start_times.push(env.now());
        etcd.propose(&mut env, target, write)
            .expect("every member runs");
        let next = env.now() + setting.interval + Span(jitter.below(setting.interval.0 / 20 + 1));
        env.run(&mut etcd, next);
    }
    let end = env.now() + setting.options.request_timeout();
    env.run(&mut etcd, end);

    let mut results = SlowDiskWrites::default();
    let mut databases = [DatabaseCommits::default(); 3];
    for (target, note) in &env.notes {
        match note {
            EtcdNote::Leads { .. } => results.elections += 1,
            EtcdNote::Completed { ok: false, .. } => results.failed += 1,
            EtcdNote::Completed { write, member, .. } => {
                let mut wait = Span::ZERO;
                for slow in MemberSet::first(3).filter(is_slow) {
                    let commit_wait = databases[slow.index()].apply(*target, setting.sync);
                    if slow == *member {
                        wait = commit_wait;
                    }
                }
                let took = (*target + wait).since(start_times[*write as usize]);
                let latencies = if *write < writes {
                    &mut results.at_leader
                } else {
                    &mut results.at_follower
                };
                latencies.push(took.0 as f64 / 1e6);
            }
            _ => {}
        }
    }
    results.at_leader.sort_by(f64::total_cmp);
    results.at_follower.sort_by(f64::total_cmp);
    results
}
