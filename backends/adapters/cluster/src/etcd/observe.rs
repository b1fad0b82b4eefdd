//! Observes a cluster through one control plane node: etcd members, nodes and pods.

use super::healthy_since::active_peers;
use super::{EtcdGateway, ListedMember, MemberStatus, STATUS_TIMEOUT};
use crate::access::{ControlPlaneRoute, OpenGateways, PublicAddresses};
use crate::api::Scope;
use crate::{ClusterAccess, names};
use futures_util::future::join_all;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, Call, ClusterView, ErrorClass, MemberView};
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

/// If Kubernetes takes longer than this to respond, the members are read again.
const MEMBERS_MAX_AGE: Duration = Duration::from_secs(2);

/// The machine of each mesh address.
pub(super) type MachinesByAddress = BTreeMap<Ipv4Addr, ResourceId>;

/// The members of etcd and their statuses.
pub(super) struct ObservedMembers {
    pub(super) members: Vec<ListedMember>,
    /// The statuses of the members that respond, by member ID.
    pub(super) statuses: BTreeMap<u64, MemberStatus>,
    /// The member that returned the list.
    pub(super) local: u64,
    /// The leader according to the `local` member.
    pub(super) leader: u64,
}

impl ObservedMembers {
    /// Whether a member responds, follows the same leader, and reports no error of its own.
    pub(super) fn is_responding(&self, id: u64) -> bool {
        let is_own = |error: &String| {
            // Every member lists the alarms of all members, with their ids.
            !error.contains("alarm:") || error.contains(&format!("memberID:{id} "))
        };
        self.statuses
            .get(&id)
            .is_some_and(|status| status.leader == self.leader && !status.errors.iter().any(is_own))
    }
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Observes etcd's members and their health, and nodes without their pods.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds, or etcd has no leader.
    pub(crate) async fn observe(&self, call: &Call) -> Result<ClusterView, ApiError> {
        self.observe_in(call, Scope::WithoutData).await
    }

    /// Like [`Self::observe`], but also reads the cluster's data, and its pods if the call requests them.
    pub(crate) async fn observe_with_data(&self, call: &Call) -> Result<ClusterView, ApiError> {
        let scope = if call.reads_pods() {
            Scope::WithPods
        } else {
            Scope::WithData
        };
        self.observe_in(call, scope).await
    }

    async fn observe_in(&self, call: &Call, scope: Scope) -> Result<ClusterView, ApiError> {
        let used_cached_route = self.has_cached_route();
        match self.forget_route_on_error(Box::pin(self.observe_once(call, scope)).await) {
            // The cached route may be the cause: try once more with a new one.
            Err(error) if used_cached_route && error.class == ErrorClass::Retryable => {
                self.forget_route_on_error(Box::pin(self.observe_once(call, scope)).await)
            }
            result => result,
        }
    }

    async fn observe_once(&self, call: &Call, scope: Scope) -> Result<ClusterView, ApiError> {
        let addresses = &call.addresses;
        let route = self.route(addresses, None).await?;
        let started = Instant::now();
        let (membership, kubernetes) = tokio::join!(
            Box::pin(self.membership(&route, addresses)),
            Box::pin(self.kubernetes(addresses, scope))
        );
        let (mut membership, mut metrics) = membership?;
        let kubernetes = kubernetes?;
        // The quorum guard assumes that the member list is as recent as this response.
        if started.elapsed() > MEMBERS_MAX_AGE {
            (membership, metrics) = Box::pin(self.membership(&route, addresses)).await?;
        }
        let mut machines = kubernetes.mesh_addresses;
        for peer in call.peers.values() {
            machines.entry(peer.address).or_insert(peer.machine.clone());
        }
        let healthy = self.healthy_members(&membership, metrics.as_deref());
        let member = |member: &ListedMember| MemberView {
            machine: machine_of(self.cluster(), member, &machines),
            learner: member.learner,
            started: !member.name.is_empty(),
            healthy: healthy.contains(&member.id),
            leader: member.id == membership.leader,
        };
        let mut members: Vec<_> = membership.members.iter().map(member).collect();
        members.sort_by(|a, b| a.machine.cmp(&b.machine));
        let (ca, next_ca) = self.cluster_ca();
        Ok(ClusterView {
            members,
            nodes: kubernetes.nodes,
            pending_pods: kubernetes.pending_pods,
            pods: kubernetes.pods.map(Box::new),
            storage: kubernetes.storage,
            addons: Box::new(kubernetes.addons),
            data: Box::new(kubernetes.data),
            dns: kubernetes.dns,
            pod_risks: Box::new(kubernetes.pod_risks),
            unenforced_policies: kubernetes.unenforced_policies.map(Box::new),
            network: kubernetes.network,
            ca: ca.map(Box::new),
            next_ca: next_ca.map(Box::new),
        })
    }

    /// Records which members respond or are connected. Connections count because a new member replicates the log
    /// immediately, but may serve clients only later: if the member's own announcement arrived in a snapshot, the
    /// member first waits for etcd's request timeout.
    pub(crate) async fn track_members(
        &self,
        addresses: &PublicAddresses,
        gateways: &OpenGateways,
    ) -> Result<(), ApiError> {
        let mut route = self.route(addresses, None).await?;
        route.gateways = Some(gateways.clone());
        let (membership, mut metrics) = Box::pin(self.membership(&route, addresses)).await?;
        if metrics.is_none() && membership.statuses.len() < membership.members.len() {
            let gateway = self.local_etcd(&route, addresses).await?;
            metrics = gateway.text("metrics", STATUS_TIMEOUT).await.ok();
        }
        self.healthy_members(&membership, metrics.as_deref());
        Ok(())
    }

