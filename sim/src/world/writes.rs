//! Writes to the Kubernetes API: through an API server to its etcd member, and back.
//!
//! Must not know who writes. Slow processors and disks delay a write here; without them it takes no
//! event of its own.

use super::{SimWorld, WorldEvent};
use crate::etcd::MemberId;
use crate::traffic::RequestId;
use quorate_engine::time::Span;

/// The processor time of an API server for a write, like the one for a read. kube-apiserver 1.34.3
/// needed 3.1 ms for each of 600 updates of a ConfigMap, on a busy machine. An ordinary processor needs
/// no event for it.
const API_WRITE: Span = Span::from_ms(2);

impl SimWorld {
    /// An API server handles a write.
    pub(super) fn write(&mut self, request: RequestId, endpoint: u16) {
        let extra = self.shared.extra_work(endpoint, API_WRITE);
        if extra == Span::ZERO {
            return self.propose_write(request, endpoint);
        }
        let passed_on = WorldEvent::WritePassedOn(request, endpoint);
        self.shared.after(extra, passed_on);
    }

    /// An API server passes a write to its etcd member.
    pub(super) fn propose_write(&mut self, request: RequestId, endpoint: u16) {
        let write = self.next_write;
        self.next_write += 1;
        let connected = self.shared.keeps_etcd(endpoint);
        let member = self.shared.member_at(endpoint).filter(|_| connected);
        let proposed = member.and_then(|member| {
            self.with_etcd(|etcd, env| etcd.propose(env, member, write).is_ok())
        });
        if proposed == Some(true) {
            self.writes.insert(write, request);
        } else {
            self.answer_write(request, false);
        }
    }

    /// A member has applied a write that was proposed there, or has given it up.
    pub(super) fn write_completed(&mut self, write: u64, member: MemberId, ok: bool) {
        let wait = match ok && !self.shared.machine_faults.is_empty() {
            true => self.shared.apply_write(self.shared.machine_of(member)),
            false => Span::ZERO,
        };
        let Some(request) = self.writes.remove(&write) else {
            return;
        };
        if wait == Span::ZERO {
            return self.answer_write(request, ok);
        }
        self.shared.after(wait, WorldEvent::WriteAnswered(request));
    }

    pub(super) fn answer_write(&mut self, request: RequestId, ok: bool) {
        self.with_traffic(|traffic, env| traffic.served(env, request, ok));
    }
}
