//! The service while it holds the state lock.
//!
//! It uses the same engine and driver as `apply`. This file adds what a service needs: it reloads a changed manifest,
//! ignores an invalid one, and starts a new run when necessary.

use crate::metrics::{MetricsObserver, ServiceMetrics};
use crate::renewed_keys::KeysInUse;
use crate::requests::ServiceRequest;
use crate::settings::{ServiceExit, ServiceSettings};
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

/// How often a run that is due to be restarted is checked for convergence.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How long to wait before retrying a changed manifest that could not be used.
const RETRY_MANIFEST_AFTER: Duration = Duration::from_secs(300);

/// After this time, a converged run is restarted, so that its trace can eventually be deleted: the state keeps only the
/// traces of the latest runs.
const TRACE_MAX_AGE: Duration = Duration::from_secs(6 * 3600);

/// The pause before the next attempt to open the world.
const REOPEN_INTERVAL: Duration = Duration::from_secs(30);

/// Reloads the manifest, and returns whether it has changed. An invalid manifest is ignored.
pub(crate) fn reload(
    settings: &ServiceSettings,
    metrics: &ServiceMetrics,
    manifest: &mut Arc<Manifest>,
) -> bool {
    let reject = |why: &str| {
        settings.messages.write(&format!("{why}\n"));
        metrics.record_reload(false);
        false
    };
    let Some(reloaded) = settings.file.as_ref().and_then(|file| file.read()) else {
        return reject("the manifest has errors: the service continues with the last valid one");
    };
    if reloaded.metadata.name != manifest.metadata.name {
        return reject(
            "the manifest describes another cluster: the service continues with the last one",
        );
    }
    metrics.record_reload(true);
    let has_changed = *reloaded != **manifest;
    *manifest = reloaded;
    has_changed
}

/// Reconciles a cluster for as long as it holds the state lock.
pub(crate) struct ActiveService<'a> {
    pub(crate) settings: &'a ServiceSettings,
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) store: StateStore,
    pub(crate) metrics: Arc<ServiceMetrics>,
    pub(crate) requests: UnboundedReceiver<ServiceRequest>,
    /// Set if the service has stopped because the state bucket does not respond.
    pub(crate) bucket_error: Option<StoreError>,
}

/// Why a run of the driver ended.
enum DriverEnd {
    /// Start again with the current manifest.
    Restart,
    Exit(ServiceExit),
}

