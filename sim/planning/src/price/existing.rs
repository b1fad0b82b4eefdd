//! The price of an existing cluster's machines, from the labels of its nodes.

use super::{MonthPrice, PriceGroup, PriceLine, UnknownPrice};
use crate::data::{Currency, PlanningData, variant_name};
use quorate_kubernetes::{Node, Objects, ServiceType};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::text::count_text;
use quorate_model::kubelet::INSTANCE_TYPE;
use quorate_placement::label;
use std::collections::{BTreeMap, BTreeSet};

/// The prefixes of provider IDs and label keys that identify a cloud.
const PREFIXES: [(&str, ProviderKind); 12] = [
    ("aws:", ProviderKind::Aws),
    ("gce:", ProviderKind::Gcp),
    ("azure:", ProviderKind::Azure),
    ("hcloud:", ProviderKind::Hetzner),
    ("digitalocean:", ProviderKind::Digitalocean),
    ("exoscale:", ProviderKind::Exoscale),
    ("oci:", ProviderKind::Oci),
    ("ocid1.", ProviderKind::Oci),
    ("eks.amazonaws.com/", ProviderKind::Aws),
    ("cloud.google.com/", ProviderKind::Gcp),
    ("kubernetes.azure.com/", ProviderKind::Azure),
    ("doks.digitalocean.com/", ProviderKind::Digitalocean),
];

/// The properties of a node that determine its price.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BilledNode<'a> {
    group: PriceGroup,
    kind: Option<ProviderKind>,
    region: Option<&'a str>,
    machine_type: Option<&'a str>,
    is_spot: bool,
}

fn machine_type(node: &Node) -> Option<&str> {
    let keys = [INSTANCE_TYPE, "beta.kubernetes.io/instance-type"].into_iter();
    let mut values = keys.filter_map(|key| node.placement.labels.get(key));
    values.find(|it| !it.is_empty()).map(String::as_str)
}

/// Returns the cloud that a node's provider ID or labels name. Failing that, returns the only cloud that has a price
/// for the node's machine type in its region.
pub(crate) fn cloud_of(node: &Node, data: &PlanningData) -> Option<ProviderKind> {
    let mut texts = node.provider_id.iter().chain(node.placement.labels.keys());
    let named = texts.find_map(|text| PREFIXES.into_iter().find(|it| text.starts_with(it.0)));
    named.map(|it| it.1).or_else(|| {
        let (name, region) = (machine_type(node)?, node.region().unwrap_or_default());
        let kinds = ProviderKind::ALL.into_iter();
        let mut kinds = kinds.filter(|kind| data.machines.find(*kind, region, name).is_some());
        let first = kinds.next()?;
        kinds.next().is_none().then_some(first)
    })
}

/// Returns the price of a month. It is always a lower bound, because a dump shows only a part of a bill.
pub(crate) fn existing_month(
    objects: &Objects,
    data: &PlanningData,
    currency: Currency,
) -> MonthPrice {
    let mut counts = BTreeMap::<BilledNode<'_>, usize>::new();
    for node in objects.nodes.values() {
        let billed = BilledNode {
            group: if node.is_control_plane() {
                PriceGroup::ControlPlane
            } else {
                PriceGroup::Workers
            },
            kind: cloud_of(node, data),
            region: node.region(),
            machine_type: machine_type(node),
            is_spot: node.is_spot(),
        };
        *counts.entry(billed).or_default() += 1;
    }
    let (mut lines, mut unknown) = (Vec::new(), other_items(objects));
    for (billed, count) in counts {
        let line = billed.line(count as f64, data);
        if line.amount.is_none() {
            let what = &line.what;
            unknown.insert(UnknownPrice::machines(
                what,
                what,
                what.clone(),
                billed.missing_price_fix(),
            ));
        }
        lines.push(line);
    }
    MonthPrice::of_lines(lines, unknown, data, currency)
}

impl BilledNode<'_> {
    fn line(&self, count: f64, data: &PlanningData) -> PriceLine {
        let region = self.region.unwrap_or_default();
        let type_key = self.kind.zip(self.machine_type);
        let row = type_key.and_then(|(kind, name)| data.machines.find(kind, region, name));
        let price = row.and_then(|row| {
            if self.is_spot {
                row.spot_monthly
            } else {
                Some(row.monthly)
            }
        });
        let row = row.filter(|_| price.is_some());
        let name = self
            .machine_type
            .unwrap_or("nodes without an instance type");
        let location = self
            .region
            .map(|it| format!(" in {it}"))
            .unwrap_or_default();
        let spot = if self.is_spot { "spot " } else { "" };
        PriceLine {
            group: self.group,
            provider: self
                .kind
                .map_or_else(|| "unknown".to_owned(), |it| variant_name(&it)),
            what: format!("{spot}{name}{location}"),
            quantity: count,
            unit: "machine-months",
            amount: price.map(|it| it * count),
            currency: row.map(|it| it.currency),
            steps: Vec::new(),
            purpose: None,
            rows: row.iter().map(|it| it.to_used_row()).collect(),
        }
    }

    fn missing_price_fix(&self) -> String {
        match (self.machine_type, self.region) {
            (None, _) => format!("the label `{INSTANCE_TYPE}` on the nodes"),
            (_, None) => format!("the label `{}` on the nodes", label::REGION),
            (Some(name), Some(region)) => {
                let column = if self.is_spot { "spot_price" } else { "price" };
                let kind = variant_name(&self.kind.unwrap_or(ProviderKind::Static));
                format!(
                    "`{column}` in `machines.csv` with provider {kind}, region {region}, machine_type {name}"
                )
            }
        }
    }
}

/// Lists the items of the cluster's bill that node labels do not describe.
fn other_items(objects: &Objects) -> BTreeSet<UnknownPrice> {
    let mut items = Vec::from(["addresses", "disks", "traffic"].map(str::to_owned));
    if !objects.nodes.values().any(Node::is_control_plane) {
        items.push("the managed control plane".to_owned());
    }
    let services = objects.services.values();
    let balancers = services
        .filter(|it| it.kind == ServiceType::LoadBalancer)
        .count();
    items.extend((balancers > 0).then(|| count_text(balancers, "load balancer")));
    let fix = "your provider's bill";
    let unknown = items
        .into_iter()
        .map(|name| UnknownPrice::new(name, fix.to_owned()));
    unknown.collect()
}
