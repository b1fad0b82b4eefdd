//! A runner that returns prepared output and records the jobs.

use crate::{
    JobOutput, JobRunner, MachineAdapter, MachineJob, MachineSettings, MemoryHostKeys,
    SshDestination, SshIdentity, SshTimeouts, SshTunnel,
};
use quorate_manifest::manifest::Packages;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

pub(super) struct ScriptedRunner {
    outputs: Mutex<VecDeque<Result<String, ApiError>>>,
    jobs: Arc<Mutex<Vec<RecordedJob>>>,
}

#[derive(Debug, Clone)]
pub(super) struct RecordedJob {
    pub(super) title: &'static str,
    pub(super) parts: Vec<&'static str>,
    arguments: Vec<(&'static str, String)>,
    pub(super) has_input: bool,
    pub(super) mutates: bool,
}

impl ScriptedRunner {
    /// Makes the job after the prepared ones fail.
    pub(super) fn push_error(&self, error: ApiError) {
        self.outputs.lock().unwrap().push_back(Err(error));
    }
}

impl JobRunner for ScriptedRunner {
    async fn run(
        &self,
        _: &ResourceId,
        _: &SshDestination,
        job: &MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        self.jobs.lock().unwrap().push(RecordedJob {
            title: job.title,
            parts: job.parts.clone(),
            arguments: job.arguments.clone(),
            has_input: job.input.is_some(),
            mutates: job.mutates,
        });
        let output = self.outputs.lock().unwrap().pop_front();
        let stdout = output.expect("no more jobs than expected")?;
        Ok(JobOutput {
            stderr: stdout.clone(),
            stdout,
        })
    }

    async fn tunnel(
        &self,
        _: &ResourceId,
        _: &SshDestination,
        to: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        Err(ApiError::new(
            ErrorClass::Retryable,
            format!("no way to {to}"),
        ))
    }
}

type RecordedJobs = Arc<Mutex<Vec<RecordedJob>>>;

pub(super) fn hosts(
    outputs: &[&str],
    agent: Option<PathBuf>,
    has_address: bool,
) -> (MachineAdapter<ScriptedRunner>, RecordedJobs) {
    hosts_with(outputs, agent, has_address, None)
}

pub(super) fn hosts_with(
    outputs: &[&str],
    agent: Option<PathBuf>,
    has_address: bool,
    packages: Option<Packages>,
) -> (MachineAdapter<ScriptedRunner>, RecordedJobs) {
    let jobs = RecordedJobs::default();
    let outputs = outputs.iter().map(|text| Ok((*text).to_owned())).collect();
    let script = ScriptedRunner {
        outputs: Mutex::new(outputs),
        jobs: Arc::clone(&jobs),
    };
    let destination = move |_: &ResourceId, _: &[(ResourceId, Ipv4Addr)]| {
        has_address.then(|| SshDestination {
            address: "192.0.2.1".to_owned(),
            port: None,
            user: None,
            key: SshIdentity::Agent,
        })
    };
    let settings = MachineSettings {
        cluster: "shop".to_owned(),
        uid: 7,
        destinations: Arc::new(destination),
        host_keys: Arc::<MemoryHostKeys>::default(),
        agent_binary: agent,
        packages,
        image_repository: None,
        parallel: 1,
        timeouts: SshTimeouts::default(),
    };
    (MachineAdapter::with_runner(script, settings), jobs)
}

pub(super) fn argument<'a>(job: &'a RecordedJob, name: &str) -> Option<&'a str> {
    let found = job.arguments.iter().find(|(known, _)| *known == name);
    found.map(|(_, value)| value.as_str())
}
