//! Validates `skipQuietTime`: the phase must have idle time to skip, so no fault may last until its end.

use super::ScenarioValidator;
use crate::scenario::ScenarioPhase;
use quorate_manifest::diagnostic::Path;
use quorate_world::fault::Fault;

impl ScenarioValidator<'_> {
    pub(super) fn check_quiet_time(&mut self, phase: &ScenarioPhase, path: &Path) {
        if phase.until.is_some() {
            let message = "a phase with `until` has no quiet time to skip";
            let fix = "remove `until` or `skipQuietTime`";
            self.error("no-quiet-time", &path.field("until"), message, fix);
        }
        let is_endless = |fault: &Fault| fault.is_persistent() && fault.duration.is_none();
        let faults = phase.faults.iter().enumerate();
        for (number, _) in faults.filter(|(_, fault)| is_endless(fault)) {
            let message =
                "this fault lasts until the end of its phase, so there is no quiet time after it";
            let fix = "set its duration in `for`";
            let path = path.field("faults").index(number);
            self.error("no-quiet-time", &path, message, fix);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn quiet_time_is_skipped_only_where_there_is_some() {
        let found = |phase: &str| {
            let text = format!(
                "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
                  phases: [{{name: a, for: 9d, skipQuietTime: true, {phase}}}],
                  expect: [{{measure: elections, atMost: 9}}]}}"
            );
            let read = document::read::<Scenario>(text.as_bytes(), &[]);
            let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
            let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
            let found = validate(&scenario, &cluster.expect("it is valid"));
            let places = found.into_iter().map(|finding| finding.path.to_string());
            places.collect::<Vec<_>>()
        };
        let fault = |fields: &str| format!("faults: [{{where: {{pool: lb-gcp}}, {fields}}}]");
        assert!(found(&fault("do: node.kill, for: 1h")).is_empty());
        assert!(found(&fault("do: node.destroy")).is_empty());
        assert_eq!(found(&fault("do: node.kill")), ["phases[0].faults[0]"]);
        assert_eq!(found("until: served"), ["phases[0].until"]);
        // Without a maintenance window, the machine would never be rebooted.
        let asks = fault("do: node.reboot-required");
        assert_eq!(found(&asks), ["phases[0].faults[0]"]);
    }
}
