//! Reads and writes the files of several name servers at once. Answers of some are enough, and a
//! name server that does not respond is asked only once in a while.

use super::store::ZoneStore;
use quorate_model::call::{ApiError, ErrorClass};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// A name server that fails after a longer time is not asked again for [`ASK_AGAIN_AFTER`].
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// Two observations of `quorate run` at its default interval: an unreachable name server delays
/// only one of several, and a returning one is soon up to date.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct ZoneStores {
    stores: Vec<Arc<ZoneStore>>,
    /// Name servers that did not respond, by index, and since when.
    unresponsive: Mutex<BTreeMap<usize, Instant>>,
}

/// The answers of the name servers: at least one.
#[derive(Debug)]
pub(super) struct ServerResponses<T> {
    pub(super) answers: Vec<T>,
    /// Errors that do not go away by themselves: a user has to help.
    pub(super) errors: Vec<ApiError>,
}

impl<T> ServerResponses<T> {
    /// # Errors
    /// The first error that does not go away by itself.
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

    /// Does the same blocking work at all name servers in parallel.
    ///
    /// # Errors
    /// No name server could do it.
    pub(super) async fn each<T: Send + 'static>(
        &self,
        work: impl Fn(&ZoneStore) -> Result<T, ApiError> + Clone + Send + 'static,
    ) -> Result<ServerResponses<T>, ApiError> {
        let begin = |number| {
            let (store, work) = (Arc::clone(&self.stores[number]), work.clone());
            let task = tokio::task::spawn_blocking(move || {
                let since = Instant::now();
                (work(&store), since.elapsed())
            });
            (number, task)
        };
        let tasks: Vec<_> = self.responsive().into_iter().map(begin).collect();
        let (mut answers, mut errors, mut silence) = (Vec::new(), Vec::new(), None);
        for (number, task) in tasks {
            let done = task.await;
            let done = done.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            match done {
                (Ok(answer), _) => answers.push(answer),
                (Err(error), took) if error.class == ErrorClass::Retryable => {
                    if took > SLOW_AFTER {
                        self.unresponsive().insert(number, Instant::now());
                    }
                    silence = Some(error);
                }
                (Err(error), _) => errors.push(error),
            }
        }
        if answers.is_empty() {
            let why = errors.into_iter().next().or(silence);
            return Err(why.expect("at least one name server is asked"));
        }
        Ok(ServerResponses { answers, errors })
    }

    /// The name servers to ask: all of them if none is known to respond.
    fn responsive(&self) -> Vec<usize> {
        let mut silent = self.unresponsive();
        silent.retain(|_, since| since.elapsed() < ASK_AGAIN_AFTER);
        if silent.len() == self.stores.len() {
            silent.clear();
        }
        let all = 0..self.stores.len();
        all.filter(|number| !silent.contains_key(number)).collect()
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
        let asked = Arc::new(AtomicUsize::new(0));
        let work = |silent: &'static str| {
            let asked = Arc::clone(&asked);
            move |store: &ZoneStore| {
                asked.fetch_add(1, Ordering::Relaxed);
                if store.to_string().starts_with(silent) {
                    std::thread::sleep(SLOW_AFTER + Duration::from_millis(50));
                    return Err(ApiError::new(ErrorClass::Retryable, "no connection"));
                }
                Ok(store.to_string())
            }
        };
        for all in [2, 3] {
            let results = servers.each(work("/two")).await.unwrap();
            assert_eq!(results.answers, ["/one/zones.json"]);
            assert_eq!(asked.load(Ordering::Relaxed), all);
        }
        // Neither responds, so both are asked each time.
        for all in [4, 6] {
            let error = servers.each(work("/")).await.unwrap_err();
            assert_eq!(error.class, ErrorClass::Retryable);
            assert_eq!(asked.load(Ordering::Relaxed), all);
        }
    }
}
