//! The vCPU quotas and the Free plan of an AWS account.

use crate::aws::FIXTURE;
use crate::fixture::{call, call_error, create_all};
use quorate_adapter_contract::{PreflightReport, ProviderAdapter};
use quorate_model::call::{ErrorClass, Verb};

#[tokio::test]
async fn preflight_counts_an_existing_machine_once() {
    let mut settings = FIXTURE.fast(41);
    settings.machine_quota = Some(2);
    let (cloud, ours) = FIXTURE.start_with(settings).await;
    let machines = [1, 2, 3].map(|number| FIXTURE.machine(&format!("shop/cp/{number}")));
    create_all(&ours, &FIXTURE.foundation(&[])).await;
    create_all(&ours, &machines[..1]).await;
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
    let mut settings = FIXTURE.fast(42);
    settings.free_plan = true;
    let (_cloud, ours) = FIXTURE.start_with(settings).await;
    create_all(&ours, &[FIXTURE.network(), FIXTURE.firewall(&[])]).await;
    let (paid, advised) = ([FIXTURE.machine("shop/cp/1")], "c7i-flex.large");
    let problems = ours.preflight(&paid).await.problems;
    assert!(problems[0].fix.contains(advised));
    let error = call_error(&ours, Verb::Create, &paid[0]).await;
    assert_eq!(error.class, ErrorClass::Invalid);
    assert!(error.detail.contains(advised), "{error}");
    let free = [FIXTURE.machine_of("shop/cp/1", advised, FIXTURE.image)];
    assert_eq!(ours.preflight(&free).await, PreflightReport::default());
    ours.call(&call(Verb::Create, &free[0])).await.unwrap();
}
