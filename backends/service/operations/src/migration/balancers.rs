//! The load balancers that split traffic between the two clusters. Their addresses come from the state; no provider is
//! queried.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::known_machines::KnownMachines;
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use quorate_model::traffic::BalancerTraffic;
use quorate_reconcile::migration::{BalancerCall, BalancerResponses};
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The timeout for one load balancer's response. Calls to the other load balancers run concurrently.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of the first call, which includes the login. A jump host or a hardware key can make the login slow.
const FIRST_TIMEOUT: Duration = Duration::from_secs(25);

pub(super) struct Balancers {
    hosts: Arc<MachineAdapter>,
    machines: Vec<ResourceId>,
    next_timeout: Cell<Duration>,
}

/// The pools that have a listener with `oldCluster`.
pub(super) fn migration_pools(manifest: &Manifest) -> Vec<&str> {
    let balancers = manifest.spec.load_balancers.iter();
    let migrating_balancers = balancers.filter(|it| {
        it.listeners
            .iter()
            .any(|listener| listener.old_cluster.is_some())
    });
    migrating_balancers
        .flat_map(|it| &it.pools)
        .map(String::as_str)
        .collect()
}

impl Balancers {
    pub(super) fn open(context: &ClusterContext) -> Result<Self, OperationError> {
        let pools = migration_pools(&context.manifest);
        let KnownMachines { ids, hosts, .. } =
            KnownMachines::open_with(context, MachineAdapter::with_fast_login)?;
        let machines: Vec<_> = ids
            .into_iter()
            .filter(|id| pools.contains(&id.pool()))
            .collect();
        if machines.is_empty() {
            let why = "no load balancer has a listener with `oldCluster`: add one to the manifest, \
                       and run `quorate apply`";
            return Err(OperationError::Failed(why.into()));
        }
        Ok(Self {
            hosts,
            machines,
            next_timeout: Cell::new(FIRST_TIMEOUT),
        })
    }

    pub(super) async fn call(&self, call: BalancerCall) -> BalancerResponses {
        let limit = self.next_timeout.replace(TIMEOUT);
        let mut tasks = JoinSet::new();
        for machine in &self.machines {
            let (hosts, machine) = (Arc::clone(&self.hosts), machine.clone());
            tasks.spawn(async move {
                let response = match timeout(limit, call_one(&hosts, &machine, call)).await {
                    Ok(response) => response.map_err(|error| error.detail),
                    Err(_) => Err(format!("no response within {}s", limit.as_secs())),
                };
                (machine.to_string(), response)
            });
        }
        let mut responses = tasks.join_all().await;
        responses.sort_by(|a, b| a.0.cmp(&b.0));
        responses
    }
}

async fn call_one(
    hosts: &MachineAdapter,
    machine: &ResourceId,
    call: BalancerCall,
) -> Result<BalancerTraffic, ApiError> {
    let share = match call {
        BalancerCall::Read => return hosts.traffic(machine, &[]).await,
        BalancerCall::Close(side) => return hosts.close_connections(machine, &[], side).await,
        BalancerCall::Set(share) => hosts.set_share(machine, &[], share).await?,
        BalancerCall::TakeBack(epoch) => hosts.roll_back_share(machine, &[], epoch).await?,
    };
    Ok(BalancerTraffic {
        share,
        listeners: Vec::new(),
    })
}
