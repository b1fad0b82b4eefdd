//! The service while it does not hold the state lock: another service holds it, or the bucket does not respond.
//!
//! A standby waits indefinitely and serves its metrics. While the bucket is unreachable nobody holds the lock, so the
//! standby runs the health checks of DNS records: they need no journal, and the bucket may be at the very provider
//! whose addresses have to be removed from the records.

use crate::metrics::{ServiceMetrics, StateAccess};
use crate::requests::{ServiceRequest, watch_requests};
use crate::service::{ActiveService, is_bucket_error, reload};
use crate::settings::{ServiceExit, ServiceSettings};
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

/// The pause before the next attempt to acquire the lock.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Runs the service whenever it can acquire the state lock, until it is stopped.
pub async fn serve(settings: &ServiceSettings, manifest: Arc<Manifest>) -> ServiceExit {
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
        location: state::state_dir(settings.state.as_deref(), &manifest.metadata.name),
        manifest,
        metrics: Arc::new(ServiceMetrics::new(Duration::from_secs(
            settings.interval_s,
        ))),
        requests,
        last_state: None,
        health_checks: None,
        access: None,
    };
    state::warn_about_endpoint(&standby.location, messages);
    // The active service may run on this computer, and occupy the port until it exits.
    let mut listen_result = web::serve(settings.listen, Arc::clone(&standby.metrics)).await;
    if let (Ok(address), true) = (&listen_result, BucketUrl::is_bucket_path(&standby.location)) {
        messages.line(&format!(
            "acquiring the state lock; health is at http://{address}"
        ));
    }
    loop {
        let store = match standby.acquire_state().await {
            Ok(store) => store,
            Err(exit) => return exit,
        };
        if is_installed {
            standby.manifest = match installed::take_over(&store, sender.clone(), messages) {
                Ok(manifest) => manifest,
                Err(why) => return settings.fail(&why),
            };
        }
        if listen_result.is_err() {
            listen_result = web::serve(settings.listen, Arc::clone(&standby.metrics)).await;
        }
        match &listen_result {
            Ok(address) => messages.line(&format!(
                "reconciling {} with its manifest; metrics, health and readiness are at \
                 http://{address}",
                standby.manifest.metadata.name
            )),
            Err(error) => return settings.fail(&format!("{}: {error}", settings.listen)),
        }
        standby = match standby.run_active(store).await {
            Ok(standby) => standby,
            Err(exit) => return exit,
        };
    }
}

struct Standby<'a> {
    settings: &'a ServiceSettings,
    /// The command name under which this process acquires the lock.
    command: &'static str,
    location: PathBuf,
    manifest: Arc<Manifest>,
    metrics: Arc<ServiceMetrics>,
    requests: UnboundedReceiver<ServiceRequest>,
    /// The last state that was read and had a cluster UID. The health checks of DNS records need that UID.
    last_state: Option<StateStore>,
    health_checks: Option<JoinSet<()>>,
    /// `None` until the first attempt to acquire the lock has returned.
    access: Option<StateAccess>,
}

