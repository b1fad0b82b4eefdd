use super::*;
use crate::action::UndoAction;
use crate::targets::tests::targets;
use quorate_model::random::Seed;
use std::net::Ipv4Addr;

fn planned(fault: &str, targets: &DrillTargets) -> Result<PlannedFault, PlanError> {
    planned_with(fault, targets, &[])
}

fn planned_with(
    fault: &str,
    targets: &DrillTargets,
    name_servers: &[HostProcess],
) -> Result<PlannedFault, PlanError> {
    let fault: Fault = serde_json::from_str(fault).unwrap();
    let leader = ResourceId::new("q/cp-c/1");
    let context = FaultContext {
        targets,
        leader: Some(&leader),
        name_servers,
        duration: Span::from_secs(60),
        key: "k0".to_owned(),
    };
    plan(
        &fault,
        &context,
        &mut Seed(1).stream("0/0/0", "fault-target"),
    )
}

#[test]
fn plan_gives_each_action_its_undo_action() {
    let cases = [
        (
            r#"{"do":"node.kill","where":{"pick":"leader","role":"control-plane"}}"#,
            "cp-c/1: power cut",
            1,
        ),
        (
            r#"{"do":"node.pause","where":{"provider":"a"}}"#,
            "cp-a/1, lb-a/1, w-a/1: paused",
            3,
        ),
        (
            r#"{"do":"node.reboot","where":{"name":"lb-b/1"}}"#,
            "lb-b/1: reboots",
            1,
        ),
        (
            r#"{"do":"provider.outage","where":{"provider":"b"}}"#,
            "b machines are unreachable",
            2,
        ),
    ];
    for (fault, label, count) in cases {
        let planned = planned(fault, &targets()).unwrap();
        assert_eq!(
            (planned.label.as_str(), planned.actions.len()),
            (label, count)
        );
        assert_eq!(planned.unreachable.len(), count);
        for act in &planned.actions {
            match (act, act.undo()) {
                (
                    DrillAction::PowerCut(one) | DrillAction::Reset(one),
                    UndoAction::StartMachine(other),
                )
                | (DrillAction::Pause(one), UndoAction::ResumeMachine(other)) => {
                    assert_eq!(*one, other)
                }
                (
                    DrillAction::Block {
                        at,
                        key,
                        expires_after,
                        ..
                    },
                    UndoAction::Unblock {
                        at: there,
                        key: name,
                    },
                ) => {
                    assert_eq!((at, key), (&there, &name));
                    assert!(*expires_after > Span::from_secs(60));
                }
                (act, undo) => panic!("{undo:?} does not undo {act:?}"),
            }
        }
    }
}

#[test]
fn plan_partition_blocks_on_the_first_side() {
    let sides = r#""between":[{"provider":"a"},{"provider":"b"}]"#;
    let both = planned(&format!(r#"{{"do":"net.partition",{sides}}}"#), &targets()).unwrap();
    let one_way = format!(r#"{{"do":"net.partition",{sides},"symmetric":false}}"#);
    let one_way = planned(&one_way, &targets()).unwrap();
    let b = vec![Ipv4Addr::new(10, 211, 0, 12), Ipv4Addr::new(10, 211, 0, 22)];
    let traffic = |planned: &PlannedFault| match &planned.actions[..] {
        [DrillAction::Block { traffic, at, .. }, _, _] => {
            assert_eq!(at.machine, ResourceId::new("q/cp-a/1"));
            traffic.clone()
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(traffic(&both), BlockedTraffic::Both(b.clone()));
    assert_eq!(traffic(&one_way), BlockedTraffic::From(b));
    assert!(both.unreachable.is_empty(), "the leader stays observable");
    assert!(
        one_way.label.contains("receives nothing from"),
        "{}",
        one_way.label
    );
}

#[test]
fn plan_one_way_delay_acts_at_the_sender() {
    let text = r#"{"do":"net.delay","between":[{"name":"cp-a/1"},{"name":"cp-b/1"}],
        "symmetric":false,"add":"50ms","jitter":"20ms"}"#;
    let planned = planned(text, &targets()).unwrap();
    let [
        DrillAction::Delay {
            at,
            netem,
            destinations,
            ..
        },
    ] = &planned.actions[..]
    else {
        panic!("{:?}", planned.actions);
    };
    assert_eq!(at.machine, ResourceId::new("q/cp-b/1"));
    assert_eq!(destinations, &[Ipv4Addr::new(10, 211, 0, 11)]);
    assert_eq!(netem, "delay 60000us 10000us");
}

#[test]
fn plan_gives_the_reason_for_an_unsupported_fault() {
    let mut remote = targets();
    for machine in &mut remote.machines {
        machine.domain = None;
    }
    let cases = [
        (r#"{"do":"node.destroy","where":{}}"#, "undone"),
        (
            r#"{"do":"provider.quota","where":{"provider":"a"}}"#,
            "orchestrator",
        ),
        (
            r#"{"do":"provider.outage","where":{"provider":"a"},"planes":["control"]}"#,
            "orchestrator",
        ),
        (
            r#"{"do":"dns.outage","where":{"provider":"a"},"planes":["control"]}"#,
            "orchestrator",
        ),
        (
            r#"{"do":"dns.outage","where":{"provider":"a"}}"#,
            "--dns-pid",
        ),
        (r#"{"do":"orchestrator.crash"}"#, "orchestrator"),
        (
            r#"{"do":"node.kill","where":{"pool":"none"}}"#,
            "no machine matches",
        ),
        (
            r#"{"do":"node.kill","where":{"provider":"a"}}"#,
            "cannot power it off",
        ),
    ];
    for (fault, expected) in cases {
        let reason = planned(fault, &remote).unwrap_err().to_string();
        assert!(reason.contains(expected), "{fault}: {reason}");
    }
    let reboot = r#"{"do":"node.reboot","where":{"name":"w-a/1"}}"#;
    let acts = planned(reboot, &remote).unwrap().actions;
    assert_eq!(acts, [DrillAction::Reboot(ResourceId::new("q/w-a/1"))]);
    let lone = planned(
        r#"{"do":"net.partition","where":{"name":"w-a/1"}}"#,
        &remote,
    );
    let DrillAction::Block { at, traffic, .. } = &lone.unwrap().actions[0] else {
        panic!("a block");
    };
    assert_eq!(
        (&at.container, traffic),
        (&None, &BlockedTraffic::Everything)
    );
}

#[test]
fn advice_to_pass_the_process_of_a_name_server_helps() {
    let outage = r#"{"do":"dns.outage","where":{"provider":"a"}}"#;
    let advice = planned(outage, &targets()).unwrap_err().to_string();
    assert!(advice.contains("pass `--dns-pid PID`"), "{advice}");
    let servers = [HostProcess {
        pid: 7,
        start_time: 1,
    }];
    let actions = planned_with(outage, &targets(), &servers).unwrap().actions;
    assert_eq!(actions, servers.map(DrillAction::PauseHostProcess));
}
