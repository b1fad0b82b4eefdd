//! The webhooks and APIServices that are served by pods in the cluster.

mod leases;

pub(crate) use leases::lost_lease;

use crate::cloud::controller_pods;
use crate::evaluator::{BlockingWebhook, LossOutcome, Support};
use crate::model::Model;
use crate::needs::Graph;
use quorate_kubernetes::{Kind, Name, Webhook};
use quorate_placement::{Pod, TemplateId};

/// An admission webhook or an APIService, which the API server calls through a Service.
pub(crate) struct Hook<'a> {
    /// For example, `webhook policy.example.com`.
    pub(crate) title: String,
    /// The pods that serve the hook. `None` if the dump has no Services.
    pods: Option<Vec<Pod>>,
    /// The webhook's configuration, or `None` for an APIService.
    webhook: Option<&'a Webhook>,
    /// The Konnectivity agents through which the API server reaches the hook, if the cluster has any.
    tunnel: Option<Support>,
}

pub(crate) fn hooks<'a>(model: &Model<'a>) -> Vec<Hook<'a>> {
    let objects = model.objects;
    let agents = controller_pods(model, "konnectivity-agent").filter(|it| !it.is_empty());
    let tunnel = agents.map(|pods| Support {
        title: "the Konnectivity agent".to_owned(),
        pods,
        needed: 1,
    });
    let hook = |title: String, service: Option<&Name>, webhook| {
        let pods = match objects.services.get(service?) {
            // A Service without a selector points outside the cluster.
            Some(found) => Some(model.select(&service?.namespace, found.selector.as_ref()?)),
            None => objects.kinds.contains(&Kind::Service).then(Vec::new),
        };
        let pods = pods.map(|pods| {
            model
                .serving_pods(&pods)
                .iter()
                .map(|id| model.scheduler_pod(*id))
                .collect()
        });
        Some(Hook {
            title,
            pods,
            webhook,
            tunnel: tunnel.clone(),
        })
    };
    let webhooks = objects.webhooks.values().flatten().filter_map(|it| {
        hook(
            format!("webhook {}", it.name),
            it.service.as_ref(),
            Some(it),
        )
    });
    let apis = objects.api_services.iter();
    let apis =
        apis.filter_map(|(name, it)| hook(format!("APIService {name}"), it.service.as_ref(), None));
    webhooks.chain(apis).collect()
}

impl Hook<'_> {
    /// Whether the hook had pods and loses all of them.
    pub(crate) fn is_lost(&self, outcome: &LossOutcome) -> bool {
        let pods = self.pods.as_deref().unwrap_or_default();
        !pods.is_empty() && outcome.recovery(pods, 1).is_some()
    }

    /// Returns the pods and nodes that the webhook blocks while it is down, if any.
    pub(crate) fn blocking_webhook(
        &self,
        model: &Model<'_>,
        graph: &Graph,
    ) -> Option<BlockingWebhook> {
        let scope = Some(&self.webhook?.scope).filter(|it| it.fails_closed)?;
        let mut supports =
            graph.supports_of(model, self.pods.as_deref().unwrap_or_default(), false);
        supports.extend(self.tunnel.clone());
        let certainty = |blocks: Option<bool>| (blocks != Some(false)).then_some(blocks.is_some());
        let templates = model.specs.iter().enumerate().filter_map(|(id, spec)| {
            let pod = &spec.template;
            let blocks = scope.blocks_pod(&pod.labels, |it| {
                model.objects.selects_namespace(it, &pod.namespace)
            });
            Some((TemplateId(id), certainty(blocks)?))
        });
        let nodes = model.nodes.iter().enumerate();
        let nodes = nodes.filter_map(|(id, node)| {
            Some((id, certainty(scope.blocks_node(&node.placement.labels))?))
        });
        (scope.admits_pods || scope.admits_nodes).then(|| BlockingWebhook {
            title: self.title.clone(),
            pods: self.pods.clone(),
            templates: templates.collect(),
            nodes: nodes.collect(),
            supports,
        })
    }
}
