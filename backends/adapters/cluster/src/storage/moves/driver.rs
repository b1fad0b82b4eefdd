//! Executes the actions of a move until the move finishes, has to wait, or the call runs out of time.

use super::facts;
use super::record::{MoveRecord, paths};
use super::transfer::CopyProgress;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::{evict, is_terminating};
use crate::storage::binding;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::Pod;
use kube::{Client, ResourceExt as _};
use quorate_hosts::JobRunner;
use quorate_manifest::text::bytes_text;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, MovePhase, Reply, Verb};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveAction, MoveFacts, MoveNode, MoveState, VolumeBinding};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time after which a call starts no further action, because the call times out after 60 s.
const LAST_ACTION_START: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(50);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A container without a readiness probe is Ready until it crashes, so pods have to stay Ready for this long.
const MIN_READY: Duration = Duration::from_secs(if cfg!(test) { 0 } else { 10 });
/// After this many failed final copies, this process no longer stops the pods of a volume group.
const MAX_FAILURES: usize = 3;

struct MoveDriver<'a, R> {
    access: &'a ClusterAccess<R>,
    addresses: &'a PublicAddresses,
    candidates: Vec<ResourceId>,
    record: MoveRecord,
    /// The result of the copy in the current phase, once it has finished.
    copy_result: Option<Result<(), String>>,
    /// Whether the pods no longer fit on the target, or the group has changed.
    is_outdated: bool,
    /// Why the final copy failed in this call.
    failure: Option<String>,
    ready_since: Option<Instant>,
    timeout_error: ApiError,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Moves a volume and those grouped with it off the call's machine. [`Verb::Update`] only finishes a started move.
    ///
    /// # Errors
    /// `Busy` or `Refused`: the call has to be repeated. `Invalid`: the move has failed.
    pub(in crate::storage) async fn move_volumes(
        &self,
        client: &Client,
        call: &Call,
        volume: &str,
    ) -> CallResult {
        let (requests, deadline) = (
            ApiRequests::new(client, REQUEST_TIMEOUT),
            Instant::now() + LAST_ACTION_START,
        );
        let (machine, candidates) = (
            call.target.machine(),
            Vec::from_iter(call.peers.keys().cloned()),
        );
        let records = MoveRecord::list(&requests).await?;
        let record = match records.into_iter().find(|it| it.has_volume(volume)) {
            Some(record) => record,
            None if call.verb == Verb::Update => return Ok(Reply::Done),
            None => {
                let Some(survey) = Box::pin(self.survey_group(&requests, &machine, volume)).await?
                else {
                    return Ok(Reply::Done);
                };
                let record =
                    Box::pin(self.prepare_move(survey, &candidates, &call.addresses)).await?;
                record
                    .store(&ApiRequests::new(client, REQUEST_TIMEOUT))
                    .await?;
                record
            }
        };
        let mut driver = MoveDriver {
            access: self,
            addresses: &call.addresses,
            candidates,
            timeout_error: move_error(&record, ErrorClass::Busy, "the copy begins"),
            record,
            copy_result: None,
            is_outdated: false,
            failure: None,
            ready_since: None,
        };
        while Instant::now() < deadline || driver.must_continue() {
            if let Some(reply) =
                Box::pin(driver.step(&ApiRequests::new(client, REQUEST_TIMEOUT), call.verb)).await?
            {
                return Ok(reply);
            }
        }
        Err(driver.timeout_error)
    }
}

