//! An example of the metrics, from which the reference page is generated.

use super::{CallLabels, ServiceMetrics};
use quorate_model::call::ClusterView;
use serde_json::json;
use std::time::Duration;

/// Returns the text of `/metrics` with every metric. A metric with labels is served only once it has a value.
pub fn example_metrics() -> String {
    let metrics = ServiceMetrics::new(Duration::from_secs(30));
    let [lane, verb, outcome] = ["hosts", "read", "ok"].map(str::to_owned);
    let call = CallLabels {
        lane,
        verb,
        outcome,
    };
    metrics.calls.get_or_create(&call).inc();
    metrics.network.add_examples();
    metrics.record_step("ok");
    metrics.record_reload(true);
    metrics.record_snapshot(None);
    let replicas = [1, 2].map(|at| json!({"machine": format!("shop/w/{at}"), "state": "good"}));
    let volume = json!({"system": "ceph", "name": "replicated", "claims": [], "bytes": 0,
        "wanted": 2, "needed": 1, "copies": replicas});
    let data = json!({"volumes": [volume], "backups": {"unprotected": {"shop/db": "missing"}}});
    metrics.observe_cluster(&ClusterView {
        data: serde_json::from_value(data).expect("the example is valid"),
        ..ClusterView::default()
    });
    let text = metrics.render();
    let served_count = text.matches("# TYPE ").count();
    // A registry exposes its contents only through `Debug`.
    let debug_text = format!("{:?}", metrics.registry);
    let registered_count = debug_text.matches("Descriptor {").count();
    assert_eq!(
        served_count, registered_count,
        "give each metric a value above"
    );
    text
}
