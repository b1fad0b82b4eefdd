//! The service while it does not have its state: another service has it, or its bucket does not answer.
//!
//! A standby waits for ever and serves its metrics. While the bucket is away nobody has the state, so the
//! standby does the health checks of DNS names: they need no journal, and the bucket may be at the very
//! provider whose addresses have to leave the names.

use super::metrics::{ServiceMetrics, StateAccess};
use super::{Service, ServiceRequest, installed, refuse, reload, watch_requests, web};
use crate::args::RunArgs;
use crate::exit::Exit;
use crate::live::world::{self, LiveWorld};
use crate::terminal;
use quorate_bucket::{BucketUrl, ObjectError};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_reconcile::journal::JournalState;
use quorate_state::{LockError, LockHolder, StateStore, StoreError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// The pause before the next try to take the state.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Whether this process has lost its bucket, and not the state itself.
pub(super) fn is_of_bucket(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::LeaseOver { .. } | StoreError::Objects { .. }
    )
}

/// Runs the service whenever it can have the state, until it is stopped.
pub(super) async fn serve(args: &RunArgs, manifest: Arc<Manifest>, command: &'static str) -> Exit {
    let (is_installed, (sender, requests)) = (command == LockHolder::STANDBY, unbounded_channel());
    if let Err(error) = watch_requests((!is_installed).then_some(&args.wanted), sender.clone()) {
        return refuse(&format!("cannot listen for signals: {error}"));
    }
    let mut standby = Standby {
        args,
        command,
        place: world::state_dir(args.wanted.live.state.as_deref(), &manifest.metadata.name),
        manifest,
        metrics: Arc::new(ServiceMetrics::new(Duration::from_secs(args.interval))),
        requests,
        known: None,
        checks: None,
        access: None,
    };
    world::warn_if_unencrypted(&standby.place);
    // The service that has the state may be on this computer, and have the port until it ends.
    let mut listening = web::serve(args.listen, Arc::clone(&standby.metrics)).await;
    if let (Ok(address), true) = (&listening, BucketUrl::is_meant(&standby.place)) {
        log(&format!(
            "acquiring the state lock; health is at http://{address}"
        ));
    }
    loop {
        let store = match standby.take_state().await {
            Ok(store) => store,
            Err(exit) => return exit,
        };
        if is_installed {
            standby.manifest = match installed::take_over(&store, sender.clone()) {
                Ok(manifest) => manifest,
                Err(why) => return refuse(&why),
            };
        }
        if listening.is_err() {
            listening = web::serve(args.listen, Arc::clone(&standby.metrics)).await;
        }
        match &listening {
            Ok(address) => log(&format!(
                "reconciling {} with its manifest; metrics, health and readiness are at \
                 http://{address}",
                standby.manifest.metadata.name
            )),
            Err(error) => return refuse(&format!("{}: {error}", args.listen)),
        }
        standby = match standby.work(store).await {
            Ok(standby) => standby,
            Err(exit) => return exit,
        };
    }
}

fn log(text: &str) {
    terminal::eprint(&format!("{}\n", plain(text)));
}

struct Standby<'a> {
    args: &'a RunArgs,
    command: &'static str,
    place: PathBuf,
    manifest: Arc<Manifest>,
    metrics: Arc<ServiceMetrics>,
    requests: UnboundedReceiver<ServiceRequest>,
    /// The state as it was last read, if it knew the cluster: health checks need its identity.
    known: Option<StateStore>,
    /// The running health checks.
    checks: Option<JoinSet<()>>,
    /// None before the first answer.
    access: Option<StateAccess>,
}

