//! Takes a control plane node out of service: first its etcd member, then its API server.

use crate::ClusterAdapter;
use crate::node::duration;
use quorate_hosts::JobRunner;
use quorate_manifest::time::Span;
use quorate_model::call::{Call, CallResult};

/// The timeout for stopping the API server. The machine of a removed member is often down.
const MACHINE_TIMEOUT: Span = Span::from_secs(8);

impl<R: JobRunner> ClusterAdapter<R> {
    /// Removes a machine's etcd member, and stops its API server. If the machine does not respond, its kubelet stops
    /// the API server after about 80 s, when the liveness probe has failed.
    pub(crate) async fn leave(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        let removed = self.access.remove_member(call, &machine).await?;
        let node = self
            .access
            .node(&machine, &call.addresses, MACHINE_TIMEOUT)?;
        let stop = quorate_node::stop_api_server(node);
        drop(tokio::time::timeout(duration(MACHINE_TIMEOUT), stop).await);
        Ok(removed)
    }
}
