//! The world of a rehearsal: databases, two load balancers with keep-alive connections, Quorate's state, and one
//! injected failure.

use super::database::Database;
use super::fault::{Fault, StepKind};
use quorate_manifest::manifest::{MigratedDataSet, Migration};
use quorate_manifest::time::{Span, Time};
use quorate_model::traffic::ClusterSide::{self, New, Old};
use quorate_model::traffic::{BalancerTraffic, ListenerTraffic, SideTraffic, TrafficShare};
use quorate_reconcile::migration::MigrationError::{Failed, Interrupted};
use quorate_reconcile::migration::{
    BalancerCall, BalancerResponses, DataCommand, MigrationGoal, MigrationRecord, MigrationResult,
    MigrationWorld, SwitchoverEntry,
};
use std::collections::BTreeMap;

const COMMAND_TIME: Span = Span::from_ms(100);
const RECORD_TIME: Span = Span::from_ms(10);
const NORMAL_LAG: Span = Span::from_ms(50);
const LONG_LAG: Span = Span::from_secs(2);

#[derive(Default)]
pub(super) struct Model {
    now: Time,
    record: MigrationRecord,
    pub(super) databases: BTreeMap<String, Database>,
    balancers: Vec<BalancerTraffic>,
    /// The index of the step at which the failure is injected, and the failure.
    pub(super) planned_fault: Option<(usize, Fault)>,
    /// The failure that is active, from its step until the repair.
    active_fault: Option<Fault>,
    /// The steps so far, with descriptions. The descriptions are empty unless the run has no failure.
    pub(super) steps: Vec<(StepKind, String)>,
    /// The first guarantee that was broken.
    pub(super) violation: Option<String>,
}

impl Model {
    pub(super) fn new(
        settings: &Migration,
        listeners: &[String],
        planned_fault: Option<(usize, Fault)>,
    ) -> Self {
        let side = SideTraffic {
            healthy: 1,
            servers: 1,
            connections: 0,
        };
        let listener = |name: &String| ListenerTraffic {
            listener: name.clone(),
            old: side,
            new: side,
        };
        let balancer = BalancerTraffic {
            share: TrafficShare::default(),
            listeners: listeners.iter().map(listener).collect(),
        };
        let sets = settings.data_sets.iter();
        Self {
            databases: sets
                .map(|it| (it.name.clone(), Database::replicating()))
                .collect(),
            balancers: vec![balancer; 2],
            planned_fault,
            ..Self::default()
        }
    }

    pub(super) fn violate(&mut self, what: &str) {
        self.violation.get_or_insert_with(|| what.to_owned());
    }

    pub(super) fn repair(&mut self) {
        self.active_fault = None;
        self.databases.values_mut().for_each(Database::repair);
    }

    /// Checks the conditions that must be true whenever a command has exited, successfully or not.
    pub(super) fn check_service(&mut self) {
        if self
            .databases
            .values()
            .any(|it| !it.is_writable(Old) && !it.is_writable(New))
        {
            self.violate("writes stayed paused");
        }
        if self.active_fault == Some(Fault::Unhealthy)
            && self.balancers.iter().any(|it| it.share.percent > 0)
        {
            self.violate("an unhealthy cluster kept its share");
        }
    }

    /// Checks that a goal which a command reported as reached really is reached.
    pub(super) fn check_goal(&mut self, goal: MigrationGoal) {
        let is_reached = match goal {
            MigrationGoal::Data(side) => self.databases.values().all(|it| it.is_writable(side)),
            MigrationGoal::Share(percent) => self.balancers.iter().all(|it| {
                let side_without_traffic = if percent == 0 { New } else { Old };
                it.share.percent == percent
                    && (it.share.step > 0) == (percent > 0)
                    && it
                        .listeners
                        .iter()
                        .all(|it| it.side(side_without_traffic).connections == 0)
            }),
        };
        if !is_reached {
            self.violate("a command reported success without reaching its goal");
        }
    }

    /// Runs one step. `effect` gets the planned failure if it is planned for this step.
    fn step<T>(
        &mut self,
        kind: StepKind,
        text: impl FnOnce() -> String,
        effect: impl FnOnce(&mut Self, Option<Fault>) -> MigrationResult<T>,
    ) -> MigrationResult<T> {
        let fault = self
            .planned_fault
            .filter(|it| it.0 == self.steps.len())
            .map(|it| it.1);
        let text = if self.planned_fault.is_none() {
            text()
        } else {
            String::new()
        };
        self.steps.push((kind, text));
        self.active_fault = self.active_fault.or(fault);
        if fault != Some(Fault::KilledBefore) {
            self.sleep(if kind == StepKind::Record {
                RECORD_TIME
            } else {
                COMMAND_TIME
            });
            let result = effect(self, fault);
            if !matches!(
                fault,
                Some(Fault::KilledAfter | Fault::KilledAndReversed | Fault::KilledDuring)
            ) {
                return result;
            }
        }
        Err(Interrupted("the process was killed".to_owned()))
    }

