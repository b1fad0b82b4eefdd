//! Kubernetes Events that tell an object's owner what the witnesses have done with it, or why they have not acted.

use crate::api;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Client;
use quorate_model::random::hash_name;
use serde_json::{Value, json};
use std::io;

/// Creates an Event. Its name is a hash of its content and the ten-minute period, so several witnesses create only one.
pub(crate) async fn record(
    client: &Client,
    object: &Value,
    (kind, reason): (&str, &str),
    message: &str,
) -> io::Result<()> {
    let (metadata, now) = (&object["metadata"], Time(jiff::Timestamp::now()));
    let [namespace, name, uid] =
        ["namespace", "name", "uid"].map(|it| metadata[it].as_str().unwrap_or_default());
    eprintln!("{namespace}/{name}: {message}");
    let hash = hash_name(&format!("{uid} {message} {}", now.0.as_second() / 600));
    let event = json!({
        "metadata": {"name": format!("quorate-{hash:x}")},
        "involvedObject": {
            "apiVersion": object["apiVersion"], "kind": object["kind"],
            "namespace": namespace, "name": name, "uid": uid,
        },
        "type": kind, "reason": reason, "message": message,
        "source": {"component": "quorate"}, "firstTimestamp": now, "lastTimestamp": now,
    });
    let path = format!("/api/v1/namespaces/{namespace}/events");
    api::send(client, http::Method::POST, &path, &event)
        .await
        .map(drop)
}