impl<R: JobRunner> MoveDriver<'_, R> {
    /// Whether to continue after the deadline, because the next call would have to repeat work, or pods are about to
    /// restart.
    fn must_continue(&self) -> bool {
        self.copy_result.is_some() || self.failure.is_some() || self.ready_since.is_some()
    }

    async fn step(
        &mut self,
        requests: &ApiRequests,
        verb: Verb,
    ) -> Result<Option<Reply>, ApiError> {
        let permissions = &self.access.manifest.spec.volumes;
        let Some((mut facts, pods)) =
            facts::read(requests, &self.record, &self.candidates, permissions).await?
        else {
            return self.finish(requests).await.map(Some);
        };
        facts.copy.clone_from(&self.copy_result);
        facts.is_feasible &= !self.is_outdated;
        if let Some(why) = self
            .failure
            .as_ref()
            .filter(|_| facts.binding == Some(VolumeBinding::Source))
        {
            return Err(move_error(
                &self.record,
                ErrorClass::Invalid,
                &format!("{why}; the pods run on the old node again"),
            ));
        }
        let ready_since = self.ready_since.take();
        match self.record.state.next_action(&facts) {
            MoveAction::Record(state) => Box::pin(self.enter_state(requests, state)).await?,
            MoveAction::RollBack(state, why) => {
                let group = self.record.view().id();
                self.access
                    .volume_memory
                    .lock()
                    .failures
                    .entry(group)
                    .or_default()
                    .push(why.clone());
                self.failure = Some(why);
                Box::pin(self.enter_state(requests, state)).await?;
            }
            MoveAction::Bind(binding) => self.bind(requests, binding).await?,
            MoveAction::Copy => self.copy().await,
            MoveAction::Evict => self.evict(requests, &pods).await?,
            MoveAction::Cancel => return self.cancel(requests, &facts, verb).await.map(Some),
            MoveAction::Return => Box::pin(self.start_return(requests)).await?,
            MoveAction::Finish => {
                let since = *self
                    .ready_since
                    .insert(ready_since.unwrap_or_else(Instant::now));
                if since.elapsed() >= MIN_READY {
                    return self.finish(requests).await.map(Some);
                }
                sleep(POLL_INTERVAL * 2).await;
            }
            MoveAction::Wait(why) => return Err(move_error(&self.record, ErrorClass::Busy, &why)),
            MoveAction::Fail(why) => {
                return Err(move_error(&self.record, ErrorClass::Invalid, &why));
            }
        }
        Ok(None)
    }

    async fn enter_state(
        &mut self,
        requests: &ApiRequests,
        state: MoveState,
    ) -> Result<(), ApiError> {
        if state.phase == MovePhase::Stopping && !self.recheck_group(requests).await? {
            self.is_outdated = true;
            return Ok(());
        }
        (self.record.state, self.copy_result) = (state, None);
        (
            self.timeout_error.made_progress,
            self.timeout_error.retry_after,
        ) = (true, None);
        self.record.store(requests).await
    }

    /// Checks again that the pods can run on the target, because the first copy can take hours.
    async fn recheck_group(&mut self, requests: &ApiRequests) -> Result<bool, ApiError> {
        let group = self.record.view();
        let failures = self
            .access
            .volume_memory
            .lock()
            .failures
            .get(&group.id())
            .cloned();
        if let Some(last) = failures.unwrap_or_default().get(MAX_FAILURES - 1) {
            let why = format!(
                "{last}; after {MAX_FAILURES} attempts, this process does not stop the pods again"
            );
            return Err(move_error(&self.record, ErrorClass::Invalid, &why));
        }
        let survey = self
            .access
            .survey_group(requests, &group.machine, &group.volumes[0])
            .await?;
        let Some(survey) = survey.filter(|it| it.group.volumes == group.volumes) else {
            return Ok(false);
        };
        self.record.volumes = survey.volumes;
        self.record
            .controllers
            .retain(|it| !survey.controllers.contains(it));
        self.record.controllers.extend(survey.controllers);
        Ok(survey
            .group
            .placement
            .is_ok_and(|it| it.nodes.contains(&self.record.target.machine)))
    }

    async fn bind(
        &mut self,
        requests: &ApiRequests,
        binding: VolumeBinding,
    ) -> Result<(), ApiError> {
        for _ in 0..20 {
            let mut is_bound = true;
            for volume in self.record.volumes_for(binding) {
                is_bound &= binding::replace(requests, &volume).await?;
            }
            if is_bound {
                return Ok(());
            }
            sleep(POLL_INTERVAL / 2).await;
        }
        Err(move_error(
            &self.record,
            ErrorClass::Busy,
            "Kubernetes has not bound the claims yet",
        ))
    }

    async fn copy(&mut self) {
        match self.access.copy_volumes(&self.record, self.addresses).await {
            Ok(CopyProgress::Done) => self.copy_result = Some(Ok(())),
            Err(error) => self.copy_result = Some(Err(error.detail)),
            Ok(CopyProgress::Running(bytes)) => {
                let is_first_copy = self.record.state.phase == MovePhase::Copying;
                let text = if is_first_copy {
                    format!(
                        "{} of {} copied",
                        bytes_text(bytes),
                        bytes_text(self.record.view().bytes())
                    )
                } else {
                    "the pods are stopped, and the last changes are being copied".to_owned()
                };
                // rsync fails by itself if its connection stalls.
                self.timeout_error = ApiError {
                    made_progress: true,
                    retry_after: is_first_copy.then_some(Span::ZERO),
                    ..move_error(&self.record, ErrorClass::Busy, &text)
                };
            }
        }
    }

    async fn evict(&mut self, requests: &ApiRequests, pods: &[Pod]) -> Result<(), ApiError> {
        for pod in pods {
            self.timeout_error = move_error(
                &self.record,
                ErrorClass::Busy,
                &format!("the pod {} is terminating", pod.name_any()),
            );
            if is_terminating(pod) {
                continue;
            }
            if facts::is_exempt_from_budgets(&self.record, pod) {
                let grace = pod
                    .spec
                    .as_ref()
                    .and_then(|it| it.termination_grace_period_seconds);
                requests
                    .delete_pod(pod, grace.unwrap_or(30).max(1) as u32)
                    .await?;
            } else {
                evict(&requests.client, pod, "policy/v1", false).await?;
            }
        }
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    async fn start_return(&mut self, requests: &ApiRequests) -> Result<(), ApiError> {
        let (access, record) = (self.access, &self.record);
        let volumes = record.view().volumes;
        let survey = access
            .survey_group(requests, &record.target.machine, &volumes[0])
            .await?;
        let Some(survey) = survey.filter(|it| it.group.volumes == volumes) else {
            return Err(move_error(
                record,
                ErrorClass::Busy,
                "the volumes cannot move back until their pods exist",
            ));
        };
        let source = std::slice::from_ref(&record.source.machine);
        let mut return_move = access.prepare_move(survey, source, self.addresses).await?;
        access.end_transfer(record, false, self.addresses).await;
        return_move.state.is_return = true;
        return_move.controllers.clone_from(&record.controllers);
        return_move.undoes = Some(Box::new(record.clone()));
        self.record = return_move;
        self.record.store(requests).await
    }

    async fn cancel(&self, requests: &ApiRequests, facts: &MoveFacts, verb: Verb) -> CallResult {
        let record = &self.record;
        // Update the record first. Otherwise its next reader would mistake a half-deleted copy for a complete one.
        match &record.undoes {
            Some(earlier) => earlier.store(requests).await?,
            None => record.delete(requests).await?,
        }
        let discards = facts.source == MoveNode::Ready;
        let is_removed = self
            .access
            .end_transfer(record, discards, self.addresses)
            .await
            && discards;
        let note = (!is_removed)
            .then(|| leftover_note(record, "an incomplete copy", VolumeBinding::Target));
        if verb == Verb::Update && record.undoes.is_none() {
            return Ok(Reply::Done.with_notes(Vec::from_iter(note)));
        }
        let why = "the move is canceled, because a node is not Ready or the pods can no longer run on the target";
        let text = Vec::from_iter([why.to_owned()].into_iter().chain(note)).join("; ");
        Err(move_error(record, ErrorClass::Busy, &text))
    }

    async fn finish(&self, requests: &ApiRequests) -> CallResult {
        self.access
            .end_transfer(&self.record, false, self.addresses)
            .await;
        self.record.delete(requests).await?;
        let source_stays = self.candidates.contains(&self.record.source.machine);
        let with_leftovers = source_stays
            .then_some(&self.record)
            .into_iter()
            .chain(self.record.undoes.as_deref());
        let notes = with_leftovers
            .map(|record| leftover_note(record, "an earlier copy", VolumeBinding::Source));
        Ok(Reply::Done.with_notes(notes.collect()))
    }
}

fn leftover_note(record: &MoveRecord, description: &str, side: VolumeBinding) -> String {
    let end = if side == VolumeBinding::Source {
        &record.source
    } else {
        &record.target
    };
    let directories = paths(&record.volumes_for(side)).replace('\n', ", ");
    format!(
        "{description} of {} stays on {} until you delete {directories}",
        record.view().names(),
        end.machine
    )
}

fn move_error(record: &MoveRecord, class: ErrorClass, text: &str) -> ApiError {
    ApiError::new(
        class,
        format!(
            "moving {} to {}: {text}",
            record.view().names(),
            record.target.machine
        ),
    )
}
