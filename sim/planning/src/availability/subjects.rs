//! A failure formula for each subject that can be down: etcd's quorum, the API, entry points, workloads and volumes.
//!
//! Event n is the n-th domain of the design. A node is down when it or an enclosing domain fails. This module knows no
//! probabilities, and omits domains that never fail by themselves.

mod needs;

use crate::design::{Design, LostParts};
use crate::placement::{PodPlacement, SchedulerInput};
use crate::reliability::{FailureEventId, FailureFormula};
use needs::with_needs;
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, Role, Workload};
use quorate_manifest::quorum::quorum;
use schemars::JsonSchema;
use serde::Serialize;
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The kind of a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SubjectKind {
    /// A majority of etcd members.
    Quorum,
    /// The Kubernetes API, as clients outside reach it.
    Api,
    /// An ingress listener of a load balancer, with its backends.
    Ingress,
    /// A workload.
    Workload,
    /// A volume of a workload.
    Volume,
}

/// A subject, and the formula for when it is down.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SubjectFormula {
    pub(super) kind: SubjectKind,
    pub(super) name: String,
    pub(super) down: FailureFormula,
    /// Simplifications in the formula.
    pub(super) note: Option<String>,
}

/// Formulas for the parts of a design.
pub(super) struct DesignFormulas<'a> {
    pub(super) design: &'a Design,
    /// The scheduler input with which the failure table (the result of losing each domain) places pods and volumes.
    pub(super) input: Arc<SchedulerInput>,
    /// The placement of pods and volumes when nothing is lost.
    placement: OnceCell<PodPlacement>,
    /// For each node, the formula for when it is down.
    pub(super) node_down: Vec<FailureFormula>,
    /// Single losses that take each workload down.
    workload_losses: Vec<Vec<FailureFormula>>,
}

impl<'a> DesignFormulas<'a> {
    /// Creates formulas over the domains that fail by themselves, which `can_fail` selects by index.
    pub(super) fn new(
        design: &'a Design,
        can_fail: impl Fn(usize) -> bool,
        workload_losses: &[Option<Vec<FailureEventId>>],
    ) -> Self {
        let mut enclosing = vec![Vec::new(); design.nodes().len()];
        for (at, domain) in design
            .domains
            .iter()
            .enumerate()
            .filter(|found| can_fail(found.0))
        {
            for node in &domain.nodes {
                enclosing[*node].push(FailureFormula::Event(FailureEventId(at)));
            }
        }
        let node_down = enclosing.into_iter().map(FailureFormula::Any).collect();
        let workload_losses = workload_losses.iter().map(|losses| match losses {
            // An empty `All` is always true.
            None => vec![FailureFormula::All(Vec::new())],
            Some(losses) => {
                let losses = losses.iter().copied().filter(|event| can_fail(event.0));
                losses.map(FailureFormula::Event).collect()
            }
        });
        Self {
            design,
            input: SchedulerInput::of(design),
            placement: OnceCell::new(),
            node_down,
            workload_losses: workload_losses.collect(),
        }
    }

    pub(super) fn placement(&self) -> &PodPlacement {
        let scheduled = || PodPlacement::scheduled(self.design, &LostParts::default());
        self.placement.get_or_init(scheduled)
    }

    pub(super) fn all_down(&self, nodes: impl IntoIterator<Item = usize>) -> FailureFormula {
        FailureFormula::All(
            nodes
                .into_iter()
                .map(|at| self.node_down[at].clone())
                .collect(),
        )
    }

    /// The formula for when fewer than a majority of etcd members are up. `None` if there is no etcd.
    fn no_quorum(&self) -> Option<FailureFormula> {
        let members: Vec<_> = self.design.nodes_with_role(Role::ControlPlane).collect();
        let size = members.len();
        let kubernetes = self.design.manifest.spec.kubernetes.is_some();
        (kubernetes && size > 0).then(|| {
            let fatal_count = size - quorum(size) + 1;
            let members_down = members.into_iter().map(|at| self.node_down[at].clone());
            FailureFormula::AtLeast(fatal_count as u32, members_down.collect())
        })
    }

