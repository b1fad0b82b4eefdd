//! What the built-in prices cover, how disks are priced, and how items without a price are named.

use crate::common::{design_of, parse_manifest};
use quorate_manifest::manifest::ProviderKind::{Aws, Azure, Digitalocean, Gcp, Hetzner, Ovh};
use quorate_model::catalog;
use quorate_planning::data::{BilledItem, DataTable, DataTables, MAIN_REGIONS, PlanningData};
use quorate_planning::price::{MonthPrice, PriceGroup, PriceOptions, price};
use serde_json::{Value, json};
use std::collections::BTreeSet;

#[test]
fn every_price_has_a_date_and_a_source_and_none_is_from_memory() {
    let data = PlanningData::built_in();
    for row in data.price_rows() {
        assert!(row.is_checked() && row.source.date.is_some(), "{row:?}");
    }
    let rows = DataTables::built_in().rows(DataTable::Machines).count();
    assert_eq!(data.machines.all().count(), rows, "no key stands twice");
    for row in data.machines.all() {
        assert!(row.monthly > 0.0, "{row:?}");
        let region = row.region.as_deref();
        assert!(
            region.is_none_or(|name| catalog::region(row.provider, name).is_some()),
            "{row:?}"
        );
        // Otherwise `check` would warn about a type that exists.
        let has_catalogue = catalog::machines(row.provider).next().is_some();
        let known = catalog::machine(row.provider, &row.machine_type).is_some();
        assert_eq!(known, has_catalogue, "{row:?}");
    }
}

#[test]
fn main_regions_have_every_family() {
    let data = PlanningData::built_in();
    // One type from each family: general purpose, compute, memory, ARM and GPU.
    let families = [
        (
            Aws,
            [
                "m7i.xlarge",
                "c7i.xlarge",
                "r7i.xlarge",
                "m7g.xlarge",
                "g4dn.xlarge",
            ],
        ),
        (
            Gcp,
            [
                "n4-standard-4",
                "c4-highcpu-4",
                "n4-highmem-4",
                "c4a-standard-4",
                "g2-standard-4",
            ],
        ),
        (
            Azure,
            [
                "Standard_D4s_v6",
                "Standard_F4s_v2",
                "Standard_E4s_v6",
                "Standard_D4ps_v6",
                "Standard_NC4as_T4_v3",
            ],
        ),
    ];
    for (kind, types) in families {
        let (_, regions) = MAIN_REGIONS.iter().find(|(of, _)| *of == kind).unwrap();
        for name in types {
            let rows = regions
                .iter()
                .filter_map(|region| data.machines.find(kind, region, name));
            let priced = rows.filter(|row| row.spot_monthly.is_some());
            assert!(priced.count() >= 10, "{name}");
        }
    }
    for name in ["g-4vcpu-16gb", "c-4", "m-4vcpu-32gb", "gpu-h100x1-80gb"] {
        assert!(
            data.machines.find(Digitalocean, "fra1", name).is_some(),
            "{name}"
        );
    }
}

/// Advice takes machine types from a region's price list, and adds providers only in regions that have one.
#[test]
fn advice_can_price_a_machine_wherever_it_adds_one() {
    let data = PlanningData::built_in();
    for (kind, disk) in [(Aws, None), (Gcp, Some("pd-balanced")), (Hetzner, None)] {
        let regions = catalog::regions(kind).iter().map(|region| region.name);
        let regions: Vec<_> = regions
            .filter(|name| data.machines.covers(kind, name))
            .collect();
        assert!(regions.len() >= 5, "{kind}");
        for region in regions {
            assert!(
                data.machines.in_region(kind, region).count() >= 5,
                "{region}"
            );
            let disk = data.other_price(kind, BilledItem::Disk, disk, Some(region));
            assert!(disk.is_some(), "{region}");
        }
    }
}

/// Prices a month with a control plane node at Hetzner and two workers with these fields.
fn month(data: &PlanningData, kind: &str, fields: &Value) -> MonthPrice {
    let mut workers =
        json!({"name": "w", "provider": "p", "image": "i", "count": 2, "roles": ["worker"]});
    let pool = workers.as_object_mut().unwrap();
    pool.extend(fields.as_object().unwrap().clone());
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {
            "kubernetes": {"version": "1.35.2"},
            "providers": [{"name": "htz", "type": "hetzner"}, {"name": "p", "type": kind}],
            "nodePools": [workers, {"name": "cp", "provider": "htz", "region": "fsn1", "image": "i",
                "machineType": "cx33", "count": 1, "roles": ["control-plane"]}],
        },
    });
    let design = design_of(parse_manifest(&manifest.to_string()));
    price(&design, data, &PriceOptions::default()).normal
}

