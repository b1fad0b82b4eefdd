//! Removes a deleted or lost machine from Ceph, following Rook's documentation ("Ceph OSD Management").

use super::NodeChange;
use super::rook::deployments_path;
use quorate_model::call::{ApiError, ErrorClass};

impl NodeChange<'_> {
    /// Does not wait for Rook to replace a monitor, because only this machine's replacement may be able to run one.
    ///
    /// # Errors
    /// `Busy`: Ceph does not respond, or has not noticed yet that an OSD is down.
    pub(in crate::storage) async fn forget(self) -> Result<(), ApiError> {
        let Some((state, ceph)) = self.connect()? else {
            return self.delete_record().await;
        };
        let (rook, node) = (&self.ceph.rook, self.node);
        if let Some(osd) = state.osds_on(node).find(|osd| osd.is_up()) {
            let message = format!("Ceph still reports osd.{} on {node} as up", osd.osd);
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        for monitor in self.monitors(state) {
            ceph.run(&["mon", "remove", monitor]).await?;
        }
        self.remove_lost_pools(state, &ceph).await?;
        for osd in state.osds_on(node) {
            let (name, confirm) = (format!("osd.{}", osd.osd), "--yes-i-really-mean-it");
            ceph.run(&["osd", "purge", &name, "--force", confirm])
                .await?;
        }
        if state.tree.hosts().any(|host| host.name == node) {
            ceph.run(&["osd", "crush", "rm", node]).await?;
        }
        let deployments = deployments_path(&rook.namespace);
        for (name, _) in rook.osds.values().filter(|(_, on)| on == node) {
            self.requests.delete(&deployments, name).await?;
        }
        self.delete_record().await
    }
}
