//! Finds the cheapest worker pools on which the scheduler places all workloads, also after a loss.
//!
//! `offers` lists the machine types, `search` proposes pools, and `trial` asks the scheduler about
//! them. `verdict` evaluates the finished manifest, and does not rely on the search.

mod demand;
mod offers;
mod search;
mod trial;
mod verdict;

pub use verdict::SizingVerdict;

use crate::data::PlanningData;
use demand::GroupDemand;
use quorate_impact::PortableWorkloads;
use quorate_manifest::manifest::{Manifest, NodePool, Workload};
use search::PoolSearch;
use trial::{PoolChoice, PoolTrial};

/// How often pools are enlarged because the pods of other groups take their room.
const GROWTH_ROUNDS: usize = 12;

/// Returns the worker pools, without names and images, for each node group of `portable`.
///
/// `manifest` has the imported workloads. Each entry of `domains` is a failure domain whose loss has to be
/// survived, with a pool for each of its regions. With a single entry, the loss of a node is survived instead.
#[must_use]
pub fn worker_pools(
    manifest: &Manifest,
    portable: &PortableWorkloads,
    domains: &[Vec<NodePool>],
    data: &PlanningData,
) -> Vec<Vec<NodePool>> {
    let group_of = |workload: &Workload| {
        let object = workload.object.as_ref()?;
        let key = [&object.kind, &object.pod.namespace, &object.name].map(String::clone);
        portable.members.get(&key).copied()
    };
    let all = Vec::from_iter(
        manifest
            .spec
            .workloads
            .iter()
            .filter(|it| !it.is_daemon_set()),
    );
    let mut searches = Vec::new();
    for (at, group) in portable.groups.iter().enumerate() {
        let mut own = all.clone();
        own.retain(|it| group_of(it).unwrap_or(0) == at);
        // The first group stores the volumes of all groups.
        let stored = if at == 0 { all.as_slice() } else { &[] };
        let demand = GroupDemand::of(manifest, &own, stored);
        let mut offers = offers::offers(manifest, group, &demand, domains, data);
        // A pod that no machine can run must not keep the others from getting nodes. The verdict names it.
        own.retain(|it| {
            let alone = GroupDemand::of(manifest, &[*it], &[]);
            offers.iter().any(|offer| alone.fits_on(&offer.room))
        });
        let demand = GroupDemand::of(manifest, &own, stored);
        offers.retain(|it| demand.fits_on(&it.room) && (at == 0 || !own.is_empty()));
        searches.push(PoolSearch::new(
            PoolTrial::new(manifest, &own),
            demand,
            offers,
        ));
    }
    let mut chosen: Vec<Vec<PoolChoice<'_>>> = searches.iter().map(PoolSearch::cheapest).collect();
    if chosen.len() > 1 {
        let together = PoolTrial::new(manifest, &all);
        for _ in 0..GROWTH_ROUNDS {
            let short = together.short_workloads(&chosen.concat(), domains.len() == 1);
            if short.is_empty() {
                break;
            }
            for (at, pools) in chosen.iter_mut().enumerate() {
                if short.iter().any(|it| group_of(all[*it]) == Some(at)) {
                    pools
                        .iter_mut()
                        .for_each(|it| it.count += it.count.div_ceil(8));
                }
            }
        }
    }
    searches
        .iter()
        .zip(&chosen)
        .map(|(search, pools)| search.node_pools(pools))
        .collect()
}
