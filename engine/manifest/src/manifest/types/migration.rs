//! How data and traffic move from an existing cluster to this one.

use crate::time::Span;
use crate::units::{Duration, Percent};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The settings of `quorate traffic shift` and `quorate traffic switchover`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Migration {
    /// The shares of new connections that the new cluster gets on the way to the requested share,
    /// as whole percentages in ascending order.
    pub steps: Vec<Percent>,
    /// How long Quorate watches the health checks after each step.
    pub interval: Duration,
    /// How long connections can stay open to a cluster that has no share. Then they are closed.
    pub drain_timeout: Duration,
    /// The time limit of the commands `stopWrites`, `promote` and `follow`.
    pub command_timeout: Duration,
    /// How long a replica can take to catch up. After that, the switchover is abandoned. This time
    /// also limits the commands `writable` and `position`, which get at least 3 seconds.
    pub catch_up_timeout: Duration,
    /// The data sets to switch over, in this order, before any traffic moves.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub data_sets: Vec<MigratedDataSet>,
}

impl Default for Migration {
    fn default() -> Self {
        Self {
            steps: vec![Percent(100_000), Percent(500_000)],
            interval: Duration(Span::from_secs(30)),
            drain_timeout: Duration(Span::from_secs(30)),
            command_timeout: Duration(Span::from_secs(30)),
            catch_up_timeout: Duration(Span::from_secs(3)),
            data_sets: Vec::new(),
        }
    }
}

impl Migration {
    /// The new cluster's percentages of traffic during a shift from `from` to `to`. A decrease takes one step.
    #[must_use]
    pub fn shares(&self, from: u8, to: u8) -> Vec<u8> {
        let steps = self.steps.iter().map(|it| (it.0 / 10_000) as u8);
        steps
            .filter(|it| (from..to).contains(it))
            .chain([to])
            .collect()
    }
}

/// Data that you replicate between the two clusters, and that only one of them may write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MigratedDataSet {
    /// A unique name. Commands get it in `QUORATE_DATA_SET`.
    pub name: String,
    /// The workloads that store the data, as `NAME` or `NAMESPACE/NAME`. Only exit plans use this.
    /// If two workloads have the same name, add the kind, as in `StatefulSet shop/db`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workloads: Vec<String>,
    /// Idempotent shell commands, which run on your computer in the manifest's directory.
    /// `QUORATE_SIDE` names the side to act on: `old` or `new`. `QUORATE_OTHER_SIDE` names the
    /// other side. Start daemons in their own session, because a command's process group is killed
    /// when it ends.
    pub commands: SwitchoverCommands,
}

/// The shell commands that switch a data set over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SwitchoverCommands {
    /// Prints `true` if the side accepts writes, and `false` if it does not. It must fail if it
    /// cannot tell. Quorate also accepts `t`, `yes` and `1` for true, and `f`, `no` and `0` for
    /// false.
    pub writable: String,
    /// Makes the side refuse writes, including those of open sessions.
    pub stop_writes: String,
    /// Prints the side's replication position, as an integer or a PostgreSQL log sequence number.
    pub position: String,
    /// Makes the side writable. It is also used to undo `stopWrites`.
    pub promote: String,
    /// Makes the side a replica of the other one, so that the data can be switched back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow: Option<String>,
}
