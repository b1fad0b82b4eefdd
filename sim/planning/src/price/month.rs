//! The price of whole months: a normal one, and the most expensive one with a lost provider.

use super::bill::{self, MonthlyBill, PoolSizes};
use super::flows::TrafficModel;
use super::tariff;
use super::traffic::TrafficVolumes;
use super::{FailoverMonth, MonthPrice, PriceLine, UnknownPrice};
use crate::data::{Currency, MONTH_HOURS, PlanningData};
use crate::design::{Design, LostParts};
use crate::placement::PodPlacement;
use quorate_manifest::manifest::NodePool;
use quorate_model::domains::DomainKind;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// A month without failures.
pub(crate) fn normal_month(design: &Design, data: &PlanningData, currency: Currency) -> MonthPrice {
    let sizes = bill::pool_sizes(design, |_| false, 0.0);
    let no_loss = LostParts::default();
    let placement = PodPlacement::scheduled(design, &no_loss);
    let intact = TrafficModel::new(design, &placement, data, &no_loss, MONTH_HOURS);
    price_month(design, data, currency, &sizes, &intact.flows())
}

/// The most expensive month in which one provider is lost. `None` if only one provider has machines.
pub(super) fn most_expensive_failover(
    design: &Design,
    data: &PlanningData,
    currency: Currency,
    hours: f64,
) -> Option<FailoverMonth> {
    let providers = design.domains.iter().enumerate();
    let providers = providers.filter(|(_, domain)| domain.kind == DomainKind::Provider);
    let node_count = design.nodes().len();
    let placed = LazyCell::new(|| PodPlacement::scheduled(design, &LostParts::default()));
    let mut worst: Option<FailoverMonth> = None;
    for (at, domain) in providers.filter(|(_, domain)| domain.nodes.len() < node_count) {
        let month = failover_month(design, &placed, data, currency, at, hours);
        if worst
            .as_ref()
            .is_none_or(|one| month.total > one.month.total)
        {
            worst = Some(FailoverMonth {
                lost: domain.name.clone(),
                hours,
                month,
            });
        }
    }
    worst
}

/// A month in which a provider is lost for `hours` hours. During that time, all autoscaled pools at other providers
/// have their maximum size.
fn failover_month(
    design: &Design,
    placement: &PodPlacement,
    data: &PlanningData,
    currency: Currency,
    lost_domain: usize,
    hours: f64,
) -> MonthPrice {
    let provider = design.domains[lost_domain].name.as_str();
    let bursting = |pool: &NodePool| pool.provider != provider;
    let sizes = bill::pool_sizes(design, bursting, hours);
    let scaled_up = with_largest_pools(design, provider);
    let scaled_up_domain = scaled_up.domain(DomainKind::Provider, provider);
    let scaled_up_loss =
        scaled_up.lost(&[scaled_up_domain.expect("a provider has machines at every size")]);
    let initial_loss = design.lost(&[lost_domain]);
    let no_loss = LostParts::default();
    let mut flows =
        TrafficModel::new(design, placement, data, &no_loss, MONTH_HOURS - hours).flows();
    let scaled_up_pods = PodPlacement::scheduled(&scaled_up, &no_loss);
    flows.merge(
        TrafficModel::new(&scaled_up, &scaled_up_pods, data, &scaled_up_loss, hours).flows(),
    );
    if hours > 0.0 {
        let intact = TrafficModel::new(design, placement, data, &no_loss, hours);
        flows.merge(
            TrafficModel::new(design, placement, data, &initial_loss, hours)
                .rebuild_traffic(&intact),
        );
    }
    price_month(design, data, currency, &sizes, &flows)
}

/// The design with all autoscaled pools at other providers at their maximum size.
fn with_largest_pools(design: &Design, provider: &str) -> Design {
    let pools = design.manifest.spec.node_pools.iter().enumerate();
    let sizes = pools.filter_map(|(at, pool)| {
        let largest = pool.autoscale?.max;
        let size = if pool.provider == provider {
            design.pool_size(at)
        } else {
            largest
        };
        Some((pool.name.clone(), size))
    });
    let sizes: BTreeMap<String, u32> = sizes.collect();
    // If the mesh has too few addresses, the pools cannot grow.
    Design::with_pool_sizes(&design.manifest, sizes).unwrap_or_else(|_| design.clone())
}

fn price_month(
    design: &Design,
    data: &PlanningData,
    currency: Currency,
    sizes: &PoolSizes,
    flows: &TrafficVolumes,
) -> MonthPrice {
    let mut bill = MonthlyBill {
        manifest: &design.manifest,
        data,
        lines: Vec::new(),
        unknown: BTreeSet::new(),
    };
    bill.add_fixed_items(sizes);
    let (egress, unpriced) = tariff::traffic_lines(&design.manifest, flows, data);
    bill.lines.extend(egress);
    bill.unknown.extend(unpriced);
    MonthPrice::of_lines(bill.lines, bill.unknown, data, currency)
}

impl MonthPrice {
    /// A month with these items, and its totals.
    pub(super) fn of_lines(
        lines: Vec<PriceLine>,
        unknown: BTreeSet<UnknownPrice>,
        data: &PlanningData,
        currency: Currency,
    ) -> Self {
        let totals = bill::totals(&lines);
        let each = totals.iter();
        let total = each
            .map(|(from, amount)| data.exchange(*amount, *from, currency))
            .sum();
        Self {
            lines,
            totals,
            total,
            unknown,
        }
    }
}
