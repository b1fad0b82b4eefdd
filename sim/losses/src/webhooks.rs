//! The webhooks and APIServices that pods of the cluster answer.

use crate::model::Model;
use quorate_kubernetes::{Kind, Name, Webhook};

pub(crate) struct Hook<'a> {
    /// `webhook policy.example.com`.
    pub(crate) title: String,
    /// The pods that answer; none if the dump has no Services.
    pub(crate) pods: Option<Vec<usize>>,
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
        let pods = pods.map(|pods| model.serving(&pods));
        Some(Hook { title, pods, gate })
    };
    let webhooks = objects.webhooks.values().flatten().filter_map(|it| {
        let gate = Some(it).filter(|it| it.fails_closed);
        hook(format!("webhook {}", it.name), it.service.as_ref(), gate)
    });
    let apis = objects.api_services.iter();
    let apis =
        apis.filter_map(|(name, it)| hook(format!("APIService {name}"), it.service.as_ref(), None));
    webhooks.chain(apis).collect()
}

impl Hook<'_> {
    /// Whether a pod cannot be replaced while it is down; none if that is not known.
    pub(crate) fn blocks(&self, model: &Model<'_>, pod: usize) -> Option<bool> {
        let Some(gate) = self.gate else {
            return Some(false);
        };
        let template = &model.spec(pod).template;
        let node = &model.nodes[model.pods[pod].node].placement;
        let is_asked = if gate.admits_nodes && gate.object_selector.matches(&node.labels) {
            true
        } else {
            gate.admits_pods
                && gate.object_selector.matches(&template.labels)
                && model
                    .objects
                    .selects_namespace(&gate.namespace_selector, &template.namespace)?
        };
        (!(is_asked && gate.has_conditions)).then_some(is_asked)
    }
}
