//! The vCPU quotas and the Free plan of an AWS account.

use crate::aws::FIXTURE;
use crate::fixture::{self, call};
use quorate_adapter_contract::{PreflightReport, ProviderAdapter};
use quorate_fake_clouds::FakeCloudSettings;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::{Resource, ResourceSpec};
use std::sync::Arc;

#[tokio::test]
async fn preflight_counts_an_existing_machine_once() {
    let cloud = fixture::cloud(FakeCloudSettings {
        machine_quota: Some(2),
        ..FIXTURE.fast(41)
    })
    .await;
    let ours = FIXTURE.adapter(&cloud, 1);
    let machines = [1, 2, 3].map(|number| FIXTURE.machine(&format!("shop/cp/{number}")));
    for desired in [&FIXTURE.network(), &FIXTURE.firewall(&[]), &machines[0]] {
        ours.call(&call(Verb::Create, desired)).await.unwrap();
    }
    cloud.skip(quorate_manifest::time::Span::from_secs(120));
    assert_eq!(
        ours.preflight(&machines[..2]).await,
        PreflightReport::default()
    );
    let found = format!("{:?}", ours.preflight(&machines).await.problems);
    for words in ["need 4 vCPUs", "2 of 4 left", "L-1216C47A"] {
        assert!(found.contains(words), "{found}");
    }
}

#[tokio::test]
async fn preflight_and_creation_name_a_type_that_the_free_plan_allows() {
    let cloud = fixture::cloud(FakeCloudSettings {
        free_plan: true,
        ..FIXTURE.fast(42)
    })
    .await;
    let ours = FIXTURE.adapter(&cloud, 1);
    for desired in [FIXTURE.network(), FIXTURE.firewall(&[])] {
        ours.call(&call(Verb::Create, &desired)).await.unwrap();
    }
    let (paid, advised) = ([FIXTURE.machine("shop/cp/1")], "c7i-flex.large");
    assert!(
        ours.preflight(&paid).await.problems[0]
            .fix
            .contains(advised)
    );
    let error = ours.call(&call(Verb::Create, &paid[0])).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid);
    assert!(error.detail.contains(advised), "{error}");
    let mut free = Resource::clone(&paid[0]);
    if let ResourceSpec::Machine { machine_type, .. } = &mut free.spec {
        advised.clone_into(machine_type);
    }
    let free = [Arc::new(free)];
    assert_eq!(ours.preflight(&free).await, PreflightReport::default());
    ours.call(&call(Verb::Create, &free[0])).await.unwrap();
}
