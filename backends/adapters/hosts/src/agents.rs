//! Brings Quorate's own program to machines, as their mesh agent, failover agent or standby.

use crate::machine::RemoteMachine;
use crate::scripts::{
    FAILOVER_LIB, HAPROXY_LIB, INSTALL_FAILOVER, PACKAGES, READ_FAILOVER, STANDBY_LIB,
    TELL_FAILOVER, UPLOAD_AGENT,
};
use crate::{JobOutput, JobRunner, LIMIT, MachineAdapter, MachineJob, PREPARE_LIMIT};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};
use quorate_model::graph::FAILOVER_PORT;
use quorate_model::resource::{ResourceId, ResourceSpec};
use sha2::{Digest, Sha256};
use std::net::Ipv4Addr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

/// The program has about 15 MB, which takes this long at 1 Mb/s.
const UPLOAD_LIMIT: Duration = Duration::from_secs(180);

/// The title of an upload, and the name of its file.
pub(crate) struct AgentUpload {
    pub(crate) title: &'static str,
    pub(crate) file: &'static str,
}

pub(crate) const MESH_AGENT: AgentUpload = AgentUpload {
    title: "upload the mesh agent",
    file: "quorate",
};
const FAILOVER_AGENT: AgentUpload = AgentUpload {
    title: "upload the failover agent",
    file: "quorate-failover",
};

impl<R: JobRunner> MachineAdapter<R> {
    /// Uploads the mesh agent first to the node pool in which a new cluster is initialized.
    #[must_use]
    pub fn with_upload_order(mut self, manifest: &Manifest) -> Self {
        let pools = manifest.spec.node_pools.iter();
        self.uploads.first_pool = pools
            .filter(|pool| pool.roles.contains(&Role::ControlPlane) && pool.node_range().0 > 0)
            .map(|pool| pool.name.to_string())
            .min();
        self
    }

    /// The agent reads the spec as its settings.
    pub(crate) async fn install_failover(
        &self,
        at: &RemoteMachine<'_, R>,
        spec: &ResourceSpec,
    ) -> CallResult {
        let ResourceSpec::FailoverAgent {
            address,
            witnesses,
            duties,
            ..
        } = spec
        else {
            panic!("{} is not a failover agent", spec.kind())
        };
        let uses_api = witnesses.contains(address) || !duties.balancers.is_empty();
        let flag = |is_set: bool| if is_set { "yes" } else { "" }.to_owned();
        let parts = [
            PACKAGES,
            FAILOVER_LIB,
            HAPROXY_LIB,
            STANDBY_LIB,
            INSTALL_FAILOVER,
        ];
        let job = MachineJob::changing("set up the failover agent", &parts, PREPARE_LIMIT)
            .with("Q_USES_API", flag(uses_api))
            .with("Q_SERVICES", flag(!duties.controllers.is_empty()))
            .with("Q_PRINT", format!("{:016x}", spec.fingerprint()));
        self.run_with_agent(at, with_settings(job, spec), FAILOVER_AGENT)
            .await?;
        Ok(Reply::Done)
    }

    /// Tells the failover agent of a machine which machines traffic avoids, and keeps its other settings. Returns false
    /// if the machine is no witness. A plan that wants other settings finds the difference, and corrects it.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn set_avoided(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        avoided: &[Ipv4Addr],
    ) -> Result<bool, ApiError> {
        let at = self.machine(machine, addresses)?;
        let job = MachineJob::reading(
            "read the failover agent's settings",
            &[READ_FAILOVER],
            LIMIT,
        );
        let Some(spec) = with_avoided(&at.run(job).await?.stdout, avoided) else {
            return Ok(false);
        };
        let title = "change the failover agent's settings";
        let job = MachineJob::changing(title, &[TELL_FAILOVER], LIMIT);
        if wants_agent(&at.run(with_settings(job, &spec)).await?) {
            self.install_failover(&at, &spec).await?;
        }
        Ok(true)
    }

    /// Runs a job. If it asks for the program, uploads that, and runs it again.
    pub(crate) async fn run_with_agent(
        &self,
        at: &RemoteMachine<'_, R>,
        job: MachineJob<'_>,
        AgentUpload { title, file }: AgentUpload,
    ) -> Result<JobOutput, ApiError> {
        let binary = self.agent_binary.as_ref();
        let digest = binary.map(AgentBinary::digest).transpose()?;
        let job = job.with("Q_AGENT", digest.clone().unwrap_or_default());
        let output = at.run_with_packages(job.clone()).await?;
        if !wants_agent(&output) {
            return Ok(output);
        }
        let Some(digest) = digest else {
            let message = format!("cannot {title}: specify the Quorate binary with --agent");
            return Err(ApiError::new(ErrorClass::Invalid, message));
        };
        let upload = MachineJob {
            input: binary.map(|it| it.path.as_path()),
            ..MachineJob::changing(title, &[UPLOAD_AGENT], UPLOAD_LIMIT)
        };
        let turn = match file == MESH_AGENT.file {
            true => self.uploads.turn(&at.machine).await,
            false => None,
        };
        at.run(upload.with("Q_AGENT", digest).with("Q_TO", file.to_owned()))
            .await?;
        drop(turn);
        let job = job.with("Q_AGENT_VERIFIED", "yes".to_owned());
        at.run_with_packages(job).await
    }
}

