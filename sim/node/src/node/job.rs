//! A running step: a list of phases, between any two of which the machine can lose power.

use super::SimNode;
use super::kubeadm_job::{KubeadmJob, KubeadmPhase};
use crate::env::{NodeEffect, NodeEnv, NodeMembership};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_node::{
    ApiRoute, ClusterRequest, Component, FileChange, NodeResponse, NodeStep, SystemStep,
};
use std::collections::VecDeque;
use std::sync::Arc;

/// The interval between two checks of an awaited condition.
const POLL: Span = Span::from_secs(1);

/// How long a step waits for the lock, the same as over SSH.
const LOCK_TIMEOUT: Span = Span::from_secs(60);

#[derive(Debug, Clone)]
pub(crate) struct Job {
    /// The id with which the result is returned. `None` if no caller waits for the job.
    pub(crate) id: Option<u64>,
    pub(crate) phases: VecDeque<Phase>,
    /// The time of the next attempt at the first phase.
    pub(crate) due: Time,
    /// The time of the first attempt at that phase, from which its timeout is measured.
    pub(crate) since: Time,
    /// Whether the job holds the node's lock, and continues even if Quorate disconnects.
    pub(crate) is_detached: bool,
    pub(crate) response: NodeResponse,
}

impl Job {
    pub(crate) fn new(id: Option<u64>, now: Time, phases: Vec<Phase>) -> Self {
        Self {
            id,
            phases: phases.into(),
            due: now,
            since: now,
            is_detached: false,
            response: NodeResponse::default(),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) enum Phase {
    /// Waits for the node's lock.
    Lock,
    /// Takes the lock, and continues independently of Quorate.
    Detach,
    /// `Lock` and `Detach` for a failsafe. Ends the job unless the file at this path exists.
    Failsafe(String),
    /// Waits for exactly this time.
    Pause(Span),
    /// Works for approximately this time.
    Work(Span),
    /// Fails unless the condition is met within this many seconds.
    Await(Awaited, u64),
    File(FileChange),
    Effect(NodeEffect),
    /// A step that takes no time.
    Step(NodeStep),
    Kubeadm(Arc<KubeadmJob>, KubeadmPhase),
}

/// A condition that a phase waits for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Awaited {
    Api(ApiRoute),
    /// The pod runs with its current manifest, and is ready.
    Pod(Component),
    NodeReady,
    HealthyMembers,
    /// The node is a member of etcd. Until then, kubeadm repeats its request to add a learner.
    Learner,
    /// The node's etcd member votes. Until then, kubeadm repeats its request to promote the learner.
    Voter,
}

pub(crate) enum PhaseOutcome {
    /// The next phase follows after this time.
    Next(Span),
    /// The same phase is retried after this time.
    Again(Phase, Span),
    /// The command exits with this error.
    Failed(String),
    /// The command could not start.
    Refused(ApiError),
}

impl PhaseOutcome {
    pub(crate) const DONE: Self = Self::Next(Span::ZERO);
}

impl Phase {
    /// Whether the phase changes the node or the cluster, so that a fault can be injected just before it.
    pub(crate) fn is_change(&self) -> bool {
        match self {
            Self::Detach | Self::File(_) | Self::Effect(_) => true,
            Self::Kubeadm(_, phase) => *phase != KubeadmPhase::Print,
            Self::Step(NodeStep::Api(_, request)) => matches!(
                request,
                ClusterRequest::Patch(..)
                    | ClusterRequest::Delete(_)
                    | ClusterRequest::RestartKubeProxy
                    | ClusterRequest::RewriteSecrets
            ),
            Self::Step(step) => matches!(
                step,
                NodeStep::RestartKubelet { .. }
                    | NodeStep::ReloadUnits
                    | NodeStep::DisableServer(_)
                    | NodeStep::EnableServer(_)
                    | NodeStep::KillApiServer(_)
                    | NodeStep::Failsafe { .. }
                    | NodeStep::System(SystemStep::Reboot)
            ),
            Self::Lock | Self::Failsafe(_) | Self::Pause(_) | Self::Work(_) | Self::Await(..) => {
                false
            }
        }
    }
}

impl SimNode {
    pub(crate) fn perform(
        &mut self,
        env: &mut dyn NodeEnv,
        job: &mut Job,
        phase: Phase,
    ) -> PhaseOutcome {
        let waited = env.now().since(job.since);
        let is_locked = self.jobs.iter().any(|other| other.is_detached);
        match phase {
            Phase::Lock if is_locked && waited >= LOCK_TIMEOUT => {
                let why = "kubeadm is still running on this machine";
                return PhaseOutcome::Refused(ApiError::new(ErrorClass::Busy, why));
            }
            Phase::Lock | Phase::Failsafe(_) if is_locked => {
                return PhaseOutcome::Again(phase, POLL);
            }
            Phase::Lock => {}
            Phase::Failsafe(condition) if !self.files().exists(&condition) => job.phases.clear(),
            Phase::Detach | Phase::Failsafe(_) => job.is_detached = true,
            Phase::Pause(span) => return PhaseOutcome::Next(span),
            Phase::Work(typical) => return PhaseOutcome::Next(env.duration(typical)),
            Phase::Await(awaited, seconds) => match self.why_unmet(env, awaited) {
                None => {}
                Some(why) if waited >= Span::from_secs(seconds) => {
                    return PhaseOutcome::Failed(format!("error: {why}"));
                }
                Some(_) => return PhaseOutcome::Again(phase, POLL),
            },
            Phase::File(change) => return self.change_file(job, change),
            Phase::Effect(effect) => env.emit(effect),
            Phase::Step(step) => return self.run_step(env, job, step),
            Phase::Kubeadm(run, phase) => return self.run_phase(env, job, &run, phase),
        }
        PhaseOutcome::DONE
    }

