//! Lists that take several pages.

use super::*;
use crate::fake::{addresses, assert_contains, serve_api};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_fake_cluster::large::fill;
use quorate_fake_cluster::manifest;
use quorate_manifest::manifest::Manifest;
use serde_json::json;

#[tokio::test]
async fn list_has_all_its_pages_or_fails() {
    let (api, access) = serve_api(Manifest::clone(&manifest())).await;
    let client = access.api(&addresses()).await.unwrap();
    for number in 0..=PAGE_OBJECTS {
        api.node(&format!("other-{number}"), "10.88.0.4", json!({}));
    }
    assert_eq!(
        Pages::nodes(&client).await.unwrap().len(),
        PAGE_OBJECTS as usize + 1
    );

    fill(&api, 11);
    let pods = || Pages::pods(&client, ListParams::default());
    api.store.lock().unwrap().pod_pages.truncate(1);
    assert_eq!(
        pods().await.unwrap_err().class,
        ErrorClass::Retryable,
        "its token has expired"
    );
    let first = api.store.lock().unwrap().pod_pages[0].clone();
    api.store.lock().unwrap().pod_pages.push(first);
    let error = pods().await.unwrap_err();
    assert_contains(&error.detail, "returned the same page twice");
    api.store.lock().unwrap().pod_pages[0].truncate(1_000);
    assert_eq!(pods().await.unwrap_err().class, ErrorClass::Invalid);
}

#[tokio::test(start_paused = true)]
async fn page_times_out_only_when_it_stops_arriving() {
    let read = |pauses: [u64; 3]| {
        let chunks = stream::iter(pauses).then(|seconds| async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok(b"x")
        });
        read_body(chunks.into_async_read(), PAGE_TIMEOUT)
    };
    assert_eq!(read([9, 9, 9]).await.unwrap(), b"xxx");
    assert_eq!(
        read([1, 11, 1]).await.unwrap_err().class,
        ErrorClass::Retryable
    );
}
