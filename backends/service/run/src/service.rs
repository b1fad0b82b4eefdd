//! `quorate run`: a service that keeps a cluster as its manifest describes it.
//!
//! It uses the same engine and driver as `apply`. This file adds what a service needs: it reads a
//! changed manifest, ignores one with mistakes, and reports its state over HTTP.

pub(super) mod installed;
mod metrics;
mod opening;
mod renewed_keys;
mod requests;
mod snapshots;
mod standby;
mod unit;
mod web;

use crate::args::RunArgs;
use crate::exit::Exit;
use crate::live::refuse;
use crate::live::runtime;
use crate::live::world::{self, LiveWorld};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use metrics::ServiceMetrics;
use quorate_driver::{DriveError, RunResult, StopRequest, drive};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;
use quorate_reconcile::engine::{Mode, Task};
use quorate_reconcile::seam::EngineExit;
use quorate_state::{StateStore, StoreError};
use renewed_keys::KeysInUse;
use requests::{ServiceRequest, watch_requests};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::Instant;

/// What others are told about the process that has the state.
const COMMAND: &str = "quorate run";

/// The time between two checks whether a run that should end has nothing left to do.
const REST_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// After this time a changed manifest is tried again that could not be used.
const RETRY_MANIFEST_AFTER: Duration = Duration::from_secs(300);

/// After this time, a run without changes to make ends and another one begins. The state keeps
/// traces per run, and only those of the last runs.
const TRACE_MAX_AGE: Duration = Duration::from_secs(6 * 3600);

/// The pause before the next try to open the world.
const REOPEN_INTERVAL: Duration = Duration::from_secs(30);

/// Runs the service.
pub(crate) fn run(args: &RunArgs) -> Exit {
    if args.unit {
        return unit::print(args);
    }
    if args.wanted.file == Path::new("-") {
        return refuse("the service reads its manifest again when it changes: give it as a file");
    }
    let manifest = match read(args) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    runtime::runtime().block_on(standby::serve(args, manifest, COMMAND))
}

fn read(args: &RunArgs) -> Result<Arc<Manifest>, Exit> {
    read_manifest_of(&args.wanted)
}

/// Reads the manifest again. Returns whether it has changed. One with mistakes is ignored.
fn reload(args: &RunArgs, metrics: &ServiceMetrics, manifest: &mut Arc<Manifest>) -> bool {
    let refused = |why: &str| {
        terminal::eprint(&format!("{why}\n"));
        metrics.reloaded(false);
        false
    };
    let Ok(read) = read(args) else {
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

struct Service<'a> {
    args: &'a RunArgs,
    manifest: Arc<Manifest>,
    store: StateStore,
    metrics: Arc<ServiceMetrics>,
    requests: UnboundedReceiver<ServiceRequest>,
    /// Set if the service has ended because the bucket with its state does not answer.
    lost: Option<StoreError>,
}

/// Why a run of the driver ended.
enum DriverEnd {
    /// Start again with the current manifest.
    Again,
    Exit(Exit),
}

impl Service<'_> {
    async fn keep(&mut self) -> Exit {
        let mut carried_out = None;
        loop {
            let manifests = (&self.manifest, carried_out.as_ref());
            let keys = KeysInUse::of(&self.manifest);
            let opened = tokio::select! {
                opened = opening::open(self.args, manifests, &self.store, &self.metrics) => opened,
                // The next turn of this loop opens the world with the changed manifest.
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        reload(self.args, &self.metrics, &mut self.manifest);
                        continue;
                    }
                    Some(ServiceRequest::Stop(_)) | None => return Exit::Fine,
                },
            };
            let world = match opened {
                Ok(world) => world,
                Err(problems) => {
                    world::print_problems(&problems);
                    self.metrics.blocked();
                    match self.wait().await {
                        DriverEnd::Again => continue,
                        DriverEnd::Exit(exit) => return exit,
                    }
                }
            };
            // A state that cannot be written also ends the run below, which knows what to do then.
            if let Err(error) = self.store.remember_accounts(&world.logins.accounts()) {
                terminal::error(&error);
            }
            let mut observer = metrics::NewsWatcher::new(Arc::clone(&self.metrics));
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

    /// Waits until the world may be opened again.
    async fn wait(&mut self) -> DriverEnd {
        tokio::select! {
            () = tokio::time::sleep(REOPEN_INTERVAL) => DriverEnd::Again,
            request = self.requests.recv() => match request {
                Some(ServiceRequest::Reload) => {
                    reload(self.args, &self.metrics, &mut self.manifest);
                    DriverEnd::Again
                }
                Some(ServiceRequest::Stop(_)) | None => DriverEnd::Exit(Exit::Fine),
            },
        }
    }

    async fn drive(
        &mut self,
        world: &LiveWorld,
        keys: KeysInUse,
        observer: &mut metrics::NewsWatcher,
    ) -> DriverEnd {
        let interval = Span::from_secs(self.args.interval);
        let task = Task {
            patience: Span::from_secs(self.args.patience),
            ..world.task(Mode::Keep { interval }, None, false)
        };
        let (stop, mut signals) = unbounded_channel();
        let mut stopping = false;
        let state = self.store.path().parent().map(Path::to_owned);
        let state = state.expect("a store is in a directory");
        let local = world::local_dir_of(&self.store);
        let metrics = Arc::clone(&self.metrics);
        let _watching = world.watch();
        let ended = {
            let snapshots = snapshots::take_when_due(world, &state, &local, &metrics);
            tokio::pin!(snapshots);
            let run = drive(task, &mut self.store, &world.ports, observer, &mut signals);
            tokio::pin!(run);
            let renew = tokio::time::sleep(match world.manifest == self.manifest {
                true => TRACE_MAX_AGE,
                false => RETRY_MANIFEST_AFTER,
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
                    request = self.requests.recv() => match request {
                        Some(ServiceRequest::Stop(signal)) => {
                            stopping = true;
                            let _ended = stop.send(signal);
                        }
                        Some(ServiceRequest::Reload) => {
                            let other = reload(self.args, &self.metrics, &mut self.manifest);
                            // A second request would stop running steps at once.
                            if other && !renewed {
                                renewed = true;
                                let _ended = stop.send(StopRequest::Terminate);
                            }
                        }
                        None => {}
                    },
                    provider = &mut replaced, if !renewed && !stopping => {
                        terminal::eprint(&format!("provider {} has new credentials\n", plain(&provider)));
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
            Ok(_) => DriverEnd::Exit(Exit::Fine),
            Err(DriveError::Stopped { in_flight }) => {
                terminal::eprint(&format!(
                    "stopped immediately; these calls were running: {}\n",
                    plain(&in_flight.join(", "))
                ));
                DriverEnd::Exit(Exit::Stopped)
            }
            Err(DriveError::Store(error)) if standby::is_of_bucket(&error) && !stopping => {
                self.lost = Some(error);
                DriverEnd::Exit(Exit::Failed)
            }
            Err(
                error @ (DriveError::Store(_)
                | DriveError::NoAdapter { .. }
                | DriveError::NoProgress(_)),
            ) => DriverEnd::Exit(refuse(&error)),
        }
    }
}
