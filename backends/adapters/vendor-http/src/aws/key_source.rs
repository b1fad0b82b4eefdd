//! Holds the access key that signs requests, and renews a key from a command before it expires.
//!
//! A dedicated thread renews the key, so that no request waits for the command. The command may run for longer than the
//! lease on a state in a bucket is valid.

use super::AwsKey;
use super::key_command::{ExpiringKey, KeyCommand};
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, Secret};
use std::time::Duration;
use std::{mem, thread};
use tokio::sync::watch;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// How many seconds before its expiry a key is renewed.
const RENEW_AHEAD_S: i64 = 600;

/// The delay in seconds before a failed command is retried.
const RETRY_S: i64 = 15;

/// How often the thread reads the wall clock. One long sleep would not count the time during which the machine is
/// suspended.
const TICK: Duration = Duration::from_secs(1);

/// Provides an account's current access key. Renewal stops when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct AwsKeySource(watch::Receiver<CachedKey>);

/// The current key and its renewal schedule. Times are Unix timestamps in seconds.
#[derive(Debug)]
struct CachedKey {
    current: Result<AwsKey, PreflightProblem>,
    /// The previous key. Responses to requests that it signed may still arrive.
    previous: Option<AwsKey>,
    expires: Option<i64>,
    /// When the command runs next.
    renew_at: Option<i64>,
}

impl AwsKeySource {
    /// A key that never changes.
    #[must_use]
    pub fn fixed(key: AwsKey) -> Self {
        let cache = CachedKey::new(Ok(ExpiringKey { key, expires: None }), now());
        Self(watch::channel(cache).1)
    }

    /// Blocks until the command has run once. If it fails, each request returns the error, so that the cluster's other
    /// providers stay usable.
    pub(super) fn from_command(command: KeyCommand) -> Self {
        let initial = CachedKey::new(command.run(COMMAND_TIMEOUT), now());
        let (sender, receiver) = watch::channel(initial);
        thread::spawn(move || renew(&command, &sender));
        Self(receiver)
    }

    /// A key that another program may replace in its file. A new key is used only after `read` has returned it twice in
    /// a row, because the file may be partly written.
    pub(super) fn from_files(
        key: AwsKey,
        read: impl Fn() -> Option<AwsKey> + Send + 'static,
    ) -> Self {
        let without_expiry = |key| Ok(ExpiringKey { key, expires: None });
        let (sender, receiver) = watch::channel(CachedKey::new(without_expiry(key), now()));
        thread::spawn(move || {
            let mut last_read = None;
            while !sender.is_closed() {
                thread::sleep(TICK);
                let found = read();
                let is_stable = mem::replace(&mut last_read, found.clone()) == found;
                let is_new = sender.borrow().current.as_ref().ok() != found.as_ref();
                if let Some(key) = found.filter(|_| is_stable && is_new) {
                    sender.send_modify(|it| it.update(without_expiry(key), now()));
                }
            }
        });
        Self(receiver)
    }

    /// Returns the key with which to sign a request now.
    ///
    /// # Errors
    /// The command fails, and no earlier key is valid.
    pub fn current(&self) -> Result<AwsKey, PreflightProblem> {
        self.0.borrow().current.clone()
    }

    /// Returns the secrets of the current and the previous key, which no log, error or report may show.
    pub(super) fn secrets(&self) -> Vec<Secret> {
        let cache = self.0.borrow();
        let mut secrets = Vec::new();
        for key in cache.current.iter().chain(&cache.previous) {
            secrets.push(key.secret.clone());
            secrets.extend(key.session_token.clone());
        }
        secrets
    }
}

impl CachedKey {
    fn new(result: Result<ExpiringKey, PreflightProblem>, now: i64) -> Self {
        let expires = result.as_ref().ok().and_then(|it| it.expires);
        // A command may print the same key from its cache until shortly before the key expires.
        let delay = |remaining: i64| (remaining - RENEW_AHEAD_S).max(remaining / 2).max(1);
        let renew_at = if result.is_ok() {
            expires.map(|expiry| now + delay(expiry - now))
        } else {
            Some(now + RETRY_S)
        };
        Self {
            current: result.map(|it| it.key),
            previous: None,
            expires,
            renew_at,
        }
    }

    /// Stores the result of a renewal. After a failure, the key stays in use if it is valid until the next attempt.
    fn update(&mut self, result: Result<ExpiringKey, PreflightProblem>, now: i64) {
        if result.is_err() && self.expires.is_some_and(|expiry| expiry > now + RETRY_S) {
            self.renew_at = Some(now + RETRY_S);
            return;
        }
        let old = mem::replace(self, Self::new(result, now));
        self.previous = old.current.ok().or(old.previous);
    }
}

fn now() -> i64 {
    Timestamp::now().as_second()
}

/// Reruns the command whenever renewal is due, until the key needs no renewal or the last key source is dropped.
fn renew(command: &KeyCommand, cache: &watch::Sender<CachedKey>) {
    while !cache.is_closed() {
        let due = cache.borrow().renew_at;
        match due {
            None => return,
            Some(due) if now() < due => thread::sleep(TICK),
            Some(_) => {
                let result = command.run(COMMAND_TIMEOUT);
                if let Err(problem) = &result {
                    tracing::warn!("{}; {}", problem.what, problem.fix);
                }
                cache.send_modify(|it| it.update(result, now()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(id: &str, expires: i64) -> ExpiringKey {
        let key = AwsKey {
            id: id.to_owned(),
            secret: Secret::new(format!("secret of {id}")),
            session_token: None,
        };
        let expires = Some(expires);
        ExpiringKey { key, expires }
    }

    #[test]
    fn key_is_renewed_early_and_outlasts_a_failure_while_it_is_valid() {
        let problem = PreflightProblem::new("it fails", "log in");
        let mut cache = CachedKey::new(Ok(key("first", 3_600)), 0);
        assert_eq!(cache.renew_at, Some(3_000));
        cache.update(Ok(key("first", 3_600)), 3_000);
        assert_eq!(cache.renew_at, Some(3_300));
        cache.update(Err(problem.clone()), 3_300);
        assert_eq!((cache.current.is_ok(), cache.renew_at), (true, Some(3_315)));
        cache.update(Err(problem.clone()), 3_590);
        assert_eq!(
            (cache.current.clone(), cache.renew_at),
            (Err(problem), Some(3_605))
        );
        cache.update(Ok(key("second", 7_200)), 3_605);
        let source = AwsKeySource(watch::channel(cache).1);
        assert_eq!(source.current().unwrap().id, "second");
        let both = ["secret of second", "secret of first"].map(Secret::new);
        assert_eq!(source.secrets(), both);
    }
}
