//! Runs the procedures of `quorate-node` on the real cluster: machines over SSH, the API and etcd through tunnels.

mod kubeconfig;
mod leave;
mod snapshot_keys;
mod user;

pub use snapshot_keys::{EncryptionKeys, RestoredKeys, UnreadableSecrets, check_keys};
pub use user::{InvalidUser, UserCertificate};

use crate::access::{ClientCredentials, OpenGateways};
use crate::node::{duration, wall_clock};
use crate::{ClusterAccess, ClusterAdapter};
use quorate_hosts::JobRunner;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, MemberView, Verb};
use quorate_model::resource::{NodeMetadata, ResourceId};
use quorate_node::{
    ClusterDriver, ClusterStep, IssuedCertificate, NodeResult, NodeSession, Pending,
    ServingControlPlane,
};
use std::time::Duration;

/// How long one call waits for the network plugin on a new worker. The engine repeats the call, and
/// lets other workers join meanwhile.
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The interval between observations of etcd during a join.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

impl<R: JobRunner> ClusterAdapter<R> {
    /// Handles a call that needs procedures.
    pub(crate) async fn run_procedures(&self, call: &Call) -> CallResult {
        let cluster = RealCluster {
            access: &self.access,
            call,
            machine: call.target.machine(),
        };
        let response = quorate_node::handle_call(&cluster, &self.manifest, call);
        if call.verb != Verb::AddLearner {
            return response.await;
        }
        tokio::select! {
            done = response => done,
            () = Box::pin(self.watch(call)) => unreachable!("the observation never ends"),
        }
    }

    /// Observes etcd during a join. A member counts as healthy 5 s after it was first seen, so observing it early
    /// shortens the wait before the next join.
    async fn watch(&self, call: &Call) {
        let mut gateways = OpenGateways::default();
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            let result = self.access.track_members(&call.addresses, &gateways).await;
            if result.is_err() {
                // Retry over new connections in the next observation.
                gateways = OpenGateways::default();
            }
        }
    }
}

/// The real cluster, for one call.
struct RealCluster<'a, R> {
    access: &'a ClusterAccess<R>,
    call: &'a Call,
    machine: ResourceId,
}

impl<R: JobRunner> RealCluster<'_, R> {
    async fn install_addons(&self) -> NodeResult {
        self.access.install_network(&self.call.addresses).await?;
        match self.access.install_cluster_dns(&self.call.addresses).await {
            // CoreDNS's new pods need longer to start. The next observation of the cluster reports their state.
            Err(error) if error.class == ErrorClass::Busy => Ok(()),
            done => done,
        }
    }
}

impl<R: JobRunner> ClusterDriver for RealCluster<'_, R> {
    fn node(&self, machine: &ResourceId, timeout: Span) -> NodeResult<NodeSession<'_>> {
        self.access.node(machine, &self.call.addresses, timeout)
    }

    fn now(&self) -> Time {
        wall_clock()
    }

    fn step(&self, step: ClusterStep) -> Pending<'_> {
        let (access, addresses, machine) = (self.access, &self.call.addresses, &self.machine);
        Box::pin(async move {
            match &step {
                ClusterStep::Pause(span) => tokio::time::sleep(duration(*span)).await,
                ClusterStep::PinCas(found) => access.set_initial_ca(found)?,
                ClusterStep::ForgetCredentials => access.forget_route(),
                ClusterStep::RemoveNonVoter => access.remove_non_voter(addresses, machine).await?,
                ClusterStep::SnapshotBeforeJoin => {
                    access.snapshot_before_join(addresses, machine).await;
                }
                ClusterStep::DeleteToken(token) => access.delete_token(addresses, token).await,
                ClusterStep::InstallAddons => self.install_addons().await?,
                ClusterStep::AwaitSchedulable => {
                    let wait = access.await_schedulable(addresses, machine, PLUGIN_TIMEOUT);
                    wait.await?;
                }
                ClusterStep::Label(metadata) => access.label(addresses, machine, metadata).await?,
                ClusterStep::Identify(machine_type) => {
                    access.identify(addresses, machine, machine_type).await?;
                }
                ClusterStep::ApproveKubelet(address) => {
                    access.approve_kubelet(addresses, machine, *address).await?;
                }
                ClusterStep::Drain => drop(access.drain(self.call, machine).await?),
                ClusterStep::EndDrain => access.end_drain(addresses, machine).await?,
            }
            Ok(())
        })
    }

    fn members(&self) -> Pending<'_, Vec<MemberView>> {
        Box::pin(async { Ok(self.access.observe(self.call).await?.members) })
    }

    fn other_control_plane(&self) -> Pending<'_, ServingControlPlane> {
        Box::pin(async {
            let route = self.access.route(&self.call.addresses, Some(&self.machine));
            let route = route.await?;
            let machine = route.machine.clone();
            let Some(ca_cert_hash) = route.credentials.ca.public_key_hash() else {
                let message = format!("{machine}: cannot read the cluster's CA");
                return Err(ApiError::new(ErrorClass::Invalid, message));
            };
            Ok(ServingControlPlane {
                machine,
                ca_cert_hash,
            })
        })
    }

    fn newest_cas(&self) -> Pending<'_, Vec<(&'static str, String)>> {
        Box::pin(async {
            let found = self.access.newest_cas(&self.call.addresses).await?;
            let files = found.files().map(|(path, pem)| (path, pem.to_owned()));
            Ok(files.collect())
        })
    }

    fn with_storage_labels<'a>(&'a self, metadata: &'a NodeMetadata) -> Pending<'a, NodeMetadata> {
        Box::pin(self.access.storage_metadata(&self.call.addresses, metadata))
    }

    fn is_ready_since<'a>(&'a self, boot_id: &'a str) -> Pending<'a, bool> {
        let addresses = &self.call.addresses;
        Box::pin(
            self.access
                .is_ready_since(addresses, &self.machine, boot_id),
        )
    }

    fn validate_certificate(&self, issued: IssuedCertificate) -> NodeResult<IssuedCertificate> {
        let checked = ClientCredentials::from_issued(issued)?;
        Ok(IssuedCertificate {
            certificate: checked.certificate.pem(),
            key: checked.key.as_str().to_owned(),
        })
    }
}
