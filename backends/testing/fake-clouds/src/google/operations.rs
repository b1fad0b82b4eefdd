//! Operations: the work that goes on after an answer, and its end.

use super::FakeGoogle;
use super::catalog::link;
use super::refusal;
use super::store::{ACCESS_CONFIG, GoogleOperation, GoogleOperationError, OperationEnd};
use crate::account::VendorContext;
use crate::wire::{VendorRequest, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// The longest time for which a request waits for an operation.
const WAIT_MAX: Span = Span::from_secs(120);

/// Work to begin on an object.
pub(super) struct NewOperation<'a> {
    pub(super) work: &'static str,
    pub(super) target: &'a str,
    pub(super) target_id: u64,
    pub(super) lasts: Span,
    pub(super) end: OperationEnd,
    pub(super) error: Option<GoogleOperationError>,
}

impl FakeGoogle {
    /// Begins an operation and answers with it.
    pub(super) fn begin(
        &mut self,
        context: &VendorContext<'_>,
        new: NewOperation<'_>,
    ) -> VendorResponse {
        let id = self.store.next_id();
        let parts: Vec<_> = new.target.split('/').collect();
        let place = parts[..parts.len() - 2].join("/");
        let ends = context.now + new.lasts.max(Span::from_ms(1));
        if let Some(object) = self.store.objects.get_mut(new.target) {
            object.busy = ends;
        }
        let operation = GoogleOperation {
            id,
            place,
            work: new.work,
            target: new.target.to_owned(),
            target_id: new.target_id,
            begun: context.now,
            ends,
            end: new.end,
            error: new.error,
            over: false,
        };
        self.store.operations.insert(id, operation);
        if let Some(request) = context.request.parameter("requestId") {
            self.store.requests.insert(request.to_owned(), id);
        }
        self.answer_operation(context.request, id)
    }

    /// The answer to an earlier request with the same id, as it is now.
    pub(super) fn repeated(&self, request: &VendorRequest) -> Option<VendorResponse> {
        let id = self.store.requests.get(request.parameter("requestId")?)?;
        Some(self.answer_operation(request, *id))
    }

    /// Completes all operations that have ended by now, in order.
    pub(super) fn pass(&mut self, now: Time) {
        let operations = self.store.operations.values();
        let due = operations.filter(|it| !it.over && it.ends <= now);
        let mut due: Vec<_> = due.map(|it| (it.ends, it.id)).collect();
        due.sort_unstable();
        for (at, id) in due {
            let operation = self.store.operations.get_mut(&id).expect("they are kept");
            operation.over = true;
            let (end, path) = (operation.end, operation.target.clone());
            match end {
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
                OperationEnd::Gone(linger) => {
                    if let Some(object) = self.store.objects.remove(&path) {
                        let many = object.kind.many;
                        self.account.list_until(at + linger, many, object.body);
                    }
                }
            }
        }
    }

    /// How long a request for an operation waits until that ends.
    pub(super) fn waits_for(&self, now: Time, request: &VendorRequest) -> Span {
        let path = request.path.strip_suffix("/wait");
        let found = path.and_then(|path| self.operation(path).ok());
        found.map_or(Span::ZERO, |it| it.ends.since(now).min(WAIT_MAX))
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
        Ok(self.answer_operation(request, id))
    }

    fn answer_operation(&self, request: &VendorRequest, id: u64) -> VendorResponse {
        let project = request.path.split('/').nth(2).unwrap_or_default();
        let operation = &self.store.operations[&id];
        VendorResponse::new(200, self.show_operation(project, operation))
    }

    fn show_operation(&self, project: &str, operation: &GoogleOperation) -> Value {
        let name = format!("operation-{}", operation.id);
        let path = format!("{}/operations/{name}", operation.place);
        let begun = self.account.calendar.timestamp(operation.begun);
        let mut shown = json!({
            "kind": "compute#operation",
            "id": operation.id.to_string(),
            "name": name,
            "operationType": operation.work,
            "targetLink": link(project, &operation.target),
            "targetId": operation.target_id.to_string(),
            "status": if operation.over { "DONE" } else { "RUNNING" },
            "progress": if operation.over { 100 } else { 0 },
            "insertTime": begun,
            "startTime": begun,
            "selfLink": link(project, &path),
        });
        for (places, field) in [("/zones/", "zone"), ("/regions/", "region")] {
            if operation.place.contains(places) {
                shown[field] = json!(link(project, &operation.place));
            }
        }
        if operation.over {
            shown["endTime"] = json!(self.account.calendar.timestamp(operation.ends));
        }
        if let Some(error) = operation.error.as_ref().filter(|_| operation.over) {
            let one = json!({"code": error.code, "message": error.message});
            shown["error"] = json!({ "errors": [one] });
            shown["httpErrorStatusCode"] = json!(error.status);
        }
        shown
    }
}