    /// Why an awaited condition is not met, or `None` if it is.
    fn why_unmet(&self, env: &mut dyn NodeEnv, awaited: Awaited) -> Option<&'static str> {
        let (is_met, why) = match awaited {
            Awaited::Api(route) => (self.reaches_api(env, route), "connection refused"),
            Awaited::Pod(component) => (
                self.is_current(component) && env.is_ready(component),
                "a static pod does not get ready",
            ),
            Awaited::NodeReady => (env.node_is_ready() == Some(true), "the node is not ready"),
            Awaited::HealthyMembers => (env.are_members_healthy(), "etcd cluster is not healthy"),
            Awaited::Learner => (
                env.membership() != NodeMembership::Outside,
                "etcd does not add the learner",
            ),
            Awaited::Voter => (
                env.membership() == NodeMembership::Voter,
                "etcd does not promote the learner",
            ),
        };
        match awaited {
            Awaited::Learner if !is_met => env.emit(NodeEffect::AddsLearner),
            Awaited::Voter if !is_met => env.emit(NodeEffect::PromotesLearner),
            _ => {}
        }
        (!is_met).then_some(why)
    }

    /// Applies a file change, or ends the step if a real machine would reject the change.
    fn change_file(&mut self, job: &mut Job, change: FileChange) -> PhaseOutcome {
        let files = self.files();
        let problem = match &change {
            FileChange::Copy(from, _)
            | FileChange::Move(from, _)
            | FileChange::MoveData(from, _)
                if !files.exists(from) =>
            {
                format!("there is no {from}")
            }
            FileChange::Move(_, to) | FileChange::MoveData(_, to)
                if files.texts_in(to).next().is_some() =>
            {
                format!("{to} is not empty")
            }
            // A move to another file system: the copy appears immediately, and the source is removed file by file.
            FileChange::MoveData(from, to) => {
                let contents = files.texts_in(from);
                let contents: Vec<_> = contents
                    .map(|it| (it.0.to_owned(), it.1.to_owned()))
                    .collect();
                for (name, text) in contents {
                    self.put(&format!("{to}/{name}"), &text);
                    let removal = FileChange::Remove(format!("{from}/{name}"));
                    job.phases.push_front(Phase::File(removal));
                }
                return PhaseOutcome::DONE;
            }
            _ => {
                self.apply(&change);
                return PhaseOutcome::DONE;
            }
        };
        PhaseOutcome::Refused(ApiError::new(ErrorClass::Retryable, problem))
    }
}
