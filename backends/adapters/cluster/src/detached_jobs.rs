//! Runs jobs on machines for background tasks, which outlive their call and so cannot borrow the adapter.

use futures_util::future::BoxFuture;
use quorate_hosts::{JobOutput, JobRunner, MachineAdapter, MachineJob};
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// A job that borrows nothing.
pub(crate) type DetachedJob = BoxFuture<'static, Result<JobOutput, ApiError>>;

/// Runs jobs on one machine.
pub(crate) type NodeJobs = Box<dyn Fn(MachineJob<'static>) -> DetachedJob + Send + Sync>;

/// A machine adapter with the type of its runner erased.
pub(crate) trait DetachedJobs: Send + Sync {
    fn jobs_on(
        self: Arc<Self>,
        machine: ResourceId,
        addresses: Vec<(ResourceId, Ipv4Addr)>,
    ) -> NodeJobs;
}

impl<R: JobRunner + 'static> DetachedJobs for MachineAdapter<R> {
    fn jobs_on(
        self: Arc<Self>,
        machine: ResourceId,
        addresses: Vec<(ResourceId, Ipv4Addr)>,
    ) -> NodeJobs {
        Box::new(move |job| {
            let (hosts, machine, addresses) =
                (Arc::clone(&self), machine.clone(), addresses.clone());
            Box::pin(async move { hosts.run(&machine, &addresses, job).await })
        })
    }
}
