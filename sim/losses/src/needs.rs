//! What needs how many of which pods: workloads, Services and disruption budgets.

use crate::model::Model;
use quorate_kubernetes::{Budget, Name, OwnerKind};
use std::collections::BTreeSet;

pub(crate) struct Need {
    pub(crate) subject: String,
    pub(crate) line: usize,
    /// Those that serve now.
    pub(crate) pods: Vec<usize>,
    pub(crate) needed: usize,
}

pub(crate) struct Needs {
    pub(crate) all: Vec<Need>,
    /// By pod.
    pub(crate) of_pod: Vec<Vec<usize>>,
    /// Workloads without a ready pod.
    pub(crate) down_already: Vec<String>,
}

/// The pods of a budget, and how many of them it demands.
pub(crate) fn demand(model: &Model<'_>, name: &Name, budget: &Budget) -> (Vec<usize>, usize) {
    let pods = budget
        .selector
        .as_ref()
        .map(|it| model.select(&name.namespace, it));
    let pods = pods.unwrap_or_default();
    let expected = budget.expected.map_or(pods.len(), |it| it as usize);
    (pods, budget.rule.needed_of(expected))
}

impl Needs {
    /// `ignored` has namespaces, and workloads as `NAMESPACE/NAME`.
    pub(crate) fn of(model: &Model<'_>, ignored: &[String]) -> Self {
        let mut needs = Self {
            all: Vec::new(),
            of_pod: vec![Vec::new(); model.pods.len()],
            down_already: Vec::new(),
        };
        let is_judged = |workload: usize| {
            let name = &model.workloads[workload].name;
            !ignored.contains(&name.namespace) && !ignored.contains(&name.to_string())
        };
        let mut known = BTreeSet::new();
        let mut add = |subject: String, line, pods: &[usize], needed: usize| {
            let pods = model.serving(pods);
            let needed = needed.min(pods.len());
            let counts = pods.iter().any(|id| is_judged(model.pods[*id].workload));
            if needed > 0 && counts && known.insert((pods.clone(), needed)) {
                for pod in &pods {
                    needs.of_pod[*pod].push(needs.all.len());
                }
                needs.all.push(Need {
                    subject,
                    line,
                    pods,
                    needed,
                });
            }
        };
        for (id, workload) in model.workloads.iter().enumerate() {
            // Agents of nodes are needed only there, unless they take traffic.
            let mut pods = workload.pods.iter();
            let has_ports = pods.any(|id| !model.spec(*id).template.host_ports.is_empty());
            match workload.kind {
                Some(OwnerKind::Node) => continue,
                Some(OwnerKind::DaemonSet) if !has_ports => continue,
                _ => add(workload.title.clone(), workload.line, &workload.pods, 1),
            }
            let is_wanted = workload.object.is_none_or(|it| it.replicas > 0);
            if is_wanted && is_judged(id) && model.serving(&workload.pods).is_empty() {
                needs.down_already.push(workload.title.clone());
            }
        }
        for (name, service) in &model.objects.services {
            if let Some(selector) = &service.selector {
                let pods = model.select(&name.namespace, selector);
                add(format!("Service {name}"), service.line, &pods, 1);
            }
        }
        for (name, budget) in &model.objects.budgets {
            let (pods, needed) = demand(model, name, budget);
            add(
                format!("PodDisruptionBudget {name}"),
                budget.line,
                &pods,
                needed,
            );
        }
        needs
    }
}
