//! Applies process changes, caused by a machine's node or by a fault, to etcd, Kubernetes and the traffic model.

use crate::etcd::MemberId;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::sometimes::Sometimes;
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::cluster::{add_learner, create_cluster, promote_learner};
use crate::world::events::ModelEffect;
use crate::world::nodes::NodeModels;
use crate::world::shared::ProcessState;
use quorate_manifest::manifest::{Role, Taint, TaintEffect};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::graph::pool_node_metadata;
use quorate_node::Component;
use quorate_node_model::{NodeEffect, NodeEnv, PodEnd, SimNode};
use quorate_placement::label::CONTROL_PLANE;

impl SimWorld {
    /// Runs `action` on a machine's node with its env. Returns `None` if the machine has no node.
    pub(in crate::world) fn with_node<T>(
        &mut self,
        endpoint: EndpointId,
        action: impl FnOnce(&mut SimNode, &mut dyn NodeEnv) -> T,
    ) -> Option<T> {
        let models = NodeModels {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
            kube: &self.kube,
        };
        self.nodes.with(models, endpoint, action)
    }

    pub(in crate::world) fn on_node(&mut self, endpoint: EndpointId, effect: NodeEffect) {
        match effect {
            NodeEffect::FoundsCluster {
                heartbeat_ms,
                election_ms,
            } => create_cluster(self, endpoint, heartbeat_ms, election_ms),
            NodeEffect::OpensRestoredData => {
                self.with_cluster(|cluster, env| cluster.start_restored(env, endpoint));
            }
            NodeEffect::OrdersEtcdRestart => {
                if let Some(member) = self.shared.member_at(endpoint) {
                    self.observer().check_restart(member);
                }
            }
            NodeEffect::PodStarts(component) => self.on_pod_started(endpoint, component),
            NodeEffect::PodEnds(component, end) => self.on_pod_stopped(endpoint, component, end),
            NodeEffect::KubeletUpgrades { from, to } => {
                self.observer().check_upgrade(endpoint, &from, &to);
            }
            NodeEffect::Registers => self.register(endpoint),
            NodeEffect::Aside(is_out_of_rotation) => {
                self.shared.machine_mut(endpoint).is_out_of_rotation = is_out_of_rotation;
                self.paths_changed();
            }
            NodeEffect::IssuesCertificates => self.shared.issue_certificates(endpoint),
            NodeEffect::AddsLearner => add_learner(self, endpoint),
            NodeEffect::PromotesLearner => promote_learner(self, endpoint),
            NodeEffect::Resets => self.observer().check_kubeadm_reset(endpoint),
            NodeEffect::Reboots => {
                let machine = self.shared.machine(endpoint).expect("it runs").id.clone();
                self.with_cloud(|cloud, env| {
                    cloud.stop(env, &machine) && cloud.start(env, &machine)
                });
            }
        }
    }

    /// Runs `action` on a node. `action` returns the work IDs of the steps that it interrupted, and these steps fail
    /// with a broken connection.
    pub(super) fn break_steps(
        &mut self,
        endpoint: EndpointId,
        action: fn(&mut SimNode, &mut dyn NodeEnv) -> Vec<u64>,
    ) {
        for work_id in self.with_node(endpoint, action).into_iter().flatten() {
            let broken = ApiError::new(ErrorClass::Unknown, "the connection broke");
            let ended = ModelEffect::StepFinished(work_id, Box::new(Err(broken)));
            self.shared.outbox.push_back(ended);
        }
    }

    /// Applies a fault that fires before the next change on a node.
    pub(in crate::world) fn interrupt(&mut self, endpoint: EndpointId, reboots: bool) {
        let machine = self.shared.machine(endpoint).expect("it runs");
        let (id, label) = (machine.id.clone(), &machine.label);
        let text = if reboots {
            format!("{label} reboots in the middle of a procedure")
        } else {
            format!("orchestrator crashes in the middle of a procedure on {label}")
        };
        self.shared.note(TimelineTrack::Fault, text);
        self.monitor.note_reached(Sometimes::ProcedureInterrupted);
        if reboots {
            self.with_cloud(|cloud, env| cloud.reboot(env, &id));
        } else {
            self.break_steps(endpoint, |node, _| node.drop_callers());
            self.crash_orchestrator();
        }
    }

    /// Kills an API server whose liveness probe has failed, unless its machine has an etcd member again.
    pub(in crate::world) fn kill_api_without_member(&mut self, endpoint: EndpointId) {
        if self.shared.member_at(endpoint).is_none() {
            self.with_node(endpoint, |node, env| {
                node.kill_pod(env, Component::ApiServer)
            });
        }
    }

    fn on_pod_started(&mut self, endpoint: EndpointId, component: Component) {
        let machine = self.shared.machine_mut(endpoint);
        match component {
            Component::Etcd => {
                machine.has_etcd_pod = true;
                if let Some(member) = machine.member {
                    self.with_etcd(|etcd, env| etcd.start(env, member));
                }
            }
            Component::ApiServer => {
                let boot = machine.boot;
                self.shared.start_api_server(endpoint, boot);
                self.refresh_load_balancers();
            }
            Component::ControllerManager | Component::Scheduler => return,
        }
        self.paths_changed();
    }

