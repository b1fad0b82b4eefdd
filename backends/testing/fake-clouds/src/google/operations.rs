//! Operations: asynchronous changes that continue after the response.

use super::FakeGoogle;
use super::catalog::link;
use super::refusal;
use super::store::{ACCESS_CONFIG, GoogleOperation, GoogleOperationError, OperationEnd};
use crate::account::VendorContext;
use crate::wire::{VendorRequest, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// The maximum time for which a `wait` request blocks.
const WAIT_MAX: Span = Span::from_secs(120);

/// An operation to start on an object.
pub(super) struct NewOperation<'a> {
    pub(super) operation_type: &'static str,
    pub(super) target: &'a str,
    pub(super) target_id: u64,
    pub(super) duration: Span,
    pub(super) outcome: OperationEnd,
    pub(super) error: Option<GoogleOperationError>,
}

impl FakeGoogle {
    /// Starts an operation and returns it as the response.
    pub(super) fn start_operation(
        &mut self,
        context: &VendorContext<'_>,
        spec: NewOperation<'_>,
    ) -> VendorResponse {
        let id = self.store.next_id();
        let parts: Vec<_> = spec.target.split('/').collect();
        let scope = parts[..parts.len() - 2].join("/");
        let ends_at = context.now + spec.duration.max(Span::from_ms(1));
        if let Some(object) = self.store.objects.get_mut(spec.target) {
            object.busy_until = ends_at;
        }
        let operation = GoogleOperation {
            id,
            scope,
            operation_type: spec.operation_type,
            target: spec.target.to_owned(),
            target_id: spec.target_id,
            started_at: context.now,
            ends_at,
            outcome: spec.outcome,
            error: spec.error,
            is_finished: false,
        };
        self.store.operations.insert(id, operation);
        if let Some(request_id) = context.request.parameter("requestId") {
            self.store
                .operation_by_request
                .insert(request_id.to_owned(), id);
        }
        self.operation_response(context.request, id)
    }

    /// If an earlier request had the same request ID, responds with the current state of its operation.
    pub(super) fn replay_response(&self, request: &VendorRequest) -> Option<VendorResponse> {
        let id = self
            .store
            .operation_by_request
            .get(request.parameter("requestId")?)?;
        Some(self.operation_response(request, *id))
    }

    /// Completes all operations that are due, in order.
    pub(super) fn complete_operations(&mut self, now: Time) {
        let operations = self.store.operations.values();
        let due = operations.filter(|it| !it.is_finished && it.ends_at <= now);
        let mut due: Vec<_> = due.map(|it| (it.ends_at, it.id)).collect();
        due.sort_unstable();
        for (at, id) in due {
            let operation = self.store.operations.get_mut(&id).expect("they are kept");
            operation.is_finished = true;
            let (outcome, path) = (operation.outcome, operation.target.clone());
            match outcome {
                OperationEnd::Done => {}
                OperationEnd::Running => {
                    if let Some(object) = self.store.objects.get_mut(&path) {
                        object.body["status"] = json!("RUNNING");
                    }
                }
                OperationEnd::Halted(status) => {
                    if let Some(object) = self.store.objects.get_mut(&path) {
                        object.body["status"] = json!(status);
                        let access = object.body.pointer_mut(ACCESS_CONFIG);
                        if let Some(access) = access.and_then(Value::as_object_mut) {
                            access.remove("natIP");
                        }
                    }
                }
                OperationEnd::Deleted(linger) => {
                    if let Some(object) = self.store.objects.remove(&path) {
                        let plural = object.kind.plural;
                        self.account.list_until(at + linger, plural, object.body);
                    }
                }
            }
        }
    }

    /// Returns how long a `wait` request blocks until its operation finishes.
    pub(super) fn wait_time(&self, now: Time, request: &VendorRequest) -> Span {
        let path = request.path.strip_suffix("/wait");
        let found = path.and_then(|path| self.operation(path).ok());
        found.map_or(Span::ZERO, |it| it.ends_at.since(now).min(WAIT_MAX))
    }

    fn operation(&self, path: &str) -> VendorResult<&GoogleOperation> {
        let id = path
            .rsplit_once("/operation-")
            .and_then(|(_, id)| id.parse().ok());
        let found = id.and_then(|id: u64| self.store.operations.get(&id));
        found.ok_or_else(|| refusal::not_found(path))
    }

    pub(super) fn get_operation(&self, request: &VendorRequest) -> VendorResult<VendorResponse> {
        let path = request.path.trim_end_matches("/wait");
        let id = self.operation(path)?.id;
        Ok(self.operation_response(request, id))
    }

    fn operation_response(&self, request: &VendorRequest, id: u64) -> VendorResponse {
        let project = request.path.split('/').nth(2).unwrap_or_default();
        let operation = &self.store.operations[&id];
        VendorResponse::new(200, self.operation_json(project, operation))
    }

    fn operation_json(&self, project: &str, operation: &GoogleOperation) -> Value {
        let name = format!("operation-{}", operation.id);
        let path = format!("{}/operations/{name}", operation.scope);
        let started_at = self.account.calendar.timestamp(operation.started_at);
        let mut body = json!({
            "kind": "compute#operation",
            "id": operation.id.to_string(),
            "name": name,
            "operationType": operation.operation_type,
            "targetLink": link(project, &operation.target),
            "targetId": operation.target_id.to_string(),
            "status": if operation.is_finished { "DONE" } else { "RUNNING" },
            "progress": if operation.is_finished { 100 } else { 0 },
            "insertTime": started_at,
            "startTime": started_at,
            "selfLink": link(project, &path),
        });
        for (segment, field) in [("/zones/", "zone"), ("/regions/", "region")] {
            if operation.scope.contains(segment) {
                body[field] = json!(link(project, &operation.scope));
            }
        }
        if operation.is_finished {
            body["endTime"] = json!(self.account.calendar.timestamp(operation.ends_at));
        }
        if let Some(error) = operation.error.as_ref().filter(|_| operation.is_finished) {
            let entry = json!({"code": error.code, "message": error.message});
            body["error"] = json!({ "errors": [entry] });
            body["httpErrorStatusCode"] = json!(error.status);
        }
        body
    }
}
