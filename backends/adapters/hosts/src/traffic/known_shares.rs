//! Passes a migration's traffic share (the percentage for the new cluster) on to new or outdated load balancers.
//!
//! The share can change at any time and from any computer. So before a load balancer is installed, the share is read
//! again, both from the last recorded value and from the load balancers that observations have found.

use super::{parse_share, share_argument};
use crate::machine::RemoteMachine;
use crate::scripts::HAPROXY_LIB;
use crate::{JobRunner, MachineAdapter, MachineJob, SshDestination};
use quorate_model::call::MachineReport;
use quorate_model::resource::{ForwardedPort, Kind, ResourceId};
use quorate_model::traffic::TrafficShare;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

/// How long an installation waits for other load balancers. The load balancer that is being replaced may be down.
const READ_LIMIT: Duration = Duration::from_secs(5);

type RecordedShare = Box<dyn Fn() -> Option<TrafficShare> + Send + Sync>;

#[derive(Default)]
pub(crate) struct KnownShares {
    /// Reads the last recorded share.
    recorded: Option<RecordedShare>,
    /// Whether this process is a long-running service. See [`MachineAdapter::with_shares`].
    is_service: bool,
    observed: Mutex<ObservedShares>,
}

#[derive(Default)]
struct ObservedShares {
    newest: TrafficShare,
    /// The machines that have reported a share.
    balancers: BTreeMap<ResourceId, SshDestination>,
}

impl KnownShares {
    fn observed(&self) -> MutexGuard<'_, ObservedShares> {
        self.observed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn recorded(&self) -> TrafficShare {
        self.recorded
            .as_ref()
            .and_then(|read| read())
            .unwrap_or_default()
    }

    /// Remembers a share, and returns the newest one so far.
    fn learn(&self, share: TrafficShare) -> TrafficShare {
        let mut observed = self.observed();
        observed.newest = observed.newest.max(share);
        observed.newest
    }

    /// Forgets a machine if it was replaced by one at another address.
    pub(crate) fn forget_replaced(&self, machine: &ResourceId, destination: &SshDestination) {
        let mut observed = self.observed();
        observed
            .balancers
            .retain(|id, stored| id != machine || *stored == *destination);
    }

    /// Remembers the share in the output of a probe. If that share is outdated, reports the load balancer as drifted.
    pub(crate) fn observe<R>(
        &self,
        remote: &RemoteMachine<'_, R>,
        probe: &str,
        report: &mut MachineReport,
    ) {
        let Some((share, _)) = parse_share(probe) else {
            self.observed().balancers.remove(&remote.machine);
            return;
        };
        self.observed()
            .balancers
            .insert(remote.machine.clone(), remote.destination.clone());
        let observed = self.learn(share);
        // A plan that the user confirms must not depend on the order in which machines respond.
        let newest = self
            .recorded()
            .max(if self.is_service { observed } else { share });
        for (kind, fingerprint) in &mut report.installed {
            if *kind == Kind::LoadBalancer && newest.percent != share.percent {
                *fingerprint = 0;
            }
        }
    }
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Sets the function that reads the last recorded share. A long-running service observes repeatedly, so it also
    /// detects a load balancer that lags behind the others.
    #[must_use]
    pub fn with_shares(
        mut self,
        is_service: bool,
        recorded: impl Fn() -> Option<TrafficShare> + Send + Sync + 'static,
    ) -> Self {
        self.shares.is_service = is_service;
        self.shares.recorded = Some(Box::new(recorded));
        self
    }

    /// Returns the share-related script arguments for installing a load balancer.
    pub(crate) async fn share_arguments(
        &self,
        forwards: &[ForwardedPort],
    ) -> [(&'static str, String); 3] {
        let migrating = self.read_balancers().await;
        let share = self.shares.learn(self.shares.recorded());
        let ports = |is_selected: &dyn Fn(&ForwardedPort) -> bool| {
            let selected = forwards
                .iter()
                .filter(|it| it.protocol.is_tcp() && is_selected(it));
            selected
                .map(|it| it.port.to_string())
                .collect::<Vec<_>>()
                .join(" ")
        };
        [
            ("Q_SHARE", share_argument(share)),
            ("Q_DIRECT", ports(&|it| it.old_cluster.is_none())),
            ("Q_SHIFTED", ports(&|it| migrating.contains(&it.listener))),
        ]
    }

    /// Reads the shares of all load balancers concurrently, and returns their listeners with an old cluster.
    async fn read_balancers(&self) -> Vec<String> {
        let balancers = self.shares.observed().balancers.clone();
        let mut reads = Vec::new();
        for (machine, destination) in balancers {
            reads.push(Box::pin(self.read_balancer(machine, destination)));
        }
        let mut listeners = Vec::new();
        poll_fn(|context| {
            reads.retain_mut(|read| match read.as_mut().poll(context) {
                Poll::Pending => true,
                Poll::Ready(found) => {
                    listeners.extend(found.unwrap_or_default());
                    false
                }
            });
            if reads.is_empty() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
        listeners
    }

    async fn read_balancer(
        &self,
        machine: ResourceId,
        destination: SshDestination,
    ) -> Option<Vec<String>> {
        // A deleted machine has no pinned key, and its address may belong to someone else by now.
        self.host_keys.get(&machine)?;
        let job = MachineJob::reading(
            "read the traffic share",
            &[HAPROXY_LIB, "print_share"],
            READ_LIMIT,
        );
        let read = self.runner.run(&machine, &destination, &job);
        let output = tokio::time::timeout(READ_LIMIT, read).await.ok()?.ok()?;
        let (share, listeners) = parse_share(&output.stdout)?;
        self.shares.learn(share);
        Some(listeners)
    }
}