    /// Handles the stop of a static pod, which also clears any fault of its process.
    fn on_pod_stopped(&mut self, endpoint: EndpointId, component: Component, end: PodEnd) {
        let machine = self.shared.machine_mut(endpoint);
        let member = machine.member;
        match component {
            Component::Etcd => {
                machine.has_etcd_pod = false;
                (machine.processes).set(FaultProcess::Etcd, ProcessState::Running);
                let Some(member) = member else { return };
                self.with_etcd(|etcd, env| match end {
                    PodEnd::Killed => etcd.crash(env, member),
                    PodEnd::Replaced | PodEnd::Removed => etcd.stop(env, member),
                });
            }
            Component::ApiServer => {
                (machine.processes).set(FaultProcess::KubeApiserver, ProcessState::Running);
                self.shared.set_api_serves_at(endpoint, None);
                if end != PodEnd::Replaced {
                    self.with_traffic(|traffic, env| traffic.process_died(env, endpoint));
                }
            }
            Component::ControllerManager | Component::Scheduler => return,
        }
        self.paths_changed();
    }

    /// Registers a kubelet's node. A control plane node accepts no pods until it has its labels.
    fn register(&mut self, endpoint: EndpointId) {
        let machine = self.shared.machine(endpoint).expect("it runs").id.clone();
        // Nodes are identified by name, so a predecessor's pods disappear when its successor joins.
        for old in self.shared.endpoints_of(&machine) {
            if old != endpoint {
                self.with_kube(|kube, env| kube.remove_node(env, old));
            }
        }
        let mut pools = self.manifest.spec.node_pools.iter();
        let pool = pools.find(|pool| pool.name == machine.pool());
        let taints = pool.map(|pool| pool_node_metadata(pool, []).taints);
        let mut taints = taints.unwrap_or_default();
        let is_control_plane = self.view().has_role(&machine, Role::ControlPlane);
        if is_control_plane && taints.iter().all(|taint| taint.key != CONTROL_PLANE) {
            taints.push(Taint {
                key: CONTROL_PLANE.to_owned(),
                value: String::new(),
                effect: TaintEffect::NoSchedule,
            });
        }
        self.set_node(endpoint, taints, !is_control_plane);
    }

    /// Sets a node's taints, and ends its drain. `is_worker` is whether the storage system may use the node.
    pub(super) fn set_node(&mut self, endpoint: EndpointId, taints: Vec<Taint>, is_worker: bool) {
        let machine = self.shared.machine(endpoint).expect("it runs").id.clone();
        if self.cloud.machine(&machine).is_none() {
            // A Node object outlives its machine, but nothing runs there with the new labels.
            return;
        }
        let is_control_plane = self.view().has_role(&machine, Role::ControlPlane);
        let node = self.view().node_spec(&machine, taints, is_control_plane);
        self.with_kube(|kube, env| kube.add_node(env, endpoint, &node));
        if is_worker {
            self.add_storage_node(&machine, endpoint, &node);
        }
        self.refresh_load_balancers();
    }

    /// Kills a process. Returns false if it does not exist or is already dead.
    pub(in crate::world) fn kill_process(
        &mut self,
        endpoint: EndpointId,
        process: FaultProcess,
    ) -> bool {
        if !self.shared.kill_process(endpoint, process) {
            return false;
        }
        if let Some(member) = self.member_if_etcd(endpoint, process) {
            self.with_etcd(|etcd, env| etcd.crash(env, member));
        } else if matches!(process, FaultProcess::KubeApiserver | FaultProcess::Haproxy) {
            self.with_traffic(|traffic, env| traffic.process_died(env, endpoint));
        }
        self.shared.schedule_respawn(endpoint, process);
        true
    }

    /// Freezes a process. Returns false if it does not exist or is not running.
    pub(in crate::world) fn freeze(&mut self, endpoint: EndpointId, process: FaultProcess) -> bool {
        let is_frozen = self.shared.freeze(endpoint, process);
        if is_frozen && let Some(member) = self.member_if_etcd(endpoint, process) {
            self.with_etcd(|etcd, env| etcd.pause(env, member));
        }
        is_frozen
    }

    /// Resumes a frozen process, unless it died or its machine was powered off in the meantime.
    pub(super) fn thaw(&mut self, endpoint: EndpointId, process: FaultProcess) {
        if self.shared.thaw(endpoint, process)
            && let Some(member) = self.member_if_etcd(endpoint, process)
        {
            self.with_etcd(|etcd, env| etcd.resume(env, member));
        }
    }

    /// Restarts a process, as systemd or the kubelet would.
    pub(in crate::world) fn on_respawn(
        &mut self,
        endpoint: EndpointId,
        process: FaultProcess,
        boot: u32,
    ) {
        if !self.shared.respawn(endpoint, process, boot) {
            return;
        }
        if let Some(member) = self.member_if_etcd(endpoint, process) {
            self.with_etcd(|etcd, env| etcd.start(env, member));
        } else if process == FaultProcess::Haproxy {
            self.traffic.load_balancer_restarted(endpoint);
        }
        self.paths_changed();
    }

    /// The machine's etcd member, if `process` is etcd.
    fn member_if_etcd(&self, endpoint: EndpointId, process: FaultProcess) -> Option<MemberId> {
        self.shared
            .member_at(endpoint)
            .filter(|_| process == FaultProcess::Etcd)
    }
}
