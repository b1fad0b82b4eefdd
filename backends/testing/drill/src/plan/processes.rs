//! Plans process faults: finds the machines that run the process, and kills or pauses it there.

use super::{
    EXPIRY_MARGIN, FaultContext, PlanError, PlannedFault, ids, labels, network_of, plan_dns,
};
use crate::action::DrillAction;
use crate::targets::{DrillMachine, DrillTargets};
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;
use quorate_world::fault::{Fault, FaultProcess, FaultVerb};

pub(super) fn plan_process(
    fault: &Fault,
    context: &FaultContext<'_>,
    rng: &mut SeededRng,
) -> Result<PlannedFault, PlanError> {
    let process = fault.process.expect("validation requires it");
    let is_kill = fault.verb == FaultVerb::ProcessKill;
    if process == FaultProcess::NameServer {
        if is_kill {
            return Err(PlanError::KillsNameServer);
        }
        return plan_dns(fault, context);
    }
    let target = fault.target.clone().unwrap_or_default();
    let candidates = DrillTargets {
        machines: machines_with(context.targets, process),
    };
    let machines = candidates.pick(&target, context.leader, rng);
    if machines.is_empty() {
        return Err(PlanError::NoTarget);
    }
    let action = |machine: &&DrillMachine| {
        if is_kill {
            DrillAction::KillProcess {
                at: network_of(machine),
                process,
            }
        } else {
            DrillAction::PauseProcess {
                at: network_of(machine),
                process,
                key: context.key.clone(),
                expires_after: Span(context.duration.0 + EXPIRY_MARGIN.0),
            }
        }
    };
    let what = if is_kill { "killed" } else { "paused" };
    // A killed etcd member is not marked unreachable, so that it is observed again as soon as it restarts.
    let pauses_etcd = !is_kill && process == FaultProcess::Etcd;
    Ok(PlannedFault {
        label: format!("{}: {} {what}", labels(&machines), process.name()),
        actions: machines.iter().map(action).collect(),
        unreachable: if pauses_etcd {
            ids(&machines)
        } else {
            Vec::new()
        },
    })
}

/// Returns the machines whose roles run the process.
fn machines_with(targets: &DrillTargets, process: FaultProcess) -> Vec<DrillMachine> {
    let runs_process =
        |machine: &&DrillMachine| machine.roles.iter().any(|role| process.runs_on(*role));
    targets
        .machines
        .iter()
        .filter(runs_process)
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::UndoAction;
    use crate::targets::tests::targets;
    use quorate_model::random::Seed;
    use quorate_model::resource::ResourceId;

    fn planned(text: &str) -> Result<PlannedFault, PlanError> {
        let fault: Fault = serde_json::from_str(text).unwrap();
        let (targets, leader) = (targets(), ResourceId::new("q/cp-b/1"));
        let context = FaultContext {
            targets: &targets,
            leader: Some(&leader),
            name_servers: &[],
            duration: Span::from_secs(20),
            key: "k1".to_owned(),
        };
        plan_process(
            &fault,
            &context,
            &mut Seed(1).stream("0/0/0", "fault-target"),
        )
    }

    #[test]
    fn plan_process_picks_machines_that_run_it() {
        let cases = [
            ("etcd", r#""pick":"leader""#, "cp-b/1: etcd killed"),
            ("haproxy", r#""provider":"c""#, "lb-c/1: haproxy killed"),
            (
                "kubelet",
                r#""provider":"a""#,
                "cp-a/1, w-a/1: kubelet killed",
            ),
            (
                "kube-apiserver",
                r#""provider":"a""#,
                "cp-a/1: kube-apiserver killed",
            ),
        ];
        for (process, target, label) in cases {
            let text =
                format!(r#"{{"do":"process.kill","process":"{process}","where":{{{target}}}}}"#);
            let planned = planned(&text).unwrap();
            assert_eq!(planned.label, label);
            assert!(planned.unreachable.is_empty(), "it is soon back");
            for act in &planned.actions {
                let UndoAction::AwaitProcess { process: back, .. } = act.undo() else {
                    panic!("{:?} does not wait for it", act.undo());
                };
                assert_eq!(back.name(), process);
            }
        }
    }

    #[test]
    fn plan_process_pause_expires() {
        let text = r#"{"do":"process.pause","process":"etcd","where":{"pick":"leader"}}"#;
        let planned = planned(text).unwrap();
        assert_eq!(planned.unreachable, [ResourceId::new("q/cp-b/1")]);
        let [
            act @ DrillAction::PauseProcess {
                expires_after, key, ..
            },
        ] = &planned.actions[..]
        else {
            panic!("{:?}", planned.actions);
        };
        assert!(*expires_after > Span::from_secs(20));
        let UndoAction::ResumeProcess { key: named, .. } = act.undo() else {
            panic!("{:?}", act.undo());
        };
        assert_eq!(named, *key);
    }

    #[test]
    fn plan_process_refuses_a_target_without_the_process() {
        let text = r#"{"do":"process.kill","process":"etcd","where":{"name":"lb-a/1"}}"#;
        assert_eq!(planned(text), Err(PlanError::NoTarget));
        let text = r#"{"do":"process.kill","process":"name-server","where":{"provider":"n"}}"#;
        assert_eq!(planned(text), Err(PlanError::KillsNameServer));
        let text = r#"{"do":"process.pause","process":"name-server","where":{"provider":"n"}}"#;
        assert_eq!(planned(text), Err(PlanError::NoNameServer));
    }
}
