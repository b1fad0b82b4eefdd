//! Delivers a program to machines. It is uploaded once, and the machines copy it from each other over SSH.
//!
//! SSH needs no new port, and works before the mesh exists: a machine without kernel WireGuard needs the program to
//! join the mesh. Each machine serves one other machine at a time, so the number of copies doubles in each round.

mod sources;

pub(crate) use sources::ProgramSources;

use crate::machine::RemoteMachine;
use crate::programs::{NodeProgram, ProgramRole};
use crate::scripts::{ACCESS, COPY_PROGRAM, OFFER_PROGRAM};
use crate::transfer::{REPORT_INTERVAL, unfinished};
use crate::{JobOutput, JobRunner, LIMIT, MachineAdapter, MachineJob};
use quorate_model::call::{ApiError, ErrorClass};
use sources::{DeliveryAction, Reservation};
use ssh_key::rand_core::OsRng;
use ssh_key::{Algorithm, LineEnding, PrivateKey};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a delivery checks whether the machine that it waits for is free.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The delivery of one program during one call.
struct Delivery<'a> {
    program: &'a NodeProgram,
    title: &'static str,
    /// The path of the compressed program on machines. See `scripts/programs.sh`.
    path: String,
    /// The time at which the call returns to report its progress.
    report_at: Instant,
}

enum CopyResult {
    Complete,
    Unfinished,
    Failed(String),
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Runs a job that includes `scripts/programs.sh`. If the job requests its program, delivers it and reruns the job.
    pub(crate) async fn run_with_program(
        &self,
        remote: &RemoteMachine<'_, R>,
        job: MachineJob<'_>,
        role: ProgramRole,
    ) -> Result<JobOutput, ApiError> {
        let job = job
            .with("Q_ROLE", role.name().to_owned())
            .with("Q_PROGRAMS", self.programs.checksums(role).await?);
        let output = remote.run_with_packages(job.clone()).await?;
        let Some(uname) = output.value("wants program") else {
            return Ok(output);
        };
        let program = self.programs.get(role, uname)?;
        let delivery = Delivery {
            program,
            title: match role {
                ProgramRole::Agent => "upload the agent",
                ProgramRole::Standby => "upload the standby",
            },
            path: format!(
                "/opt/quorate/programs/{}-{}.gz",
                role.name(),
                program.digest().await?
            ),
            report_at: Instant::now() + REPORT_INTERVAL,
        };
        self.deliver(remote, &delivery).await?;
        let output = remote.run_with_packages(job).await?;
        if output.value("wants program").is_some() {
            let message = format!(
                "{}: the delivered {} is missing again",
                remote.machine,
                role.name()
            );
            return Err(ApiError::new(ErrorClass::Retryable, message));
        }
        Ok(output)
    }

    /// Copies or uploads the program to `remote`. Returns a progress report as an error after `delivery.report_at`.
    async fn deliver(
        &self,
        remote: &RemoteMachine<'_, R>,
        delivery: &Delivery<'_>,
    ) -> Result<(), ApiError> {
        let (sources, path) = (&self.program_sources, delivery.path.as_str());
        let initial_progress = sources.request(remote, path);
        loop {
            match sources.next_action(remote, path) {
                DeliveryAction::Done => return Ok(()),
                DeliveryAction::Wait => sleep(POLL_INTERVAL).await,
                DeliveryAction::UploadTo(target) => {
                    self.upload_program(remote, &target, delivery).await?
                }
                DeliveryAction::CopyFrom(source) => {
                    match self.copy_program(remote, &source, delivery).await? {
                        CopyResult::Complete => sources.add(remote, path),
                        CopyResult::Unfinished => sources.note_progress(),
                        CopyResult::Failed(why) => {
                            if sources.copy_failed(remote, &source.machine) {
                                let source = &source.machine;
                                remote.note(format!("it cannot copy Quorate's program from {source} over SSH, so it gets its own upload: {why}"));
                            }
                        }
                    }
                }
            }
            if Instant::now() >= delivery.report_at {
                return Err(ApiError {
                    made_progress: sources.progress() != initial_progress,
                    ..unfinished("the program is being transferred to the machines".to_owned())
                });
            }
        }
    }

    /// Uploads the program to `target`, which is `remote` itself, or another machine whose interrupted upload is
    /// resumed.
    async fn upload_program(
        &self,
        remote: &RemoteMachine<'_, R>,
        target: &Reservation<'_>,
        delivery: &Delivery<'_>,
    ) -> Result<(), ApiError> {
        let receiver = self.machine_at(&target.machine, target.destination.clone());
        let archive = delivery.program.archive().await?;
        match receiver
            .upload(
                delivery.title,
                archive,
                &delivery.path,
                Some(delivery.report_at),
            )
            .await
        {
            Ok(()) => self.program_sources.add(&receiver, &delivery.path),
            Err(error) if error.made_progress => {
                self.program_sources.note_progress();
                return Err(error);
            }
            Err(error) => {
                self.program_sources.forget(&receiver.machine);
                if receiver.machine == remote.machine {
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Copies the program from `source`, which accepts a temporary key that can only read this program.
    async fn copy_program(
        &self,
        remote: &RemoteMachine<'_, R>,
        source: &Reservation<'_>,
        delivery: &Delivery<'_>,
    ) -> Result<CopyResult, ApiError> {
        let sender = self.machine_at(&source.machine, source.destination.clone());
        let key = PrivateKey::random(&mut OsRng, Algorithm::Ed25519).expect("Ed25519 is enabled");
        let public = key.public_key().to_openssh().expect("a key has a text");
        let private = key.to_openssh(LineEnding::LF).expect("a key has a text");
        let offer = |key| {
            MachineJob::changing("share the program", &[ACCESS, OFFER_PROGRAM], LIMIT)
                .with("Q_FILE", delivery.path.clone())
                .with("Q_KEY", key)
        };
        let offered = match sender.run(offer(public)).await {
            Ok(offered) => offered,
            Err(error) => return Ok(CopyResult::Failed(error.detail)),
        };
        let value = |name| offered.value(name).unwrap_or_default().to_owned();
        let port = source.destination.port.map(|it| it.to_string());
        let job = MachineJob::changing("copy the program", &[COPY_PROGRAM], LIMIT * 2)
            .with("Q_FILE", delivery.path.clone())
            .with("Q_SUM", delivery.program.digest().await?.clone())
            .with("Q_KEY", private.to_string())
            .with("Q_USER", value("user"))
            .with(
                "Q_HOST_KEY",
                self.host_keys.get(&sender.machine).unwrap_or_default(),
            )
            .with("Q_MESH", value("mesh"))
            .with("Q_MESH_PORT", value("port"))
            .with("Q_HOST", source.destination.address.clone())
            .with("Q_PORT", port.unwrap_or_else(|| value("port")));
        let output = remote.run(job).await;
        if let Err(error) = sender.run(offer(String::new())).await {
            remote.note(format!(
                "a transfer key was not removed, and expires in two hours: {}",
                error.detail
            ));
        }
        let output = output?;
        let why = output.value("failed").unwrap_or("the copy has no result");
        Ok(match output.value("copy") {
            Some("complete") => CopyResult::Complete,
            Some("unfinished") => CopyResult::Unfinished,
            _ => CopyResult::Failed(why.to_owned()),
        })
    }
}
