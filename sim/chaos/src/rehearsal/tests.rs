//! The procedure passes its rehearsal, and procedures with a defect do not.

use super::*;
use quorate_manifest::manifest::MigratedDataSet;
use quorate_manifest::time::Time;
use quorate_model::traffic::{ClusterSide, TrafficShare};
use quorate_reconcile::migration::{
    BalancerCall, BalancerResponses, DataCommand, SwitchoverEntry, SwitchoverPhase,
};
use serde_json::json;

fn settings() -> Migration {
    let commands =
        json!({"writable": "a", "stopWrites": "b", "position": "c", "promote": "d", "follow": "e"});
    serde_json::from_value(json!({"dataSets": [{"name": "orders", "commands": commands}]})).unwrap()
}

fn web() -> [String; 1] {
    ["web/https".to_owned()]
}

fn real(model: &mut Model, settings: &Migration, goal: MigrationGoal) -> MigrationResult<()> {
    migrate(model, settings, goal, false)
}

/// Returns the number of the first step that starts with `text`.
fn step_number(model: &Model, text: &str) -> usize {
    let mut steps = model.steps.iter();
    steps.position(|it| it.1.starts_with(text)).unwrap()
}

#[test]
fn migration_survives_each_failure_at_each_step() {
    let runs: Vec<_> = all_runs(settings(), &web(), &real).collect();
    for run in &runs {
        assert!(
            run.violation.is_none() && run.acknowledged_writes > 0,
            "{run:?}"
        );
        if run.failure.contains("killed") {
            assert!((1..5_000).contains(&run.longest_pause_ms), "{run:?}");
        }
    }
    for fault in Fault::ALL {
        let first = runs.iter().find(|it| it.failure == fault.text()).unwrap();
        // Replication that is broken from the start is detected before writes stop.
        if fault == Fault::ReplicationBreaks {
            assert_eq!(first.longest_pause_ms, runs[0].longest_pause_ms);
        }
    }
}

#[test]
fn data_sets_move_without_traffic_and_without_a_rollback() {
    let mut settings = settings();
    let mut second = settings.data_sets[0].clone();
    (second.name, second.commands.follow) = ("carts".to_owned(), None);
    settings.data_sets.push(second);
    assert_eq!(
        all_runs(settings, &[], &real).find(|it| it.violation.is_some()),
        None
    );
}

/// How a [`Distorted`] world misleads or disturbs the procedure.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Distortion {
    IgnoresPositions,
    KeepsNoJournal,
    ReopensAfterPromotion,
    IgnoresLateCommands,
    IgnoresHealth,
    RecordsNoShare,
    SkipsFollow,
    /// Another process rolls back during the switchover.
    Rollback,
    /// Both clusters fail their health checks once the new one has a share.
    BothUnhealthy,
    /// No load balancer responds once the new cluster has a share.
    Offline,
    /// The old cluster fails its health checks, and the commands for it fail.
    OldIsGone,
}

struct Distorted<'a>(&'a mut Model, Distortion);

impl MigrationWorld for Distorted<'_> {
    fn now(&self) -> Time {
        self.0.now()
    }
    fn sleep(&mut self, span: Span) {
        self.0.sleep(span);
    }
    fn check_stop(&mut self) -> MigrationResult<()> {
        Ok(())
    }
    fn announce(&mut self, _: &str) {}
    fn journal(&self) -> &[SwitchoverEntry] {
        self.0.journal()
    }
    fn append(&mut self, mut entry: SwitchoverEntry) -> MigrationResult<()> {
        match (self.1, entry.phase) {
            (Distortion::KeepsNoJournal, _) => return Ok(()),
            (Distortion::ReopensAfterPromotion, SwitchoverPhase::Promoting) => {
                entry.phase = SwitchoverPhase::Reopening
            }
            (Distortion::IgnoresLateCommands, _) => entry.unsettled = false,
            (Distortion::Rollback, SwitchoverPhase::Done) => {
                real(self.0, &settings(), MigrationGoal::Share(0))?
            }
            _ => {}
        }
        self.0.append(entry)
    }
    fn run(
        &mut self,
        set: &MigratedDataSet,
        command: DataCommand,
        side: ClusterSide,
        limit: Span,
    ) -> MigrationResult<String> {
        match (self.1, command) {
            (Distortion::IgnoresPositions, DataCommand::Position) => Ok("0".to_owned()),
            (Distortion::SkipsFollow, DataCommand::Follow) => Ok(String::new()),
            (Distortion::OldIsGone, _) if side == Old => {
                Err(MigrationError::Failed("no response".to_owned()))
            }
            _ => self.0.run(set, command, side, limit),
        }
    }
    fn recorded_share(&self) -> TrafficShare {
        self.0.recorded_share()
    }
    fn record_share(&mut self, share: TrafficShare) -> MigrationResult<()> {
        match self.1 {
            Distortion::RecordsNoShare => Ok(()),
            _ => self.0.record_share(share),
        }
    }
    fn call(&mut self, call: BalancerCall) -> MigrationResult<BalancerResponses> {
        let mut responses = self.0.call(call)?;
        for traffic in responses.iter_mut().filter_map(|it| it.1.as_mut().ok()) {
            let it = &mut traffic.listeners[0];
            match (self.1, traffic.share.percent) {
                (Distortion::IgnoresHealth, _) => it.new.healthy = 1,
                (Distortion::BothUnhealthy, 1..) => (it.old.healthy, it.new.healthy) = (0, 0),
                (Distortion::OldIsGone, _) => it.old.healthy = 0,
                (Distortion::Offline, 1..) => {
                    return Ok(vec![("0".to_owned(), Err("no response".to_owned()))]);
                }
                _ => {}
            }
        }
        Ok(responses)
    }
}

