//! Checks volume moves: they run one at a time, target machines that stay, and precede the source machine's removal.

use super::PlanCheck;

impl PlanCheck<'_> {
    pub(super) fn volume_moves(&mut self) {
        let steps = || self.plan.steps.iter().enumerate();
        let (mut previous, mut problems) = (None, Vec::new());
        for (at, step) in steps().filter(|(_, it)| it.resource.moved_volume().is_some()) {
            let title = step.title();
            if previous
                .replace(at)
                .is_some_and(|earlier| !self.depends_on(at, earlier))
            {
                problems.push((
                    at,
                    format!("{title} does not wait for the previous volume move"),
                ));
            }
            let Some(volume_move) = self.plan.volume_move(&step.resource) else {
                problems.push((at, format!("{title} has no target nodes")));
                continue;
            };
            let group = &volume_move.group;
            if group.moving.is_some() {
                continue;
            }
            if group.interrupts && !group.may_interrupt(&self.plan.permissions) {
                problems.push((at, format!("{title} interrupts a workload without consent")));
            }
            for (removal, other) in steps().filter(|(_, it)| it.removes_machine()) {
                let machine = other.resource.machine();
                if machine == group.machine && !self.depends_on(removal, at) {
                    problems.push((
                        removal,
                        format!("{} does not wait for {title}", other.title()),
                    ));
                }
                if volume_move.candidates.contains(&machine) && self.create_step(&machine).is_none()
                {
                    problems.push((
                        at,
                        format!("{title} may move data to {machine}, which is removed"),
                    ));
                }
            }
        }
        for (at, text) in problems {
            self.report(at, text);
        }
    }
}
