//! Tests the creation options of a pool: fallback types and zones, and disks.

use crate::fixture::{VendorFixture, call, create_all, fault, observe, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{FakeCloud, VendorFaultId, VendorFaultVerb};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::drift::drift;
use quorate_model::resource::{CreationOptions, Resource, ResourceSpec};
use quorate_providers::cloud::{CloudAdapter, VendorApi};
use serde_json::json;
use std::sync::Arc;

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn sell_out(cloud: &FakeCloud, machine_type: Option<&str>, zone: Option<&str>) -> VendorFaultId {
    let mut sold_out = fault(VendorFaultVerb::StockOut);
    sold_out.location.machine_type = machine_type.map(str::to_owned);
    sold_out.location.zone = zone.map(str::to_owned);
    cloud.inject(sold_out)
}

impl<V: VendorApi> VendorFixture<V> {
    /// The machine `shop/w/1` with these options.
    pub(crate) fn machine_with(&self, options: CreationOptions) -> Arc<Resource> {
        let mut machine = Resource::clone(&self.machine("shop/w/1"));
        let ResourceSpec::Machine { creation, .. } = &mut machine.spec else {
            unreachable!("a machine");
        };
        *creation = options;
        Arc::new(machine)
    }

    /// Returns a cloud with a network and a firewall, and an adapter for it.
    pub(crate) async fn with_network(&self) -> (FakeCloud, CloudAdapter<V>) {
        let (cloud, ours) = self.start(40).await;
        for desired in self.foundation(&[]) {
            ours.call(&call(Verb::Create, &desired)).await.unwrap();
            cloud.skip(Span::from_secs(600));
        }
        (cloud, ours)
    }

    pub(crate) async fn a_sold_out_type_falls_back_to(&self, fallback: &str) {
        let types = |names: &[&str]| CreationOptions {
            further_types: owned(names),
            ..CreationOptions::default()
        };
        let (cloud, ours) = self.with_network().await;
        let machine = [self.machine_with(types(&[fallback]))];
        let first = sell_out(&cloud, Some(self.machine_type), None);
        assert_eq!(ours.preflight(&machine).await.problems, []);
        let mistyped = self.machine_with(types(&[fallback, "cx999"]));
        let problems = ours.preflight(&[mistyped]).await.problems;
        assert!(problems[0].what.contains("cx999"), "{problems:?}");

        let second = sell_out(&cloud, Some(fallback), None);
        let create = call(Verb::Create, &machine[0]);
        let refused = ours.call(&create).await.unwrap_err();
        assert_eq!(refused.class, ErrorClass::Capacity, "{refused}");
        cloud.remove_fault(second);
        cloud.skip(Span::from_secs(600));
        ours.call(&create).await.unwrap();
        assert_eq!(cloud.hits(first), 2, "each attempt begins with the first");
        cloud.skip(Span::from_secs(600));
        assert_eq!(cloud.machines().len(), 1);
        let shown = observe(&ours, Verb::Await, &machine[0]).await;
        let drift_from = |desired: &Resource| -> Vec<String> {
            let found = drift(&desired.spec, &shown).into_iter();
            found.map(|it| it.observed).collect()
        };
        assert_eq!(drift_from(&machine[0]), Vec::<String>::new());
        assert_eq!(drift_from(&self.machine("shop/w/1")), [fallback]);
    }

    pub(crate) async fn a_sold_out_zone_falls_back(&self, zones: [&str; 2]) {
        let in_zones = |zones: &[&str]| CreationOptions {
            zones: owned(zones),
            ..CreationOptions::default()
        };
        let (cloud, ours) = self.with_network().await;
        let machine = [self.machine_with(in_zones(&zones))];
        assert_eq!(ours.preflight(&machine).await.problems, []);
        let mistyped = self.machine_with(in_zones(&[zones[0], "9"]));
        let problems = ours.preflight(&[mistyped]).await.problems;
        assert!(problems[0].what.starts_with("zone 9:"), "{problems:?}");

        let [first, second] = zones.map(|zone| sell_out(&cloud, None, Some(zone)));
        let create = call(Verb::Create, &machine[0]);
        let refused = ours.call(&create).await.unwrap_err();
        assert_eq!(refused.class, ErrorClass::Capacity, "no third zone is used");
        cloud.remove_fault(second);
        cloud.skip(Span::from_secs(600));
        ours.call(&create).await.unwrap();
        assert_eq!(cloud.hits(first), 2);
        // Another process repeats the call after the first zone has capacity again.
        cloud.remove_fault(first);
        cloud.skip(Span::from_secs(600));
        let later = self.adapter(&cloud, 1);
        later.call(&create).await.unwrap();
        assert_eq!(cloud.machines().len(), 1);
    }

    pub(crate) async fn machines_get_the_disks_of_their_pool(&self) {
        let options = CreationOptions {
            disks_gib: vec![200, 10],
            longhorn: true,
            ..CreationOptions::default()
        };
        let (cloud, ours) = self.with_network().await;
        let large = with_spec(&self.machine_with(options), json!({"system_disk_gib": 120}));
        create_all(&ours, &[large, self.machine("shop/x/1")]).await;
        let mut machines = cloud.machines();
        machines.sort_by(|one, other| one.name.cmp(&other.name));
        assert_eq!(machines[0].system_disk_gib, Some(120));
        assert_ne!(machines[1].system_disk_gib, Some(120));
        let actual = machines.into_iter().map(|machine| {
            let mounts = machine.user_data.contains("\"214748364800\"");
            (machine.disks_gib, mounts)
        });
        let expected = [(vec![200, 10], true), (Vec::new(), false)];
        assert_eq!(actual.collect::<Vec<_>>(), expected);
    }
}