#[test]
fn rehearsal_catches_broken_procedures() {
    for (defect, violation) in [
        (Distortion::IgnoresPositions, "write was lost"),
        (Distortion::KeepsNoJournal, "writes stayed paused"),
        (
            Distortion::ReopensAfterPromotion,
            "both clusters were writable",
        ),
        (
            Distortion::IgnoresLateCommands,
            "both clusters were writable",
        ),
        (Distortion::IgnoresHealth, "kept its share"),
        (Distortion::RecordsNoShare, "before it was durable"),
        (Distortion::SkipsFollow, "cannot be completed"),
    ] {
        let broken = move |model: &mut Model, settings: &Migration, goal: MigrationGoal| {
            migrate(&mut Distorted(model, defect), settings, goal, false)
        };
        let (mut settings, mut listeners) = (settings(), web().to_vec());
        match defect {
            Distortion::IgnoresHealth | Distortion::RecordsNoShare => settings.data_sets.clear(),
            _ => listeners.clear(),
        }
        let mut violations = all_runs(settings, &listeners, &broken).filter_map(|it| it.violation);
        assert!(violations.any(|it| it.contains(violation)), "{defect:?}");
    }
}

#[test]
fn shift_yields_to_a_rollback_and_does_not_return_to_an_unhealthy_cluster() {
    for (event, message, percent) in [
        (
            Distortion::Rollback,
            "another command has set the share to 0%",
            0,
        ),
        (
            Distortion::BothUnhealthy,
            "the share was not taken back",
            10,
        ),
        (Distortion::Offline, "no load balancer responds", 10),
    ] {
        let mut model = Model::new(&settings(), &web(), None);
        let mut world = Distorted(&mut model, event);
        let result = migrate(&mut world, &settings(), MigrationGoal::Share(100), false);
        let error = result.unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
        assert_eq!(model.recorded_share().percent, percent);
    }
}

#[test]
fn rollback_keeps_a_running_shift_from_switching_more_data() {
    let mut settings = settings();
    let mut second = settings.data_sets[0].clone();
    second.name = "carts".to_owned();
    settings.data_sets.push(second);
    let mut model = Model::new(&settings, &web(), None);
    let mut world = Distorted(&mut model, Distortion::Rollback);
    migrate(&mut world, &settings, MigrationGoal::Share(100), false).unwrap_err();
    assert!(model.databases["orders"].is_writable(New));
    assert!(model.databases["carts"].is_writable(Old));
}

#[test]
fn new_cluster_stays_in_service_until_the_old_one_is_healthy() {
    let settings = settings();
    let mut model = Model::new(&settings, &web(), None);
    for (before, step) in [(100, 1), (0, 0)] {
        real(&mut model, &settings, MigrationGoal::Share(before)).unwrap();
        for percent in [0, 0, 100] {
            let mut world = Distorted(&mut model, Distortion::OldIsGone);
            migrate(&mut world, &settings, MigrationGoal::Share(percent), false).unwrap_err();
            let share = model.recorded_share();
            assert_eq!((share.percent, share.step), (0, step));
        }
    }
}

#[test]
fn resumed_switchover_does_not_reopen_the_source_while_the_target_is_unknown() {
    let (settings, back) = (settings(), MigrationGoal::Data(Old));
    for promoted in [Old, New] {
        let mut model = Model::new(&settings, &[], None);
        real(&mut model, &settings, MigrationGoal::Data(New)).unwrap();
        let stop = step_number(&model, "run stopWrites");
        model.planned_fault = Some((model.steps.len() + stop, Fault::KilledAfter));
        real(&mut model, &settings, back).unwrap_err();
        model.sleep(RESTART);
        let database = model.databases.get_mut("orders").unwrap();
        assert!(!database.is_writable(New));
        // The operator ends the pause on one side, and then asks for the data to stay in the new cluster.
        database.execute(DataCommand::Promote, promoted);
        let mut world = Distorted(&mut model, Distortion::OldIsGone);
        migrate(&mut world, &settings, MigrationGoal::Data(New), false).unwrap_err();
        assert_eq!(model.violation, None);
        let has_ended = model.journal().last().unwrap().phase == SwitchoverPhase::Abandoned;
        assert_eq!(has_ended, promoted == New);
    }
}

#[test]
fn source_that_was_reopened_by_hand_loses_no_write() {
    let (settings, goal) = (settings(), MigrationGoal::Data(New));
    let mut clean = Model::new(&settings, &[], None);
    real(&mut clean, &settings, goal).unwrap();
    let at = step_number(&clean, "run promote");
    let mut model = Model::new(&settings, &[], Some((at, Fault::KilledBefore)));
    real(&mut model, &settings, goal).unwrap_err();
    let database = model.databases.get_mut("orders").unwrap();
    database.execute(DataCommand::Promote, Old);
    real(&mut model, &settings, goal).unwrap();
    model.check_goal(goal);
    assert_eq!(model.violation, None);
}
