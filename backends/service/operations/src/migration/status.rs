//! The current location of a migration's traffic and data.

use crate::unfinished::UnfinishedOperation;
use quorate_manifest::manifest::Migration;
use quorate_model::traffic::{ClusterSide, SideTraffic};
use quorate_reconcile::migration::{
    BalancerCall, DataSetCommands, MigrationResult, MigrationWorld, SwitchoverEntry, unfinished,
};
use serde::Serialize;

/// What `quorate traffic status` shows.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MigrationStatus {
    /// The new cluster's share of the traffic, in percent: the newest one that is recorded or in effect.
    pub share: u8,
    /// Each listener on each load balancer that responded.
    pub listeners: Vec<ListenerStatus>,
    /// The load balancers that did not respond.
    pub unreachable: Vec<String>,
    /// The data sets of the manifest.
    pub data_sets: Vec<DataSetStatus>,
    /// Everything that is wrong, unknown or unfinished.
    pub problems: Vec<String>,
    /// The phases of all switchovers.
    pub journal: Vec<SwitchoverEntry>,
}

/// A listener on one load balancer.
#[derive(Debug, Serialize)]
pub struct ListenerStatus {
    /// The listener and its machine.
    pub name: String,
    /// The share that is in effect on this load balancer.
    pub share: u8,
    /// The listener's backends in the old cluster.
    pub old: SideTraffic,
    /// The listener's backends in the new cluster.
    pub new: SideTraffic,
}

/// The state of a data set in the old and the new cluster.
#[derive(Debug, Serialize)]
pub struct DataSetStatus {
    /// The data set's name in the manifest.
    pub name: String,
    /// Whether the old cluster is writable, if that is known.
    pub old: Option<bool>,
    /// Whether the new cluster is writable, if that is known.
    pub new: Option<bool>,
    /// The phase of an unfinished switchover.
    pub unfinished: Option<String>,
}

impl MigrationStatus {
    pub(super) fn read(
        world: &mut dyn MigrationWorld,
        settings: &Migration,
        pending: &[UnfinishedOperation],
    ) -> MigrationResult<Self> {
        let mut status = Self {
            problems: pending
                .iter()
                .map(|it| format!("{}; {}", it.summary(), it.fix))
                .collect(),
            journal: world.journal().to_vec(),
            ..Self::default()
        };
        status.read_data(world, settings);
        status.read_traffic(world)?;
        Ok(status)
    }

    fn read_data(&mut self, world: &mut dyn MigrationWorld, settings: &Migration) {
        let pending = unfinished(&self.journal);
        for set in &settings.data_sets {
            let mut commands = DataSetCommands::new(world, settings, set);
            let [old, new] = [ClusterSide::Old, ClusterSide::New].map(|side| {
                commands
                    .is_writable(side)
                    .inspect_err(|why| self.problems.push(why.to_string()))
                    .ok()
            });
            let name = set.name.clone();
            match old.zip(new) {
                Some((true, true)) => self
                    .problems
                    .push(format!("{name}: both clusters are writable")),
                Some((false, false)) => self
                    .problems
                    .push(format!("{name}: neither cluster is writable")),
                _ => {}
            }
            let unfinished = pending
                .iter()
                .find(|it| it.data_set == name)
                .map(SwitchoverEntry::text);
            self.data_sets.push(DataSetStatus {
                name,
                old,
                new,
                unfinished,
            });
        }
    }

    fn read_traffic(&mut self, world: &mut dyn MigrationWorld) -> MigrationResult<()> {
        let mut newest_share = world.recorded_share();
        for (machine, response) in world.call(BalancerCall::Read)? {
            match response {
                Ok(traffic) => {
                    newest_share = newest_share.max(traffic.share);
                    self.listeners
                        .extend(traffic.listeners.iter().map(|it| ListenerStatus {
                            name: format!("{} on {machine}", it.listener),
                            share: traffic.share.percent,
                            old: it.old,
                            new: it.new,
                        }));
                }
                Err(why) => {
                    self.problems
                        .push(format!("the share of {machine} is unknown: {why}"));
                    self.unreachable.push(machine);
                }
            }
        }
        self.share = newest_share.percent;
        for ListenerStatus {
            name,
            share,
            old,
            new,
        } in &self.listeners
        {
            if *share != self.share {
                self.problems.push(format!(
                    "{name} has a share of {share}%: run `quorate traffic shift` again"
                ));
            }
            for (side, traffic, idle_share) in [("old", old, 100), ("new", new, 0)] {
                if traffic.healthy == 0 && *share != idle_share {
                    self.problems.push(format!(
                        "{name}: the {side} cluster fails its health checks"
                    ));
                }
            }
        }
        Ok(())
    }
}
