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

/// A synced write on a disk that is not slow.
const FAST: Span = Span::from_ms(1);

/// The parameters of a measurement.
#[derive(Debug, Clone, Copy)]
pub struct SlowDiskSetting {
    /// The version and its timers.
    pub options: EtcdOptions,
    /// The duration of a synced write on a slow disk.
    pub sync: Span,
    /// All members have such a disk; else only the leader.
    pub all: bool,
    /// The time between two writes.
    pub interval: Span,
}

/// What clients saw. Times are milliseconds, sorted.
#[derive(Debug, Clone, Default)]
pub struct SlowDiskWrites {
    /// Writes that were sent to the leader.
    pub at_leader: Vec<f64>,
    /// Writes that were sent to another member.
    pub at_follower: Vec<f64>,
    /// Writes that timed out.
    pub failed: usize,
    /// Leaders elected while the disks were slow.
    pub elections: usize,
}

/// Sends so many writes to the leader, and then as many to another member.
#[must_use]
pub fn slow_disk_writes(setting: &SlowDiskSetting, seed: u64, writes: u64) -> SlowDiskWrites {
    let mut flat = UniformEnv::new(ONE_WAY, FAST);
    let mut etcd = SimEtcd::new(setting.options, Seed(seed), 3);
    etcd.start_all(&mut flat);
    flat.run(&mut etcd, Time::ZERO + Span::from_secs(10));
    let leader = etcd.leader().expect("ten seconds elect");
    let mut others = MemberSet::first(3).without(leader);
    let follower = others.next().expect("there are three");
    let is_slow = |member: &MemberId| setting.all || *member == leader;
    for member in MemberSet::first(3).filter(is_slow) {
        flat.set_disk(member, setting.sync);
    }
    flat.notes.clear();
    // Clients on a busy host are a little late.
    let mut late = Seed(seed).stream("writes", "lateness");
    let mut begun = Vec::new();
    for write in 0..2 * writes {
        let at = if write < writes { leader } else { follower };
        begun.push(flat.now());
        etcd.propose(&mut flat, at, write)
            .expect("every member runs");
        let next = flat.now() + setting.interval + Span(late.below(setting.interval.0 / 20 + 1));
        flat.run(&mut etcd, next);
    }
    let end = flat.now() + setting.options.request_timeout();
    flat.run(&mut etcd, end);

    let mut found = SlowDiskWrites::default();
    let mut databases = [DatabaseCommits::default(); 3];
    for (at, note) in &flat.notes {
        match note {
            EtcdNote::Leads { .. } => found.elections += 1,
            EtcdNote::Completed { ok: false, .. } => found.failed += 1,
            EtcdNote::Completed { write, member, .. } => {
                let mut wait = Span::ZERO;
                for slow in MemberSet::first(3).filter(is_slow) {
                    let own = databases[slow.index()].apply(*at, setting.sync);
                    if slow == *member {
                        wait = own;
                    }
                }
                let took = (*at + wait).since(begun[*write as usize]);
                let list = if *write < writes {
                    &mut found.at_leader
                } else {
                    &mut found.at_follower
                };
                list.push(took.0 as f64 / 1e6);
            }
            _ => {}
        }
    }
    found.at_leader.sort_by(f64::total_cmp);
    found.at_follower.sort_by(f64::total_cmp);
    found
}
