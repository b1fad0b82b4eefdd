//! Mistakes of Quorate's human operator.

use super::{FaultPlan, FaultStep};
use crate::fault::{Fault, FaultVerb};
use crate::world::driver::{Mistake, OperatorCommand, without_pools};
use crate::world::view::WorldView;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::Resilience;
use quorate_model::random::SeededRng;

impl WorldView<'_> {
    pub(super) fn plan_mistake(&self, fault: &Fault, rng: &mut SeededRng) -> Option<FaultPlan> {
        let target = fault.target.clone().unwrap_or_default();
        let (step, text) = match fault.verb {
            FaultVerb::DropPool => {
                let pool = target.pool.filter(|pool| self.can_drop(pool))?;
                let text = format!("the manifest scales {pool} to 0 machines");
                (FaultStep::Mistake(Mistake::DroppedPool(pool)), text)
            }
            FaultVerb::WrongAccount => {
                let provider = target.provider?;
                let text = format!("the credentials for {provider} belong to another account");
                (FaultStep::Mistake(Mistake::WrongAccount(provider)), text)
            }
            FaultVerb::Interrupt => (FaultStep::Mistake(Mistake::Interrupt), "Ctrl-C".to_owned()),
            FaultVerb::Apply => {
                let text = "quorate apply requests the state lock";
                (FaultStep::Command(OperatorCommand::Apply), text.to_owned())
            }
            FaultVerb::OldState => {
                let command = OperatorCommand::ApplyOldState(rng.below(u64::MAX));
                let text = "quorate apply gets an old copy of the state";
                (FaultStep::Command(command), text.to_owned())
            }
            _ => panic!("{:?} is no mistake of an operator", fault.verb),
        };
        Some(FaultPlan::new(vec![step], text))
    }

    /// Whether the manifest has this pool, and stays valid without its machines. `quorate run` ignores invalid files.
    fn can_drop(&self, pool: &str) -> bool {
        let mut scaled = without_pools(self.manifest, &[pool.to_owned()].into());
        let is_changed = scaled != *self.manifest;
        scaled.spec.resilience = Resilience::default();
        let findings = quorate_validate::validate(&scaled);
        is_changed && findings.iter().all(|it| it.severity != Severity::Error)
    }
}