impl Standby<'_> {
    /// Reconciles until the bucket becomes unreachable, and then returns to standby. `Err` ends the process.
    async fn run_active(self, store: StateStore) -> Result<Self, ServiceExit> {
        let mut service = ActiveService {
            settings: self.settings,
            manifest: self.manifest,
            store,
            metrics: Arc::clone(&self.metrics),
            requests: self.requests,
            bucket_error: None,
        };
        let exit = service.reconcile().await;
        let error = service.bucket_error.ok_or(exit)?;
        let mut standby = Self {
            manifest: service.manifest,
            requests: service.requests,
            last_state: Some(service.store.release()),
            ..self
        };
        standby.on_bucket_unreachable(&error);
        Ok(standby)
    }

    async fn acquire_state(&mut self) -> Result<StateStore, ServiceExit> {
        loop {
            let should_wait =
                self.access == Some(StateAccess::Standby) && self.last_state.is_some();
            let open = if should_wait {
                StateStore::open_waiting
            } else {
                StateStore::open
            };
            let (name, command) = (self.manifest.metadata.name.clone(), self.command);
            let acquire = move |location: &Path| {
                let mut store = open(location, &name, command)?;
                if command != LockHolder::STANDBY {
                    state::renew_identity(&mut store)?;
                }
                Ok(store)
            };
            match self.on_thread(acquire).await? {
                Ok(store) => {
                    (self.last_state, self.health_checks) = (None, None);
                    self.set_access(StateAccess::Active);
                    return Ok(store);
                }
                Err(StoreError::Lock(held @ LockError::Held { .. }))
                    if BucketUrl::is_bucket_path(&self.location) =>
                {
                    self.on_lock_held(&held).await?;
                    continue;
                }
                // If the bucket refuses the first attempt, the configuration is wrong.
                Err(
                    error @ StoreError::ObjectStore {
                        source: ObjectError::Refused(_),
                        ..
                    },
                ) if self.access.is_none() => return Err(self.settings.fail(&error)),
                Err(error) if is_bucket_error(&error) => self.on_bucket_unreachable(&error),
                Err(error) => return Err(self.settings.fail(&error)),
            }
            self.wait_for(tokio::time::sleep(RETRY_INTERVAL)).await?;
        }
    }

    async fn on_lock_held(&mut self, held: &LockError) -> Result<(), ServiceExit> {
        self.health_checks = None;
        let has_uid = |store: &StateStore| {
            let journal = store.journal().unwrap_or_default();
            JournalState::replay(&journal).uid.is_some()
        };
        let opened = self.on_thread(StateStore::open_read_only).await?;
        self.last_state = opened.ok().filter(has_uid).or(self.last_state.take());
        if self.set_access(StateAccess::Standby) {
            self.settings.messages.line(&held.to_string());
            self.settings
                .messages
                .line("This service takes over when the lock is released.");
        }
        Ok(())
    }

    fn on_bucket_unreachable(&mut self, error: &StoreError) {
        if !self.set_access(StateAccess::Unreachable) {
            return;
        }
        let why = match error {
            StoreError::LeaseExpired { location } => {
                format!("{} does not respond", location.display())
            }
            other => other.to_string(),
        };
        self.settings
            .messages
            .line(&format!("{why}. This service changes nothing, and waits"));
        self.start_health_checks();
    }

    fn start_health_checks(&mut self) {
        let Some(last_state) = &self.last_state else {
            return self
                .settings
                .messages
                .line("health checks of DNS records start after the state has been read");
        };
        let agent = self.settings.agent.as_deref();
        match RealWorld::open(&self.manifest, Some(last_state), agent) {
            Ok(world) => {
                self.health_checks = Some(world.watch(self.settings.messages));
                self.settings
                    .messages
                    .line("health checks of DNS records continue");
            }
            Err(problems) => self.settings.messages.problems(&problems),
        }
    }

    /// Records the access, and returns whether it has changed.
    fn set_access(&mut self, access: StateAccess) -> bool {
        self.metrics.set_access(access);
        self.access.replace(access) != Some(access)
    }

    /// Accesses the state on a detached thread, so that the process can exit without waiting for it.
    async fn on_thread<T: Send + 'static>(
        &mut self,
        request: impl FnOnce(&Path) -> T + Send + 'static,
    ) -> Result<T, ServiceExit> {
        let (location, (response, receiver)) = (self.location.clone(), oneshot::channel());
        std::thread::spawn(move || drop(response.send(request(&location))));
        let response = self.wait_for(receiver).await?;
        Ok(response.expect("opening a state does not panic"))
    }

    /// Waits for `work`, and meanwhile handles signals and manifest reloads.
    async fn wait_for<T>(&mut self, work: impl Future<Output = T>) -> Result<T, ServiceExit> {
        tokio::pin!(work);
        loop {
            tokio::select! {
                biased;
                request = self.requests.recv() => match request {
                    Some(ServiceRequest::Reload) => {
                        let has_changed = reload(self.settings, &self.metrics, &mut self.manifest);
                        if has_changed && self.access == Some(StateAccess::Unreachable) {
                            self.start_health_checks();
                        }
                    }
                    Some(ServiceRequest::Stop(_)) | None => return Err(ServiceExit::Stopped),
                },
                done = &mut work => return Ok(done),
            }
        }
    }
}
