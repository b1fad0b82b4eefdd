//! Deletes the admission policy with which agents of earlier releases kept the pods of avoided nodes not ready. The
//! kubelets then mark these pods as ready again.

use crate::api;
use crate::system::{ErrorLog, StoredConfig, UndoMarker};
use http::Method;
use serde_json::json;
use std::convert::Infallible;
use std::io;
use std::time::Duration;

const UNDO_MARKER: UndoMarker = UndoMarker("/var/lib/quorate/avoided-pods");
const INTERVAL: Duration = Duration::from_secs(15);

pub(crate) async fn delete_with_retries() -> Infallible {
    let mut errors = ErrorLog::default();
    while errors
        .check("delete the policy for avoided pods", delete().await)
        .is_none()
    {
        tokio::time::sleep(INTERVAL).await;
    }
    std::future::pending().await
}

async fn delete() -> io::Result<()> {
    if !UNDO_MARKER.exists() {
        return Ok(());
    }
    let client = api::connect_as_admin(StoredConfig::read()?.settings.address).await?;
    for plural in [
        "validatingadmissionpolicies",
        "validatingadmissionpolicybindings",
    ] {
        let path = format!("/apis/admissionregistration.k8s.io/v1/{plural}/quorate-avoided-pods");
        api::send(&client, Method::DELETE, &path, &json!({})).await?;
    }
    UNDO_MARKER.remove()
}
