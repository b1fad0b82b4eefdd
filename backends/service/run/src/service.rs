//! The service while it has the state.
//!
//! It uses the same engine and driver as `apply`. This file adds what a service needs: it reads a
//! changed manifest, ignores one with mistakes, and starts a new run when that is needed.

use crate::metrics::{NewsWatcher, ServiceMetrics};
use crate::renewed_keys::KeysInUse;
use crate::requests::ServiceRequest;
use crate::settings::{ServiceEnd, ServiceSettings};
use crate::{manifest_choice, network_monitor, snapshots};
use quorate_driver::{DriveError, RunResult, StopRequest, drive};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;
use quorate_operations::unfinished::UnfinishedOperation;
use quorate_operations::world::RealWorld;
use quorate_operations::{state, unfinished};
use quorate_reconcile::engine::{Mode, Task};
use quorate_reconcile::seam::EngineExit;
use quorate_state::{StateStore, StoreError};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::Instant;

/// The time between two checks whether a run that should end has nothing left to do.
const REST_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// After this time a changed manifest is tried again that could not be used.
const RETRY_MANIFEST_AFTER: Duration = Duration::from_secs(300);

/// After this time, a run without changes to make ends and another one begins. The state keeps
/// traces per run, and only those of the last runs.
const TRACE_MAX_AGE: Duration = Duration::from_secs(6 * 3600);

/// The pause before the next try to open the world.
const REOPEN_INTERVAL: Duration = Duration::from_secs(30);

/// Reads the manifest again. Returns whether it has changed. One with mistakes is ignored.
pub(crate) fn reload(
    settings: &ServiceSettings,
    metrics: &ServiceMetrics,
    manifest: &mut Arc<Manifest>,
) -> bool {
    let refused = |why: &str| {
        settings.messages.write(&format!("{why}\n"));
        metrics.reloaded(false);
        false
    };
    let Some(read) = settings.file.as_ref().and_then(|file| file.read()) else {
        return refused("the manifest has errors: the service continues with the last valid one");
    };
    if read.metadata.name != manifest.metadata.name {
        return refused(
            "the manifest describes another cluster: the service continues with the last one",
        );
    }
    metrics.reloaded(true);
    let other = *read != **manifest;
    *manifest = read;
    other
}

/// Reconciles a cluster for as long as it has the state.
pub(crate) struct ActiveService<'a> {
    pub(crate) settings: &'a ServiceSettings,
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) store: StateStore,
    pub(crate) metrics: Arc<ServiceMetrics>,
    pub(crate) requests: UnboundedReceiver<ServiceRequest>,
    /// Set if the service has ended because the bucket with its state does not answer.
    pub(crate) lost: Option<StoreError>,
}

/// Why a run of the driver ended.
enum DriverEnd {
    /// Start again with the current manifest.
    Again,
    Exit(ServiceEnd),
}

