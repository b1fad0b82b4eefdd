//! The simplest environment for etcd: all delays between members are equal, all disks are equally
//! fast unless one is made slow, and paths can be cut in either direction.

use crate::etcd::cluster::{EtcdEnv, EtcdEvent, EtcdNote, SimEtcd};
use crate::etcd::member_id::{MemberId, MemberSet};
use crate::kernel::SimQueue;
use quorate_manifest::time::{Span, Time};

/// An environment with uniform delays that records all notes.
pub struct UniformEnv {
    queue: SimQueue<EtcdEvent>,
    one_way: Span,
    fsync: Span,
    slow_disks: Vec<(MemberId, Span)>,
    /// For each sender, the members that it cannot reach.
    cuts: Vec<MemberSet>,
    /// The notes with their times.
    pub notes: Vec<(Time, EtcdNote)>,
}

impl UniformEnv {
    /// Creates an environment where every message takes `one_way` and every disk write takes `fsync`.
    #[must_use]
    pub fn new(one_way: Span, fsync: Span) -> Self {
        Self {
            queue: SimQueue::default(),
            one_way,
            fsync,
            slow_disks: Vec::new(),
            cuts: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Makes all further disk writes of `member` take `fsync`.
    pub fn set_disk(&mut self, member: MemberId, fsync: Span) {
        self.slow_disks.retain(|(id, _)| *id != member);
        self.slow_disks.push((member, fsync));
    }

    /// Cuts the path from `from` to `to`; the reverse path stays open.
    pub fn cut(&mut self, from: MemberId, to: MemberId) {
        if self.cuts.len() <= from.index() {
            self.cuts.resize(from.index() + 1, MemberSet::NONE);
        }
        self.cuts[from.index()] = self.cuts[from.index()].with(to);
    }

    /// Cuts `member` off from all of `others`, in both directions.
    pub fn isolate(&mut self, member: MemberId, others: MemberSet) {
        for other in others.without(member) {
            self.cut(member, other);
            self.cut(other, member);
        }
    }

    /// Opens all paths again.
    pub fn heal(&mut self) {
        self.cuts.clear();
    }

    /// Returns the next event up to `until`. If there is none, advances the clock to `until`.
    pub fn next(&mut self, until: Time) -> Option<EtcdEvent> {
        self.queue.pop_until(until)
    }

    /// Runs the cluster until `until`.
    pub fn run(&mut self, etcd: &mut SimEtcd, until: Time) {
        while let Some(event) = self.queue.pop_until(until) {
            etcd.handle(self, &event);
        }
    }

    /// Runs the cluster until it reports a note that satisfies `predicate`, or until `until`.
    pub fn run_until(
        &mut self,
        etcd: &mut SimEtcd,
        until: Time,
        predicate: impl Fn(&EtcdNote) -> bool,
    ) -> Option<Time> {
        let mut seen = self.notes.len();
        loop {
            if let Some((at, _)) = self.notes[seen..].iter().find(|(_, note)| predicate(note)) {
                return Some(*at);
            }
            seen = self.notes.len();
            let event = self.queue.pop_until(until)?;
            etcd.handle(self, &event);
        }
    }
}

impl EtcdEnv for UniformEnv {
    fn now(&self) -> Time {
        self.queue.now()
    }

    fn after(&mut self, delay: Span, event: EtcdEvent) {
        self.queue.after(delay, event);
    }

    fn message_delay(&mut self, from: MemberId, to: MemberId) -> Option<Span> {
        let cut = self
            .cuts
            .get(from.index())
            .is_some_and(|row| row.contains(to));
        (!cut).then_some(self.one_way)
    }

    fn fsync_delay(&mut self, member: MemberId) -> Span {
        let mut slow = self.slow_disks.iter();
        let slow_disk = slow.find(|(id, _)| *id == member);
        slow_disk.map_or(self.fsync, |(_, fsync)| *fsync)
    }

    fn note(&mut self, note: EtcdNote) {
        self.notes.push((self.queue.now(), note));
    }
}
