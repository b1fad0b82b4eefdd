//! Measures round-trip times between all nodes over the mesh, and turns them into rows of a data file.

use crate::world::RealWorld;
use quorate_manifest::manifest::{Distance, Manifest, Place, ProviderKind};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::catalog::{COLUMNS, csv_line, location_pair};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use quorate_state::StateStore;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// How many machines measure at the same time. More would disturb each other's results.
const MACHINES_AT_ONCE: usize = 8;

/// A provider and a region, as data files name them.
pub type MeasuredLocation = (ProviderKind, String);

/// Samples by pair of locations. The pair is sorted.
pub type RttSamples = BTreeMap<(MeasuredLocation, MeasuredLocation), Vec<Span>>;

/// A node that is in the mesh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeasuredNode {
    /// The machine's ID.
    pub machine: ResourceId,
    /// The node's address in the mesh.
    pub address: Ipv4Addr,
    /// The node's provider and region.
    pub location: MeasuredLocation,
}

/// Returns the nodes whose pool is in the manifest, with their locations.
pub fn nodes(manifest: &Manifest, peers: &[MeshPeer]) -> Vec<MeasuredNode> {
    let spec = &manifest.spec;
    let node = |peer: &MeshPeer| {
        let pool = peer.machine.as_str().split('/').nth(1)?;
        let pool = spec.node_pools.iter().find(|known| known.name == pool)?;
        let provider = spec.providers.iter().find(|p| p.name == pool.provider)?;
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        Some(MeasuredNode {
            machine: peer.machine.clone(),
            address: peer.address,
            location: (provider.kind, region.clone()),
        })
    };
    peers.iter().filter_map(node).collect()
}

/// The samples that machines returned.
#[derive(Default)]
pub struct RttReplies {
    /// The round-trip times of all machines.
    pub samples: RttSamples,
    /// The machines whose measurement failed, with the reason.
    pub failed: Vec<(ResourceId, String)>,
    /// The pairs of machines with missing samples, and the number of samples received.
    pub lost: Vec<(ResourceId, ResourceId, usize)>,
}

/// Has each node measure the round-trip time to every other node, `sample_count` times.
pub async fn measure(
    world: &RealWorld,
    store: &StateStore,
    nodes: &[MeasuredNode],
    sample_count: u32,
    on_node_done: impl Fn(),
) -> RttReplies {
    let addresses: Arc<[_]> = world.addresses(store).into();
    let permits = Arc::new(Semaphore::new(MACHINES_AT_ONCE));
    let mut tasks = JoinSet::new();
    for (index, node) in nodes.iter().enumerate() {
        let others = nodes.iter().filter(|other| other.machine != node.machine);
        let others: Vec<_> = others.map(|other| other.address).collect();
        let (hosts, machine) = (Arc::clone(&world.hosts), node.machine.clone());
        let (addresses, permits) = (Arc::clone(&addresses), Arc::clone(&permits));
        tasks.spawn(async move {
            let _permit = permits.acquire().await.expect("it is never closed");
            let replies = hosts
                .round_trips(&machine, &others, sample_count, &addresses)
                .await;
            (index, replies)
        });
    }
    let mut replies = RttReplies::default();
    while let Some(joined) = tasks.join_next().await {
        let (index, response) = joined.expect("measuring does not panic");
        let node = &nodes[index];
        on_node_done();
        match response {
            Ok(response) => replies.add_response(sample_count, node, nodes, response),
            Err(fault) => replies
                .failed
                .push((node.machine.clone(), fault.to_string())),
        }
    }
    replies.failed.sort();
    replies.lost.sort();
    replies
}

impl RttReplies {
    /// Adds the samples of one node. `requested` is the number of samples requested for each peer.
    pub fn add_response(
        &mut self,
        requested: u32,
        from: &MeasuredNode,
        nodes: &[MeasuredNode],
        mut response: BTreeMap<Ipv4Addr, Vec<Span>>,
    ) {
        for to in nodes.iter().filter(|to| to.machine != from.machine) {
            let samples = response.remove(&to.address).unwrap_or_default();
            if samples.len() < requested as usize {
                let pair = (from.machine.clone(), to.machine.clone(), samples.len());
                self.lost.push(pair);
            }
            let mut pair = [from.location.clone(), to.location.clone()];
            pair.sort();
            let [a, b] = pair;
            if !samples.is_empty() {
                self.samples.entry((a, b)).or_default().extend(samples);
            }
        }
    }
}

/// The sample at a quantile, which is given in thousandths.
pub fn quantile(sorted: &[Span], permille: usize) -> Span {
    assert!(!sorted.is_empty(), "a pair without samples has no row");
    let rank = (sorted.len() * permille).div_ceil(1_000).max(1);
    sorted[rank - 1]
}

/// Returns one row for each pair of locations: the median of both directions, and the mean deviation from it.
pub fn rows(samples: &mut RttSamples, date: &str) -> Vec<Distance> {
    let row = |((a, b), samples): (&(MeasuredLocation, MeasuredLocation), &mut Vec<Span>)| {
        samples.sort_unstable();
        let median = quantile(samples, 500);
        let deviations = samples.iter().map(|sample| sample.0.abs_diff(median.0));
        let jitter = deviations.sum::<u64>() / samples.len() as u64;
        let place = |(kind, region): &MeasuredLocation| Place {
            kind: *kind,
            region: region.clone(),
        };
        Distance {
            between: [place(a), place(b)],
            rtt: Duration(median),
            jitter: Some(Duration(Span(jitter))),
            statistic: "p50".to_owned(),
            date: date.to_owned(),
            source: "measured".to_owned(),
        }
    };
    samples.iter_mut().map(row).collect()
}

/// Renders the new data file: the new rows, and the existing rows of other pairs of locations.
pub fn render_file(existing: &[Distance], rows: &[Distance]) -> String {
    let mut merged: BTreeMap<_, _> = existing
        .iter()
        .map(|row| (location_pair(row), row))
        .collect();
    merged.extend(rows.iter().map(|row| (location_pair(row), row)));
    let lines = merged.values().map(|row| format!("{}\n", csv_line(row)));
    format!("{COLUMNS}\n{}", lines.collect::<String>())
}
