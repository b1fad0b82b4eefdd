//! What can be down, each as a formula: etcd's quorum, the API, entry points, workloads, volumes.
//!
//! Event n is the n-th domain of the design. A node is down when it fails or a domain around it
//! fails. Knows no probabilities; domains that never fail by themselves are left out.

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

/// A subject, and when it is down.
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
    /// What the failure table places pods and volumes by.
    pub(super) input: Arc<SchedulerInput>,
    /// Where they are without a loss.
    placement: OnceCell<PodPlacement>,
    /// When each node is down.
    pub(super) gone: Vec<FailureFormula>,
    /// Single losses that take each workload down.
    workload_losses: Vec<Vec<FailureFormula>>,
}

impl<'a> DesignFormulas<'a> {
    /// Formulas over the domains that fail by themselves.
    pub(super) fn of(
        design: &'a Design,
        fails: impl Fn(usize) -> bool,
        workload_losses: &[Option<Vec<FailureEventId>>],
    ) -> Self {
        let mut around = vec![Vec::new(); design.nodes().len()];
        for (at, domain) in design
            .domains
            .iter()
            .enumerate()
            .filter(|found| fails(found.0))
        {
            for node in &domain.nodes {
                around[*node].push(FailureFormula::Event(FailureEventId(at)));
            }
        }
        let gone = around.into_iter().map(FailureFormula::Any).collect();
        let workload_losses = workload_losses.iter().map(|losses| match losses {
            // That always holds.
            None => vec![FailureFormula::All(Vec::new())],
            Some(losses) => {
                let losses = losses.iter().copied().filter(|event| fails(event.0));
                losses.map(FailureFormula::Event).collect()
            }
        });
        Self {
            design,
            input: SchedulerInput::of(design),
            placement: OnceCell::new(),
            gone,
            workload_losses: workload_losses.collect(),
        }
    }

    pub(super) fn placement(&self) -> &PodPlacement {
        let scheduled = || PodPlacement::scheduled(self.design, &LostParts::default());
        self.placement.get_or_init(scheduled)
    }

    pub(super) fn all_down(&self, nodes: impl IntoIterator<Item = usize>) -> FailureFormula {
        FailureFormula::All(nodes.into_iter().map(|at| self.gone[at].clone()).collect())
    }

    /// Fewer than a majority of etcd members are up; none: there is no etcd.
    fn no_quorum(&self) -> Option<FailureFormula> {
        let members: Vec<_> = self.design.nodes_with_role(Role::ControlPlane).collect();
        let size = members.len();
        let kubernetes = self.design.manifest.spec.kubernetes.is_some();
        (kubernetes && size > 0).then(|| {
            let lost = size - quorum(size) + 1;
            let gone = members.into_iter().map(|at| self.gone[at].clone());
            FailureFormula::AtLeast(lost as u32, gone.collect())
        })
    }

    /// No address of a load balancer that clients know answers, or no DNS name leads to it.
    fn no_entry(&self, balancer: &LoadBalancer) -> FailureFormula {
        let mut ways = vec![self.all_down(self.design.known_load_balancers(balancer))];
        let names = self.design.manifest.spec.dns.iter();
        let services: BTreeSet<_> = names
            .filter(|dns| dns.load_balancer == balancer.name)
            .map(|dns| dns.provider.as_str())
            .collect();
        let silent = services.iter().map(|service| self.dns_down(service));
        ways.extend((!services.is_empty()).then(|| FailureFormula::All(silent.collect())));
        FailureFormula::Any(ways)
    }

    /// A DNS service does not answer: it failed, or a shared cause did.
    fn dns_down(&self, service: &str) -> FailureFormula {
        let domains = self.design.domains.iter().enumerate();
        let of = domains.filter(|(_, domain)| domain.dns.contains(service));
        FailureFormula::Any(
            of.map(|(at, _)| FailureFormula::Event(FailureEventId(at)))
                .collect(),
        )
    }

    fn api(&self) -> Option<FailureFormula> {
        let quorum = self.no_quorum()?;
        // Without a majority an API server can only read; that counts as down.
        let servers = self.all_down(self.design.nodes_with_role(Role::ControlPlane));
        // An entry point is as good as the API servers that it knows.
        let mut entries = Vec::new();
        for balancer in &self.design.manifest.spec.load_balancers {
            for role in &balancer.roles {
                if role.kind == LbKind::Api {
                    let ways = vec![self.no_entry(balancer), self.no_backend(role)];
                    entries.push(FailureFormula::Any(ways));
                }
            }
        }
        let mut ways = vec![quorum, servers];
        ways.extend((!entries.is_empty()).then_some(FailureFormula::All(entries)));
        Some(FailureFormula::Any(ways))
    }

    /// All backends of a role are down.
    fn no_backend(&self, role: &LbRole) -> FailureFormula {
        self.all_down(self.design.backends(role))
    }

