//! Reports outdated agents, and operating system updates that have not taken effect.

use super::notes::Notes;
use crate::plan::lists::by_reason;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::SoftwareReport;
use quorate_model::observation::Observation;

pub(super) fn add_notes(
    notes: &mut Notes,
    observed: &Observation,
    manifest: &Manifest,
    full: bool,
) {
    let (mut warnings, mut versions) = (Vec::new(), Vec::new());
    for (machine, report) in &observed.machines {
        let Ok(report) = report else { continue };
        let with_machine = |text| (text, machine.to_string());
        let texts = warnings_of(&report.software, manifest);
        warnings.extend(texts.into_iter().map(with_machine));
        let agents = report.software.agents.iter();
        versions
            .extend(agents.map(|it| with_machine(format!("{} {:.12}", it.agent, it.installed))));
    }
    notes.warnings.extend(by_reason(warnings, full));
    notes.details.extend(by_reason(versions, full));
}

fn warnings_of(software: &SoftwareReport, manifest: &Manifest) -> Vec<String> {
    let outdated = software.outdated_agents();
    let mut texts: Vec<_> = outdated.map(|agent| format!("outdated {agent}")).collect();
    if software.agents.iter().any(|it| it.desired.is_none()) {
        let text = "it is unknown whether the agents are current: specify an agent for this CPU architecture with --agent";
        texts.push(text.to_owned());
    }
    if software.reboot_required {
        let remedy = match manifest.spec.maintenance {
            Some(_) => "`quorate run` or `quorate apply` does it in the maintenance window",
            None => "set `spec.maintenance` to let Quorate drain and reboot machines",
        };
        texts.push(format!("a reboot is pending; {remedy}"));
    } else if !software.reload_required.is_empty() {
        let units = software.reload_required.join(" ");
        texts.push(format!("HAProxy still uses files that an update has replaced; run `systemctl reload {units}` there"));
    }
    texts
}
