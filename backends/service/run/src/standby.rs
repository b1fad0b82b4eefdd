//! The service while it does not have its state: another service has it, or its bucket does not answer.
//!
//! A standby waits for ever and serves its metrics. While the bucket is away nobody has the state, so the
//! standby does the health checks of DNS names: they need no journal, and the bucket may be at the very
//! provider whose addresses have to leave the names.

use crate::metrics::{ServiceMetrics, StateAccess};
use crate::requests::{ServiceRequest, watch_requests};
use crate::service::{ActiveService, is_of_bucket, reload};
use crate::settings::{ServiceEnd, ServiceSettings};
use crate::{installed, web};
use quorate_bucket::{BucketUrl, ObjectError};
use quorate_manifest::manifest::Manifest;
use quorate_operations::state;
use quorate_operations::world::RealWorld;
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

/// Runs the service whenever it can have the state, until it is stopped.
pub async fn serve(settings: &ServiceSettings, manifest: Arc<Manifest>) -> ServiceEnd {
    let (is_installed, messages) = (settings.file.is_none(), settings.messages);
    let command = if is_installed {
        LockHolder::STANDBY
    } else {
        LockHolder::SERVICE
    };
    let (sender, requests) = unbounded_channel();
    if let Err(error) = watch_requests(settings.file.clone(), sender.clone()) {
        return settings.fail(&format!("cannot listen for signals: {error}"));
    }
    let mut standby = Standby {
        settings,
        command,
        place: state::state_dir(settings.state.as_deref(), &manifest.metadata.name),
        manifest,
        metrics: Arc::new(ServiceMetrics::new(Duration::from_secs(settings.interval))),
        requests,
        known: None,
        checks: None,
        access: None,
    };
    state::warn_if_unencrypted(&standby.place, messages);
    // The service that has the state may be on this computer, and have the port until it ends.
    let mut listening = web::serve(settings.listen, Arc::clone(&standby.metrics)).await;
    if let (Ok(address), true) = (&listening, BucketUrl::is_meant(&standby.place)) {
        messages.line(&format!(
            "acquiring the state lock; health is at http://{address}"
        ));
    }
    loop {
        let store = match standby.take_state().await {
            Ok(store) => store,
            Err(exit) => return exit,
        };
        if is_installed {
            standby.manifest = match installed::take_over(&store, sender.clone(), messages) {
                Ok(manifest) => manifest,
                Err(why) => return settings.fail(&why),
            };
        }
        if listening.is_err() {
            listening = web::serve(settings.listen, Arc::clone(&standby.metrics)).await;
        }
        match &listening {
            Ok(address) => messages.line(&format!(
                "reconciling {} with its manifest; metrics, health and readiness are at \
                 http://{address}",
                standby.manifest.metadata.name
            )),
            Err(error) => return settings.fail(&format!("{}: {error}", settings.listen)),
        }
        standby = match standby.work(store).await {
            Ok(standby) => standby,
            Err(exit) => return exit,
        };
    }
}

struct Standby<'a> {
    settings: &'a ServiceSettings,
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
    async fn work(self, store: StateStore) -> Result<Self, ServiceEnd> {
        let mut service = ActiveService {
            settings: self.settings,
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

    async fn take_state(&mut self) -> Result<StateStore, ServiceEnd> {
        loop {
            let waits = self.access == Some(StateAccess::Standby) && self.known.is_some();
            let open = if waits {
                StateStore::open_after_others
            } else {
                StateStore::open
            };
            let (name, command) = (self.manifest.metadata.name.clone(), self.command);
            let take = move |place: &Path| {
                let mut store = open(place, &name, command)?;
                if command != LockHolder::STANDBY {
                    state::renew_identity(&mut store)?;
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
                ) if self.access.is_none() => return Err(self.settings.fail(&error)),
                Err(error) if is_of_bucket(&error) => self.bucket_is_away(&error),
                Err(error) => return Err(self.settings.fail(&error)),
            }
            self.until(tokio::time::sleep(RETRY_INTERVAL)).await?;
        }
    }

    async fn another_has_it(&mut self, held: &LockError) -> Result<(), ServiceEnd> {
        self.checks = None;
        let has_uid = |store: &StateStore| {
            let journal = store.journal().unwrap_or_default();
            JournalState::replay(&journal).uid.is_some()
        };
        let read = self.ask(StateStore::open_read_only).await?;
        self.known = read.ok().filter(has_uid).or(self.known.take());
        if self.enter(StateAccess::Standby) {
            self.settings.messages.line(&held.to_string());
            self.settings
                .messages
                .line("This service takes over when the lock is released.");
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
        self.settings
            .messages
            .line(&format!("{why}. This service changes nothing, and waits"));
        self.start_checks();
    }

    fn start_checks(&mut self) {
        let Some(known) = &self.known else {
            return self
                .settings
                .messages
                .line("health checks of DNS records start after the state has been read");
        };
        let agent = self.settings.agent.as_deref();
        match RealWorld::open(&self.manifest, Some(known), agent) {
            Ok(world) => {
                self.checks = Some(world.watch(self.settings.messages));
                self.settings
                    .messages
                    .line("health checks of DNS records continue");
            }
            Err(problems) => self.settings.messages.problems(&problems),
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
    ) -> Result<T, ServiceEnd> {
        let (place, (response, answered)) = (self.place.clone(), oneshot::channel());
        std::thread::spawn(move || drop(response.send(question(&place))));
        let response = self.until(answered).await?;
        Ok(response.expect("opening a state does not panic"))
    }

    /// Waits for work, and follows signals and the manifest meanwhile.
    async fn until<T>(&mut self, work: impl Future<Output = T>) -> Result<T, ServiceEnd> {
        tokio::pin!(work);
        loop {
            tokio::select! {
                biased;
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        let other = reload(self.settings, &self.metrics, &mut self.manifest);
                        if other && self.access == Some(StateAccess::Away) {
                            self.start_checks();
                        }
                    }
                    Some(ServiceRequest::Stop(_)) | None => return Err(ServiceEnd::Stopped),
                },
                done = &mut work => return Ok(done),
            }
        }
    }
}
