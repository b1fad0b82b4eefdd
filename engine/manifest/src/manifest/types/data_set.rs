//! The data of a workload: how large it is, how much is written, and how a database replicates it.

use crate::units::{Bytes, Duration, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A data set. Each pod has a volume with it: in the replicated storage, or else on the disk of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DataSet {
    /// Its size.
    pub size: Bytes,
    /// Writes to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<Rate>,
    /// What a write weighs; by default 4 KiB, a page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_size: Option<Bytes>,
    /// The workload is a database: one pod is the primary and acknowledges writes, and the others follow
    /// it. Each pod has a copy of the data set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<Replication>,
}

impl DataSet {
    /// What a write weighs.
    #[must_use]
    pub fn bytes_per_write(&self) -> Bytes {
        self.write_size.unwrap_or(Bytes(4_096))
    }
}

/// Asynchronous replication of a database: the primary does not wait for its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Replication {
    /// How far replicas are behind the primary. If the primary is lost, so are its writes of this time.
    pub lag: Duration,
    /// How long the primary must be lost until a replica takes over.
    pub failover: Duration,
    /// Its pods have the label `quorate.dev/fast-failover: "true"`, so with `spec.failover` its `operator` learns of a
    /// lost primary within seconds. This field only describes that, and sets no label.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fast_failover: bool,
    /// The duration of the Lease in the leader election of its `operator`. By default 15 s, as in controller-runtime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator_lease: Option<Duration>,
}
