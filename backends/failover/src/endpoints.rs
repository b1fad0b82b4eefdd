//! A witness takes the pods of lost and avoided nodes out of their Services.
//!
//! It marks them as not ready, as Kubernetes does most of a minute later, and their kubelets take that back. It also
//! changes their EndpointSlices, because the controller that would do so may be lost, too. All witnesses make the
//! same changes, so they need no leader.

mod changes;
pub(crate) mod pins;

use crate::api::{self, cached, write};
use crate::reports::WithdrawnPods;
use crate::system::ErrorLog;
use changes::ClusterLists;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use quorate_failover::MachineState;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// The state of each machine; empty while none is lost or avoided.
pub(crate) type NodeStates = BTreeMap<Ipv4Addr, MachineState>;

/// The pause after a round. It doubles while nothing is done.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LAST_PAUSE: Duration = Duration::from_secs(10);
/// While a Service may need its avoided pods back.
const AVOIDING_PAUSE: Duration = Duration::from_secs(2);

struct Witness {
    own: Ipv4Addr,
    nodes: watch::Receiver<NodeStates>,
    withdrawn: watch::Sender<WithdrawnPods>,
    /// Slices may have changed without their pods.
    is_unfinished: bool,
    /// That of the last round, if it has read its lists.
    client: Option<kube::Client>,
}

pub(crate) async fn keep(
    own: Ipv4Addr,
    nodes: watch::Receiver<NodeStates>,
    withdrawn: watch::Sender<WithdrawnPods>,
) -> Infallible {
    let (mut errors, mut pause) = (ErrorLog::default(), FIRST_PAUSE);
    let mut witness = Witness {
        own,
        nodes,
        withdrawn,
        is_unfinished: false,
        client: None,
    };
    loop {
        let avoids = witness
            .nodes
            .borrow_and_update()
            .values()
            .any(|it| *it == MachineState::Avoided);
        pause = match errors.check("withdraw pods", witness.round().await) {
            Some(true) => FIRST_PAUSE,
            Some(false) | None if avoids => AVOIDING_PAUSE,
            Some(false) | None => LAST_PAUSE.min(pause * 2),
        };
        if timeout(pause, witness.nodes.changed()).await.is_ok() {
            pause = FIRST_PAUSE;
        }
    }
}

impl Witness {
    /// Returns whether it has changed something.
    async fn round(&mut self) -> io::Result<bool> {
        let client = self.client.take();
        if self.nodes.borrow().is_empty() {
            self.withdrawn.send_replace(WithdrawnPods::new());
            return Ok(false);
        }
        let client = match client {
            Some(client) => client,
            None => api::connect(self.own).await?,
        };
        let (nodes, services, slices) = tokio::try_join!(
            cached(&client, "/api/v1/nodes"),
            cached(&client, "/api/v1/services"),
            cached(&client, "/apis/discovery.k8s.io/v1/endpointslices"),
        )?;
        let mut avoided = Vec::new();
        for (name, address) in nodes.iter().filter_map(api::mesh_node) {
            if self.nodes.borrow().get(&address) == Some(&MachineState::Avoided) {
                avoided.extend(api::pods_on(&client, name).await?);
            }
        }
        self.client = Some(client.clone());
        let lists = ClusterLists {
            nodes,
            services,
            slices,
            avoided,
        };
        let changes = lists.changes(&self.nodes.borrow(), &Time(jiff::Timestamp::now()));
        self.withdrawn.send_replace(changes.withdrawn);
        self.is_unfinished |= !(changes.slices.is_empty() && changes.returns.is_empty());
        if !self.is_unfinished {
            return Ok(false);
        }
        let count = changes.pods.len();
        let returns = write(&client, changes.returns).await?;
        // Slices first. The controller would change them pod by pod, and kube-proxy takes one change a second.
        let slices = write(&client, changes.slices).await?;
        let pods = write(&client, changes.pods).await?;
        if let Some(refusal) = returns.or(slices).or(pods) {
            return Err(io::Error::other(refusal));
        }
        eprintln!("pods withdrawn from their Services: {count}");
        self.is_unfinished = false;
        Ok(true)
    }
}
