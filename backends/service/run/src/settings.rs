//! The settings of the service, and its exit status.

use quorate_manifest::manifest::Manifest;
use quorate_operations::Messages;
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

/// The file from which the service reloads its manifest.
pub trait ManifestFile: Send + Sync {
    /// Reads and validates the manifest, and reports its findings. None if it has errors.
    fn read(&self) -> Option<Arc<Manifest>>;

    /// Returns the bytes of the file and all files that it extends, to detect changes. `None` if it cannot be read.
    fn bytes(&self) -> Option<Vec<u8>>;

    /// The command line that runs this subcommand for the cluster, for use in a message.
    fn command_line(&self, subcommand: &str) -> String;
}

/// The settings of the service.
pub struct ServiceSettings {
    /// None for an installed standby, which takes its manifest from the state.
    pub file: Option<Arc<dyn ManifestFile>>,
    /// The directory or the bucket with the state, if it is not the default one.
    pub state: Option<PathBuf>,
    /// The agent for machines, or a directory of agents. The default is the embedded agents.
    pub agent: Option<PathBuf>,
    /// Seconds between checks while the cluster matches the manifest.
    pub interval_s: u64,
    /// Seconds after which an unreachable machine is replaced.
    pub repair_timeout_s: u64,
    /// Seconds of notice before a change removes machines or DNS records.
    pub removal_delay_s: u64,
    /// The address for metrics, health and readiness.
    pub listen: SocketAddr,
    /// Receives the log.
    pub messages: Messages,
}

impl ServiceSettings {
    /// The command line that runs this subcommand for the cluster, for use in a message.
    pub(crate) fn command_line(&self, subcommand: &str) -> String {
        match &self.file {
            Some(file) => file.command_line(subcommand),
            None => format!("quorate {subcommand} MANIFEST --state URL"),
        }
    }

    /// Logs the error with which the service exits.
    pub(crate) fn fail(&self, why: &impl Display) -> ServiceExit {
        self.messages.error(why);
        ServiceExit::Failed
    }
}

/// How the service has exited. The reason is in its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceExit {
    /// The service was asked to stop, and its running steps have finished.
    Stopped,
    /// The service was asked to stop at once, without waiting for its calls.
    Interrupted,
    /// The service cannot continue because of an error.
    Failed,
}
