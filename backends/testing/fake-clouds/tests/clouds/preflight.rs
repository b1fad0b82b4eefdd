//! Tests the preflight's checks of regions and quotas, which run before anything is created.

use crate::fixture::{VendorFixture, call, create_all, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{FakeCloudSettings, VendorFault, VendorFaultVerb};
use quorate_model::call::Verb;
use quorate_model::resource::Resource;
use quorate_providers::cloud::VendorApi;
use serde_json::json;
use std::sync::Arc;

impl<V: VendorApi> VendorFixture<V> {
    /// The region's own API is not queried, because at some vendors each region has its own endpoint.
    pub(crate) async fn an_unknown_region_is_the_only_problem(&self) {
        let (_cloud, ours) = self.start(31).await;
        let fields = json!({"region": "mars-1", "zone": "mars-1"});
        let machine = with_spec(&self.machine("shop/cp/1"), fields);
        let problems = ours.preflight(&[machine]).await.problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].what.contains("region mars-1"), "{problems:?}");
        assert!(problems[0].fix.contains(self.region), "{problems:?}");
    }

    /// Follows the advice for a region, a machine type and an address range that the vendor does not have.
    pub(crate) async fn advice_of_the_preflight_helps(&self) {
        let (_cloud, ours) = self.start(34).await;
        let problems = async |resource: Arc<Resource>| ours.preflight(&[resource]).await.problems;
        let with = |resource: &Resource, field: &str, value: &str| {
            with_spec(resource, json!({ field: value }))
        };
        let (machine, network) = (self.machine("shop/cp/1"), self.network());
        for (resource, field, invalid, advice, value) in [
            (&machine, "region", "mars-1", "use one of", self.region),
            (&machine, "machine_type", "huge", "use ", self.machine_type),
            (
                &network,
                "cidr",
                "8.8.8.0/24",
                "10.0.0.0/8",
                "10.200.0.0/24",
            ),
        ] {
            let wrong = with(resource, field, invalid);
            let found = problems(Arc::clone(&wrong)).await;
            let names_it = |fix: &str| !fix.contains("one of") || fix.contains(value);
            let mut fixes = found.iter().map(|it| it.fix.as_str());
            assert!(
                fixes.any(|it| it.contains(advice) && names_it(it)),
                "{found:?}"
            );
            assert_eq!(problems(with(&wrong, field, value)).await, [], "{field}");
        }
    }

    /// The plan may choose a zone that does not offer the type, because only the vendor knows which zones do.
    /// `third_zone` is the third zone of the region, and does not offer `scarce_type`.
    pub(crate) async fn machines_avoid_a_zone_without_type(
        &self,
        scarce_type: &str,
        third_zone: &str,
    ) {
        let (_cloud, ours) = self.start(33).await;
        create_all(&ours, &[self.network(), self.firewall(&[443])]).await;
        let machine = |id: &str| {
            let fields = json!({"machine_type": scarce_type, "zone": third_zone});
            [with_spec(&self.machine(id), fields)]
        };
        // The third machine of a pool that names no zone.
        let spread = machine("shop/w/3");
        assert_eq!(ours.preflight(&spread).await.problems, []);
        ours.call(&call(Verb::Create, &spread[0])).await.unwrap();
        // The first machine is in the third zone only if the manifest names that zone.
        let named = machine("shop/w/1");
        let problems = ours.preflight(&named).await.problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        let what = &problems[0].what;
        assert!(
            what.ends_with(&format!("in the zone {third_zone}")),
            "{what}"
        );
        let refused = ours.call(&call(Verb::Create, &named[0])).await;
        assert!(refused.is_err(), "{refused:?}");
    }

    async fn denied_request_is_a_note(&self, path: &str) {
        let mut denial = VendorFault::new(VendorFaultVerb::Error);
        denial.requests.path = Some(path.to_owned());
        (denial.status, denial.code) = (Some(403), Some("Forbidden".to_owned()));
        let mut settings = self.fast(35);
        settings.faults = vec![denial];
        let (_cloud, ours) = self.start_with(settings).await;
        let report = ours.preflight(&[self.machine("shop/cp/1")]).await;
        assert!(
            report.problems.is_empty() && !report.notes.is_empty(),
            "{path}: {report:?}"
        );
    }

    /// For vendors that report an account's machine quota.
    pub(crate) async fn preflight_counts_new_machines(&self) {
        let settings = FakeCloudSettings {
            machine_quota: Some(2),
            ..self.fast(32)
        };
        let (_cloud, ours) = self.start_with(settings).await;
        let machines = [1, 2, 3].map(|number| self.machine(&format!("shop/cp/{number}")));
        assert_eq!(ours.preflight(&machines[..2]).await.problems, []);
        let problems = ours.preflight(&machines).await.problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        let what = &problems[0].what;
        assert!(
            what.contains("need 3 instances") && what.contains("2 of 2 left"),
            "{what}"
        );
    }
}

#[tokio::test]
async fn check_without_permission_blocks_nothing() {
    use crate::{aws, digitalocean, exoscale};
    for path in [
        "/GetServiceQuota",
        "/GetAccountPlanState",
        "/DescribeInstanceTypes",
        "/DescribeInstanceTypeOfferings",
    ] {
        aws::FIXTURE.denied_request_is_a_note(path).await;
    }
    for path in ["/account", "/sizes"] {
        digitalocean::FIXTURE.denied_request_is_a_note(path).await;
    }
    exoscale::FIXTURE.denied_request_is_a_note("/quota").await;
}
