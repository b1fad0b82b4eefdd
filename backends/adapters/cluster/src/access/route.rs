//! Finds a control plane node through which the cluster can be reached.

use super::concurrent::{BoxedFuture, FutureGroup, first_acceptable};
use super::{
    ClusterAccess, ClusterCredentials, LOCAL_ETCD, PING_TIMEOUT, PublicAddresses, ROUTE_LIFETIME,
    credentials,
};
use crate::api::with_timeout;
use crate::etcd::{EtcdGateway, MemberStatus};
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The head start of the control plane node that responded last. If that node is down, the search is delayed by this
/// long.
const LAST_HEAD_START: Duration = Duration::from_millis(1200);
/// The head start of the manifest's control plane nodes over former ones: long enough for a login over a slow
/// connection.
const MANIFEST_HEAD_START: Duration = Duration::from_secs(8);
/// The timeout of the whole search.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for one machine, from the login to the response of its etcd member.
pub(super) const MACHINE_TIMEOUT: Duration = Duration::from_secs(15);

/// Gateways whose connections stay open, keyed by the machine that they go through and the member's address.
pub(crate) type OpenGateways = Arc<Mutex<BTreeMap<(ResourceId, SocketAddrV4), EtcdGateway>>>;

/// A control plane node through which the cluster can be reached.
#[derive(Debug, Clone)]
pub(crate) struct ControlPlaneRoute {
    pub(crate) machine: ResourceId,
    pub(crate) credentials: Arc<ClusterCredentials>,
    /// Whether the machine's API server responds.
    pub(super) api_responds: bool,
    /// Caches connections for repeated reads only: if a reused connection breaks, it is unknown whether a change was
    /// sent.
    pub(crate) gateways: Option<OpenGateways>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Returns a control plane node other than `excluded` that is reachable over SSH, has the administrator's
    /// credentials, and whose etcd member has a leader. A machine that is down delays the search by just over a second.
    pub(crate) async fn route(
        &self,
        addresses: &PublicAddresses,
        excluded: Option<&ResourceId>,
    ) -> Result<ControlPlaneRoute, ApiError> {
        if let Some((route, checked)) = &self.lock_cache().route
            && checked.elapsed() < ROUTE_LIFETIME
            && Some(&route.machine) != excluded
        {
            return Ok(route.clone());
        }
        let groups = self.candidate_groups(addresses, excluded);
        if groups.is_empty() {
            let message = "no control plane node has a known address yet";
            return Err(ApiError::new(ErrorClass::Retryable, message));
        }
        let search = first_acceptable(groups, |response| {
            response.as_ref().is_ok_and(|route| route.api_responds)
        });
        let responses = match tokio::time::timeout(SEARCH_TIMEOUT, search).await {
            Ok(Ok(route)) => vec![route],
            Ok(Err(responses)) => responses,
            Err(_) => {
                let message = format!(
                    "no control plane node responded within {} s",
                    SEARCH_TIMEOUT.as_secs()
                );
                return Err(ApiError::new(ErrorClass::Retryable, message));
            }
        };
        let mut errors = Vec::new();
        for response in responses {
            match response {
                Ok(route) => {
                    let mut cache = self.lock_cache();
                    cache.last_machine = Some(route.machine.clone());
                    cache.route = Some((route.clone(), Instant::now()));
                    return Ok(route);
                }
                Err(error) => errors.push(error),
            }
        }
        Err(no_control_plane(&errors))
    }

