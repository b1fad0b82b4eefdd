//! Acquires, renews and releases the lock of a shared state.
//!
//! `lease/T` is the heartbeat of term T, which other processes watch before they take over. `wanted/T` asks a standby
//! to end that term. The request only shortens the wait, and has no effect on who may act.

use super::{LogError, SharedLog};
use crate::lock::LockHolder;
use crate::shared::background::{ATTEMPTS_MAX, RETRY_DELAY};
use crate::shared::lease::{HEARTBEAT_INTERVAL, Lease, TAKEOVER_DELAY};
use crate::shared::record::{self, LockTerm};
use quorate_bucket::ObjectError;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The longest time between two reads of the holder's heartbeat.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Replaces the heartbeat when the holder releases the lock.
const RELEASED: &[u8] = b"done";
/// After a takeover that took longer than this, the process starts another term to get a full lease.
const SLOW_TAKEOVER: Duration = Duration::from_secs(3);
/// The most terms that one takeover starts when it is repeatedly slow.
const TERMS_MAX: u32 = 3;

/// A standby waits this long, so that other processes can take a free lock first.
const STANDBY_DELAY: Duration = Duration::from_secs(5);

const NO_CONDITIONAL_WRITES: &str = "the object store ignores `If-None-Match`, so two commands could change the \
    cluster at the same time: use one that supports conditional writes";

/// What to do if another process holds the lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfHeld {
    /// Fail if the holder is alive.
    Refuse,
    /// Wait until the holder releases the lock or dies.
    Wait,
    /// Take the lock from the holder immediately.
    Force,
}

/// The last heartbeat that was seen, and since when it has been unchanged.
struct HeartbeatWatch {
    term: u64,
    heartbeat: Option<Vec<u8>>,
    unchanged_since: Duration,
}

fn lease_key(term: u64) -> String {
    format!("lease/{term:020}")
}

fn wanted_key(term: u64) -> String {
    format!("wanted/{term:020}")
}

impl SharedLog {
    /// Acquires the lock. If the last holder did not release it, waits until that holder has certainly stopped.
    pub(in crate::shared) async fn take(
        &mut self,
        writer_id: &str,
        holder: &LockHolder,
        if_held: IfHeld,
    ) -> Result<Lease, LogError> {
        if !self.requests.has_conditional_writes().await? {
            return Err(ObjectError::Refused(NO_CONDITIONAL_WRITES.to_owned()).into());
        }
        let (mut watch, mut terms_started) = (None, 0);
        loop {
            self.catch_up().await?;
            // If the last term is this process's own, nobody has acted in that term yet, so there is no need to wait.
            let is_own_term = self
                .term
                .as_ref()
                .is_some_and(|term| term.writer == writer_id);
            if if_held != IfHeld::Force && !is_own_term {
                let requests_handover =
                    !holder.is_standby() && self.term.iter().any(|it| it.holder.is_standby());
                if requests_handover {
                    self.requests
                        .put_marker(&wanted_key(self.term_number()))
                        .await?;
                }
                let if_held = if requests_handover {
                    IfHeld::Wait
                } else {
                    if_held
                };
                self.await_end_of_term(&mut watch, if_held).await?;
                if holder.is_standby() {
                    sleep(STANDBY_DELAY).await;
                }
            }
            let sent_at = (self.clock)();
            if !self.start_term(writer_id, holder).await? {
                continue;
            }
            terms_started += 1;
            // The lease counts from before the first attempt, so a slow response leaves little of it.
            if (self.clock)() > sent_at + SLOW_TAKEOVER && terms_started < TERMS_MAX {
                continue;
            }
            let lease = Lease::new(Arc::clone(&self.clock), sent_at);
            if !lease.is_valid() {
                self.release().await;
                return Err(LogError::LeaseExpired);
            }
            return Ok(lease);
        }
    }

