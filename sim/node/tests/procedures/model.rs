//! A single simulated node, with a driver that can be interrupted before any change.

use crate::surroundings::Surroundings;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{ProxyBackend, ResourceId};
use quorate_node::{
    ApiRoute, ClusterRequest, FileChange, KubeadmCommand, NodeDriver, NodeResponse, NodeResult,
    NodeStep, Pending,
};
use quorate_node_model::{NodeEnv, SimNode};
use std::ops::{Deref, DerefMut};

/// An event that ends a procedure early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    /// Quorate is killed. kubeadm runs to completion.
    Kill,
    /// The machine loses power, and boots again.
    Reboot,
}

#[derive(Clone)]
pub(crate) struct Machine {
    node: SimNode,
    pub(crate) cluster: Surroundings,
    /// The pending interruption, and the number of changes before it.
    pub(crate) interruption: Option<(Interruption, usize)>,
    /// This kubeadm command fails with this log.
    pub(crate) failure: Option<(KubeadmCommand, &'static str)>,
    /// Overrides the container runtime's image list, to simulate missing images.
    pub(crate) images: Option<&'static str>,
}

impl Deref for Machine {
    type Target = SimNode;

    fn deref(&self) -> &SimNode {
        &self.node
    }
}

impl DerefMut for Machine {
    fn deref_mut(&mut self) -> &mut SimNode {
        &mut self.node
    }
}

impl Machine {
    /// A machine that is prepared for a release, next to a cluster that may not exist yet.
    pub(crate) fn prepared(release: &str, cluster: Surroundings) -> Self {
        let mut node = SimNode::new("shop-cp-1".to_owned());
        node.install(release);
        node.set_proxy(&[1, 2].map(|number| ProxyBackend {
            machine: ResourceId::new(format!("shop/cp/{number}")),
            address: [10, 88, 0, number].into(),
        }));
        Self {
            node,
            cluster,
            interruption: None,
            failure: None,
            images: None,
        }
    }

    pub(crate) fn remove(&mut self, path: &str) {
        self.apply(&FileChange::Remove(path.to_owned()));
    }

    /// Returns the actions on the machine since the last call, except for file changes.
    pub(crate) fn take_actions(&mut self) -> Vec<String> {
        std::mem::take(&mut self.cluster.actions)
    }

    pub(crate) fn pass_time(&mut self, span: Span) {
        let end = self.cluster.now + span;
        while let Some(at) = self.due().filter(|at| *at <= end) {
            self.cluster.now = self.cluster.now.max(at);
            self.node.advance(&mut self.cluster);
            if std::mem::take(&mut self.cluster.reboots) {
                self.cluster.actions.push("reboot".to_owned());
                self.reboot();
            }
        }
        self.cluster.now = end;
    }

    pub(crate) fn reboot(&mut self) {
        self.node.power_off(&mut self.cluster);
        self.cluster.started.clear();
        self.node.start_after_boot(&mut self.cluster);
    }

    /// Whether its API server responds.
    pub(crate) fn serves(&self) -> bool {
        self.cluster.reaches_api(ApiRoute::Local)
    }

    /// The violated safety rules, and the processes that are missing or running with outdated files.
    pub(crate) fn problems(&self) -> Vec<&'static str> {
        let mut all = [
            self.cluster.violations.clone(),
            self.outdated_processes(),
            self.missing_processes(),
        ]
        .concat();
        all.extend(self.cluster.is_aside.then_some("the proxy"));
        all.extend((self.cluster.is_kube_proxy_outdated()).then_some("kube-proxy"));
        all
    }

    /// Called before each change. `is_detached` means that the change also happens without Quorate.
    fn proceed(&mut self, is_detached: bool) -> NodeResult {
        match &mut self.interruption {
            Some((Interruption::Kill, _)) if is_detached => {}
            Some((kind, 0)) => {
                match kind {
                    Interruption::Kill => drop(self.node.drop_callers()),
                    Interruption::Reboot => self.reboot(),
                }
                self.interruption = None;
                return Err(ApiError::new(ErrorClass::Unknown, "interrupted"));
            }
            Some((_, left)) => *left -= 1,
            None => {}
        }
        Ok(())
    }

    /// The stubbed response to a step that concerns state which only these tests have.
    fn stub_response(&mut self, step: &NodeStep) -> NodeResult<Option<NodeResponse>> {
        let mut has_failed = false;
        let output = match step {
            NodeStep::Kubeadm(run) => {
                let failure = self.failure.as_ref().filter(|it| it.0 == run.command);
                has_failed = true;
                failure.map(|(_, log)| (*log).to_owned())
            }
            NodeStep::ListImages => self.images.map(str::to_owned),
            NodeStep::Log(_) => Some("starting\nError: invalid value \"bad\"\nbye\n".to_owned()),
            NodeStep::Api(route, request) if self.cluster.reaches_api(*route) => {
                if matches!(request, ClusterRequest::Patch(it, _) if it.resource == "Deployment") {
                    self.proceed(false)?;
                }
                self.cluster.respond(request)
            }
            _ => None,
        };
        Ok(output.map(|output| NodeResponse {
            has_failed,
            errors: output.clone(),
            output,
            ..NodeResponse::default()
        }))
    }

    pub(crate) fn execute(&mut self, step: &NodeStep) -> NodeResult<NodeResponse> {
        self.pass_time(Span::from_ms(100));
        self.cluster.note_step(step, &self.node);
        if let Some(response) = self.stub_response(step)? {
            return Ok(response);
        }
        let locks = matches!(step, NodeStep::Read { lock: Some(_), .. });
        self.node
            .start_step(self.cluster.now, 0, locks, step.clone());
        loop {
            let due = self.due().expect("the step is under way");
            self.cluster.now = self.cluster.now.max(due);
            if let Some(change) = self.next_change(self.cluster.now) {
                self.proceed(change.is_detached)?;
            }
            if let Some((_, response)) = self.node.advance(&mut self.cluster) {
                return Ok(response.expect("a real machine would refuse this step"));
            }
        }
    }
}

impl NodeDriver for &mut Machine {
    fn step<'a>(&'a mut self, _: &'static str, step: &'a NodeStep) -> Pending<'a, NodeResponse> {
        let response = self.execute(step);
        let at = self.cluster.now;
        Box::pin(std::future::ready(
            response.map(|it| NodeResponse { at, ..it }),
        ))
    }
}
