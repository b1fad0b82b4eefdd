//! A witness removes the pods of lost and avoided (degraded) nodes from their Services' endpoints, and restores them.
//!
//! It changes EndpointSlices and not pods, so that a Service costs one write, and controllers that watch pods are not
//! affected. Each slice records the removals (`slice`), and a webhook keeps Kubernetes' controller from undoing them
//! (`webhook`). Once a node is *gone* (lost for a long time), its removed pods are also marked as not ready.
//!
//! The same writes set the topology hints that keep traffic at its provider (`policy`). Control plane nodes set these
//! hints even if they are not witnesses.
//!
//! A write applies only to the version of the slice that the witness has read, so two witnesses with different views
//! cannot remove all endpoints of a Service.

mod changes;
mod layout;
mod pacing;
mod policy;
mod slice;
pub(crate) mod webhook;

use crate::api::{self, list_cached};
use crate::exchange::RemovedPods;
use crate::readiness::not_ready_patch;
use crate::situation::{Situation, WorkShare};
use crate::system::{ErrorLog, StoredConfig, UndoMarker};
use crate::writes::{PatchSequence, Writer};
use changes::{ClusterLists, PodRef};
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use layout::Layout;
use pacing::Pacing;
use quorate_failover::PeerHealth;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

pub(crate) const UNDO_MARKER: UndoMarker =
    UndoMarker("/var/lib/quorate-failover/withdrawn-endpoints");

/// The pause after a round, which doubles while nothing is left to do.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The pause while machines are avoided. It is short, because a Service whose other pods fail needs its avoided pods
/// back.
const AVOIDING_PAUSE: Duration = Duration::from_secs(2);

/// How long a round may start new writes to slices, and then to pods. After that, the listed objects are out of date.
const SLICES_BUDGET: Duration = Duration::from_secs(8);
const PODS_BUDGET: Duration = Duration::from_secs(2);

/// The time limit for [`undo`]. It is below the 90 s after which systemd kills the stopping agent.
const UNDO_TIMEOUT: Duration = Duration::from_secs(60);

struct Witness {
    own_ip: Ipv4Addr,
    situation: watch::Receiver<Situation>,
    removed_pods: watch::Sender<RemovedPods>,
    /// The client of the last round, if that round could read its lists.
    client: Option<Client>,
    writer: Writer,
    work_share: WorkShare,
    /// The expected share of requests from each provider, if Services get topology hints.
    caller_shares: Option<BTreeMap<String, u32>>,
    /// The rate limit for writes that only change hints. `None` during [`undo`], which has a deadline.
    pacing: Option<Pacing>,
    /// The pods that this witness has marked as not ready, by UID, with their nodes.
    marked_pods: BTreeMap<String, Ipv4Addr>,
    /// How many Services had patches pending in the last round, if any.
    pending_services: Option<usize>,
    /// How long the list requests of the last round took.
    list_duration: Duration,
}

pub(crate) async fn run_loop(
    own_ip: Ipv4Addr,
    config: watch::Receiver<StoredConfig>,
    situation: watch::Receiver<Situation>,
    removed_pods: watch::Sender<RemovedPods>,
) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), PAUSE_MIN);
    let mut witness = Witness::new(own_ip, situation, removed_pods);
    witness.pacing = Some(Pacing::default());
    loop {
        let hints = config.borrow().duties.hints.clone();
        witness.caller_shares = hints.map(|it| it.caller_shares);
        let had_work = errors.check("update Service endpoints", witness.round().await);
        let has_avoided = witness
            .situation
            .borrow()
            .has(|it| it == PeerHealth::Avoided);
        pause = match had_work {
            Some(true) => PAUSE_MIN,
            Some(false) | None if has_avoided => AVOIDING_PAUSE,
            Some(false) | None if witness.caller_shares.is_some() => {
                pacing::INTERVAL.min(pause * 2)
            }
            Some(false) | None => PAUSE_MAX.min(pause * 2),
        };
        // Spend at most half of the time on lists, however slow the API server is and however often machines change.
        sleep(witness.list_duration).await;
        if timeout(pause, witness.situation.changed()).await.is_ok() {
            pause = PAUSE_MIN;
        }
    }
}

/// Restores all pods to the endpoints, and removes all hints.
pub(crate) async fn undo(own_ip: Ipv4Addr) -> io::Result<()> {
    let all_healthy = watch::Sender::default();
    let mut witness = Witness::new(own_ip, all_healthy.subscribe(), watch::Sender::default());
    let rounds = async {
        while witness.round().await? {
            sleep(PAUSE_MIN).await;
        }
        Ok(())
    };
    timeout(UNDO_TIMEOUT, rounds).await?
}

impl Witness {
    fn new(
        own_ip: Ipv4Addr,
        situation: watch::Receiver<Situation>,
        removed_pods: watch::Sender<RemovedPods>,
    ) -> Self {
        Self {
            own_ip,
            situation,
            removed_pods,
            client: None,
            writer: Writer::default(),
            work_share: WorkShare::default(),
            caller_shares: None,
            pacing: None,
            marked_pods: BTreeMap::new(),
            pending_services: None,
            list_duration: Duration::ZERO,
        }
    }

