//! Sends many patches at a pace that the API server can handle: the slower it responds, the fewer requests it gets.

use crate::api::{self, REQUEST_TIMEOUT};
use kube::Client;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// The API server records this name with each change, and passes it to webhooks.
pub(crate) const FIELD_MANAGER: &str = "quorate-failover";

/// The times at which a request is sent while it has no response, in milliseconds after the first attempt. A request
/// that went to a lost etcd leader gets no response for seconds. Earlier attempts continue, because the cluster may
/// only be slow.
const ATTEMPTS_MS: [u64; 6] = [0, 500, 1_000, 1_500, 2_500, 4_000];

/// The initial and the maximum number of writes in flight.
const INITIAL_WINDOW: usize = 4;
const MAX_WINDOW: usize = 16;

/// A response that takes longer halves the number of writes in flight.
const SLOW_RESPONSE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(crate) struct ObjectPatch {
    pub(crate) path: String,
    pub(crate) content_type: &'static str,
    pub(crate) body: Value,
}

const APPLY: &str = "application/apply-patch+yaml";

impl ObjectPatch {
    /// A server-side apply that creates an object in `collection`, or takes over its fields. Sets its kind and name.
    pub(crate) fn apply(collection: &str, kind: &str, name: &str, mut body: Value) -> Self {
        body["kind"] = kind.into();
        body["metadata"]["name"] = name.into();
        Self {
            path: format!("{collection}/{name}"),
            content_type: APPLY,
            body,
        }
    }
}

/// Patches that are sent in order. If an object has changed or was deleted, the remaining patches are not sent.
pub(crate) type PatchSequence = Vec<ObjectPatch>;

/// The outcome of a list of sequences.
#[derive(Debug, Default)]
pub(crate) struct WriteOutcome {
    /// The indices of the sequences that the API server has accepted, or that were out of date.
    pub(crate) finished: Vec<usize>,
    /// The first error. It did not stop the other sequences.
    pub(crate) error: Option<io::Error>,
}

pub(crate) struct Writer {
    /// The current limit on writes in flight.
    window: usize,
    /// How long the last successful write took.
    write_latency: Duration,
}

impl Default for Writer {
    fn default() -> Self {
        Self {
            window: INITIAL_WINDOW,
            write_latency: Duration::ZERO,
        }
    }
}

impl Writer {
    /// Reads an object from etcd, bypassing the API server's cache. A response shows that etcd has a leader.
    pub(crate) async fn await_leader(&mut self, client: &Client, path: &str) -> io::Result<()> {
        let read =
            async |client: Client, path: String| match api::get::<Value>(&client, &path).await {
                Err(error) if api::status_code(&error) != Some(404) => Err(error),
                Ok(_) | Err(_) => Ok(()),
            };
        self.send_hedged(|| read(client.clone(), path.to_owned()))
            .await
    }

    /// Sends the sequences, but starts none after the deadline: the caller then reads the objects again.
    pub(crate) async fn send_all(
        &mut self,
        client: &Client,
        sequences: Vec<PatchSequence>,
        deadline: Instant,
    ) -> WriteOutcome {
        let write = |index: usize| send(client.clone(), sequences[index].clone());
        self.pace(sequences.len(), write, deadline).await
    }

    /// Repeats a request at the times in [`ATTEMPTS_MS`] until it gets a response, unless the API server is slow.
    async fn send_hedged<F>(&mut self, attempt: impl Fn() -> F) -> io::Result<()>
    where
        F: Future<Output = io::Result<()>> + Send + 'static,
    {
        let is_known_as_slow = self.window < INITIAL_WINDOW;
        let delays = &ATTEMPTS_MS[..if is_known_as_slow {
            1
        } else {
            ATTEMPTS_MS.len()
        }];
        let (took, result) = first_response(delays, attempt).await;
        self.adjust_window(took, &result);
        result
    }

    /// Runs `count` writes. While an etcd leader transfers leadership, it serves reads but silently drops writes. So
    /// the oldest write is resent while no response arrives. If the resent write finishes first, all others are resent.
    async fn pace<F>(
        &mut self,
        count: usize,
        write: impl Fn(usize) -> F,
        deadline: Instant,
    ) -> WriteOutcome
    where
        F: Future<Output = io::Result<()>> + Send + 'static,
    {
        let (mut unsent, mut pending) = (BTreeSet::from_iter(0..count), BTreeSet::new());
        let (mut running, mut outcome) = (JoinSet::new(), WriteOutcome::default());
        loop {
            while pending.len() < self.window
                && Instant::now() < deadline
                && let Some(index) = unsent.pop_first()
            {
                let response = timed(write(index));
                running.spawn(async move { (index, response.await) });
                pending.insert(index);
            }
            let Some(oldest) = pending.first().copied() else {
                return outcome;
            };
            let repeated = async {
                sleep(self.write_latency).await;
                first_response(&ATTEMPTS_MS[1..], || write(oldest)).await
            };
            let (index, (took, result)) = tokio::select! {
                biased;
                Some(response) = running.join_next() => response.expect("a write does not panic"),
                response = repeated => {
                    running = JoinSet::new();
                    unsent.extend(std::mem::take(&mut pending).into_iter().skip(1));
                    (oldest, response)
                }
            };
            pending.remove(&index);
            if result.is_ok() {
                self.write_latency = took;
            }
            self.adjust_window(took, &result);
            match result {
                Ok(()) => outcome.finished.push(index),
                Err(error) => drop(outcome.error.get_or_insert(error)),
            }
        }
    }

