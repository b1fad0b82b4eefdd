//! Takes the lock of a shared state, keeps it, and gives it back.
//!
//! `lease/T` is the sign of life of term T, which others watch before they take over. `wanted/T` asks a standby
//! to end that term. That only saves waiting: who may act does not depend on it.

use super::{LogError, SharedLog};
use crate::lock::LockHolder;
use crate::shared::lease::{BEAT, Lease, TAKEOVER};
use crate::shared::record::{self, LockTerm};
use crate::shared::requests::{RETRY, TRIES};
use quorate_bucket::ObjectError;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The longest time between two looks at the holder's sign of life.
const POLL: Duration = Duration::from_secs(1);
/// What stands in place of a sign of life after the holder has ended.
const DONE: &[u8] = b"done";
/// After a takeover that took longer, the process begins another term, to have a whole lease.
const SLOW_TAKEOVER: Duration = Duration::from_secs(3);
/// How many terms it begins at most.
const TERMS_MAX: u32 = 3;

/// A standby lets others take a free lock first.
const COURTESY: Duration = Duration::from_secs(5);

const NO_CONDITIONS: &str = "the object store ignores `If-None-Match`, so two commands could change the \
    cluster at the same time: use one that supports conditional writes";

/// What to do if another process has the lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfHeld {
    /// Fail if it is alive.
    Refuse,
    /// Wait until it ends or dies.
    Wait,
    /// Take the lock from it at once.
    Force,
}

/// A sign of life, and since when it has been the same.
struct Watch {
    term: u64,
    beat: Option<Vec<u8>>,
    since: Duration,
}

fn lease_key(term: u64) -> String {
    format!("lease/{term:020}")
}

fn wanted_key(term: u64) -> String {
    format!("wanted/{term:020}")
}

impl SharedLog {
    /// Takes the lock. If the last holder did not end properly, this waits until it surely has
    /// stopped.
    pub(in crate::shared) async fn take(
        &mut self,
        writer: &str,
        holder: &LockHolder,
        if_held: IfHeld,
    ) -> Result<Lease, LogError> {
        if !self.requests.creates_once().await? {
            return Err(ObjectError::Refused(NO_CONDITIONS.to_owned()).into());
        }
        let (mut watch, mut terms) = (None, 0);
        loop {
            self.catch_up().await?;
            // In a term of its own, this process has done nothing yet.
            let own = self.term.as_ref().is_some_and(|term| term.writer == writer);
            if if_held != IfHeld::Force && !own {
                let asks =
                    !holder.is_standby() && self.term.iter().any(|it| it.holder.is_standby());
                if asks {
                    self.requests
                        .announce(&wanted_key(self.term_number()))
                        .await?;
                }
                let if_held = if asks { IfHeld::Wait } else { if_held };
                self.await_end_of_term(&mut watch, if_held).await?;
                if holder.is_standby() {
                    sleep(COURTESY).await;
                }
            }
            let sent = (self.clock)();
            if !self.begin_term(writer, holder).await? {
                continue;
            }
            terms += 1;
            // The lease counts from before the first try, so a slow answer leaves little of it.
            if (self.clock)() > sent + SLOW_TAKEOVER && terms < TERMS_MAX {
                continue;
            }
            let lease = Lease::new(Arc::clone(&self.clock), sent);
            if !lease.is_valid() {
                self.release().await;
                return Err(LogError::LeaseOver);
            }
            return Ok(lease);
        }
    }

    /// Writes the record that begins the next term; false if another process has written first.
    async fn begin_term(&mut self, writer: &str, holder: &LockHolder) -> Result<bool, LogError> {
        let before = self.term_number();
        let term = LockTerm {
            number: before + 1,
            writer: writer.to_owned(),
            holder: holder.clone(),
        };
        let record = record::encode(&term, Some(&self.file), &self.file);
        let mut tries = 0;
        let again = || {
            tries += 1;
            tries < TRIES
        };
        if !self.create_next(&record, again).await? {
            return Ok(false);
        }
        self.prunes_from = (self.clock)() + TAKEOVER;
        if let Some(other) = self.term.replace(term).filter(|term| term.writer != writer) {
            self.before = Some(other.holder);
        }
        if before > 0 {
            // Only to tidy up: nobody watches it any more.
            drop(self.requests.delete(&lease_key(before)).await);
        }
        if self.before.as_ref().is_some_and(LockHolder::is_standby) {
            drop(self.requests.delete(&wanted_key(before)).await);
        }
        Ok(true)
    }

    /// Waits until the holder of the last term has ended, or has shown no sign of life for long
    /// enough.
    async fn await_end_of_term(
        &self,
        watch: &mut Option<Watch>,
        if_held: IfHeld,
    ) -> Result<(), LogError> {
        let Some(term) = &self.term else {
            return Ok(());
        };
        let key = lease_key(term.number);
        loop {
            let asked = (self.clock)();
            let beat = self.requests.read(&key).await?;
            if beat.as_deref() == Some(DONE) {
                return Ok(());
            }
            let left = match watch {
                Some(known) if known.term == term.number && known.beat == beat => {
                    // The answer has to be newer than the whole time.
                    (known.since + TAKEOVER).saturating_sub(asked)
                }
                Some(known) if known.term == term.number && if_held == IfHeld::Refuse => {
                    return Err(LogError::Held(term.holder.clone()));
                }
                Some(_) | None => {
                    *watch = Some(Watch {
                        term: term.number,
                        beat,
                        since: (self.clock)(),
                    });
                    TAKEOVER
                }
            };
            if left.is_zero() {
                return Ok(());
            }
            sleep(left.min(POLL)).await;
        }
    }

    /// Shows signs of life until the lease is over.
    pub(in crate::shared) fn keep_alive(
        &self,
        lease: Arc<Lease>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let (requests, clock) = (self.requests.clone(), Arc::clone(&self.clock));
        let key = lease_key(self.term_number());
        async move {
            for beat in 1_u64.. {
                sleep(BEAT).await;
                let beat = beat.to_string();
                loop {
                    let sent = clock();
                    let response = requests.put(&key, beat.as_bytes()).await;
                    let renewed = response.is_ok() && lease.renew(sent);
                    if !lease.is_valid() {
                        return;
                    }
                    if renewed {
                        break;
                    }
                    sleep(RETRY).await;
                }
            }
        }
    }

    /// Returns when another process asks for the lock.
    pub(in crate::shared) fn wanted(&self) -> impl Future<Output = ()> + Send + use<> {
        let (requests, key) = (self.requests.clone(), wanted_key(self.term_number()));
        async move {
            while !matches!(requests.get(&key, 0).await, Ok(Some(_))) {
                sleep(BEAT).await;
            }
        }
    }

    /// Gives the lock back, so that nobody has to wait. The lease has to be over.
    pub(in crate::shared) async fn release(&self) {
        let key = lease_key(self.term_number());
        for _ in 0..3 {
            if self.requests.put(&key, DONE).await.is_ok() {
                return;
            }
        }
    }
}
