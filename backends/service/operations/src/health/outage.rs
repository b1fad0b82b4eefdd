//! Stops waiting for machines and APIs that are down.
//!
//! A slow response alone proves nothing, because the user's own connection may be slow. Quorate stops waiting only for
//! machines that the other machines cannot reach either, and for the API of their provider.

use super::network::{MachineResponse, NetworkView};
use super::pings::PingTotals;
use quorate_driver::{Adapter, Adapters};
use quorate_model::call::{AdapterId, ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// After the first response, machines that seem to be down get half of that response's duration to respond too, but at
/// least this long.
const MIN_GRACE: Duration = Duration::from_secs(2);

/// The timeout for Kubernetes during an outage. It is longer if the connection is slow or the cluster is large.
const CLUSTER_TIMEOUT: Duration = Duration::from_secs(8);
/// In a large cluster, the timeout for Kubernetes is this much for each machine.
const TIMEOUT_PER_MACHINE: Duration = Duration::from_millis(250);

/// How long a failing request is retried.
const RETRY_PERIOD: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The machines and APIs that Quorate no longer waits for.
#[derive(Debug, Clone, Default)]
pub(super) struct Outage {
    pub(super) machines: BTreeSet<ResourceId>,
    /// The providers at which a whole region is down.
    pub(super) providers: BTreeSet<String>,
    /// When Quorate stops waiting for the Kubernetes API. Set only if a region is down.
    cluster_deadline: Option<Instant>,
    /// Whether requests to Kubernetes must be restarted through another control plane node.
    pub(super) is_rerouted: bool,
}

impl Outage {
    fn detect(network: &NetworkView, queried: &BTreeSet<ResourceId>) -> Self {
        let mut pings = BTreeMap::<_, Vec<_>>::new();
        for link in network.links() {
            pings
                .entry(&link.health.machine)
                .or_default()
                .push(PingTotals::of([link.health]));
        }
        let is_down = |id: &ResourceId| {
            let pings = pings.get(id).filter(|_| network.report(id).is_none());
            pings.is_some_and(|all| all.iter().all(|it| it.cause().is_some()))
        };
        let mut regions = BTreeMap::<_, Vec<_>>::new();
        for machine in network.machines.values() {
            regions
                .entry((&machine.provider, &machine.region))
                .or_default()
                .push(machine.id.clone());
        }
        let mut outage = Self::default();
        outage
            .machines
            .extend(queried.iter().filter(|it| is_down(it)).cloned());
        for ((provider, _), machines) in regions {
            if machines.iter().all(is_down) && machines.iter().any(|it| queried.contains(it)) {
                outage.providers.insert(provider.clone());
                outage.machines.extend(machines);
            }
        }
        outage
    }
}

/// Adds the responses of the `queried` machines to `network`, until the only missing ones are from machines that are
/// down.
pub(super) async fn collect_responses(
    network: &mut NetworkView,
    queried: &BTreeSet<ResourceId>,
    mut responses: JoinSet<MachineResponse>,
) -> Outage {
    let started = Instant::now();
    let mut first_response: Option<Duration> = None;
    loop {
        let mut outage = Outage::detect(network, queried);
        let is_complete = queried
            .iter()
            .all(|it| network.reports.contains_key(it) || outage.machines.contains(it));
        let first_response_time = first_response.unwrap_or_default();
        let grace = if outage.machines.is_empty() {
            Duration::ZERO
        } else {
            MIN_GRACE.max(first_response_time / 2)
        };
        tokio::select! {
            Some(response) = responses.join_next() => {
                let (machine, report) = response.expect("a request does not panic");
                first_response = first_response.or(report.is_ok().then(|| started.elapsed()));
                network.reports.insert(machine, report);
            }
            () = sleep_until(started + first_response_time + grace), if is_complete => {
                let size_timeout = TIMEOUT_PER_MACHINE * network.machines.len() as u32;
                let timeout = CLUSTER_TIMEOUT.max(size_timeout).max(first_response_time * 5 / 2);
                outage.cluster_deadline = (!outage.providers.is_empty()).then_some(started + timeout);
                return outage;
            }
        }
    }
}

/// Runs requests until they finish or an outage affects them.
#[derive(Clone)]
pub(super) struct OutageWatch(pub(super) watch::Receiver<Outage>);

impl OutageWatch {
    async fn until(&self, condition: impl Fn(&Outage) -> bool) {
        if self.0.clone().wait_for(condition).await.is_err() {
            pending::<()>().await;
        }
    }

    /// Resolves, with the reason, when Quorate stops waiting for an adapter or a machine.
    pub(super) async fn expiry(
        &self,
        adapter: &AdapterId,
        machine: Option<&ResourceId>,
    ) -> &'static str {
        match adapter {
            AdapterId::Provider(name) => {
                self.until(|it| it.providers.contains(&**name)).await;
                "its API did not respond in time"
            }
            AdapterId::Machines => {
                self.until(|it| machine.is_some_and(|id| it.machines.contains(id)))
                    .await;
                "SSH did not respond in time"
            }
            AdapterId::Cluster => {
                self.until(|it| it.cluster_deadline.is_some()).await;
                let deadline = self.0.borrow().cluster_deadline;
                sleep_until(deadline.expect("the deadline was set")).await;
                "no response in time; `--no-mesh` waits longer"
            }
        }
    }

    /// Sends a read-only request, and retries it after transient errors.
    pub(super) async fn read<T, F: Future<Output = Result<T, ApiError>>>(
        &self,
        adapter: &AdapterId,
        machine: Option<&ResourceId>,
        request: impl Fn() -> F,
    ) -> Result<T, ApiError> {
        let (started, mut last_error) = (Instant::now(), None);
        loop {
            let may_reroute = *adapter == AdapterId::Cluster && !self.0.borrow().is_rerouted;
            let is_retry = last_error.is_some();
            let attempt = async {
                if is_retry {
                    sleep(RETRY_PAUSE).await;
                }
                request().await
            };
            let result = tokio::select! {
                biased;
                why = self.expiry(adapter, machine) => {
                    return Err(last_error.unwrap_or_else(|| ApiError::new(ErrorClass::Retryable, why)));
                }
                result = attempt => result,
                () = self.until(|it| it.is_rerouted), if may_reroute => continue,
            };
            match result {
                Err(error) if is_transient(&error) && started.elapsed() < RETRY_PERIOD => {
                    last_error = Some(error)
                }
                result => return result,
            }
        }
    }

    /// Returns adapters that send each call through [`Self::read`].
    pub(super) fn wrap(&self, adapters: &Adapters) -> Adapters {
        let wrap_one = |adapter: &Adapter| -> Adapter {
            let (watch, adapter) = (self.clone(), Arc::clone(adapter));
            Arc::new(move |call| {
                let (watch, adapter) = (watch.clone(), Arc::clone(&adapter));
                Box::pin(async move {
                    watch
                        .read(&call.adapter, Some(&call.target), || {
                            adapter(Arc::clone(&call))
                        })
                        .await
                })
            })
        };
        Adapters {
            providers: adapters
                .providers
                .iter()
                .map(|(name, it)| (Arc::clone(name), wrap_one(it)))
                .collect(),
            machines: wrap_one(&adapters.machines),
            cluster: adapters.cluster.as_ref().map(wrap_one),
        }
    }
}

/// Whether a request is retried here. A rate-limited request is not, because the engine handles rate limits itself.
fn is_transient(error: &ApiError) -> bool {
    matches!(error.class, ErrorClass::Retryable | ErrorClass::Unknown)
        && error.retry_after.is_none()
}