    fn ingress(
        &self,
        balancer: &LoadBalancer,
        role: &LbRole,
        workloads: &[SubjectFormula],
    ) -> FailureFormula {
        let through = format!("{}/{}", balancer.name, role.name);
        let mut ways = vec![self.no_entry(balancer), self.no_backend(role)];
        for workload in &self.design.manifest.spec.workloads {
            let traffic = workload.traffic.as_ref();
            if traffic.is_some_and(|traffic| traffic.through == through) {
                let asked = workloads.iter().find(|asked| asked.name == workload.name);
                ways.extend(asked.map(|asked| asked.down.clone()));
            }
        }
        FailureFormula::Any(ways)
    }

    /// Fewer pods of the workload fit than it needs. A node has places for the pods of the workload
    /// that are there, and for as many more as fit beside the pods of all others. A workload with data
    /// also needs its volume. Losses that are known to take it down count, too.
    fn workload(&self, number: usize, workload: &Workload) -> SubjectFormula {
        let all = &self.design.manifest.spec.workloads;
        let pods = workload.needed_pods(all);
        let places = self.places(number, pods);
        let nodes = self.design.nodes();
        let unknown = places.iter().any(|(at, _)| nodes[*at].capacity.is_none());
        let note = unknown.then(|| "a node of unknown size counts as 2 cores and 4 GiB".to_owned());
        let total: u32 = places.iter().map(|place| place.1).sum();
        let gone = places
            .iter()
            .flat_map(|(at, pods)| std::iter::repeat_n(self.gone[*at].clone(), *pods as usize));
        // It is down when more than total - pods places are lost; without enough places it never
        // runs.
        let pods = FailureFormula::AtLeast((total + 1).saturating_sub(pods), gone.collect());
        let mut ways = vec![pods];
        ways.extend(self.volume(number, workload).map(|volume| volume.down));
        ways.extend(self.bound_pods_down(number, workload.needed_pods(all)));
        let losses = self.workload_losses.get(number).into_iter().flatten();
        ways.extend(losses.cloned());
        SubjectFormula {
            kind: SubjectKind::Workload,
            name: workload.name.clone(),
            down: FailureFormula::Any(ways),
            note,
        }
    }

    /// How many pods of a workload each node has room for, at most `most`.
    fn places(&self, workload: usize, most: u32) -> Vec<(usize, u32)> {
        let room = self.placement().room();
        let places = room.open_nodes().map(|at| {
            let fit = room
                .room_for(workload, at)
                .saturating_add(room.placed(workload, at));
            (at, fit.min(most.into()) as u32)
        });
        places.filter(|place| place.1 > 0).collect()
    }
}

/// All subjects of a design. A formula that the caller gives replaces that of the same name.
pub(super) fn subjects(
    parts: &DesignFormulas<'_>,
    workloads: &[(String, FailureFormula)],
    volumes: &[(String, FailureFormula)],
) -> Vec<SubjectFormula> {
    let spec = &parts.design.manifest.spec;
    let plain = |kind, name: &str, down| SubjectFormula {
        kind,
        name: name.to_owned(),
        down,
        note: None,
    };
    let given = |of: &[(String, FailureFormula)], name: &str| {
        of.iter()
            .find(|given| given.0 == name)
            .map(|given| given.1.clone())
    };
    let runs = spec.workloads.iter().enumerate().map(|(at, workload)| {
        let own = given(workloads, &workload.name);
        own.map_or_else(
            || parts.workload(at, workload),
            |down| plain(SubjectKind::Workload, &workload.name, down),
        )
    });
    let quorum = parts.no_quorum();
    let runs: Vec<SubjectFormula> = runs.collect();
    let runs = with_needs(&spec.workloads, &runs, quorum.as_ref());
    let stores = spec
        .workloads
        .iter()
        .enumerate()
        .filter_map(|(at, workload)| {
            let own = given(volumes, &workload.name);
            let own = own.map(|down| plain(SubjectKind::Volume, &workload.name, down));
            own.or_else(|| parts.volume(at, workload))
        });
    let stores: Vec<SubjectFormula> = stores.collect();
    let mut all = Vec::new();
    all.extend(quorum.map(|down| plain(SubjectKind::Quorum, "etcd quorum", down)));
    let api = parts.api();
    all.extend(api.map(|down| plain(SubjectKind::Api, "Kubernetes API", down)));
    for balancer in &spec.load_balancers {
        for role in balancer
            .roles
            .iter()
            .filter(|role| role.kind == LbKind::Ingress)
        {
            let down = parts.ingress(balancer, role, &runs);
            let name = format!("{}/{}", balancer.name, role.name);
            all.push(plain(SubjectKind::Ingress, &name, down));
        }
    }
    let judged = runs.into_iter().zip(&spec.workloads);
    let judged = judged.filter(|(_, workload)| workload.not_judged().is_none());
    all.extend(judged.map(|(subject, _)| subject));
    all.extend(stores);
    all
}
