//! The webhooks and APIServices that pods of the cluster answer.

use crate::evaluator::{BlockingWebhook, LossOutcome};
use crate::model::Model;
use quorate_kubernetes::{Kind, Name, Webhook};
use quorate_placement::{Pod, TemplateId};

pub(crate) struct Hook<'a> {
    /// `webhook policy.example.com`.
    pub(crate) title: String,
    /// The pods that answer; none if the dump has no Services.
    pods: Option<Vec<Pod>>,
    /// If it fails closed.
    gate: Option<&'a Webhook>,
}

pub(crate) fn hooks<'a>(model: &Model<'a>) -> Vec<Hook<'a>> {
    let objects = model.objects;
    let hook = |title: String, service: Option<&Name>, gate| {
        let pods = match objects.services.get(service?) {
            // Without a selector it leads out of the cluster.
            Some(found) => Some(model.select(&service?.namespace, found.selector.as_ref()?)),
            None => objects.kinds.contains(&Kind::Service).then(Vec::new),
        };
        let pods = pods.map(|pods| {
            model
                .serving(&pods)
                .iter()
                .map(|id| model.scheduled(*id))
                .collect()
        });
        Some(Hook { title, pods, gate })
    };
    let webhooks = objects.webhooks.values().flatten().filter_map(|it| {
        let gate = Some(it).filter(|it| it.scope.fails_closed);
        hook(format!("webhook {}", it.name), it.service.as_ref(), gate)
    });
    let apis = objects.api_services.iter();
    let apis =
        apis.filter_map(|(name, it)| hook(format!("APIService {name}"), it.service.as_ref(), None));
    webhooks.chain(apis).collect()
}

impl Hook<'_> {
    /// Whether it had pods, and loses all of them.
    pub(crate) fn is_lost(&self, outcome: &LossOutcome) -> bool {
        let pods = self.pods.as_deref().unwrap_or_default();
        !pods.is_empty() && outcome.recovery(pods, 1).is_some()
    }

    /// What it blocks while it is down, if anything.
    pub(crate) fn gate(&self, model: &Model<'_>) -> Option<BlockingWebhook> {
        let scope = &self.gate?.scope;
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
        })
    }
}
