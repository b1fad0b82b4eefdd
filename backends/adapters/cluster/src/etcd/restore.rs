//! Executes the steps that restore etcd after a permanent loss of quorum.
//!
//! All data written since the snapshot is lost, so only the user can decide to restore. The CLI shows the steps and
//! asks for confirmation, and [`RestoreProgress`](super::RestoreProgress) records which steps are done.

use crate::ClusterAccess;
use quorate_hosts::JobRunner;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_node::RestoreStep;
use std::net::Ipv4Addr;

impl<R: JobRunner> ClusterAccess<R> {
    /// Executes one step of the restore `id`. `mesh` is the machine's mesh address, at which etcd's peers reach it.
    ///
    /// # Errors
    /// `Busy`: etcd has not stopped yet. `Invalid`: the snapshot is damaged. Errors of jobs on the machine keep their
    /// class.
    pub async fn restore(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        step: &RestoreStep,
        id: &str,
        mesh: Ipv4Addr,
    ) -> Result<(), ApiError> {
        self.forget_route();
        let node = self.node(&step.machine, addresses, step.timeout())?;
        step.execute(node, id, mesh).await
    }
}

#[cfg(test)]
mod tests;