impl Standby<'_> {
    /// Keeps the cluster until the bucket is lost. Any other end is that of the process.
    async fn work(self, store: StateStore) -> Result<Self, Exit> {
        let mut service = Service {
            args: self.args,
            manifest: self.manifest,
            store,
            metrics: Arc::clone(&self.metrics),
            requests: self.requests,
            lost: None,
        };
        let exit = service.keep().await;
        let lost = service.lost.ok_or(exit)?;
        let mut standby = Self {
            manifest: service.manifest,
            requests: service.requests,
            known: Some(service.store.give_up()),
            ..self
        };
        standby.bucket_is_away(&lost);
        Ok(standby)
    }

    async fn take_state(&mut self) -> Result<StateStore, Exit> {
        loop {
            let waits = self.access == Some(StateAccess::Standby) && self.known.is_some();
            let open = match waits {
                true => StateStore::open_after_others,
                false => StateStore::open,
            };
            let (name, command) = (self.manifest.metadata.name.clone(), self.command);
            let take = move |place: &Path| {
                let mut store = open(place, &name, command)?;
                if command != LockHolder::STANDBY {
                    world::renew_identity(&mut store)?;
                }
                Ok(store)
            };
            match self.ask(take).await? {
                Ok(store) => {
                    (self.known, self.checks) = (None, None);
                    self.enter(StateAccess::Own);
                    return Ok(store);
                }
                Err(StoreError::Lock(held @ LockError::Held { .. }))
                    if BucketUrl::is_meant(&self.place) =>
                {
                    self.another_has_it(&held).await?;
                    continue;
                }
                // A refusal at the very start is a mistake in the settings.
                Err(
                    error @ StoreError::Objects {
                        source: ObjectError::Refused(_),
                        ..
                    },
                ) if self.access.is_none() => return Err(refuse(&error)),
                Err(error) if is_of_bucket(&error) => self.bucket_is_away(&error),
                Err(error) => return Err(refuse(&error)),
            }
            self.until(tokio::time::sleep(RETRY_INTERVAL)).await?;
        }
    }

    async fn another_has_it(&mut self, held: &LockError) -> Result<(), Exit> {
        self.checks = None;
        let has_uid = |store: &StateStore| {
            let journal = store.journal().unwrap_or_default();
            JournalState::replay(&journal).uid.is_some()
        };
        let read = self.ask(StateStore::open_read_only).await?;
        self.known = read.ok().filter(has_uid).or(self.known.take());
        if self.enter(StateAccess::Standby) {
            log(&held.to_string());
            log("This service takes over when the lock is released.");
        }
        Ok(())
    }

    fn bucket_is_away(&mut self, error: &StoreError) {
        if !self.enter(StateAccess::Away) {
            return;
        }
        let why = match error {
            StoreError::LeaseOver { place } => format!("{} does not respond", place.display()),
            other => other.to_string(),
        };
        log(&format!("{why}. This service changes nothing, and waits"));
        self.start_checks();
    }

    fn start_checks(&mut self) {
        let Some(known) = &self.known else {
            return log("health checks of DNS records start after the state has been read");
        };
        let agent = self.args.wanted.live.agent.as_deref();
        match LiveWorld::open(&self.manifest, Some(known), agent) {
            Ok(world) => {
                self.checks = Some(world.watch());
                log("health checks of DNS records continue");
            }
            Err(problems) => world::print_problems(&problems),
        }
    }

    /// Returns whether that is new.
    fn enter(&mut self, access: StateAccess) -> bool {
        self.metrics.has_access(access);
        self.access.replace(access) != Some(access)
    }

    /// Asks for the state in a thread that the end of the process does not wait for.
    async fn ask<T: Send + 'static>(
        &mut self,
        question: impl FnOnce(&Path) -> T + Send + 'static,
    ) -> Result<T, Exit> {
        let (place, (answer, answered)) = (self.place.clone(), oneshot::channel());
        std::thread::spawn(move || drop(answer.send(question(&place))));
        let answer = self.until(answered).await?;
        Ok(answer.expect("opening a state does not panic"))
    }

    /// Waits for work, and follows signals and the manifest meanwhile.
    async fn until<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Exit> {
        tokio::pin!(work);
        loop {
            tokio::select! {
                biased;
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        let other = reload(self.args, &self.metrics, &mut self.manifest);
                        if other && self.access == Some(StateAccess::Away) {
                            self.start_checks();
                        }
                    }
                    Some(ServiceRequest::Stop(_)) | None => return Err(Exit::Fine),
                },
                done = &mut work => return Ok(done),
            }
        }
    }
}
