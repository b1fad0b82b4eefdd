//! Whether a pod can be scheduled regardless of where the scheduler places the pods that compete with it.

use super::filter::{Filter, Victims};
use super::pod_groups::TermEffect;
use super::{Cluster, Pod, TemplateId};

impl Cluster {
    /// Whether a pod of each of `templates` fits without preemption, for any order of the competing `pods` and any
    /// seed. `false` can also mean that this quick test cannot tell.
    #[must_use]
    pub fn fit_in_any_order(&self, templates: &[TemplateId], pods: &[Pod]) -> bool {
        let mut largest_requests = vec![1; self.catalog.resources.len()];
        for pod in pods {
            for (resource, amount) in &self.catalog.templates[pod.template.0].requests {
                largest_requests[*resource] = largest_requests[*resource].max(*amount);
            }
        }
        let fits = |template: &TemplateId| {
            self.has_headroom(*template, pods.len() as u64, &largest_requests)
        };
        templates.iter().all(fits)
    }

    /// Whether it takes at least `pods` pods with the `largest_requests` to fill all nodes that the template fits on.
    fn has_headroom(&self, template: TemplateId, pods: u64, largest_requests: &[u64]) -> bool {
        let pod = &self.catalog.templates[template.0];
        let mut terms = self.catalog.groups.terms_selecting(template.0);
        let needs_only_capacity = pod.strict_spread.is_empty()
            && pod.affinity.is_empty()
            && pod.anti_affinity.is_empty()
            && pod.source.host_ports.is_empty()
            && !pod.tolerates_unreachable
            && terms.all(|term| term.effect != TermEffect::Forbids);
        if !needs_only_capacity {
            return false;
        }
        let (filter, no_victims) = (Filter::new(self, template), Victims::default());
        let mut feasible =
            (0..self.states.len()).filter(|it| filter.refusal(*it, &no_victims).is_none());
        let mut pods_to_fill = 0_u64;
        feasible.any(|node| {
            let by_resource = pod.requests.iter().map(|(resource, amount)| {
                let allocatable = self.catalog.resources[*resource].allocatable[node];
                let free = allocatable.saturating_sub(self.requested[*resource][node]);
                (free - amount) / largest_requests[*resource] + 1
            });
            pods_to_fill = pods_to_fill.saturating_add(by_resource.min().unwrap_or(0));
            pods_to_fill >= pods
        })
    }
}