    /// The formula for when all load balancer addresses that clients know are down, or all DNS providers of its names
    /// are.
    fn no_entry(&self, balancer: &LoadBalancer) -> FailureFormula {
        let mut causes = vec![self.all_down(self.design.known_load_balancers(balancer))];
        let names = self.design.manifest.spec.dns.iter();
        let services: BTreeSet<_> = names
            .filter(|dns| dns.load_balancer == balancer.name)
            .map(|dns| dns.provider.as_str())
            .collect();
        let dns_outages = services.iter().map(|service| self.dns_down(service));
        causes.extend((!services.is_empty()).then(|| FailureFormula::All(dns_outages.collect())));
        FailureFormula::Any(causes)
    }

    /// The formula for when a DNS provider does not respond, because of its own outage or a shared cause.
    fn dns_down(&self, service: &str) -> FailureFormula {
        let domains = self.design.domains.iter().enumerate();
        let affecting = domains.filter(|(_, domain)| domain.dns.contains(service));
        FailureFormula::Any(
            affecting
                .map(|(at, _)| FailureFormula::Event(FailureEventId(at)))
                .collect(),
        )
    }

    fn api(&self) -> Option<FailureFormula> {
        let quorum = self.no_quorum()?;
        // Without a majority an API server can only read; that counts as down.
        let servers = self.all_down(self.design.nodes_with_role(Role::ControlPlane));
        // An entry point is also down when all of its backend API servers are.
        let mut entries = Vec::new();
        for balancer in &self.design.manifest.spec.load_balancers {
            for listener in &balancer.listeners {
                if listener.kind == LbKind::Api {
                    let causes = vec![self.no_entry(balancer), self.no_backend(listener)];
                    entries.push(FailureFormula::Any(causes));
                }
            }
        }
        let mut causes = vec![quorum, servers];
        causes.extend((!entries.is_empty()).then_some(FailureFormula::All(entries)));
        Some(FailureFormula::Any(causes))
    }

    /// The formula for when all backends of a listener are down.
    fn no_backend(&self, listener: &LbRole) -> FailureFormula {
        self.all_down(self.design.backends(listener))
    }

    fn ingress(
        &self,
        balancer: &LoadBalancer,
        listener: &LbRole,
        workloads: &[SubjectFormula],
    ) -> FailureFormula {
        let through = format!("{}/{}", balancer.name, listener.name);
        let mut causes = vec![self.no_entry(balancer), self.no_backend(listener)];
        for workload in &self.design.manifest.spec.workloads {
            let traffic = workload.traffic.as_ref();
            if traffic.is_some_and(|traffic| traffic.through == through) {
                let subject = workloads
                    .iter()
                    .find(|subject| subject.name == workload.name);
                causes.extend(subject.map(|subject| subject.down.clone()));
            }
        }
        FailureFormula::Any(causes)
    }

    /// The formula for when a workload is down, which is when fewer pods fit than it needs. A node has a slot for each
    /// of the workload's pods that runs there, and for as many more as fit beside all other pods. A workload with data
    /// also needs its volume. Losses that are known to take the workload down also count.
    fn workload(&self, index: usize, workload: &Workload) -> SubjectFormula {
        let workloads = &self.design.manifest.spec.workloads;
        let pods = workload.needed_pods(workloads);
        let slots = self.pod_slots(index, pods);
        let nodes = self.design.nodes();
        let has_unknown_size = slots.iter().any(|(at, _)| nodes[*at].capacity.is_none());
        let note = has_unknown_size
            .then(|| "a node of unknown size counts as 2 cores and 4 GiB".to_owned());
        let total: u32 = slots.iter().map(|slot| slot.1).sum();
        let slots_down = slots.iter().flat_map(|(at, pods)| {
            std::iter::repeat_n(self.node_down[*at].clone(), *pods as usize)
        });
        // The workload is down when more than `total - pods` slots are lost. With too few slots, it never runs.
        let pods = FailureFormula::AtLeast((total + 1).saturating_sub(pods), slots_down.collect());
        let mut causes = vec![pods];
        causes.extend(self.volume(index, workload).map(|volume| volume.down));
        causes.extend(self.bound_pods_down(index, workload.needed_pods(workloads)));
        let losses = self.workload_losses.get(index).into_iter().flatten();
        causes.extend(losses.cloned());
        SubjectFormula {
            kind: SubjectKind::Workload,
            name: workload.name.clone(),
            down: FailureFormula::Any(causes),
            note,
        }
    }

