//! What lost webhooks do to the replacements that they are asked about.

use crate::fate::Fates;
use crate::model::Model;
use crate::obstacle::Fate;
use crate::webhooks::Hook;
use quorate_manifest::time::Span;

impl Fates {
    /// When a hook answers again; none if it never stops.
    pub(crate) fn of_hook(&self, hook: &Hook<'_>) -> Option<Fate> {
        let Some(pods) = &hook.pods else {
            return Some(Fate::Unknown(String::new()));
        };
        let fates: Option<Vec<&Fate>> = pods.iter().map(|pod| self.of.get(pod)).collect();
        Some(
            fates?
                .into_iter()
                .min()
                .cloned()
                .unwrap_or(Fate::Never(String::new())),
        )
    }

    /// Lets replacements wait for the webhooks that are lost. These may wait for each other.
    /// `earliest` says when a pod's controller may first ask for it.
    pub(crate) fn wait_for(
        &mut self,
        model: &Model<'_>,
        hooks: &[Hook<'_>],
        earliest: &dyn Fn(usize) -> Span,
    ) {
        let lost: Vec<&Hook<'_>> = hooks
            .iter()
            .filter(|it| self.of_hook(it).is_some())
            .collect();
        let mut open = self.of.clone();
        open.retain(|_, fate| !lost.is_empty() && !matches!(fate, Fate::Never(_)));
        // No pod that needs a lost webhook is back until a round has shown that the webhook is.
        for pod in open.keys() {
            if lost
                .iter()
                .any(|hook| hook.blocks(model, *pod) != Some(false))
            {
                self.of.insert(*pod, Fate::Never(String::new()));
            }
        }
        for _ in 0..=lost.len() {
            let states: Vec<_> = lost
                .iter()
                .map(|hook| (*hook, self.of_hook(hook)))
                .collect();
            for (pod, own) in &open {
                // A refused controller doubles its pauses, so it may be as late again as it has waited.
                let start = model.workloads[model.pods[*pod].workload].start;
                let retried =
                    |back: Span| Span(back.times(2).0.saturating_sub(earliest(*pod).0)) + start;
                let all = states.iter().filter_map(|(hook, state)| {
                    Some(behind(
                        own,
                        hook,
                        state.as_ref()?,
                        hook.blocks(model, *pod),
                        retried,
                    ))
                });
                self.of
                    .insert(*pod, all.max().unwrap_or_else(|| own.clone()));
            }
        }
    }
}

/// The fate of a pod, given that of a webhook.
fn behind(
    own: &Fate,
    hook: &Hook<'_>,
    state: &Fate,
    blocks: Option<bool>,
    retried: impl Fn(Span) -> Span,
) -> Fate {
    let title = &hook.title;
    match (blocks, state, own) {
        (Some(false), ..) | (_, Fate::Back(_), Fate::Unknown(_)) => own.clone(),
        (_, Fate::Back(back), Fate::Back(own)) => Fate::Back(retried(*back).max(*own)),
        (Some(true), Fate::Never(_), _) => Fate::Never(format!(
            "no new pod is admitted, because the {title} fails closed and stays down"
        )),
        _ => Fate::Unknown(format!(
            "it is not known whether the {title} admits a new pod"
        )),
    }
}
