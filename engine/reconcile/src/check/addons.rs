//! Checks add-ons: they are never deleted, no other kind of step waits for them, and user add-ons run one at a time.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::Verb;
use quorate_model::resource::{Kind, ResourceSpec};

impl PlanCheck<'_> {
    pub(super) fn addons(&mut self, at: usize, step: &Step) {
        let plan = self.plan;
        if step.kind != Kind::Addon {
            let dependencies = step.after.iter().chain(&step.settled);
            let mut dependencies = dependencies.filter_map(|it| plan.steps.get(*it as usize));
            if dependencies.any(|it| it.kind == Kind::Addon) {
                self.report(at, format!("{} waits for an add-on", step.title()));
            }
            return;
        }
        let title = step.title();
        let spec = step.desired.as_ref().map(|it| &it.spec);
        let (Verb::Create | Verb::Update, Some(ResourceSpec::Addon(addon))) = (step.verb, spec)
        else {
            return self.report(at, format!("{title}: add-ons are only created or updated"));
        };
        for (index, other) in plan.steps.iter().enumerate() {
            let precedes = other.kind == Kind::Addon && index < at && addon.builtin.is_none();
            if (precedes || other.verb == Verb::Init) && !self.depends_on(at, index) {
                self.report(at, format!("{title} does not wait for {}", other.title()));
            }
        }
    }
}
