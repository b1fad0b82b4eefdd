//! Files and programs of the machine, and the agent's log.

use quorate_failover::FailoverSettings;
use quorate_hosts::MeshRoutes;
use quorate_model::resource::AgentDuties;
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

pub(crate) const INTERFACE: &str = "quorate0";

const SETTINGS_FILE: &str = "/var/lib/quorate/failover.json";
const LINKS_FILE: &str = "/var/lib/quorate/mesh/links";

/// The time limit for a program. It allows for a script that waits 10 s for the machine's lock.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(30);

/// The configuration that Quorate has stored on the machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredConfig {
    pub(crate) settings: FailoverSettings,
    pub(crate) duties: AgentDuties,
    pub(crate) routes: MeshRoutes,
}

impl StoredConfig {
    pub(crate) fn read() -> io::Result<Self> {
        #[derive(serde::Deserialize)]
        struct Spec {
            #[serde(default)]
            duties: AgentDuties,
        }
        let (settings, Spec { duties }) = read(SETTINGS_FILE, |text| {
            serde_json::from_str(text)
                .ok()
                .zip(serde_json::from_str(text).ok())
        })?;
        Ok(Self {
            settings,
            duties,
            routes: read(LINKS_FILE, |text| MeshRoutes::read(text.trim_end()))?,
        })
    }
}

pub(crate) fn read<T>(path: &str, parse: impl FnOnce(&str) -> Option<T>) -> io::Result<T> {
    let failed = |why| io::Error::other(format!("{path}, which `quorate apply` writes: {why}"));
    let text = std::fs::read_to_string(path).map_err(|error| failed(error.to_string()))?;
    parse(&text).ok_or_else(|| failed("it was changed".to_owned()))
}

/// Replaces a file atomically.
pub(crate) fn replace_file(path: &str, text: &str) -> io::Result<()> {
    let new = format!("{path}.new");
    std::fs::write(&new, text)?;
    std::fs::rename(new, path)
}

/// A random value that a reply has to repeat, so that a pod cannot reply for a machine.
pub(crate) type Token = [u8; 8];

pub(crate) fn random_token() -> io::Result<Token> {
    let mut token = Token::default();
    getrandom::fill(&mut token).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(token)
}

/// A marker file that exists while this agent may have to undo a change in the cluster, even after a restart.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UndoMarker(pub(crate) &'static str);

impl UndoMarker {
    pub(crate) fn exists(self) -> bool {
        std::path::Path::new(self.0).exists()
    }

    pub(crate) fn create(self) -> io::Result<()> {
        if self.exists() {
            Ok(())
        } else {
            std::fs::File::create(self.0)?.sync_all()
        }
    }

    pub(crate) fn remove(self) -> io::Result<()> {
        std::fs::remove_file(self.0)
    }
}

/// Runs a program without a shell, and returns its output. The command is split at white space.
pub(crate) async fn run(command: &str, input: &str) -> io::Result<String> {
    let mut words = command.split_whitespace();
    let program = words.next().expect("a command has a program");
    let work = async {
        let mut child = Command::new(program)
            .args(words)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let stdin = child.stdin.as_mut().expect("it is a pipe");
        stdin.write_all(input.as_bytes()).await?;
        child.wait_with_output().await
    };
    let why = match tokio::time::timeout(PROGRAM_TIMEOUT, work).await {
        Ok(Ok(output)) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Ok(Ok(output)) => String::from_utf8_lossy(&output.stderr).into_owned(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the command timed out".to_owned(),
    };
    Err(io::Error::other(format!("{program}: {}", why.trim())))
}

/// Logs the errors of repeated work, and suppresses consecutive duplicates.
#[derive(Default)]
pub(crate) struct ErrorLog(Option<String>);

impl ErrorLog {
    pub(crate) fn check<T>(&mut self, action: &str, result: io::Result<T>) -> Option<T> {
        let error = result.as_ref().err().map(ToString::to_string);
        if let Some(new) = error.as_ref().filter(|_| error != self.0) {
            eprintln!("cannot {action}: {new}");
        }
        self.0 = error;
        result.ok()
    }
}

/// Joins the items with commas.
pub(crate) fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    let items: Vec<_> = items.into_iter().map(|it| it.to_string()).collect();
    items.join(",")
}
