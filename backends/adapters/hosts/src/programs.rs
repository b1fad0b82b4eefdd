//! The programs that machines get: the agent and the standby, each for a CPU architecture.
//!
//! `--agent` takes precedence, then the embedded agents, then the running binary. `delivery` copies them to machines.

use crate::local_file::{LocalFile, run_blocking, sha256};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_model::call::{ApiError, ErrorClass};
use std::fs::{self, File};
use std::io::{self, Read, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::{env, fmt};
use tokio::sync::OnceCell;

static EMBEDDED: OnceLock<&[&[u8]]> = OnceLock::new();

/// Declares that this process is the `quorate` program, and which agents it contains.
pub fn set_embedded_agents(agents: &'static [&'static [u8]]) {
    EMBEDDED.get_or_init(|| agents);
}

/// The CPU architecture of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Architecture {
    /// Also called amd64.
    X86_64,
    /// Also called arm64.
    Aarch64,
}

impl Architecture {
    /// Parses the output of `uname -m`.
    #[must_use]
    pub fn from_uname(name: &str) -> Option<Self> {
        match name.trim() {
            "x86_64" => Some(Self::X86_64),
            "aarch64" => Some(Self::Aarch64),
            _ => None,
        }
    }

    /// Reads the `e_machine` field of a program's ELF header.
    #[must_use]
    pub fn of_program(bytes: &[u8]) -> Option<Self> {
        match bytes.strip_prefix(b"\x7fELF")?.get(14..16)? {
            [62, 0] => Some(Self::X86_64),
            [183, 0] => Some(Self::Aarch64),
            _ => None,
        }
    }
}

impl fmt::Display for Architecture {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        })
    }
}

/// The purpose of a program on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProgramRole {
    Agent,
    Standby,
}

impl ProgramRole {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Standby => "standby",
        }
    }
}

/// Why there is no program for a machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MissingProgram {
    /// There is no agent for this architecture.
    #[error(
        "this build of Quorate has no agent for {0} machines: install a package, or run `packaging/agents DIR` \
         and specify that directory with --agent"
    )]
    Agent(String),
    /// There is no full `quorate` binary for this architecture.
    #[error(
        "a standby needs the `quorate` binary of this release for Linux on {0}: put it into a directory, and \
         specify that with --agent"
    )]
    Standby(String),
    /// The user's file or directory cannot be used.
    #[error("cannot read the agent {0}: check --agent and QUORATE_AGENT")]
    Unreadable(String),
}

impl From<MissingProgram> for ApiError {
    fn from(missing: MissingProgram) -> Self {
        Self::new(ErrorClass::Invalid, missing.to_string())
    }
}

/// A program that can be installed on machines.
pub struct NodeProgram {
    /// `None` for a script or an unrecognized architecture. Such a program is used for machines of any architecture.
    architecture: Option<Architecture>,
    is_agent_only: bool,
    content: Arc<ProgramContent>,
    digest: OnceCell<String>,
    archive: OnceCell<LocalFile>,
}

enum ProgramContent {
    Embedded(&'static [u8]),
    /// The file stays open, so all machines get the same program even if an upgrade replaces the file.
    File(Mutex<File>),
}

impl NodeProgram {
    fn new(content: ProgramContent, header: &[u8], is_agent_only: bool) -> Self {
        Self {
            architecture: Architecture::of_program(header),
            is_agent_only,
            content: Arc::new(content),
            digest: OnceCell::new(),
            archive: OnceCell::new(),
        }
    }

    fn open(path: &Path) -> io::Result<Self> {
        let (file, mut header) = (File::open(path)?, [0; 20]);
        let length = file.read_at(&mut header, 0)?;
        if header.starts_with(&[0xcf, 0xfa, 0xed, 0xfe]) {
            return Err(io::Error::other(
                "it is a program for macOS, and machines run Linux",
            ));
        }
        let content = ProgramContent::File(Mutex::new(file));
        Ok(Self::new(
            content,
            &header[..length],
            has_prefix(path, "quorate-agent"),
        ))
    }

    /// The program's SHA-256, in hexadecimal.
    pub(crate) async fn digest(&self) -> Result<&String, ApiError> {
        self.digest.get_or_try_init(|| self.read(sha256)).await
    }