    /// The control plane nodes to try, in groups, each with its head start over the next group.
    fn candidate_groups<'a>(
        &'a self,
        addresses: &'a PublicAddresses,
        excluded: Option<&ResourceId>,
    ) -> Vec<FutureGroup<'a, Result<ControlPlaneRoute, ApiError>>> {
        let last = self.lock_cache().last_machine.clone();
        let degraded = self.lock_cache().degraded.clone();
        let candidates = addresses.iter().map(|(id, _)| id);
        let candidates = candidates.filter(|id| self.is_control_plane(id));
        let mut candidates: Vec<_> = candidates.filter(|id| Some(*id) != excluded).collect();
        let in_manifest = self.control_planes(addresses);
        // Try the node that responded last, then the manifest's nodes, then degraded and former ones.
        let rank = |id: &&ResourceId| match () {
            () if degraded.contains(*id) => 2,
            () if last.as_ref() == Some(*id) => 0,
            () if in_manifest.contains(id) => 1,
            () => 2,
        };
        candidates.sort_by_key(|id| (rank(id), *id));
        candidates.dedup();
        let head_starts = [LAST_HEAD_START, MANIFEST_HEAD_START, Duration::MAX];
        let group = |(index, start)| {
            let members = candidates.iter().filter(|id| rank(id) == index);
            let attempt = |id: &&'a ResourceId| {
                let id = *id;
                Box::pin(self.try_machine(id, addresses))
                    as BoxedFuture<'a, Result<ControlPlaneRoute, ApiError>>
            };
            (members.map(attempt).collect::<Vec<_>>(), start)
        };
        let groups = head_starts.into_iter().enumerate().map(group);
        groups
            .filter(|(attempts, _)| !attempts.is_empty())
            .collect()
    }

    /// Reads the credentials on a control plane node, and uses them to query the status of its etcd member.
    pub(super) async fn connect_to_etcd(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
    ) -> Result<(ControlPlaneRoute, MemberStatus), ApiError> {
        let job = credentials::read_credentials(MACHINE_TIMEOUT);
        let output = self.run(machine, addresses, job).await?;
        let mut credentials = ClusterCredentials::from_output(output)?;
        self.check_ca(machine, &mut credentials)?;
        let route = ControlPlaneRoute {
            machine: machine.clone(),
            credentials: Arc::new(credentials),
            api_responds: false,
            gateways: None,
        };
        let gateway = self.gateway(&route, addresses, LOCAL_ETCD).await?;
        let status = gateway.status(PING_TIMEOUT).await;
        Ok((route, status.map_err(|error| error.api_error(false))?))
    }

    /// Checks whether the cluster can be reached through a machine.
    async fn try_machine(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
    ) -> Result<ControlPlaneRoute, ApiError> {
        let attempt = async {
            let (mut route, status) = self.connect_to_etcd(machine, addresses).await?;
            // A learner refuses most requests.
            let problem = match () {
                () if status.leader == 0 => Some("has no leader"),
                () if status.learner => Some("is not a voting member yet"),
                () => None,
            };
            if let Some(problem) = problem {
                let message = format!("{machine}: its etcd member {problem}");
                return Err(ApiError::new(ErrorClass::Retryable, message));
            }
            let client = self.client(&route, addresses).await?;
            route.api_responds = with_timeout(PING_TIMEOUT, false, client.apiserver_version())
                .await
                .is_ok();
            if route.api_responds {
                self.record_ca(&route.credentials);
            }
            Ok(route)
        };
        match tokio::time::timeout(MACHINE_TIMEOUT, attempt).await {
            Ok(response) => response,
            Err(_) => {
                let message = format!(
                    "{machine}: no response within {} s",
                    MACHINE_TIMEOUT.as_secs()
                );
                Err(ApiError::new(ErrorClass::Retryable, message))
            }
        }
    }
}

/// Combines the errors of all machines that were tried.
pub(super) fn no_control_plane(errors: &[ApiError]) -> ApiError {
    assert!(!errors.is_empty(), "at least one machine was tried");
    let all_denied = errors.iter().all(|error| error.class == ErrorClass::Auth);
    let class = if all_denied {
        ErrorClass::Auth
    } else {
        ErrorClass::Retryable
    };
    let mut reasons: Vec<_> = errors.iter().map(|error| error.detail.as_str()).collect();
    reasons.sort_unstable();
    reasons.dedup();
    let more = reasons.len().saturating_sub(3);
    reasons.truncate(3);
    let mut text = format!("no control plane node responds: {}", reasons.join("; "));
    if more > 0 {
        text.push_str(&format!("; and {more} more"));
    }
    ApiError::new(class, text)
}
