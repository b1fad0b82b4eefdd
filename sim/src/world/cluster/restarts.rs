//! Restarts of a control plane while kubeadm changes it.

use super::{ClusterCallStage, SimWorld, WorldEvent};
use quorate_engine::resource::{AuthorityStep, ResourceId, ResourceSpec};
use quorate_engine::seam::{Call, ErrorClass, Verb};
use quorate_engine::time::Span;

impl SimWorld {
    /// Renews the certificates of a control plane, which needs ssh and no API. Then its API server
    /// restarts. Its etcd member reads the new files at its next connection.
    pub(super) fn begin_renewal(&mut self, number: u64, call: &Call) {
        let machine = call.target.machine();
        let endpoint = self.shared.find(&machine);
        let Some(endpoint) = endpoint.filter(|endpoint| self.orchestrator_reaches(*endpoint))
        else {
            return self.refuse(number, ErrorClass::Retryable, "no ssh");
        };
        let takes = self.work_time(call);
        self.issue_certificates(endpoint);
        if !self.is_updating(&machine) {
            self.restart_pods(endpoint, takes, false);
            let boot = self.shared.machine(endpoint).expect("it runs").boot;
            self.shared.after(takes, WorldEvent::ApiUp(endpoint, boot));
        }
        self.enter_stage(number, ClusterCallStage::Finish, takes);
    }

    /// Takes a step of a node towards new certificate authorities, which needs ssh. On a control plane the
    /// API server restarts, and the member of etcd if it has to trust others than before.
    pub(super) fn begin_authority_step(&mut self, number: u64, call: &Call, step: AuthorityStep) {
        let machine = call.target.machine();
        let endpoint = self.shared.find(&machine);
        let Some(endpoint) = endpoint.filter(|endpoint| self.orchestrator_reaches(*endpoint))
        else {
            return self.refuse(number, ErrorClass::Retryable, "no ssh");
        };
        let takes = self.work_time(call);
        self.take_authority_step(endpoint, step);
        let state = self.shared.machine(endpoint).expect("it runs");
        let (serves, boot) = (state.api_from.is_some(), state.boot);
        if serves && step != AuthorityStep::Make && !self.is_updating(&machine) {
            let uses = step == AuthorityStep::Use;
            self.restart_pods(endpoint, takes, !uses);
            if uses {
                self.issue_certificates(endpoint);
                self.shared.after(takes, WorldEvent::ApiUp(endpoint, boot));
            }
        }
        self.enter_stage(number, ClusterCallStage::Finish, takes);
    }

    /// An update of a control plane to another version or other etcd timers: its member stops in
    /// order, and member and API server restart before the work ends. A new certificate or other
    /// settings restart the API server only.
    pub(super) fn restart_control_plane(&mut self, call: &Call, takes: Span) {
        let machine = call.target.machine();
        let Some(wanted) = call.resource.as_ref().filter(|_| call.verb == Verb::Update) else {
            return;
        };
        let other = |version: &String| self.version_on(&machine) != *version;
        let renews = matches!(wanted.spec, ResourceSpec::EtcdMember { .. })
            || matches!(&wanted.spec, ResourceSpec::ControlPlane { version, .. } if other(version));
        let configures = matches!(&wanted.spec, ResourceSpec::ControlPlane { names, settings, .. }
            if !self.is_configured(&machine, names, settings));
        let Some(endpoint) = self
            .shared
            .find(&machine)
            .filter(|endpoint| self.shared.runs(*endpoint))
        else {
            return;
        };
        if (renews || configures) && !self.is_updating(&machine) {
            self.restart_pods(endpoint, takes, renews);
        }
    }

    /// Whether kubeadm is still working on a machine. A call that comes meanwhile waits for it, and
    /// has nothing left to do.
    pub(super) fn is_updating(&self, machine: &ResourceId) -> bool {
        self.cluster_calls.open.values().any(|job| {
            let same = job.call.verb == Verb::Update && job.call.target.machine() == *machine;
            same && job.stage == ClusterCallStage::Finish
        })
    }

    /// Restarts the API server of a control plane, and its etcd member if `renews` says so.
    pub(super) fn restart_pods(&mut self, endpoint: u16, takes: Span, renews: bool) {
        let state = self.shared.machine(endpoint).expect("it runs");
        let (member, boot) = (state.member, state.boot);
        if let Some(member) = member.filter(|_| renews) {
            self.check_restart(member);
            self.with_etcd(|etcd, env| etcd.stop(env, member));
        }
        let back = self.shared.now() + takes;
        let serves = self.shared.machine_mut(endpoint).api_from.is_some();
        self.shared.set_api_from(endpoint, serves.then_some(back));
        self.refresh_load_balancers();
        self.paths_changed();
        if renews {
            // The kubelet starts the new pod only after the old one has ended.
            let etcd = self.etcd.as_ref().zip(member);
            let stopping = etcd.filter(|(etcd, member)| etcd.status(*member).running);
            let ends =
                stopping.map(|(etcd, _)| etcd.options().request_timeout() + Span::from_secs(1));
            let starts = Span(takes.0 / 2).max(ends.unwrap_or_default());
            self.shared.after(starts, WorldEvent::Boot(endpoint, boot));
        }
    }
}
