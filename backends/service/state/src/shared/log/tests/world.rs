//! A simulated object store that delays, loses and repeats requests, and the clouds that runners work in.

use quorate_bucket::{ObjectError, ObjectStore};
use quorate_model::random::{Seed, SeededRng};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The object store, the clouds, and what has happened there.
pub(super) struct TestWorld {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    pub(super) rng: SeededRng,
    /// Whether some requests are lost or delayed.
    faults: bool,
    /// Whether all requests are lost.
    pub(super) is_down: bool,
    /// Whether a conditional create overwrites an existing object.
    pub(super) ignores_conditions: bool,
    /// Until this time the store accepts no record, like a server that has just started.
    pub(super) warm_at: Option<Instant>,
    /// How long it takes to download an object that exists.
    pub(super) download_time: Option<Duration>,
    pub(super) done: BTreeSet<usize>,
    /// The newest term that has started to work.
    pub(super) working: u64,
}

#[derive(Clone)]
pub(super) struct SharedWorld(pub(super) Arc<Mutex<TestWorld>>);

impl SharedWorld {
    pub(super) fn new(seed: u64, faults: bool) -> Self {
        Self(Arc::new(Mutex::new(TestWorld {
            objects: BTreeMap::new(),
            rng: Seed(seed).stream("world", "shared-state"),
            faults,
            is_down: false,
            ignores_conditions: false,
            warm_at: None,
            download_time: None,
            done: BTreeSet::new(),
            working: 0,
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, TestWorld> {
        self.0.lock().unwrap()
    }

    /// Returns the one-way delay of a request, or `None` if it is lost.
    fn delay(&self) -> Option<Duration> {
        let mut world = self.lock();
        let dice = world.rng.below(100);
        let ms = match (world.faults, dice) {
            _ if world.is_down => return None,
            (true, 0..3) => return None,
            (true, 3..6) => world.rng.below(30_000),
            _ => 2 + world.rng.below(40),
        };
        Some(Duration::from_millis(ms))
    }

    pub(super) fn pick(&self, ms: u64) -> Duration {
        Duration::from_millis(self.lock().rng.below(ms))
    }

    pub(super) fn chance(&self, percent: u64) -> bool {
        self.lock().rng.below(100) < percent
    }

    /// Sends a request, which may arrive even after its sender has stopped waiting.
    async fn request<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut BTreeMap<String, Vec<u8>>) -> T + Send + 'static,
    ) -> Result<T, ObjectError> {
        let (response, responded) = oneshot::channel();
        if let Some(delay) = self.delay() {
            let world = self.clone();
            tokio::spawn(async move {
                sleep(delay).await;
                let done = change(&mut world.lock().objects);
                if let Some(delay) = world.delay() {
                    sleep(delay).await;
                    drop(response.send(done));
                }
            });
        }
        // Like a real bucket's client, this gives up on a request that makes no progress.
        match timeout(Duration::from_secs(60), responded).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(_)) | Err(_) => Err(ObjectError::Transient("lost".to_owned())),
        }
    }
}

#[async_trait::async_trait]
impl ObjectStore for SharedWorld {
    async fn create(&self, key: &str, bytes: &[u8]) -> Result<bool, ObjectError> {
        let (key, bytes) = (key.to_owned(), bytes.to_vec());
        let (ignores, warm_at) = {
            let world = self.lock();
            (world.ignores_conditions, world.warm_at)
        };
        if let Some(at) = warm_at.filter(|_| key.starts_with("log/")) {
            sleep_until(at).await;
        }
        self.request(move |objects| {
            let absent = ignores || !objects.contains_key(&key);
            if absent {
                objects.insert(key, bytes);
            }
            absent
        })
        .await
    }

    async fn put(&self, key: &str, bytes: &[u8]) -> Result<(), ObjectError> {
        let (key, bytes) = (key.to_owned(), bytes.to_vec());
        self.request(move |objects| drop(objects.insert(key, bytes)))
            .await
    }

    async fn get(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        let time = self.lock().download_time;
        if let Some(time) = time.filter(|_| self.lock().objects.contains_key(key)) {
            sleep(time).await;
        }
        let key = key.to_owned();
        self.request(move |objects| objects.get(&key).cloned())
            .await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        let prefix = prefix.to_owned();
        self.request(move |objects| {
            let keys = objects.keys().filter(|key| key.starts_with(&prefix));
            keys.cloned().collect()
        })
        .await
    }

    async fn delete(&self, key: &str) -> Result<(), ObjectError> {
        let key = key.to_owned();
        self.request(move |objects| drop(objects.remove(&key)))
            .await
    }
}
