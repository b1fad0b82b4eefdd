//! A small cluster: an API server at each of three clouds, two workers and two load balancers.

use crate::common::{design_of, manifest_with};
use quorate_planning::design::Design;
use serde_json::{Value, json};

/// Returns the cluster with these parts of its `spec` added or replaced.
pub(super) fn small_cluster(parts: &Value) -> Design {
    let pool = |name: &str, cloud: usize, role: &str| {
        let (provider, region, machine) = [
            ("htz", "fsn1", "cx33"),
            ("aws", "eu-central-1", "t3.large"),
            ("gcp", "europe-west3", "e2-standard-2"),
        ][cloud];
        json!({"name": name, "provider": provider, "region": region, "machineType": machine,
               "image": "debian-12", "count": 1, "roles": [role]})
    };
    let mut spec = json!({
        "kubernetes": {"version": "1.35.2"},
        "providers": [
            {"name": "htz", "type": "hetzner"}, {"name": "aws", "type": "aws"},
            {"name": "gcp", "type": "gcp"}, {"name": "cf", "type": "cloudflare"}],
        "nodePools": [
            pool("cp-h", 0, "control-plane"), pool("cp-a", 1, "control-plane"),
            pool("cp-g", 2, "control-plane"), pool("w-a", 1, "worker"), pool("w-g", 2, "worker"),
            pool("lb-h", 0, "load-balancer"), pool("lb-a", 1, "load-balancer")],
    });
    for (name, part) in parts.as_object().expect("parts of a spec") {
        spec[name] = part.clone();
    }
    design_of(manifest_with(&spec))
}
