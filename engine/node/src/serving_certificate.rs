//! A kubelet's serving certificate on its node. The file also contains the private key, and is never read.

use crate::files::FileChange;
use crate::kubelet;
use crate::node::{LockMode, NodeResult, NodeSession};
use crate::paths::KUBELET_SERVING_CERTIFICATE as LINK;
use quorate_model::call::ErrorClass;

/// The path of the current certificate, if there is one. The kubelet stores each certificate in a new file.
pub(crate) async fn current(node: &mut NodeSession<'_>) -> NodeResult<Option<String>> {
    node.read(None, Vec::new(), vec![LINK.to_owned()]).await?;
    Ok(node.files().names.get(LINK).cloned().flatten())
}

/// Restarts the kubelet with the certificate in `file`, or with none so that it requests one. Pods keep running.
pub(crate) async fn restart_with(mut node: NodeSession<'_>, file: Option<String>) -> NodeResult {
    node.start(
        "renew the kubelet's serving certificate",
        LockMode::Exclusive,
    )
    .await?;
    node.change(match file {
        Some(file) => FileChange::Link(LINK.to_owned(), file),
        None => FileChange::Remove(LINK.to_owned()),
    });
    if !kubelet::reports_after_restart(&mut node).await? {
        let why = "the kubelet does not reach the API servers after its restart";
        return node.fail(ErrorClass::Retryable, why);
    }
    node.send_changes().await
}
