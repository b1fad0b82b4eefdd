//! Reads and writes the files of several name servers in parallel. A response from one name server is enough, and an
//! unresponsive name server is retried only occasionally.

use super::store::ZoneStore;
use quorate_model::call::{ApiError, ErrorClass};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// A name server that takes longer than this to fail is skipped for [`RETRY_AFTER`].
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// How long an unreachable name server is skipped: two observations of `quorate run` at its default interval. Such a
/// server thus delays only one of several observations, and is soon up to date after it recovers.
const RETRY_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct ZoneStores {
    stores: Vec<Arc<ZoneStore>>,
    /// The name servers that did not respond, by index, each with the time of its failure.
    unresponsive: Mutex<BTreeMap<usize, Instant>>,
}

/// The responses of the name servers. There is at least one.
#[derive(Debug)]
pub(super) struct ServerResponses<T> {
    pub(super) responses: Vec<T>,
    /// Persistent errors, which the user has to resolve.
    pub(super) errors: Vec<ApiError>,
}

impl<T> ServerResponses<T> {
    /// Discards the responses, and fails with the first persistent error, if there is one.
    pub(super) fn into_result(self) -> Result<(), ApiError> {
        self.errors.into_iter().next().map_or(Ok(()), Err)
    }
}

impl ZoneStores {
    pub(super) fn new(stores: Vec<ZoneStore>) -> Self {
        Self {
            stores: stores.into_iter().map(Arc::new).collect(),
            unresponsive: Mutex::default(),
        }
    }

    /// Runs the same blocking work for all name servers in parallel.
    ///
    /// # Errors
    /// If the work failed for every name server.
    pub(super) async fn run_on_all<T: Send + 'static>(
        &self,
        work: impl Fn(&ZoneStore) -> Result<T, ApiError> + Clone + Send + 'static,
    ) -> Result<ServerResponses<T>, ApiError> {
        let spawn = |index| {
            let (store, work) = (Arc::clone(&self.stores[index]), work.clone());
            let task = tokio::task::spawn_blocking(move || {
                let started = Instant::now();
                (work(&store), started.elapsed())
            });
            (index, task)
        };
        let tasks: Vec<_> = self.responsive().into_iter().map(spawn).collect();
        let (mut responses, mut errors, mut transient_error) = (Vec::new(), Vec::new(), None);
        for (index, task) in tasks {
            let result = task.await;
            let result =
                result.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            match result {
                (Ok(response), _) => responses.push(response),
                (Err(error), took) if error.class == ErrorClass::Retryable => {
                    if took > SLOW_AFTER {
                        self.unresponsive().insert(index, Instant::now());
                    }
                    transient_error = Some(error);
                }
                (Err(error), _) => errors.push(error),
            }
        }
        if responses.is_empty() {
            let why = errors.into_iter().next().or(transient_error);
            return Err(why.expect("at least one name server is asked"));
        }
        Ok(ServerResponses { responses, errors })
    }

    /// Returns the indices of the name servers to contact. If all are marked unresponsive, returns all.
    fn responsive(&self) -> Vec<usize> {
        let mut skipped = self.unresponsive();
        skipped.retain(|_, since| since.elapsed() < RETRY_AFTER);
        if skipped.len() == self.stores.len() {
            skipped.clear();
        }
        let all = 0..self.stores.len();
        all.filter(|index| !skipped.contains_key(index)).collect()
    }

    fn unresponsive(&self) -> std::sync::MutexGuard<'_, BTreeMap<usize, Instant>> {
        self.unresponsive
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn each_skips_unresponsive_servers_for_a_while() {
        let stores = ["/one", "/two"].map(|place| ZoneStore::new(place).unwrap());
        let servers = ZoneStores::new(stores.into());
        let attempts = Arc::new(AtomicUsize::new(0));
        let work = |unreachable: &'static str| {
            let attempts = Arc::clone(&attempts);
            move |store: &ZoneStore| {
                attempts.fetch_add(1, Ordering::Relaxed);
                if store.to_string().starts_with(unreachable) {
                    std::thread::sleep(SLOW_AFTER + Duration::from_millis(50));
                    return Err(ApiError::new(ErrorClass::Retryable, "no connection"));
                }
                Ok(store.to_string())
            }
        };
        for all in [2, 3] {
            let results = servers.run_on_all(work("/two")).await.unwrap();
            assert_eq!(results.responses, ["/one/zones.json"]);
            assert_eq!(attempts.load(Ordering::Relaxed), all);
        }
        // Neither server responds, so both are contacted each time.
        for all in [4, 6] {
            let error = servers.run_on_all(work("/")).await.unwrap_err();
            assert_eq!(error.class, ErrorClass::Retryable);
            assert_eq!(attempts.load(Ordering::Relaxed), all);
        }
    }
}
