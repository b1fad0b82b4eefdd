//! Finds the cheapest worker pools on which the scheduler places all workloads, also after a loss.
//!
//! `rules` adapts the workloads, `offers` lists the machines, `search` proposes pools, and `trial` asks the scheduler
//! about them. `verdict` evaluates the finished manifest, and does not rely on the search.

mod demand;
mod hosts;
mod machine_types;
mod offers;
mod rules;
mod search;
mod trial;
mod verdict;

pub use demand::object_key;
pub use hosts::SMALLEST_HOST;
pub use rules::add_rules;
pub use verdict::SizingVerdict;

use crate::data::PlanningData;
use demand::{GroupDemand, STORING_DOMAINS, local_bytes};
use offers::MachineOffer;
use quorate_impact::{NodeGroup, PortableWorkloads};
use quorate_manifest::manifest::{Domain, Manifest, NodePool, Workload};
use search::PoolSearch;
use std::collections::BTreeSet;
use trial::{PoolChoice, PoolTrial};

/// The maximum number of times that pools are enlarged because pods of other groups use their capacity.
const GROWTH_ROUNDS: usize = 12;

/// Returns the worker pools, without names and images, for each node group of `portable` (the workloads to migrate).
/// Returns `None` if too few failure domains offer a machine with enough space for the local volumes.
///
/// `manifest` has the imported workloads. Each entry of `domains` is a failure domain whose loss has to be survived,
/// with a template pool for each of its regions. With a single entry, the pools survive the loss of a node instead, or
/// that of a zone if `survive` says so.
#[must_use]
pub fn worker_pools(
    manifest: &Manifest,
    portable: &PortableWorkloads,
    domains: &[Vec<NodePool>],
    survive: Domain,
    data: &PlanningData,
) -> Option<Vec<Vec<NodePool>>> {
    let group_of = |workload: &Workload| portable.members.get(&object_key(workload)?).copied();
    let workloads = Vec::from_iter(
        manifest
            .spec
            .workloads
            .iter()
            .filter(|it| !it.is_daemon_set()),
    );
    let mut searches = Vec::new();
    for (at, group) in portable.groups.iter().enumerate() {
        let mut group_workloads = workloads.clone();
        group_workloads.retain(|it| group_of(it).unwrap_or(0) == at);
        // The first group stores the volumes of all groups.
        let stores_volumes = at == 0 && manifest.spec.storage.is_some();
        let stored_workloads = if stores_volumes {
            workloads.as_slice()
        } else {
            &[]
        };
        let mut offers = group_offers(manifest, group, &group_workloads, domains, data)?;
        // A pod that no machine can run must not keep the others from getting nodes. The verdict reports its workload.
        group_workloads.retain(|it| {
            let demand = GroupDemand::of(manifest, &[*it], &[]);
            offers
                .iter()
                .any(|offer| demand.fits_on(&offer.allocatable))
        });
        let demand = GroupDemand::of(manifest, &group_workloads, stored_workloads);
        offers.retain(|it| {
            demand.fits_on(&it.allocatable) && (at == 0 || !group_workloads.is_empty())
        });
        searches.push(PoolSearch::new(
            PoolTrial::new(manifest, &group_workloads, survive),
            demand,
            offers,
        ));
    }
    let mut chosen: Vec<Vec<PoolChoice<'_>>> = searches.iter().map(PoolSearch::cheapest).collect();
    if chosen.len() > 1 {
        let joint_trial = PoolTrial::new(manifest, &workloads, survive);
        for _ in 0..GROWTH_ROUNDS {
            let short = joint_trial.starved_workloads(&chosen.concat(), domains.len() == 1);
            if short.is_empty() {
                break;
            }
            for (at, pools) in chosen.iter_mut().enumerate() {
                if short.iter().any(|it| group_of(workloads[*it]) == Some(at)) {
                    pools
                        .iter_mut()
                        .filter(|it| it.offer.fixed_count().is_none())
                        .for_each(|it| it.count += it.count.div_ceil(8));
                }
            }
        }
    }
    let found = searches.iter().zip(&chosen);
    Some(
        found
            .map(|(search, pools)| search.node_pools(pools))
            .collect(),
    )
}

/// Returns the offers for the nodes that run `workloads`, or `None` if too few have space for the local volumes.
fn group_offers(
    manifest: &Manifest,
    group: &NodeGroup,
    workloads: &[&Workload],
    domains: &[Vec<NodePool>],
    data: &PlanningData,
) -> Option<Vec<MachineOffer>> {
    let mut demand = GroupDemand::of(manifest, workloads, &[]);
    let all = offers::offers(manifest, group, &demand, domains, data);
    let mut local = workloads.to_vec();
    local.retain(|it| manifest.spec.has_local_volumes(it));
    if local.is_empty() {
        return Some(all);
    }
    let count_domains = |offers: &[MachineOffer]| {
        let domains: BTreeSet<usize> = offers.iter().map(|it| it.domain).collect();
        domains.len().min(STORING_DOMAINS)
    };
    // In a single failure domain, the pods are spread over nodes.
    let domain_count = Some(count_domains(&all)).filter(|it| *it > 1);
    demand.local_bytes = local_bytes(&local, domain_count.unwrap_or(STORING_DOMAINS));
    let with_space = offers::offers(manifest, group, &demand, domains, data);
    (count_domains(&with_space) == count_domains(&all)).then_some(with_space)
}