    /// The program as a gzip file.
    pub(crate) async fn archive(&self) -> Result<&LocalFile, ApiError> {
        // The full binary is so large that a higher level would cost more time than it saves.
        let level = Compression::new(if self.is_agent_only { 9 } else { 2 });
        let compress = move |program: &mut dyn Read| {
            let mut gzip = GzEncoder::new(tempfile::tempfile()?, level);
            io::copy(program, &mut gzip)?;
            LocalFile::read(gzip.finish()?)
        };
        self.archive.get_or_try_init(|| self.read(compress)).await
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ApiError> {
        let content = Arc::clone(&self.content);
        let read = move || match &*content {
            ProgramContent::Embedded(bytes) => work(&mut &bytes[..]),
            ProgramContent::File(file) => {
                let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
                file.rewind()?;
                work(&mut *file)
            }
        };
        run_blocking("the agent", read).await
    }
}

fn has_prefix(path: &Path, prefix: &str) -> bool {
    path.file_name()
        .is_some_and(|name| name.to_string_lossy().starts_with(prefix))
}

/// All programs that this process can install, in the order of preference.
pub struct NodePrograms(Result<Vec<NodeProgram>, MissingProgram>);

impl NodePrograms {
    /// Finds the programs. `agent_path` is `--agent`. An error is reported only by calls that may install a program.
    #[must_use]
    pub fn find(agent_path: Option<&Path>) -> Self {
        let variable = env::var_os("QUORATE_AGENT").filter(|it| !it.is_empty());
        let agent_path = agent_path
            .map(Path::to_owned)
            .or(variable.map(PathBuf::from));
        let own_binary = EMBEDDED.get().map(|_| Path::new("/proc/self/exe"));
        Self::from_sources(
            agent_path.as_deref(),
            EMBEDDED.get().copied().unwrap_or_default(),
            own_binary,
        )
    }

    fn from_sources(
        agent_path: Option<&Path>,
        embedded: &[&'static [u8]],
        own_binary: Option<&Path>,
    ) -> Self {
        let embedded = embedded.iter();
        let mut all: Vec<_> = embedded
            .map(|it| NodeProgram::new(ProgramContent::Embedded(it), it, true))
            .collect();
        if let Some(path) = agent_path
            && let Err(error) = add_from_path(&mut all, path)
        {
            return Self(Err(MissingProgram::Unreadable(format!(
                "{} ({error})",
                path.display()
            ))));
        }
        all.extend(own_binary.and_then(|it| NodeProgram::open(it).ok()));
        Self(Ok(all))
    }

    /// The agent for machines of an architecture.
    ///
    /// # Errors
    /// If there is no such agent.
    pub fn agent(&self, architecture: Architecture) -> Result<&NodeProgram, MissingProgram> {
        self.get(ProgramRole::Agent, &architecture.to_string())
    }

    /// The program of standbys on machines of an architecture.
    ///
    /// # Errors
    /// If there is no such program.
    pub fn standby(&self, architecture: Architecture) -> Result<&NodeProgram, MissingProgram> {
        self.get(ProgramRole::Standby, &architecture.to_string())
    }

    /// Returns the preferred program for a role. `uname` is the output of `uname -m` on the machine.
    pub(crate) fn get(
        &self,
        role: ProgramRole,
        uname: &str,
    ) -> Result<&NodeProgram, MissingProgram> {
        let mut all = self.0.as_ref().map_err(Clone::clone)?.iter();
        let found = all.find(|it| {
            (role == ProgramRole::Agent || !it.is_agent_only)
                && [None, Architecture::from_uname(uname)].contains(&it.architecture)
        });
        found.ok_or_else(|| match role {
            ProgramRole::Agent => MissingProgram::Agent(uname.to_owned()),
            ProgramRole::Standby => MissingProgram::Standby(uname.to_owned()),
        })
    }

    /// The value of `Q_PROGRAMS` for `scripts/programs.sh`.
    pub(crate) async fn checksums(&self, role: ProgramRole) -> Result<String, ApiError> {
        self.0.as_ref().map_err(Clone::clone)?;
        let mut lines = Vec::new();
        for uname in ["x86_64", "aarch64", "*"] {
            if let Ok(program) = self.get(role, uname) {
                lines.push(format!("{uname} {}", program.digest().await?));
            }
        }
        Ok(lines.join("\n"))
    }
}

/// Adds the programs of `--agent`. A full binary in a directory is for standbys, so it ranks after the embedded agents.
fn add_from_path(programs: &mut Vec<NodeProgram>, path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        programs.insert(0, NodeProgram::open(path)?);
        return Ok(());
    }
    let files = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
    let mut files = files.collect::<io::Result<Vec<_>>>()?;
    files.retain(|it| has_prefix(it, "quorate") && it.is_file());
    files.sort();
    let mut found = files
        .iter()
        .map(|it| NodeProgram::open(it))
        .collect::<io::Result<Vec<_>>>()?;
    found.retain(|it| it.architecture.is_some());
    if found.is_empty() {
        return Err(io::Error::other(
            "it has no Linux program whose name starts with `quorate`",
        ));
    }
    programs.splice(..0, found);
    programs.sort_by_key(|it| !it.is_agent_only);
    Ok(())
}

#[cfg(test)]
mod tests;
