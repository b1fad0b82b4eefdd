//! Webhooks that keep the controller manager from renewing its Lease.
//!
//! The lost nodes then never become NotReady, so the API server keeps calling their pods. See `ci/interop/losses`.

use super::Hook;
use crate::control_plane::CONTROLLER_MANAGER;
use crate::domain::LossDomain;
use crate::evaluator::CauseKind;
use crate::model::Model;
use crate::result::Hit;
use quorate_kubernetes::Webhook;
use quorate_manifest::time::Span;
use quorate_placement::{Labels, Pod};

/// The controller manager gives up each attempt to renew its Lease after half of its renewal deadline.
const LEASE_TIMEOUT: Span = Span::from_secs(5);

/// Returns the controller manager's outage if losing `domain` makes it lose its Lease.
pub(crate) fn lost_lease(
    model: &Model<'_>,
    hooks: &[Hook<'_>],
    domain: &LossDomain<'_>,
) -> Option<Hit> {
    let are_lost =
        |pods: &[Pod]| !pods.is_empty() && pods.iter().all(|it| domain.has(model.pods[it.id].node));
    // The lost webhooks, each with whether it is certain to be called.
    let lost = hooks.iter().filter_map(|hook| {
        let webhook = hook.webhook.filter(|it| it.admits_leases)?;
        let scope = &webhook.scope;
        let selects_kube_system = model
            .objects
            .selects_namespace(&scope.namespace_selector, "kube-system");
        let is_lost = hook.pods.as_deref().is_some_and(are_lost)
            || hook.tunnel.as_ref().is_some_and(|it| are_lost(&it.pods));
        let is_called =
            selects_kube_system != Some(false) && scope.object_selector.matches(&Labels::new());
        (is_lost && is_called).then_some((
            webhook,
            selects_kube_system.is_some() && !scope.has_conditions,
        ))
    });
    let lost = Vec::from_iter(lost);
    let (webhook, kind, verb) = match find_blocker(lost.iter().filter(|it| it.1).map(|it| it.0)) {
        Some(webhook) => (webhook, CauseKind::Deadlock, "cannot"),
        None => (
            find_blocker(lost.iter().map(|it| it.0))?,
            CauseKind::Unknown,
            "may be unable to",
        ),
    };
    let cause = format!(
        "{CONTROLLER_MANAGER} {verb} renew its Lease, because the webhook {} admits Leases and is down, so no pod is replaced (a deadlock)",
        webhook.name
    );
    Some(Hit {
        origin: webhook.service.as_ref().map(|it| format!("Service {it}")),
        ..Hit::persistent(CONTROLLER_MANAGER.to_owned(), webhook.line, kind, cause)
    })
}

/// If the lost webhooks together reject a renewal or delay it too long, returns the most responsible one. The API
/// server calls mutating webhooks in sequence, and then all validating webhooks in parallel.
fn find_blocker<'a>(lost: impl Iterator<Item = &'a Webhook> + Clone) -> Option<&'a Webhook> {
    let timeouts = |is_mutating| {
        lost.clone()
            .filter(move |it| it.is_mutating == is_mutating)
            .map(|it| it.timeout)
    };
    let delay = timeouts(true).fold(timeouts(false).max().unwrap_or_default(), |sum, it| {
        sum + it
    });
    let worst = lost.max_by_key(|it| (it.scope.fails_closed, it.timeout))?;
    (worst.scope.fails_closed || delay >= LEASE_TIMEOUT).then_some(worst)
}