    /// Reads the members and their statuses. On the first observation, also reads the queried member's metrics.
    async fn membership(
        &self,
        route: &ControlPlaneRoute,
        addresses: &PublicAddresses,
    ) -> Result<(ObservedMembers, Option<String>), ApiError> {
        let gateway = self.local_etcd(route, addresses).await?;
        let membership = self.members(route, addresses, &gateway).await?;
        let metrics = if self.with_healthy_since(|tracker| tracker.is_new()) {
            let text = gateway.text("metrics", STATUS_TIMEOUT * 2).await;
            Some(text.map_err(|refusal| refusal.api_error(false))?)
        } else {
            None
        };
        Ok((membership, metrics))
    }

    /// Reads the members and their statuses, all through one control plane node.
    pub(super) async fn members(
        &self,
        route: &ControlPlaneRoute,
        addresses: &PublicAddresses,
        gateway: &EtcdGateway,
    ) -> Result<ObservedMembers, ApiError> {
        let (list, status) = tokio::join!(
            gateway.members(STATUS_TIMEOUT * 2),
            gateway.status(STATUS_TIMEOUT)
        );
        let members = list.map_err(|refusal| refusal.api_error(false))?;
        let status = status.map_err(|refusal| refusal.api_error(false))?;
        if status.leader == 0 {
            return Err(ApiError::new(ErrorClass::Retryable, "etcd has no leader"));
        }
        let (local, leader) = (status.header.member_id, status.leader);
        let others = members.iter().filter(|member| member.id != local);
        let queries = others.filter_map(|member| {
            let (id, to) = (member.id, member.client()?);
            let query = async move {
                let gateway = self.gateway(route, addresses, to).await.ok()?;
                Some((id, gateway.status(STATUS_TIMEOUT).await.ok()?))
            };
            // The timeout includes the time to open a tunnel.
            Some(async move { tokio::time::timeout(STATUS_TIMEOUT, query).await.ok()? })
        });
        let responses = join_all(queries).await;
        let mut statuses: BTreeMap<_, _> = responses.into_iter().flatten().collect();
        // Another member may have this address by now.
        statuses.retain(|id, status| status.header.member_id == *id);
        statuses.insert(local, status);
        Ok(ObservedMembers {
            members,
            statuses,
            local,
            leader,
        })
    }

    fn healthy_members(
        &self,
        membership: &ObservedMembers,
        metrics: Option<&str>,
    ) -> BTreeSet<u64> {
        let ids = membership.members.iter().map(|member| member.id);
        let responding: BTreeSet<_> = ids.filter(|id| membership.is_responding(*id)).collect();
        let connected = metrics.map(active_peers).unwrap_or_default();
        let now = Instant::now();
        let mut healthy =
            self.with_healthy_since(|tracker| tracker.update(now, &responding, &connected));
        // etcd always counts the queried member itself as healthy.
        if responding.contains(&membership.local) {
            healthy.insert(membership.local);
        }
        healthy
    }
}

/// Returns the machine of a member. A member that never started has no name and is found by its address. An unknown
/// member gets a synthetic ID, so that messages can name it.
pub(super) fn machine_of(
    cluster: &str,
    member: &ListedMember,
    machines: &MachinesByAddress,
) -> ResourceId {
    if let Some(machine) = names::machine_of_node(cluster, &member.name) {
        return machine;
    }
    let by_address = member.peer().and_then(|address| machines.get(&address));
    match by_address {
        Some(machine) if member.name.is_empty() => machine.clone(),
        Some(_) | None => ResourceId::new(format!("{cluster}/etcd-{:x}/0", member.id)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, peer: &str) -> ListedMember {
        ListedMember {
            id: 0xAB,
            name: name.to_owned(),
            peers: vec![peer.to_owned()],
            clients: Vec::new(),
            learner: false,
        }
    }

    #[test]
    fn machine_of_falls_back_to_address_and_id() {
        let machine_id = ResourceId::new("shop/htz-cp/2");
        let machines = MachinesByAddress::from([(Ipv4Addr::new(10, 88, 0, 2), machine_id)]);
        let machine = |name, peer| machine_of("shop", &member(name, peer), &machines).to_string();
        let (known, unknown) = ("https://10.88.0.2:2380", "https://10.88.0.9:2380");
        assert_eq!(machine("shop-htz-cp-1", unknown), "shop/htz-cp/1");
        assert_eq!(machine("", known), "shop/htz-cp/2");
        assert_eq!(machine("", unknown), "shop/etcd-ab/0");
        assert_eq!(
            machine("somebody", known),
            "shop/etcd-ab/0",
            "an unknown member"
        );
    }

    #[test]
    fn is_responding_excludes_members_with_errors() {
        let status = |member_id, leader, errors: &[&str]| MemberStatus {
            header: super::super::gateway::ResponseHeader {
                member_id,
                revision: 1,
            },
            leader,
            index: 7,
            learner: false,
            errors: errors.iter().map(|&e| e.to_owned()).collect(),
            version: "3.4.23".to_owned(),
        };
        let alarm = ["memberID:2 alarm:NOSPACE "];
        let membership = ObservedMembers {
            members: Vec::new(),
            statuses: BTreeMap::from([
                (1, status(1, 1, &alarm)),
                (2, status(2, 1, &alarm)),
                (3, status(3, 3, &[])),
                (4, status(4, 1, &["etcdserver: no leader"])),
            ]),
            local: 1,
            leader: 1,
        };
        let responding: Vec<_> = (1..=5).filter(|id| membership.is_responding(*id)).collect();
        assert_eq!(responding, [1]);
    }
}