    /// Writes the record that starts the next term. Returns false if another process has written first.
    async fn start_term(&mut self, writer_id: &str, holder: &LockHolder) -> Result<bool, LogError> {
        let previous_term = self.term_number();
        let term = LockTerm {
            number: previous_term + 1,
            writer: writer_id.to_owned(),
            holder: holder.clone(),
        };
        let record = record::encode(&term, Some(&self.file), &self.file);
        let mut tries = 0;
        let should_retry = || {
            tries += 1;
            tries < ATTEMPTS_MAX
        };
        if !self.create_next(&record, should_retry).await? {
            return Ok(false);
        }
        self.prunes_from = (self.clock)() + TAKEOVER_DELAY;
        if let Some(other) = self
            .term
            .replace(term)
            .filter(|term| term.writer != writer_id)
        {
            self.previous_holder = Some(other.holder);
        }
        if previous_term > 0 {
            // This is only cleanup: no process watches the old heartbeat any more.
            drop(self.requests.delete(&lease_key(previous_term)).await);
        }
        if self
            .previous_holder
            .as_ref()
            .is_some_and(LockHolder::is_standby)
        {
            drop(self.requests.delete(&wanted_key(previous_term)).await);
        }
        Ok(true)
    }

    /// Waits until the holder of the last term has released the lock, or has sent no heartbeat for long enough.
    async fn await_end_of_term(
        &self,
        watch: &mut Option<HeartbeatWatch>,
        if_held: IfHeld,
    ) -> Result<(), LogError> {
        let Some(term) = &self.term else {
            return Ok(());
        };
        let key = lease_key(term.number);
        loop {
            let requested_at = (self.clock)();
            let heartbeat = self.requests.read(&key).await?;
            if heartbeat.as_deref() == Some(RELEASED) {
                return Ok(());
            }
            let remaining = match watch {
                Some(last_seen)
                    if last_seen.term == term.number && last_seen.heartbeat == heartbeat =>
                {
                    // Only a read that was sent after the whole delay proves that the heartbeat has stopped.
                    (last_seen.unchanged_since + TAKEOVER_DELAY).saturating_sub(requested_at)
                }
                Some(last_seen) if last_seen.term == term.number && if_held == IfHeld::Refuse => {
                    return Err(LogError::Held(term.holder.clone()));
                }
                Some(_) | None => {
                    *watch = Some(HeartbeatWatch {
                        term: term.number,
                        heartbeat,
                        unchanged_since: (self.clock)(),
                    });
                    TAKEOVER_DELAY
                }
            };
            if remaining.is_zero() {
                return Ok(());
            }
            sleep(remaining.min(POLL_INTERVAL)).await;
        }
    }

    /// Sends heartbeats until the lease has expired or was ended.
    pub(in crate::shared) fn keep_alive(
        &self,
        lease: Arc<Lease>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let (requests, clock) = (self.requests.clone(), Arc::clone(&self.clock));
        let key = lease_key(self.term_number());
        async move {
            for heartbeat in 1_u64.. {
                sleep(HEARTBEAT_INTERVAL).await;
                let heartbeat = heartbeat.to_string();
                loop {
                    let sent_at = clock();
                    let response = requests.put(&key, heartbeat.as_bytes()).await;
                    let renewed = response.is_ok() && lease.renew(sent_at);
                    if !lease.is_valid() {
                        return;
                    }
                    if renewed {
                        break;
                    }
                    sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    /// Waits until another process requests the lock.
    pub(in crate::shared) fn lock_requested(&self) -> impl Future<Output = ()> + Send + use<> {
        let (requests, key) = (self.requests.clone(), wanted_key(self.term_number()));
        async move {
            while !matches!(requests.get(&key, 0).await, Ok(Some(_))) {
                sleep(HEARTBEAT_INTERVAL).await;
            }
        }
    }

    /// Releases the lock, so that no process has to wait. The lease must already have ended.
    pub(in crate::shared) async fn release(&self) {
        let key = lease_key(self.term_number());
        for _ in 0..3 {
            if self.requests.put(&key, RELEASED).await.is_ok() {
                return;
            }
        }
    }
}