impl ActiveService<'_> {
    pub(crate) async fn reconcile(&mut self) -> ServiceExit {
        let mut last_executed_manifest = None;
        loop {
            let operations = self.unfinished_operations();
            if !operations.is_empty() {
                let messages = self.settings.messages;
                messages.write(&unfinished::render(&operations));
                messages.line("note: this service has the state lock: stop it before you run a command that needs the lock");
            }
            let keys = KeysInUse::read(&self.manifest);
            let opened = tokio::select! {
                opened = manifest_choice::open(self.settings, &self.manifest, last_executed_manifest.as_ref(), &self.store, &self.metrics) => opened,
                // The next iteration opens the world with the changed manifest.
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        reload(self.settings, &self.metrics, &mut self.manifest);
                        continue;
                    }
                    Some(ServiceRequest::Stop(_)) | None => return ServiceExit::Stopped,
                },
            };
            let world = match opened {
                Ok(world) => world,
                Err(problems) => {
                    self.settings.messages.problems(&problems);
                    self.metrics.record_blocked();
                    match self.wait().await {
                        DriverEnd::Restart => continue,
                        DriverEnd::Exit(exit) => return exit,
                    }
                }
            };
            if let Some(problem) =
                unfinished::blocking_problem(&operations, ", and then start this service again")
            {
                self.settings.messages.problems(&[problem]);
                match self.wait_while_blocked(&world).await {
                    DriverEnd::Restart => continue,
                    DriverEnd::Exit(exit) => return exit,
                }
            }
            // If the state cannot be written, the run below also fails, and handles the error.
            if let Err(error) = self.store.save_accounts(&world.logins.accounts()) {
                self.settings.messages.error(&error);
            }
            let mut observer =
                MetricsObserver::new(Arc::clone(&self.metrics), self.settings.messages);
            let end = self.drive(&world, keys, &mut observer).await;
            if observer.has_planned() {
                last_executed_manifest = Some(Arc::clone(&world.manifest));
            }
            match end {
                DriverEnd::Restart => {}
                DriverEnd::Exit(exit) => return exit,
            }
        }
    }

    fn unfinished_operations(&self) -> Vec<UnfinishedOperation> {
        unfinished::recorded(&self.store, &self.manifest, &|it| {
            self.settings.command_line(it)
        })
    }

    /// Waits while an unfinished operation blocks changes. The health checks of DNS records continue.
    async fn wait_while_blocked(&mut self, world: &RealWorld) -> DriverEnd {
        let _provider_tasks = world.watch(self.settings.messages);
        while self
            .unfinished_operations()
            .iter()
            .any(|it| it.blocks_changes)
        {
            self.metrics.record_blocked();
            if let DriverEnd::Exit(exit) = self.wait().await {
                return DriverEnd::Exit(exit);
            }
        }
        DriverEnd::Restart
    }

    /// Waits until the world may be opened again.
    async fn wait(&mut self) -> DriverEnd {
        tokio::select! {
            () = tokio::time::sleep(REOPEN_INTERVAL) => DriverEnd::Restart,
            request = self.requests.recv() => match request {
                Some(ServiceRequest::Reload) => {
                    reload(self.settings, &self.metrics, &mut self.manifest);
                    DriverEnd::Restart
                }
                Some(ServiceRequest::Stop(_)) | None => DriverEnd::Exit(ServiceExit::Stopped),
            },
        }
    }

    async fn drive(
        &mut self,
        world: &RealWorld,
        keys: KeysInUse,
        observer: &mut MetricsObserver,
    ) -> DriverEnd {
        let interval = Span::from_secs(self.settings.interval_s);
        let task = Task {
            repair_timeout: Span::from_secs(self.settings.repair_timeout_s),
            ..world.task(Mode::Keep { interval }, None, false)
        };
        let (stop_sender, mut signals) = unbounded_channel();
        let mut is_stopping = false;
        let state_dir = self.store.path().parent().map(Path::to_owned);
        let state_dir = state_dir.expect("a store is in a directory");
        let local_dir = state::local_dir_of(&self.store);
        let (metrics, messages) = (Arc::clone(&self.metrics), self.settings.messages);
        let _provider_tasks = world.watch(messages);
        let result = {
            let snapshots =
                snapshots::take_when_due(world, &state_dir, &local_dir, &metrics, messages);
            let monitor = network_monitor::run(world, &state_dir, &metrics, messages);
            tokio::pin!(snapshots, monitor);
            let adapters = &world.driver_adapters;
            let run = drive(task, &mut self.store, adapters, observer, &mut signals);
            tokio::pin!(run);
            let restart_timer = tokio::time::sleep(if world.manifest == self.manifest {
                TRACE_MAX_AGE
            } else {
                RETRY_MANIFEST_AFTER
            });
            tokio::pin!(restart_timer);
            let newest_manifest = Arc::clone(&self.manifest);
            let keys_changed = keys.wait_for_change(&newest_manifest);
            tokio::pin!(keys_changed);
            let mut is_restarting = false;
            loop {
                tokio::select! {
                    result = &mut run => break result,
                    () = &mut snapshots => unreachable!("taking snapshots never ends"),
                    () = &mut monitor => unreachable!("measuring the network never ends"),
                    request = self.requests.recv() => match request {
                        Some(ServiceRequest::Stop(signal)) => {
                            is_stopping = true;
                            let _ended = stop_sender.send(signal);
                        }
                        Some(ServiceRequest::Reload) => {
                            let has_changed = reload(self.settings, &self.metrics, &mut self.manifest);
                            if has_changed {
                                is_restarting = true;
                                let _ended = stop_sender.send(StopRequest::Restart);
                            }
                        }
                        None => {}
                    },
                    provider = &mut keys_changed, if !is_restarting && !is_stopping => {
                        messages.line(&format!("provider {provider} has new credentials"));
                        is_restarting = true;
                        let _ended = stop_sender.send(StopRequest::Restart);
                    }
                    () = &mut restart_timer, if !is_restarting => {
                        if self.metrics.is_converged() {
                            is_restarting = true;
                            let _ended = stop_sender.send(StopRequest::Restart);
                        } else {
                            restart_timer.as_mut().reset(Instant::now() + IDLE_CHECK_INTERVAL);
                        }
                    }
                }
            }
        };
        self.handle_result(result, is_stopping)
    }

    fn handle_result(
        &mut self,
        result: Result<RunResult, DriveError>,
        is_stopping: bool,
    ) -> DriverEnd {
        match result {
            Ok(RunResult {
                exit: EngineExit::Cancelled,
                ..
            }) if !is_stopping => DriverEnd::Restart,
            Ok(_) => DriverEnd::Exit(ServiceExit::Stopped),
            Err(DriveError::Stopped { in_flight }) => {
                self.settings.messages.write(&format!(
                    "stopped immediately; these calls were running: {}\n",
                    plain(&in_flight.join(", "))
                ));
                DriverEnd::Exit(ServiceExit::Interrupted)
            }
            Err(DriveError::Store(error)) if is_bucket_error(&error) && !is_stopping => {
                self.bucket_error = Some(error);
                DriverEnd::Exit(ServiceExit::Failed)
            }
            Err(
                error @ (DriveError::Store(_)
                | DriveError::NoAdapter { .. }
                | DriveError::NoProgress(_)),
            ) => DriverEnd::Exit(self.settings.fail(&error)),
        }
    }
}

/// Whether this process has lost access to the bucket, as opposed to an error in the state itself.
pub(crate) fn is_bucket_error(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::LeaseExpired { .. } | StoreError::ObjectStore { .. }
    )
}
