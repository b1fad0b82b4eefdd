//! Writes to the Kubernetes API: through an API server to its etcd member, and back.
//!
//! This module does not depend on which client writes. Slow CPUs and disks delay a write here; without them, a write
//! needs no extra event.

use super::env::WorldEtcdEnv;
use super::events::WorldEvent;
use super::shared::SharedState;
use crate::etcd::{MemberId, SimEtcd};
use crate::ids::EndpointId;
use crate::traffic::RequestId;
use quorate_manifest::time::Span;
use std::collections::VecDeque;

/// An API server's CPU time for a write, set equal to that for a read. kube-apiserver 1.34.3 needed 3.1 ms for each of
/// 600 updates of a ConfigMap, on a busy machine. On a normal CPU, this time needs no event.
const API_WRITE: Span = Span::from_ms(2);

/// The writes in progress in etcd, with the requests that wait for them.
#[derive(Debug, Clone, Default)]
pub(super) struct ApiWrites {
    /// Pairs of a write's number and its request, sorted by number.
    pending: VecDeque<(u64, RequestId)>,
    last_number: u64,
}

impl ApiWrites {
    /// Starts a write at an API server. Returns false if it fails immediately.
    pub(super) fn start(
        &mut self,
        shared: &mut SharedState,
        etcd: Option<&mut SimEtcd>,
        request: RequestId,
        endpoint: EndpointId,
    ) -> bool {
        let extra = shared.slow_cpu_delay(endpoint, API_WRITE);
        if extra == Span::ZERO {
            return self.propose(shared, etcd, request, endpoint);
        }
        shared.after(extra, WorldEvent::WriteForwarded(request, endpoint));
        true
    }

    /// Passes a write from an API server to its etcd member. Returns false if the member does not accept it.
    pub(super) fn propose(
        &mut self,
        shared: &mut SharedState,
        etcd: Option<&mut SimEtcd>,
        request: RequestId,
        endpoint: EndpointId,
    ) -> bool {
        self.last_number += 1;
        let connected = shared.is_connected_to_etcd(endpoint);
        let member = shared.member_at(endpoint).filter(|_| connected);
        let Some((etcd, member)) = etcd.zip(member) else {
            return false;
        };
        let is_accepted = etcd
            .propose(&mut WorldEtcdEnv { shared }, member, self.last_number)
            .is_ok();
        if is_accepted {
            self.pending.push_back((self.last_number, request));
        }
        is_accepted
    }

    /// Completes a write that its member has applied or abandoned. Returns the request if it gets its response now.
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
        let at = self
            .pending
            .binary_search_by_key(&write, |(write, _)| *write);
        let (_, request) = self.pending.remove(at.ok()?)?;
        if wait == Span::ZERO {
            return Some(request);
        }
        shared.after(wait, WorldEvent::WriteApplied(request));
        None
    }

    /// Removes and returns the requests of all writes in progress.
    pub(super) fn take_all(&mut self) -> Vec<RequestId> {
        self.pending.drain(..).map(|(_, request)| request).collect()
    }
}
