//! Lets the machines measure, and collects their samples.

use super::{MeasuredNode, RttSamples};
use crate::args::MeasureRttArgs;
use crate::live::world::LiveWorld;
use crate::terminal;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_state::StateStore;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// How many machines measure at the same time. More would disturb each other's results.
const MACHINES_AT_ONCE: usize = 8;

/// The samples that machines returned.
#[derive(Default)]
pub(super) struct RttReplies {
    pub(super) samples: RttSamples,
    /// Machines that measured nothing, and why.
    pub(super) silent: Vec<(ResourceId, String)>,
    /// Pairs of machines with missing samples, and how many came back.
    pub(super) lost: Vec<(ResourceId, ResourceId, usize)>,
}

pub(super) async fn sampled(
    args: &MeasureRttArgs,
    world: &LiveWorld,
    store: &StateStore,
    nodes: &[MeasuredNode],
) -> RttReplies {
    let bar = bar(
        nodes.len() as u64,
        !args.no_progress && terminal::is_interactive(),
    );
    let addresses: Arc<[_]> = world.addresses(store).into();
    let permits = Arc::new(Semaphore::new(MACHINES_AT_ONCE));
    let mut tasks = JoinSet::new();
    for (index, node) in nodes.iter().enumerate() {
        let others = nodes.iter().filter(|other| other.machine != node.machine);
        let others: Vec<_> = others.map(|other| other.address).collect();
        let (hosts, machine) = (Arc::clone(&world.hosts), node.machine.clone());
        let (addresses, permits) = (Arc::clone(&addresses), Arc::clone(&permits));
        let samples = args.samples;
        tasks.spawn(async move {
            let _permit = permits.acquire().await.expect("it is never closed");
            let found = hosts
                .round_trips(&machine, &others, samples, &addresses)
                .await;
            (index, found)
        });
    }
    let mut found = RttReplies::default();
    while let Some(done) = tasks.join_next().await {
        let (index, answer) = done.expect("measuring does not panic");
        let node = &nodes[index];
        bar.inc(1);
        match answer {
            Ok(answer) => found.take(args.samples, node, nodes, answer),
            Err(fault) => found.silent.push((node.machine.clone(), fault.to_string())),
        }
    }
    bar.finish_and_clear();
    found.silent.sort();
    found.lost.sort();
    found
}

impl RttReplies {
    pub(super) fn take(
        &mut self,
        wanted: u32,
        from: &MeasuredNode,
        nodes: &[MeasuredNode],
        mut answer: BTreeMap<Ipv4Addr, Vec<Span>>,
    ) {
        for to in nodes.iter().filter(|to| to.machine != from.machine) {
            let samples = answer.remove(&to.address).unwrap_or_default();
            if samples.len() < wanted as usize {
                let pair = (from.machine.clone(), to.machine.clone(), samples.len());
                self.lost.push(pair);
            }
            let mut pair = [from.at.clone(), to.at.clone()];
            pair.sort();
            let [a, b] = pair;
            if !samples.is_empty() {
                self.samples.entry((a, b)).or_default().extend(samples);
            }
        }
    }
}

fn bar(total: u64, shown: bool) -> ProgressBar {
    if !shown {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:24} {pos}/{len} machines measured");
    let style = style
        .expect("the template is well-formed")
        .progress_chars("━━─");
    ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::stderr_with_hz(4))
        .with_style(style)
}