fn with_settings<'a>(job: MachineJob<'a>, spec: &ResourceSpec) -> MachineJob<'a> {
    let settings = serde_json::to_string(spec).expect("a spec is plain data");
    job.with("Q_SETTINGS", settings)
        .with("Q_PORT", FAILOVER_PORT.to_string())
}

fn wants_agent(output: &JobOutput) -> bool {
    output.stdout.lines().any(|line| line == "wants agent")
}

/// The stored settings of a witness, with other avoided machines.
fn with_avoided(settings: &str, avoided: &[Ipv4Addr]) -> Option<ResourceSpec> {
    let mut spec = serde_json::from_str(settings).ok()?;
    match &mut spec {
        ResourceSpec::FailoverAgent {
            address,
            witnesses,
            duties,
            ..
        } if witnesses.contains(address) => {
            duties.avoided = avoided.to_vec();
            Some(spec)
        }
        _ => None,
    }
}

/// Inode, size and time of the last change, which tell a file from its replacement.
type FileVersion = (u64, u64, i64, i64);

/// The file of the program. All machines need its checksum, and no other call proceeds while that is computed.
pub(crate) struct AgentBinary {
    path: PathBuf,
    known: Mutex<Option<(FileVersion, String)>>,
}

impl AgentBinary {
    pub(crate) fn new(path: PathBuf) -> Self {
        let known = Mutex::default();
        Self { path, known }
    }

    /// Its SHA-256, in hexadecimal. The file is read again only if it has changed.
    fn digest(&self) -> Result<String, ApiError> {
        let unreadable = |error: std::io::Error| {
            let message = format!("cannot read the agent {}: {error}", self.path.display());
            ApiError::new(ErrorClass::Invalid, message)
        };
        let file = std::fs::metadata(&self.path).map_err(unreadable)?;
        let version = (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
        let mut known = self.known.lock().expect("hashing does not panic");
        if let Some((_, digest)) = known.as_ref().filter(|it| it.0 == version) {
            return Ok(digest.clone());
        }
        let bytes = std::fs::read(&self.path).map_err(unreadable)?;
        let digest = format!("{:x}", Sha256::digest(bytes));
        *known = Some((version, digest.clone()));
        Ok(digest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::AgentDuties;

    #[test]
    fn a_replaced_program_gets_a_new_checksum() {
        let folder = tempfile::tempdir().unwrap();
        let (path, new) = (folder.path().join("quorate"), folder.path().join("new"));
        let binary = AgentBinary::new(path.clone());
        for text in ["one", "two"] {
            std::fs::write(&new, text).unwrap();
            std::fs::rename(&new, &path).unwrap();
            assert_eq!(
                binary.digest().unwrap(),
                format!("{:x}", Sha256::digest(text))
            );
        }
    }

    #[test]
    fn only_a_witness_gets_avoided_machines_and_it_keeps_its_other_settings() {
        let at = |n| Ipv4Addr::new(10, 88, 0, n);
        let spec = |own, avoided| ResourceSpec::FailoverAgent {
            address: at(own),
            witnesses: vec![at(1), at(2)],
            hubs: vec![at(3)],
            duties: AgentDuties {
                evicts: Some(300),
                avoided,
                ..AgentDuties::default()
            },
        };
        let changed = |own| {
            let stored = serde_json::to_string(&spec(own, vec![at(7)])).unwrap();
            with_avoided(&format!("{stored}\n"), &[at(9)])
        };
        assert_eq!(changed(1), Some(spec(1, vec![at(9)])));
        assert_eq!((changed(3), with_avoided("", &[at(9)])), (None, None));
    }
}
