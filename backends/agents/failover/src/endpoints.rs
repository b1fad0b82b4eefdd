//! A witness withdraws the pods of lost and avoided nodes from their Services, and brings them back.
//!
//! It changes EndpointSlices and not pods, so that a Service costs one write, and controllers that watch pods see
//! nothing. Each slice records what was withdrawn (`slice`), and a webhook keeps Kubernetes' controller from undoing
//! that (`webhook`). Only the withdrawn pods of a node that is gone are marked as not ready, afterwards.
//!
//! The same writes set the topology hints that keep traffic at its provider (`policy`). Control plane nodes set them
//! even if they are not witnesses.
//!
//! A write applies only to the version of the slice that the witness has read, so two witnesses with different views
//! cannot remove all endpoints of a Service.

mod changes;
mod layout;
mod pacing;
mod policy;
mod slice;
pub(crate) mod webhook;

use crate::api::{self, cached};
use crate::exchange::WithdrawnPods;
use crate::readiness::not_ready;
use crate::situation::{Share, Situation};
use crate::system::{ErrorLog, Intent, Stored};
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

pub(crate) const INTENT: Intent = Intent("/var/lib/quorate-failover/withdrawn-endpoints");

/// The pause after a round. It doubles while nothing is left to do.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LAST_PAUSE: Duration = Duration::from_secs(10);
/// While a Service may need its avoided pods back.
const AVOIDING_PAUSE: Duration = Duration::from_secs(2);

/// So long a round begins writes to slices, and then to pods. After that, what it has read is out of date.
const SLICES_TIME: Duration = Duration::from_secs(8);
const PODS_TIME: Duration = Duration::from_secs(2);

/// systemd gives `undo` 90 s.
const UNDO_TIME: Duration = Duration::from_secs(60);

struct Witness {
    own: Ipv4Addr,
    situation: watch::Receiver<Situation>,
    withdrawn: watch::Sender<WithdrawnPods>,
    /// That of the last round, if it has read its lists.
    client: Option<Client>,
    writer: Writer,
    share: Share,
    /// The expected shares of callers, if Services get hints.
    caller_shares: Option<BTreeMap<String, u32>>,
    /// It is `None` while the agent shuts down, which has a deadline.
    pacing: Option<Pacing>,
    /// The pods that it has marked as not ready, by uid, with their nodes.
    marked: BTreeMap<String, Ipv4Addr>,
    /// How many Services had patches pending in the last round, if any.
    pending: Option<usize>,
    /// How long the lists of the last round took.
    reading: Duration,
}

pub(crate) async fn keep(
    own: Ipv4Addr,
    stored: watch::Receiver<Stored>,
    situation: watch::Receiver<Situation>,
    withdrawn: watch::Sender<WithdrawnPods>,
) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), FIRST_PAUSE);
    let mut witness = Witness::new(own, situation, withdrawn);
    witness.pacing = Some(Pacing::default());
    loop {
        let hints = stored.borrow().duties.hints.clone();
        witness.caller_shares = hints.map(|it| it.caller_shares);
        let had_work = errors.check("update Service endpoints", witness.round().await);
        let avoids = witness
            .situation
            .borrow()
            .has(|it| it == PeerHealth::Avoided);
        pause = match had_work {
            Some(true) => FIRST_PAUSE,
            Some(false) | None if avoids => AVOIDING_PAUSE,
            Some(false) | None if witness.caller_shares.is_some() => {
                pacing::INTERVAL.min(pause * 2)
            }
            Some(false) | None => LAST_PAUSE.min(pause * 2),
        };
        // Lists take at most half of the time, however slow the API server is and however often machines change.
        sleep(witness.reading).await;
        if timeout(pause, witness.situation.changed()).await.is_ok() {
            pause = FIRST_PAUSE;
        }
    }
}

/// Brings all pods back, and removes all hints.
pub(crate) async fn undo(own: Ipv4Addr) -> io::Result<()> {
    let at_rest = watch::Sender::default();
    let mut witness = Witness::new(own, at_rest.subscribe(), watch::Sender::default());
    let rounds = async {
        while witness.round().await? {
            sleep(FIRST_PAUSE).await;
        }
        Ok(())
    };
    timeout(UNDO_TIME, rounds).await?
}