impl ActiveService<'_> {
    pub(crate) async fn keep(&mut self) -> ServiceEnd {
        let mut carried_out = None;
        loop {
            let open = self.unfinished();
            if !open.is_empty() {
                let messages = self.settings.messages;
                messages.write(&unfinished::text(&open));
                messages.line("note: this service has the state lock: stop it before you run a command that needs the lock");
            }
            let keys = KeysInUse::of(&self.manifest);
            let opened = tokio::select! {
                opened = manifest_choice::open(self.settings, &self.manifest, carried_out.as_ref(), &self.store, &self.metrics) => opened,
                // The next turn of this loop opens the world with the changed manifest.
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        reload(self.settings, &self.metrics, &mut self.manifest);
                        continue;
                    }
                    Some(ServiceRequest::Stop(_)) | None => return ServiceEnd::Stopped,
                },
            };
            let world = match opened {
                Ok(world) => world,
                Err(problems) => {
                    self.settings.messages.problems(&problems);
                    self.metrics.blocked();
                    match self.wait().await {
                        DriverEnd::Again => continue,
                        DriverEnd::Exit(exit) => return exit,
                    }
                }
            };
            if let Some(problem) =
                unfinished::obstacle(&open, ", and then start this service again")
            {
                self.settings.messages.problems(&[problem]);
                match self.wait_while_blocked(&world).await {
                    DriverEnd::Again => continue,
                    DriverEnd::Exit(exit) => return exit,
                }
            }
            // A state that cannot be written also ends the run below, which knows what to do then.
            if let Err(error) = self.store.remember_accounts(&world.logins.accounts()) {
                self.settings.messages.error(&error);
            }
            let mut observer = NewsWatcher::new(Arc::clone(&self.metrics), self.settings.messages);
            let end = self.drive(&world, keys, &mut observer).await;
            if observer.has_planned() {
                carried_out = Some(Arc::clone(&world.manifest));
            }
            match end {
                DriverEnd::Again => {}
                DriverEnd::Exit(exit) => return exit,
            }
        }
    }

    fn unfinished(&self) -> Vec<UnfinishedOperation> {
        unfinished::recorded(&self.store, &self.manifest, &|it| {
            self.settings.command_line(it)
        })
    }

    /// Waits while an unfinished operation blocks changes. The health checks of DNS records continue.
    async fn wait_while_blocked(&mut self, world: &RealWorld) -> DriverEnd {
        let _watching = world.watch(self.settings.messages);
        while self.unfinished().iter().any(|it| it.blocks_changes) {
            self.metrics.blocked();
            if let DriverEnd::Exit(exit) = self.wait().await {
                return DriverEnd::Exit(exit);
            }
        }
        DriverEnd::Again
    }

    /// Waits until the world may be opened again.
    async fn wait(&mut self) -> DriverEnd {
        tokio::select! {
            () = tokio::time::sleep(REOPEN_INTERVAL) => DriverEnd::Again,
            request = self.requests.recv() => match request {
                Some(ServiceRequest::Reload) => {
                    reload(self.settings, &self.metrics, &mut self.manifest);
                    DriverEnd::Again
                }
                Some(ServiceRequest::Stop(_)) | None => DriverEnd::Exit(ServiceEnd::Stopped),
            },
        }
    }

    async fn drive(
        &mut self,
        world: &RealWorld,
        keys: KeysInUse,
        observer: &mut NewsWatcher,
    ) -> DriverEnd {
        let interval = Span::from_secs(self.settings.interval);
        let task = Task {
            repair_timeout: Span::from_secs(self.settings.repair_timeout),
            ..world.task(Mode::Keep { interval }, None, false)
        };
        let (stop, mut signals) = unbounded_channel();
        let mut stopping = false;
        let state = self.store.path().parent().map(Path::to_owned);
        let state = state.expect("a store is in a directory");
        let local = state::local_dir_of(&self.store);
        let (metrics, messages) = (Arc::clone(&self.metrics), self.settings.messages);
        let _watching = world.watch(messages);
        let ended = {
            let snapshots = snapshots::take_when_due(world, &state, &local, &metrics, messages);
            let monitor = network_monitor::run(world, &state, &metrics, messages);
            tokio::pin!(snapshots, monitor);
            let run = drive(task, &mut self.store, &world.ports, observer, &mut signals);
            tokio::pin!(run);
            let renew = tokio::time::sleep(if world.manifest == self.manifest {
                TRACE_MAX_AGE
            } else {
                RETRY_MANIFEST_AFTER
            });
            tokio::pin!(renew);
            let newest = Arc::clone(&self.manifest);
            let replaced = keys.replaced(&newest);
            tokio::pin!(replaced);
            let mut renewed = false;
            loop {
                tokio::select! {
                    ended = &mut run => break ended,
                    () = &mut snapshots => unreachable!("taking snapshots never ends"),
                    () = &mut monitor => unreachable!("measuring the network never ends"),
                    request = self.requests.recv() => match request {
                        Some(ServiceRequest::Stop(signal)) => {
                            stopping = true;
                            let _ended = stop.send(signal);
                        }
                        Some(ServiceRequest::Reload) => {
                            let other = reload(self.settings, &self.metrics, &mut self.manifest);
                            // A second request would stop running steps at once.
                            if other && !renewed {
                                renewed = true;
                                let _ended = stop.send(StopRequest::Terminate);
                            }
                        }
                        None => {}
                    },
                    provider = &mut replaced, if !renewed && !stopping => {
                        messages.line(&format!("provider {provider} has new credentials"));
                        renewed = true;
                        let _ended = stop.send(StopRequest::Terminate);
                    }
                    () = &mut renew, if !renewed => {
                        if self.metrics.is_converged() {
                            renewed = true;
                            let _ended = stop.send(StopRequest::Terminate);
                        } else {
                            renew.as_mut().reset(Instant::now() + REST_CHECK_INTERVAL);
                        }
                    }
                }
            }
        };
        self.ended(ended, stopping)
    }

    fn ended(&mut self, ended: Result<RunResult, DriveError>, stopping: bool) -> DriverEnd {
        match ended {
            Ok(RunResult {
                ending: EngineExit::Cancelled,
                ..
            }) if !stopping => DriverEnd::Again,
            Ok(_) => DriverEnd::Exit(ServiceEnd::Stopped),
            Err(DriveError::Stopped { in_flight }) => {
                self.settings.messages.write(&format!(
                    "stopped immediately; these calls were running: {}\n",
                    plain(&in_flight.join(", "))
                ));
                DriverEnd::Exit(ServiceEnd::Interrupted)
            }
            Err(DriveError::Store(error)) if is_of_bucket(&error) && !stopping => {
                self.lost = Some(error);
                DriverEnd::Exit(ServiceEnd::Failed)
            }
            Err(
                error @ (DriveError::Store(_)
                | DriveError::NoAdapter { .. }
                | DriveError::NoProgress(_)),
            ) => DriverEnd::Exit(self.settings.fail(&error)),
        }
    }
}

/// Whether this process has lost its bucket, and not the state itself.
pub(crate) fn is_of_bucket(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::LeaseOver { .. } | StoreError::Objects { .. }
    )
}
