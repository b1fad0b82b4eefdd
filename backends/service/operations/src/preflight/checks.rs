//! The input and the results of the preflight checks, and the rules for which problems stop a plan.
//!
//! Every problem stops the creation of a cluster. The plan for a running cluster can contain repairs, so a problem in
//! a part that the manifest leaves unchanged is only a warning.

use crate::messages::Messages;
use quorate_adapter_contract::PreflightReport;
use quorate_hosts::MachineAdapter;
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, Resource};
use std::sync::Arc;

pub(super) struct Checks<'a> {
    pub(super) manifest: &'a Arc<Manifest>,
    pub(super) hosts: &'a Arc<MachineAdapter>,
    /// The steps of the plan that have a desired resource.
    pub(super) steps: Vec<(Verb, Arc<Resource>)>,
    /// Whether the cluster already exists, which means that at least one of its machines was prepared.
    pub(super) cluster_exists: bool,
    /// The last manifest that was applied to the running cluster.
    pub(super) last_applied: Option<&'a Arc<Manifest>>,
    pub(super) messages: Messages,
    pub(super) report: PreflightReport,
}

impl Checks<'_> {
    /// Records the result of a check. Problems that do not stop the plan are printed as warnings.
    pub(super) fn add(&mut self, mut result: PreflightReport, stops_plan: bool) {
        if !stops_plan {
            for problem in result.problems.drain(..) {
                self.messages.warning(&problem);
            }
        }
        self.report.merge(result);
    }

    /// The resources that the plan creates.
    pub(super) fn created(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.steps
            .iter()
            .filter(|it| it.0 == Verb::Create)
            .map(|it| &it.1)
    }

    /// The resources of a kind that the plan creates or updates.
    pub(super) fn resources_to_install(&self, kind: Kind) -> impl Iterator<Item = &Arc<Resource>> {
        let changes = self
            .steps
            .iter()
            .filter(|it| matches!(it.0, Verb::Create | Verb::Update));
        changes
            .map(|it| &it.1)
            .filter(move |it| it.spec.kind() == kind)
    }

    pub(super) fn installs(&self, kind: Kind) -> bool {
        self.resources_to_install(kind).next().is_some()
    }

    /// Whether the plan adds machines to a new or changed pool. New machines in an unchanged pool do not count, because
    /// they come from repairs or autoscaling.
    pub(super) fn requests_machines(&self, pool: &NodePool) -> bool {
        let mut machines = self
            .created()
            .filter(|it| matches!(it.spec.kind(), Kind::Machine | Kind::Host));
        self.last_applied
            .is_none_or(|it| !it.spec.node_pools.contains(pool))
            && machines.any(|it| pool.name == it.id.machine().pool())
    }

    /// Whether a provider, or one of its node pools or DNS entries, is new or changed.
    pub(super) fn changes_provider(&self, name: &str) -> bool {
        let Some(applied) = self.last_applied else {
            return true;
        };
        let (old, new) = (&applied.spec, &self.manifest.spec);
        let mut providers = new.providers.iter().filter(|it| it.name == name);
        let mut pools = new.node_pools.iter().filter(|it| it.provider == name);
        let mut records = new.dns.iter().filter(|it| it.provider == name);
        providers.any(|it| !old.providers.contains(it))
            || pools.any(|it| !old.node_pools.contains(it))
            || records.any(|it| !old.dns.contains(it))
    }
}