#[test]
fn disks_are_priced_as_they_are_created() {
    let data = PlanningData::built_in();
    let (aws, gcp) = (catalog::AWS_BOOT_GIB as f64, catalog::GCP_BOOT_GIB as f64);
    // 100 GB are ordered as 94 GiB, which Azure bills as a disk of 128.
    for (kind, region, name, expected) in [
        ("aws", "us-east-1", "m7i.large", [94.0 * 0.08, aws * 0.08]),
        (
            "gcp",
            "us-central1",
            "n2-standard-2",
            [94.0 * 0.1, gcp * 0.1],
        ),
        (
            "gcp",
            "us-central1",
            "n4-standard-2",
            [94.0 * 0.08, gcp * 0.08],
        ),
        ("azure", "eastus", "Standard_D2s_v5", [19.71, 5.28]),
    ] {
        let fields = json!({"region": region, "machineType": name, "disks": [{"size": "100G"}]});
        let month = month(&data, kind, &fields);
        let disks = month
            .lines
            .iter()
            .filter(|line| line.group == PriceGroup::Disks);
        let found: Vec<_> = disks
            .map(|line| format!("{:.4}", line.amount.unwrap()))
            .collect();
        assert_eq!(
            found,
            expected.map(|one| format!("{:.4}", 2.0 * one)),
            "{name}"
        );
        assert_eq!(month.missing(), None, "{name}");
    }
}

#[test]
fn row_for_all_disks_counts_for_every_type() {
    let fields = json!({"region": "japanwest", "machineType": "Standard_D2s_v5"});
    let unknown = month(&PlanningData::built_in(), "azure", &fields).missing();
    assert_eq!(unknown.as_deref(), Some("boot disks (P4) in japanwest"));
    let row = "provider,region,item,price,per,currency,notes,date,source,evidence\n\
        azure,,disk,0.1,GiB-month,USD,,2026,contract,read\n";
    let own = PlanningData::with_files(&[("prices.csv".to_owned(), row.to_owned())]).unwrap();
    assert_eq!(month(&own, "azure", &fields).missing(), None);
}

#[test]
fn difference_names_the_types_that_it_touches() {
    let data = PlanningData::built_in();
    let of = |name: &str, count: u32| {
        let fields = json!({"region": "eu-west-1", "machineType": name, "count": count});
        month(&data, "aws", &fields)
    };
    let (priced, unpriced) = (of("m7i.large", 2), of("x9.large", 2));
    let named = Some("x9.large in eu-west-1".to_owned());
    assert_eq!(
        (priced.missing(), unpriced.missing()),
        (None, named.clone())
    );
    assert_eq!(unpriced.missing_in_difference(&unpriced), None);
    let differences: BTreeSet<_> = [&priced, &of("x9.large", 3)]
        .into_iter()
        .flat_map(|other| {
            [
                unpriced.missing_in_difference(other),
                other.missing_in_difference(&unpriced),
            ]
        })
        .collect();
    assert_eq!(differences, BTreeSet::from([named]));
    let other = unpriced.missing_in_difference(&of("x9.8xlarge", 2));
    let both = "x9.8xlarge in eu-west-1 and x9.large in eu-west-1";
    assert_eq!(other.as_deref(), Some(both));
}

#[test]
fn machine_with_attached_gpus_is_not_priced_as_one_without() {
    let fields = json!({"region": "us-central1", "machineType": "n1-standard-4",
        "gpus": {"type": "nvidia-tesla-t4", "count": 2}});
    let unknown = month(&PlanningData::built_in(), "gcp", &fields).missing();
    let expected = "n1-standard-4+2x-nvidia-tesla-t4 in us-central1";
    assert_eq!(unknown.as_deref(), Some(expected));
}

#[test]
fn numbered_region_at_ovhcloud_has_the_prices_of_its_site() {
    let data = PlanningData::built_in();
    let found = data.machines.find(Ovh, "GRA11", "b3-8").unwrap();
    assert_eq!(found.region.as_deref(), Some("gra"));
}