    /// Lists the objects, and sends this witness's share of the patches. Returns whether any witness had work to do.
    async fn round(&mut self) -> io::Result<bool> {
        let needs_removal = |it: PeerHealth| it.is_lost() || it == PeerHealth::Avoided;
        let client = self.client.take();
        if self.situation.borrow_and_update().has(needs_removal) || self.caller_shares.is_some() {
            UNDO_MARKER.create()?;
        } else if !UNDO_MARKER.exists() {
            self.list_duration = Duration::ZERO;
            return Ok(false);
        }
        let client = match client {
            Some(client) => client,
            None => api::connect(self.own_ip).await?,
        };
        let started = Instant::now();
        let lists = read_lists(&client, self.caller_shares.clone()).await;
        self.list_duration = started.elapsed();
        let lists = lists?;
        self.client = Some(client.clone());
        let current_situation = self.situation.borrow_and_update().clone();
        let changes = lists.changes(&current_situation);
        self.removed_pods.send_replace(changes.removed_pods);
        let has_patches = !changes.services.is_empty();
        let has_hints = self.caller_shares.is_some() || !changes.hints.is_empty();
        if !has_patches && !has_hints && current_situation.states.is_empty() {
            UNDO_MARKER.remove()?;
        }
        // Marking a pod makes Kubernetes' controllers write too. That must not delay the patches of slices, so pods are
        // marked only when those patches are done or make no progress.
        let service_count = changes.services.len();
        let previous_count = std::mem::replace(
            &mut self.pending_services,
            has_patches.then_some(service_count),
        );
        let slices_go_first = has_patches
            && previous_count.is_none_or(|previous_count| service_count < previous_count);
        let services = changes.services.into_iter();
        let services = services.map(|(name, patches)| {
            (
                current_situation.is_assigned_to(self.own_ip, &name),
                patches,
            )
        });
        let mut services = self.work_share.select(services);
        services.extend(match &mut self.pacing {
            Some(pacing) => pacing.select_due(self.own_ip, changes.hints),
            None => changes.hints.into_iter().map(|(_, it)| it).collect(),
        });
        let is_undoing = has_hints && self.pacing.is_none();
        let slices = self.change_slices(&client, services).await;
        let has_marked = !slices_go_first && self.mark_pods(&client, &changes.gone_pods).await?;
        slices.map(|()| has_patches || has_marked || is_undoing)
    }

    async fn change_slices(
        &mut self,
        client: &Client,
        services: Vec<PatchSequence>,
    ) -> io::Result<()> {
        if services.is_empty() {
            return Ok(());
        }
        let has_leader = self.writer.await_leader(client, &webhook::path()).await;
        let deadline = Instant::now() + SLICES_BUDGET;
        let write_outcome = self.writer.send_all(client, services, deadline).await;
        eprintln!(
            "Services whose endpoints were updated: {}",
            write_outcome.finished.len()
        );
        write_outcome.error.map_or(has_leader, Err)
    }

    /// Marks pods as not ready, and returns whether there were any. The pods that are assigned to a failed witness are
    /// left for Kubernetes to mark.
    async fn mark_pods(&mut self, client: &Client, pods: &[PodRef<'_>]) -> io::Result<bool> {
        let current_situation = self.situation.borrow().clone();
        let state = |node: Ipv4Addr| current_situation.state_of(Some(node));
        self.marked_pods
            .retain(|_, node| state(*node) >= PeerHealth::Unknown);
        let pods = pods.iter().filter(|it| {
            state(it.node) == PeerHealth::Gone
                && current_situation.is_assigned_to(self.own_ip, it.uid)
                && !self.marked_pods.contains_key(it.uid)
        });
        let pods: Vec<_> = pods.collect();
        let patches = pods
            .iter()
            .map(|it| vec![not_ready_patch(it.namespace, it.name, it.uid)]);
        let deadline = Instant::now() + PODS_BUDGET;
        let write_outcome = self
            .writer
            .send_all(client, patches.collect(), deadline)
            .await;
        let marked = write_outcome.finished.iter().map(|at| pods[*at]);
        self.marked_pods
            .extend(marked.map(|it| (it.uid.to_owned(), it.node)));
        write_outcome.error.map_or(Ok(!pods.is_empty()), Err)
    }
}

async fn read_lists(
    client: &Client,
    caller_shares: Option<BTreeMap<String, u32>>,
) -> io::Result<ClusterLists> {
    let (nodes, services, slices) = tokio::try_join!(
        list_cached::<Node>(client, "/api/v1/nodes"),
        list_cached(client, "/api/v1/services"),
        list_cached(client, "/apis/discovery.k8s.io/v1/endpointslices"),
    )?;
    Ok(ClusterLists {
        nodes: api::mesh_addresses(&nodes),
        services,
        slices,
        layout: caller_shares.map(|it| Layout::new(&nodes, it)),
    })
}