    fn adjust_window(&mut self, took: Duration, result: &io::Result<()>) {
        self.window = if result.is_ok() && took < SLOW_RESPONSE {
            MAX_WINDOW.min(self.window + 1)
        } else {
            self.window.div_ceil(2)
        };
    }
}

/// Makes an attempt after each delay, until one gets a response. Returns that attempt's duration and result.
async fn first_response<F>(delays_ms: &[u64], attempt: impl Fn() -> F) -> (Duration, io::Result<()>)
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut attempts = JoinSet::new();
    for delay in delays_ms.iter().copied().map(Duration::from_millis) {
        let response = attempt();
        attempts.spawn(async move {
            sleep(delay).await;
            timed(response).await
        });
    }
    let first = attempts.join_next().await.expect("there are attempts");
    first.expect("a request does not panic")
}

async fn timed<T>(work: impl Future<Output = T>) -> (Duration, T) {
    let started = Instant::now();
    let result = work.await;
    (started.elapsed(), result)
}

pub(crate) async fn send(client: Client, sequence: PatchSequence) -> io::Result<()> {
    for patch in sequence {
        let force = match patch.content_type {
            APPLY => "&force=true",
            _ => "",
        };
        let url = format!("{}?fieldManager={FIELD_MANAGER}{force}", patch.path);
        let request = http::Request::patch(url)
            .header(http::header::CONTENT_TYPE, patch.content_type)
            .body(patch.body.to_string().into_bytes());
        let response = client.request_text(request.map_err(io::Error::other)?);
        match timeout(REQUEST_TIMEOUT, response).await? {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => break,
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// A write that is counted when it is sent.
    async fn write(count: Arc<AtomicUsize>, takes_ms: impl Fn() -> u64) -> io::Result<()> {
        count.fetch_add(1, Relaxed);
        sleep(Duration::from_millis(takes_ms())).await;
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_write_is_repeated_and_a_slow_one_is_awaited() {
        for (election_ms, write_ms, expected_ms) in [(700, 10, 1_010), (0, 900, 900)] {
            let started = Instant::now();
            let takes = move || {
                if started.elapsed().as_millis() < election_ms {
                    60_000
                } else {
                    write_ms
                }
            };
            let attempt = || write(Arc::default(), takes);
            Writer::default().send_hedged(attempt).await.unwrap();
            assert_eq!(started.elapsed().as_millis(), expected_ms);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn writes_that_are_dropped_during_a_leadership_transfer_are_sent_again() {
        let started = Instant::now();
        let is_dropped = move || started.elapsed().as_millis() < 1_200;
        let attempt = |_| {
            write(
                Arc::default(),
                move || if is_dropped() { 7_000 } else { 10 },
            )
        };
        let deadline = started + Duration::from_secs(8);
        let mut written = Writer::default().pace(6, attempt, deadline).await;
        written.finished.sort_unstable();
        assert_eq!(written.finished, [0, 1, 2, 3, 4, 5]);
        assert_eq!(started.elapsed().as_millis(), 1_520);
    }

    /// Until its first response, a slow API server is indistinguishable from one whose writes are dropped.
    #[tokio::test(start_paused = true)]
    async fn a_slow_api_server_gets_one_write_at_a_time_and_only_the_first_is_repeated() {
        for (takes_ms, expected, repeated) in [(20, 1_000..=1_000, 0), (2_000, 10..=14, 3)] {
            let (count, mut writer) = (Arc::new(AtomicUsize::new(0)), Writer::default());
            let attempt = || write(Arc::clone(&count), move || takes_ms);
            let deadline = Instant::now() + Duration::from_secs(20);
            let written = writer.pace(1_000, |_| attempt(), deadline).await;
            assert_eq!(written.finished.len() + repeated, count.swap(0, Relaxed));
            assert!(expected.contains(&written.finished.len()), "{written:?}");
            writer.send_hedged(attempt).await.unwrap();
            assert_eq!(count.load(Relaxed), 1);
        }
    }
}