    /// Returns each node with the number of the workload's pods that it has capacity for, up to `limit`.
    fn pod_slots(&self, workload: usize, limit: u32) -> Vec<(usize, u32)> {
        let capacity = self.placement().free_capacity();
        let slots = capacity.schedulable_nodes().map(|at| {
            let fit = capacity
                .capacity_for(workload, at)
                .saturating_add(capacity.pod_count(workload, at));
            (at, fit.min(limit.into()) as u32)
        });
        slots.filter(|place| place.1 > 0).collect()
    }
}

/// Returns all subjects of a design. The caller's formulas replace the default formulas of the same name.
pub(super) fn subjects(
    formulas: &DesignFormulas<'_>,
    workloads: &[(String, FailureFormula)],
    volumes: &[(String, FailureFormula)],
) -> Vec<SubjectFormula> {
    let spec = &formulas.design.manifest.spec;
    let subject_of = |kind, name: &str, down| SubjectFormula {
        kind,
        name: name.to_owned(),
        down,
        note: None,
    };
    let given = |overrides: &[(String, FailureFormula)], name: &str| {
        overrides
            .iter()
            .find(|given| given.0 == name)
            .map(|given| given.1.clone())
    };
    let workload_subjects = spec.workloads.iter().enumerate().map(|(at, workload)| {
        let custom = given(workloads, &workload.name);
        custom.map_or_else(
            || formulas.workload(at, workload),
            |down| subject_of(SubjectKind::Workload, &workload.name, down),
        )
    });
    let quorum = formulas.no_quorum();
    let workload_subjects: Vec<SubjectFormula> = workload_subjects.collect();
    let workload_subjects = with_needs(&spec.workloads, &workload_subjects, quorum.as_ref());
    let volume_subjects = spec
        .workloads
        .iter()
        .enumerate()
        .filter_map(|(at, workload)| {
            let custom = given(volumes, &workload.name);
            let custom = custom.map(|down| subject_of(SubjectKind::Volume, &workload.name, down));
            custom.or_else(|| formulas.volume(at, workload))
        });
    let volume_subjects: Vec<SubjectFormula> = volume_subjects.collect();
    let mut all = Vec::new();
    all.extend(quorum.map(|down| subject_of(SubjectKind::Quorum, "etcd quorum", down)));
    let api = formulas.api();
    all.extend(api.map(|down| subject_of(SubjectKind::Api, "Kubernetes API", down)));
    for balancer in &spec.load_balancers {
        for listener in balancer
            .listeners
            .iter()
            .filter(|listener| listener.kind == LbKind::Ingress)
        {
            let down = formulas.ingress(balancer, listener, &workload_subjects);
            let name = format!("{}/{}", balancer.name, listener.name);
            all.push(subject_of(SubjectKind::Ingress, &name, down));
        }
    }
    let evaluated = workload_subjects.into_iter().zip(&spec.workloads);
    let evaluated = evaluated.filter(|(_, workload)| workload.unknown_verdict().is_none());
    all.extend(evaluated.map(|(subject, _)| subject));
    all.extend(volume_subjects);
    all
}
