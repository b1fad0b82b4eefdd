//! The data of a workload: how large it is, how much is written, and how a database replicates it.

use crate::units::{Bytes, Duration, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The persistent data of a workload. Each pod has its own volume, in replicated storage if the
/// cluster has it, and otherwise on the disk of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DataSet {
    /// The size, such as `100Gi`. For a workload that is read from a StatefulSet or a CloudNativePG
    /// Cluster, it defaults to the size that the object requests.
    #[serde(default)]
    pub size: Bytes,
    /// Declares that the volumes have the StorageClass `local-path`, although the cluster has
    /// `storage`. Use it for a database that replicates its own data. For a workload that is read
    /// from an object, the StorageClass of its claims decides.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
    /// The rate of writes to the data set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<Rate>,
    /// The size of one write. Defaults to 4 KiB (one page).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_size: Option<Bytes>,
    /// Marks the workload as a replicated database. One pod is the primary and acknowledges writes,
    /// and the other pods replicate from it. Each pod stores the whole data set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Replication>,
}

impl DataSet {
    /// The size of one write.
    #[must_use]
    pub fn bytes_per_write(&self) -> Bytes {
        self.write_size.unwrap_or(Bytes(4_096))
    }
}

/// Asynchronous replication of a database: the primary does not wait for its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Replication {
    /// The replication lag. If the primary is lost, the writes of this period are lost too.
    pub lag: Duration,
    /// How long the primary must be down before a replica takes over.
    pub failover: Duration,
    /// Declares that the pods have the label `quorate.dev/fast-failover: "true"`. With
    /// `spec.failover`, the `operator` then detects a lost primary within seconds. This field does
    /// not set the label.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fast_failover: bool,
    /// The duration of the Lease that the `operator` uses for leader election. Defaults to 15 s, as
    /// in controller-runtime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator_lease: Option<Duration>,
}
