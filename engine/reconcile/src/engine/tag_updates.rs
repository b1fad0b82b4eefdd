//! Updates of the manifest's tags on networks, firewalls and machines.
//!
//! These updates get a plan of their own when there is no other step, so that no repair ever depends on one.

use super::Mode;
use super::denials::RETRY_AFTER;
use crate::exec::PlanSummary;
use crate::plan::{BlockedResource, Plan, Step, expected_duration, reversibility};
use quorate_manifest::text::list_names;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ErrorClass, MachineState, ProviderResource, Verb};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, Resource, ResourceId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// `quorate run` notices no failure while a plan runs. This batch size and `DEADLINE` keep a plan for tags short.
const SERVICE_BATCH_SIZE: usize = 10;
const DEADLINE: Span = Span::from_secs(120);

/// The engine's state for tag updates. It is not in the journal.
#[derive(Debug, Clone, Default)]
pub(super) struct TagUpdates {
    /// Whether the last plan updates tags.
    is_planned: bool,
    /// The failed updates that are not being retried yet, with the time and the cause of each failure.
    failed: BTreeMap<ResourceId, (Time, String)>,
}

impl TagUpdates {
    /// Adds the updates to the plan if it has no steps. Otherwise adds a note that they will follow.
    pub(super) fn add_to(
        &mut self,
        plan: &mut Plan,
        (desired, observed): (&Desired, &Observation),
        now: Time,
        mode: Mode,
    ) {
        let is_service = matches!(mode, Mode::Keep { .. });
        self.failed
            .retain(|_, (at, _)| !is_service || now.since(*at) < RETRY_AFTER);
        let mut outdated = outdated_resources(plan, desired, observed);
        outdated.retain(|(resource, _)| {
            let failure = self.failed.get(&resource.id);
            plan.blocked.extend(failure.map(|(_, cause)| {
                let reason = format!("the update of its tags has failed: {cause}");
                BlockedResource::new(resource.id.clone(), reason)
            }));
            failure.is_none()
        });
        self.is_planned = plan.is_empty() && !outdated.is_empty();
        if self.is_planned {
            if is_service {
                outdated.truncate(SERVICE_BATCH_SIZE);
            }
            plan.steps.extend(outdated.into_iter().map(update_step));
        } else if !outdated.is_empty() {
            let names = outdated.iter().map(|(it, _)| it.id.to_string()).collect();
            let names = list_names(&names);
            let reason = format!("the tags of {names} are updated after all other changes");
            let cluster = ResourceId::new(&desired.topology.manifest.metadata.name);
            plan.postponed.push(BlockedResource::new(cluster, reason));
        }
    }

    /// Records the failed updates of a plan, and returns whether it was a plan for tags.
    pub(super) fn plan_ended(
        &mut self,
        now: Time,
        plan: &Plan,
        summary: &PlanSummary,
        mode: Mode,
    ) -> bool {
        if !std::mem::take(&mut self.is_planned) {
            return false;
        }
        let is_service = matches!(mode, Mode::Keep { .. });
        let failed: BTreeMap<_, _> = summary.failed.iter().cloned().collect();
        for step in &plan.steps {
            if let Some(error) = failed.get(&step.title())
                && (is_service || error.class == ErrorClass::Policy)
            {
                let failure = (now, error.to_string());
                self.failed.insert(step.resource.clone(), failure);
            }
        }
        true
    }

    pub(super) fn forget_failures(&mut self) {
        self.failed.clear();
    }
}

/// Returns the resources whose update would change nothing but tags, each with the keys of those tags.
fn outdated_resources<'a>(
    plan: &Plan,
    desired: &'a Desired,
    observed: &'a Observation,
) -> Vec<(&'a Arc<Resource>, &'a str)> {
    let mut outdated = BTreeMap::new();
    for (provider, listed) in observed.listed() {
        let keys = listed.fields.get(ProviderResource::OUTDATED_TAGS);
        let found = keys.and_then(|keys| Some((keys, desired.with_fingerprint(&listed.id)?)));
        let Some((keys, (resource, fingerprint))) = found else {
            continue;
        };
        // Updating the tags of a blocked firewall would also make the change that the planner has blocked.
        let is_blocked =
            listed.kind != Kind::Machine && plan.blocked.iter().any(|it| it.resource == listed.id);
        let is_current = resource.provider == provider && listed.fingerprint == fingerprint;
        let is_stable = matches!(listed.state, MachineState::Running | MachineState::Stopped);
        if is_current && is_stable && !is_blocked {
            outdated.insert(&listed.id, (resource, keys.as_str()));
        }
    }
    outdated.into_values().collect()
}

fn update_step((resource, keys): (&Arc<Resource>, &str)) -> Step {
    let (verb, kind) = (Verb::Update, resource.spec.kind());
    Step {
        resource: resource.id.clone(),
        kind,
        verb,
        adapter: AdapterId::Provider(resource.provider.as_str().into()),
        desired: Some(Arc::clone(resource)),
        reason: format!("its tags differ from the manifest: {keys}"),
        deviation: None,
        after: Vec::new(),
        settled: Vec::new(),
        reversible: reversibility(verb, kind),
        expected: expected_duration(verb, kind),
        deadline: DEADLINE,
        change: None,
        tolerance: None,
        until: None,
        budgets: Vec::new(),
        data: None,
    }
}
