//! Holds the access key that signs requests, and renews the key of a command before it expires.
//!
//! A thread of its own renews the key, so that no request waits for a command: the lease of a state in a
//! bucket is shorter than a command may take.

use super::AwsKey;
use super::key_command::{ExpiringKey, KeyCommand};
use jiff::Timestamp;
use quorate_adapter_contract::{PreflightProblem, Secret};
use std::time::Duration;
use std::{mem, thread};
use tokio::sync::watch;

/// The time limit of a command.
const COMMAND_MAX: Duration = Duration::from_secs(30);

/// How many seconds before its end a key is renewed.
const AHEAD_S: i64 = 600;

/// The seconds between a failure of the command and the next try.
const RETRY_S: i64 = 15;

/// How often the thread reads the date. One long sleep would not count the time in which the machine is
/// suspended.
const TICK: Duration = Duration::from_secs(1);

/// The access key of an account over time. Renewal ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct AwsKeySource(watch::Receiver<CachedKey>);

/// Times are in seconds since 1970.
#[derive(Debug)]
struct CachedKey {
    current: Result<AwsKey, PreflightProblem>,
    /// Answers to requests that it signed may still arrive.
    previous: Option<AwsKey>,
    expires: Option<i64>,
    /// When the command runs next.
    due: Option<i64>,
}

impl AwsKeySource {
    /// A key that never changes.
    #[must_use]
    pub fn fixed(key: AwsKey) -> Self {
        let held = CachedKey::of(Ok(ExpiringKey { key, expires: None }), now());
        Self(watch::channel(held).1)
    }

    /// Blocks until the command has run once. Its failure is an error of each request, so that the other
    /// providers of a cluster stay usable.
    pub(super) fn of_command(command: KeyCommand) -> Self {
        let first = CachedKey::of(command.run(COMMAND_MAX), now());
        let (sender, receiver) = watch::channel(first);
        thread::spawn(move || renew(&command, &sender));
        Self(receiver)
    }

    /// A key that another program may replace in its file. `read` has to give the new one twice, because the file may
    /// be half written.
    pub(super) fn of_files(
        key: AwsKey,
        read: impl Fn() -> Option<AwsKey> + Send + 'static,
    ) -> Self {
        let lasting = |key| Ok(ExpiringKey { key, expires: None });
        let (sender, receiver) = watch::channel(CachedKey::of(lasting(key), now()));
        thread::spawn(move || {
            let mut before = None;
            while !sender.is_closed() {
                thread::sleep(TICK);
                let found = read();
                let is_steady = mem::replace(&mut before, found.clone()) == found;
                let is_new = sender.borrow().current.as_ref().ok() != found.as_ref();
                if let Some(key) = found.filter(|_| is_steady && is_new) {
                    sender.send_modify(|it| it.update(lasting(key), now()));
                }
            }
        });
        Self(receiver)
    }

    /// The key for a request that is sent now.
    ///
    /// # Errors
    /// The command fails, and no earlier key is valid.
    pub fn current(&self) -> Result<AwsKey, PreflightProblem> {
        self.0.borrow().current.clone()
    }

    /// All that no log, error or report may show, as of now.
    pub(super) fn secrets(&self) -> Vec<Secret> {
        let held = self.0.borrow();
        let mut all = Vec::new();
        for key in held.current.iter().chain(&held.previous) {
            all.push(key.secret.clone());
            all.extend(key.session.clone());
        }
        all
    }
}

impl CachedKey {
    fn of(printed: Result<ExpiringKey, PreflightProblem>, now: i64) -> Self {
        let expires = printed.as_ref().ok().and_then(|it| it.expires);
        // A command may print the same key from its cache until shortly before the end.
        let pause = |left: i64| (left - AHEAD_S).max(left / 2).max(1);
        let due = if printed.is_ok() {
            expires.map(|end| now + pause(end - now))
        } else {
            Some(now + RETRY_S)
        };
        Self {
            current: printed.map(|it| it.key),
            previous: None,
            expires,
            due,
        }
    }

    /// After a failure, the key stays in use if it lasts until the next try.
    fn update(&mut self, printed: Result<ExpiringKey, PreflightProblem>, now: i64) {
        if printed.is_err() && self.expires.is_some_and(|end| end > now + RETRY_S) {
            self.due = Some(now + RETRY_S);
            return;
        }
        let old = mem::replace(self, Self::of(printed, now));
        self.previous = old.current.ok().or(old.previous);
    }
}

fn now() -> i64 {
    Timestamp::now().as_second()
}

fn renew(command: &KeyCommand, held: &watch::Sender<CachedKey>) {
    while !held.is_closed() {
        let due = held.borrow().due;
        match due {
            None => return,
            Some(due) if now() < due => thread::sleep(TICK),
            Some(_) => {
                let printed = command.run(COMMAND_MAX);
                if let Err(problem) = &printed {
                    tracing::warn!("{}; {}", problem.what, problem.fix);
                }
                held.send_modify(|it| it.update(printed, now()));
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
            session: None,
        };
        let expires = Some(expires);
        ExpiringKey { key, expires }
    }

    #[test]
    fn key_is_renewed_early_and_outlasts_a_failure_while_it_is_valid() {
        let problem = PreflightProblem {
            what: "it fails".to_owned(),
            fix: "log in".to_owned(),
        };
        let mut held = CachedKey::of(Ok(key("first", 3_600)), 0);
        assert_eq!(held.due, Some(3_000));
        held.update(Ok(key("first", 3_600)), 3_000);
        assert_eq!(held.due, Some(3_300));
        held.update(Err(problem.clone()), 3_300);
        assert_eq!((held.current.is_ok(), held.due), (true, Some(3_315)));
        held.update(Err(problem.clone()), 3_590);
        assert_eq!(
            (held.current.clone(), held.due),
            (Err(problem), Some(3_605))
        );
        held.update(Ok(key("second", 7_200)), 3_605);
        let source = AwsKeySource(watch::channel(held).1);
        assert_eq!(source.current().unwrap().id, "second");
        let both = ["secret of second", "secret of first"].map(Secret::new);
        assert_eq!(source.secrets(), both);
    }
}
