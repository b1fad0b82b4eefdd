//! Writes to the Kubernetes API: through an API server to its etcd member, and back.
//!
//! Must not know who writes. Slow processors and disks delay a write here; without them it takes no
//! event of its own.

use super::env::WorldEtcdEnv;
use super::events::WorldEvent;
use super::shared::SharedState;
use crate::etcd::{MemberId, SimEtcd};
use crate::ids::EndpointId;
use crate::traffic::RequestId;
use quorate_manifest::time::Span;
use std::collections::VecDeque;

/// The processor time of an API server for a write, like the one for a read. kube-apiserver 1.34.3
/// needed 3.1 ms for each of 600 updates of a ConfigMap, on a busy machine. An ordinary processor needs
/// no event for it.
const API_WRITE: Span = Span::from_ms(2);

/// The writes under way in etcd, with the requests that wait for them.
#[derive(Debug, Clone, Default)]
pub(super) struct ApiWrites {
    /// In the order of their numbers.
    open: VecDeque<(u64, RequestId)>,
    /// The number of the last write.
    last: u64,
}

impl ApiWrites {
    /// An API server handles a write. False if it fails at once.
    pub(super) fn begin(
        &mut self,
        shared: &mut SharedState,
        etcd: Option<&mut SimEtcd>,
        request: RequestId,
        endpoint: EndpointId,
    ) -> bool {
        let extra = shared.extra_work(endpoint, API_WRITE);
        if extra == Span::ZERO {
            return self.propose(shared, etcd, request, endpoint);
        }
        shared.after(extra, WorldEvent::WritePassedOn(request, endpoint));
        true
    }

    /// An API server passes a write to its etcd member. False if that does not take it.
    pub(super) fn propose(
        &mut self,
        shared: &mut SharedState,
        etcd: Option<&mut SimEtcd>,
        request: RequestId,
        endpoint: EndpointId,
    ) -> bool {
        self.last += 1;
        let connected = shared.keeps_etcd(endpoint);
        let member = shared.member_at(endpoint).filter(|_| connected);
        let Some((etcd, member)) = etcd.zip(member) else {
            return false;
        };
        let is_taken = etcd
            .propose(&mut WorldEtcdEnv { shared }, member, self.last)
            .is_ok();
        if is_taken {
            self.open.push_back((self.last, request));
        }
        is_taken
    }

    /// A member has applied a write that was proposed there, or has given it up. Returns its request, if
    /// that gets its answer now.
    pub(super) fn complete(
        &mut self,
        shared: &mut SharedState,
        write: u64,
        member: MemberId,
        ok: bool,
    ) -> Option<RequestId> {
        let wait = if ok && !shared.machine_faults.is_empty() {
            shared.apply_write(shared.machine_of(member))
        } else {
            Span::ZERO
        };
        let at = self.open.binary_search_by_key(&write, |(write, _)| *write);
        let (_, request) = self.open.remove(at.ok()?)?;
        if wait == Span::ZERO {
            return Some(request);
        }
        shared.after(wait, WorldEvent::WriteAnswered(request));
        None
    }

    /// Removes and returns the requests of all writes under way.
    pub(super) fn take_all(&mut self) -> Vec<RequestId> {
        self.open.drain(..).map(|(_, request)| request).collect()
    }
}
