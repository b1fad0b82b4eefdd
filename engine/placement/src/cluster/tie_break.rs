//! The random choices of the scheduler, as hashes of the seed, the pod and the node.
//!
//! No choice consumes a random number, so adding a pod or a node does not change the other choices.

use super::{Cluster, Pod};

/// The hash from which all random choices for one pod are derived.
#[derive(Debug, Clone, Copy)]
pub(super) struct TieBreak(u64);

impl TieBreak {
    pub(super) fn of(cluster: &Cluster, pod: Pod, seed: u64) -> Self {
        let template = cluster.catalog.templates[pod.template.0].hash;
        Self(mix(mix(mix(seed) ^ template) ^ pod.id as u64))
    }

    /// Returns a node's pseudo-random rank. Among nodes with equal scores, the highest rank wins.
    pub(super) fn rank(self, cluster: &Cluster, node: usize) -> u64 {
        mix(self.0 ^ cluster.catalog.hashes[node])
    }

    /// Returns every node once, in an order whose first elements are an even sample of all nodes.
    pub(super) fn order(self, cluster: &Cluster) -> impl Iterator<Item = usize> {
        let (nodes, stride) = (cluster.states.len(), cluster.catalog.stride);
        let mut at = (self.0 % nodes.max(1) as u64) as usize;
        (0..nodes).map(move |_| {
            at += stride;
            if at >= nodes {
                at -= nodes;
            }
            at
        })
    }
}

/// Returns an index step that visits each of `nodes` nodes exactly once.
pub(super) fn stride(nodes: usize) -> usize {
    let golden_section = nodes * 618 / 1_000;
    let stride = (golden_section..).find(|stride| gcd(*stride, nodes.max(1)) == 1);
    stride.expect("one more than the number has no common divisor with it")
}

/// Returns the FNV-1a hash of a text.
pub(super) fn hash_of(text: &str) -> u64 {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    text.bytes().fold(0xcbf2_9ce4_8422_2325, step)
}

/// One step of SplitMix64.
fn mix(value: u64) -> u64 {
    let value = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}

fn gcd(one: usize, other: usize) -> usize {
    match other {
        0 => one,
        _ => gcd(other, one % other),
    }
}