    fn call_balancer(&mut self, at: usize, call: BalancerCall) -> BalancerTraffic {
        let before = self.balancers[at].share;
        let share = match call {
            BalancerCall::Set(share) => share.max(before),
            BalancerCall::TakeBack(epoch) => before.continued(epoch.max(before.epoch + 1), 0),
            BalancerCall::Read | BalancerCall::Close(_) => before,
        };
        if share != before && share.percent != self.record.share.percent {
            self.violate("a share was sent before it was durable");
        }
        if share.percent > before.percent && self.databases.values().any(|it| !it.is_writable(New))
        {
            self.violate("traffic moved before the data");
        }
        let balancer = &mut self.balancers[at];
        balancer.share = share;
        for listener in &mut balancer.listeners {
            listener.new.healthy = u32::from(self.active_fault != Some(Fault::Unhealthy));
            // Clients connect to each side that has a share, and never disconnect by themselves.
            for (side, traffic, idle_percent) in
                [(Old, &mut listener.old, 100), (New, &mut listener.new, 0)]
            {
                if share.percent != idle_percent {
                    traffic.connections += 1;
                } else if call == BalancerCall::Close(side) {
                    traffic.connections = 0;
                }
            }
        }
        balancer.clone()
    }
}

impl MigrationWorld for Model {
    fn now(&self) -> Time {
        self.now
    }

    fn sleep(&mut self, span: Span) {
        self.now += span;
        let lag = match self.active_fault {
            Some(Fault::ReplicationBreaks) => None,
            Some(Fault::ReplicationLags) => Some(LONG_LAG),
            _ => Some(NORMAL_LAG),
        };
        for (name, database) in &mut self.databases {
            if let Some(what) = database.advance(self.now, span, lag) {
                self.violation
                    .get_or_insert_with(|| format!("{name}: {what}"));
            }
        }
    }

    fn check_stop(&mut self) -> MigrationResult<()> {
        Ok(())
    }

    fn announce(&mut self, _: &str) {}

    fn journal(&self) -> &[SwitchoverEntry] {
        &self.record.journal
    }

    fn append(&mut self, entry: SwitchoverEntry) -> MigrationResult<()> {
        self.step(
            StepKind::Record,
            || format!("record \"{}\"", entry.text()),
            |model, _| {
                model.record.journal.push(entry.clone());
                Ok(())
            },
        )
    }

    fn run(
        &mut self,
        set: &MigratedDataSet,
        command: DataCommand,
        side: ClusterSide,
        timeout: Span,
    ) -> MigrationResult<String> {
        let kind = if command.is_read_only() {
            StepKind::Read
        } else {
            StepKind::Change
        };
        let text = || {
            format!(
                "run {} of {} for the {} cluster",
                command.name(),
                set.name,
                side.name()
            )
        };
        self.step(kind, text, |model, fault| {
            let database = model
                .databases
                .get_mut(&set.name)
                .expect("each data set has a database");
            match fault {
                Some(Fault::Fails) => {}
                Some(Fault::Hangs) => model.sleep(timeout),
                Some(Fault::DoesNothing) => return Ok(String::new()),
                Some(Fault::LosesResponse) => drop(database.execute(command, side)),
                Some(Fault::ActsLate | Fault::KilledDuring) => {
                    database.late_command = Some((command, side, model.now + timeout))
                }
                _ => return Ok(database.execute(command, side)),
            }
            Err(Failed("no response".to_owned()))
        })
    }

    fn recorded_share(&self) -> TrafficShare {
        self.record.share
    }

    fn record_share(&mut self, share: TrafficShare) -> MigrationResult<()> {
        self.step(
            StepKind::Record,
            || format!("record a share of {}%", share.percent),
            |model, _| {
                model.record.share = model.record.share.max(share);
                Ok(())
            },
        )
    }

    fn call(&mut self, call: BalancerCall) -> MigrationResult<BalancerResponses> {
        let text = || match call {
            BalancerCall::Read => "read the load balancers".to_owned(),
            BalancerCall::Set(share) => format!("set a share of {}%", share.percent),
            BalancerCall::TakeBack(_) => "take the share back".to_owned(),
            BalancerCall::Close(side) => {
                format!("close the connections to the {} cluster", side.name())
            }
        };
        self.step(StepKind::Balancer, text, |model, fault| {
            let responses = (0..model.balancers.len()).map(|at| {
                let is_reachable = at > 0 || model.active_fault != Some(Fault::Unreachable);
                let response = is_reachable.then(|| model.call_balancer(at, call));
                let response = response.filter(|_| fault != Some(Fault::LosesResponse));
                (
                    at.to_string(),
                    response.ok_or_else(|| "no response".to_owned()),
                )
            });
            Ok(responses.collect())
        })
    }
}
