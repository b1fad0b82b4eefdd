//! The retry policy of clients.

use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Retries with exponential backoff and jitter, as in most client libraries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Retries")]
pub struct ClientRetries {
    /// The number of attempts after the first one.
    pub times: u8,
    /// The maximum delay before the first retry. It doubles with each retry, up to 20 s. The actual delay
    /// is a random fraction of it.
    #[serde(default = "default_backoff")]
    pub backoff: Duration,
}

fn default_backoff() -> Duration {
    Duration(Span::from_secs(1))
}