impl Witness {
    fn new(
        own: Ipv4Addr,
        situation: watch::Receiver<Situation>,
        withdrawn: watch::Sender<WithdrawnPods>,
    ) -> Self {
        Self {
            own,
            situation,
            withdrawn,
            client: None,
            writer: Writer::default(),
            share: Share::default(),
            caller_shares: None,
            pacing: None,
            marked: BTreeMap::new(),
            pending: None,
            reading: Duration::ZERO,
        }
    }

    /// Returns whether any witness had something to do.
    async fn round(&mut self) -> io::Result<bool> {
        let withdraws = |it: PeerHealth| it.is_lost() || it == PeerHealth::Avoided;
        let client = self.client.take();
        if self.situation.borrow_and_update().has(withdraws) || self.caller_shares.is_some() {
            INTENT.record()?;
        } else if !INTENT.exists() {
            self.reading = Duration::ZERO;
            return Ok(false);
        }
        let client = match client {
            Some(client) => client,
            None => api::connect(self.own).await?,
        };
        let begun = Instant::now();
        let lists = read(&client, self.caller_shares.clone()).await;
        self.reading = begun.elapsed();
        let lists = lists?;
        self.client = Some(client.clone());
        let now = self.situation.borrow_and_update().clone();
        let changes = lists.changes(&now);
        self.withdrawn.send_replace(changes.withdrawn);
        let has_slices = !changes.services.is_empty();
        let has_hints = self.caller_shares.is_some() || !changes.hints.is_empty();
        if !has_slices && !has_hints && now.states.is_empty() {
            INTENT.remove()?;
        }
        // Each marked pod makes Kubernetes' controllers write, too. That must not delay the slices, unless they are stuck.
        let count = changes.services.len();
        let before = std::mem::replace(&mut self.pending, has_slices.then_some(count));
        let slices_go_first = has_slices && before.is_none_or(|before| count < before);
        let services = changes.services.into_iter();
        let services = services.map(|(name, patches)| (now.is_work_of(self.own, &name), patches));
        let mut services = self.share.take(services);
        services.extend(match &mut self.pacing {
            Some(pacing) => pacing.take(self.own, changes.hints),
            None => changes.hints.into_iter().map(|(_, it)| it).collect(),
        });
        let is_undoing = has_hints && self.pacing.is_none();
        let slices = self.change_slices(&client, services).await;
        let has_pods = !slices_go_first && self.mark_pods(&client, &changes.gone_pods).await?;
        slices.map(|()| has_slices || has_pods || is_undoing)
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
        let deadline = Instant::now() + SLICES_TIME;
        let written = self.writer.all(client, services, deadline).await;
        eprintln!(
            "Services whose endpoints were updated: {}",
            written.finished.len()
        );
        written.error.map_or(has_leader, Err)
    }

    /// Returns whether there were any. Kubernetes does the part of another witness that fails, so this one does not.
    async fn mark_pods(&mut self, client: &Client, pods: &[PodRef<'_>]) -> io::Result<bool> {
        let now = self.situation.borrow().clone();
        let state = |node: Ipv4Addr| now.state_of(Some(node));
        self.marked
            .retain(|_, node| state(*node) >= PeerHealth::Unknown);
        let pods = pods.iter().filter(|it| {
            state(it.node) == PeerHealth::Gone
                && now.is_work_of(self.own, it.uid)
                && !self.marked.contains_key(it.uid)
        });
        let pods: Vec<_> = pods.collect();
        let patches = pods
            .iter()
            .map(|it| vec![not_ready(it.namespace, it.name, it.uid)]);
        let deadline = Instant::now() + PODS_TIME;
        let written = self.writer.all(client, patches.collect(), deadline).await;
        let marked = written.finished.iter().map(|at| pods[*at]);
        self.marked
            .extend(marked.map(|it| (it.uid.to_owned(), it.node)));
        written.error.map_or(Ok(!pods.is_empty()), Err)
    }
}

async fn read(
    client: &Client,
    caller_shares: Option<BTreeMap<String, u32>>,
) -> io::Result<ClusterLists> {
    let (nodes, services, slices) = tokio::try_join!(
        cached::<Node>(client, "/api/v1/nodes"),
        cached(client, "/api/v1/services"),
        cached(client, "/apis/discovery.k8s.io/v1/endpointslices"),
    )?;
    Ok(ClusterLists {
        nodes: api::mesh_addresses(&nodes),
        services,
        slices,
        layout: caller_shares.map(|it| Layout::new(&nodes, it)),
    })
}
